"""Makes mutants, one after another, and runs the tests of their room: `./roamcast test --mutants [ROOM ...]`.

Each of PROCESSES has a copy of the checkout of its own; the working tree is never touched. Exit code 1 where more than
MOST of the mutants of all rooms asked for survive that are not equivalent.
"""

from __future__ import annotations

import argparse
import os
import queue
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Sequence
from importlib.util import cache_from_source
from pathlib import Path
from typing import NamedTuple

from tests.mutants import ROOT, Mutant, rooms
from tests.mutants.operators import sample

PROCESSES = 2
MOST = 0.05  # share of mutants that may survive
PATIENCE = 5.0  # times the processor time of a room's tests without a mutant: what takes more hangs, and is caught
LEAST_PATIENCE = 120  # s of processor time, for on a busy machine the clock tells nothing
LONGEST = 7200.0  # s by the clock, for what waits and does nothing
NEEDED = (
    "node",
    "tests",
    "emulation",
    "mobility",
    "topologies",
    "analysis",
    "cli",
    "pyproject.toml",
    "roamcast.py",
    "roamcast",
    "docs",
)
FOLDERS = {
    "reconcile": "node/reconcile/",
    "routing": "node/routing/",
    "leases": (
        *(f"node/routing/{name}.py" for name in ("leased", "leases", "renewals", "summary")),
        "node/schema/stabilization.py",
        "node/rhythm.py",
        "node/broker.py",
    ),
    "advertisements": (
        "node/routing/advertised.py",
        "node/routing/comparing.py",
        "node/routing/advertisements.py",
        "node/advertising.py",
        "node/clients.py",
        "node/filters/covering.py",
    ),
    "members": ("node/routing/", "node/filters/candidates.py", "node/roaming/"),
    "wrapper": ("node/routing/wrapped.py", "node/schema/stabilization.py", "node/broker.py", "node/allowance.py"),
    "forwardings": ("node/filters/merging.py", *(f"node/routing/{name}.py" for name in ("merged", "simple", "table"))),
    "faults": ("node/", "emulation/corruption.py", "analysis/"),
    "turn": "node/trees/",
    "fading": ("node/fading.py", "node/quality.py"),
    "optimize": "node/optimize/",
    "associativity": ("node/optimize/associativity.py", "node/filters/zones.py"),
    "exchange": "node/exchange/",
    "colored": (
        *(f"node/trees/{name}.py" for name in ("colored", "layer", "places", "proposals")),
        *(f"node/routing/{name}.py" for name in ("colored", "waiting")),
    ),
    "trees": "node/trees/",
    "roaming": "node/roaming/",
    "recovery": "node/recovery/",
    "channel": ("node/links.py", "node/channel.py"),
    "key": ("node/challenge.py", "node/wire.py", "node/shell/radio.py"),
}
TESTS = {  # of each room, quick ones first: they run until one fails
    "reconcile": (
        "reconcile_rules",
        "strawman",
        "figures",
        "reconcile_path",
        "routing_rules",
        "replay",
        "reconcile",
        "transient",
        "oracle",
    ),
    "routing": (
        "seen_events",
        "routing_rules",
        "routing",
        "replay",
        "once",
        "strategies",
        "aimed_hidden",
        "nouns",
        "reconcile_path",
        "figures",
        "handoff",
        "transient",
        "oracle",
    ),
    "leases": ("leases", "leases_radio", "members"),
    "advertisements": ("advertised", "advertised_oracle", "filters_covering"),
    "members": ("members",),
    "wrapper": ("wrapped",),
    "forwardings": ("simple_merging",),
    "faults": ("analysis/probes", "system/corruption"),
    "associativity": ("zones", "associativity"),
    "turn": ("turn",),
    "fading": ("fading",),
    "optimize": ("optimize_rules", "optimize_bloom"),
    "exchange": ("exchange", "exchange_histories"),
    "colored": ("colored", "colored_histories"),
    "trees": ("tree_rules", "maodv", "aimed_merges", "maodv_histories"),
    "roaming": (
        "roaming_sealing",
        "roaming_rules",
        "stop_way",
        "handoff",
        "roaming_client",
        "roaming_liars",
        "roaming",
    ),
    "recovery": ("recovery_parts", "recovery_algorithms", "recovery_bad_input", "nouns", "recovery_histories"),
    "channel": ("channel", "allowance", "once", "links"),
    "key": ("group_key",),
}


class Outcome(NamedTuple):
    room: str
    mutant: Mutant
    failed: str  # the test that noticed it; empty: none
    seconds: float


def copy_of_checkout(folder: Path) -> Path:
    """What the tests of the node need, without what Python and pytest leave beside it."""
    for name in NEEDED:
        if (ROOT / name).is_dir():
            shutil.copytree(ROOT / name, folder / name, ignore=shutil.ignore_patterns("__pycache__", "runs"))
        else:
            shutil.copy2(ROOT / name, folder / name)
    return folder


def tests_of(room: str) -> list[str]:
    """A name without a folder is in tests/node."""
    names = (name.rpartition("/") for name in TESTS[room])
    return [f"tests/{folder or 'node'}/test_{name}.py" for folder, _, name in names]


def processor_time() -> float:
    """Of the child processes that have ended, in s."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def first_failure(folder: Path, tests: Sequence[str], patience: int | None = None) -> str:
    """Run the tests until one fails, for `patience` seconds of processor time; its name, or why there is none. Empty if
    all pass."""
    command = [
        sys.executable,
        "-m",
        "pytest",
        "-p",
        "no:cacheprovider",
        "-p",
        "no:randomly",
        "-p",
        "tests.mutants.plugin",
        "-x",
        "-q",
        "--tb=no",
        "-rfE",
        "-k",
        "not netns",  # a test in real time could fail for other reasons than the mutant
        *tests,
    ]
    if patience is not None:
        command = ["sh", "-c", f'ulimit -S -t {patience}; exec "$@"', "sh", *command]
    environment = {**os.environ, "PYTHONPATH": f"{folder}/src:{folder}"}
    try:
        done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=LONGEST)
    except subprocess.TimeoutExpired:
        return f"hangs for {LONGEST:.0f} s"
    if done.returncode == 0:
        return ""
    if done.returncode == -signal.SIGXCPU:
        return f"hangs for {patience} s of processor time"
    failed = [line.split()[1] for line in done.stdout.splitlines() if line.startswith(("FAILED ", "ERROR "))]
    return failed[0].rpartition("/")[2] if failed else f"pytest ends with {done.returncode}"


def outcome(folder: Path, room: str, mutant: Mutant, patience: int) -> Outcome:
    file, began = folder / mutant.file, time.monotonic()
    text = file.read_text()
    try:
        file.write_text(mutant.applied(text))
        Path(cache_from_source(str(file))).unlink(missing_ok=True)
        failed = first_failure(folder, tests_of(room), patience)
    finally:
        file.write_text(text)
        Path(cache_from_source(str(file))).unlink(missing_ok=True)
    return Outcome(room, mutant, failed, time.monotonic() - began)


def work(
    jobs: queue.SimpleQueue[tuple[str, Mutant]], patience: dict[str, int], found: list[Outcome], total: int
) -> None:
    """Take mutants until there are none; `patience` (s of processor time) by room."""
    with tempfile.TemporaryDirectory(prefix="roamcast-mutants-") as place:
        folder = copy_of_checkout(Path(place))
        while True:
            try:
                room, mutant = jobs.get_nowait()
            except queue.Empty:
                return
            one = outcome(folder, room, mutant, patience[room])
            found.append(one)
            print(f"{len(found):4}/{total}  {one.seconds:5.1f} s  {room}: {mutant.name}: {_verdict(one)}", flush=True)


def _verdict(one: Outcome) -> str:
    if one.failed:
        return f"caught by {one.failed}"
    return f"equivalent: {one.mutant.equivalent}" if one.mutant.equivalent else "SURVIVED"


def report(found: Sequence[Outcome]) -> float:
    """The table; the share that survives of what is not equivalent."""
    print(f"\n{'room':12} {'mutants':>7} {'caught':>7} {'survived':>8} {'equivalent':>10} {'share caught':>13}")
    for room in [*dict.fromkeys(one.room for one in sorted(found)), "all"]:
        of = [one for one in found if room in (one.room, "all")]
        caught = sum(bool(one.failed) for one in of)
        equal = sum(not one.failed and bool(one.mutant.equivalent) for one in of)
        share = caught / (len(of) - equal) if len(of) > equal else 1.0
        print(f"{room:12} {len(of):7} {caught:7} {len(of) - caught - equal:8} {equal:10} {share:13.1%}")
    for one in sorted(found):
        if not one.failed and not one.mutant.equivalent:
            print(f"survived: {one.room}: {one.mutant.name} ({one.mutant.file}): {one.mutant.does}")
        if one.failed and one.mutant.equivalent:
            print(f"not equivalent: {one.room}: {one.mutant.name}: caught by {one.failed}")
    return 1.0 - share


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="roamcast test --mutants")
    parser.add_argument("rooms", nargs="*", metavar="ROOM")
    parser.add_argument("--sample", type=int, metavar="N")
    parser.add_argument("--seed", type=int, default=0, metavar="S")
    args = parser.parse_args(arguments)
    known = rooms()
    if strange := [room for room in args.rooms if room not in known]:
        print(
            f"roamcast test: no mutants of {', '.join(strange)}; there are those of {', '.join(known)}", file=sys.stderr
        )
        return 2
    chosen = {room: known[room] for room in args.rooms or known}
    if args.sample is not None:
        print(f"mutants by chance: --sample {args.sample} --seed {args.seed} repeats them")
        chosen = sample(list(chosen), args.sample, args.seed)
    try:
        for mutant in (mutant for mutants in chosen.values() for mutant in mutants):
            mutant.applied((ROOT / mutant.file).read_text())
    except ValueError as error:
        print(f"roamcast test: {error}", file=sys.stderr)
        return 2
    return run(chosen)


def run(chosen: dict[str, list[Mutant]]) -> int:
    jobs: queue.SimpleQueue[tuple[str, Mutant]] = queue.SimpleQueue()
    for room, mutants in chosen.items():
        for mutant in mutants:
            jobs.put((room, mutant))
    patience: dict[str, int] = {}
    with tempfile.TemporaryDirectory(prefix="roamcast-mutants-") as place:  # what fails unchanged tells nothing
        folder = copy_of_checkout(Path(place))
        for room in chosen:
            began, before = time.monotonic(), processor_time()
            if failed := first_failure(folder, tests_of(room)):
                print(f"roamcast test: {failed} fails without any mutant; mend that first", file=sys.stderr)
                return 2
            patience[room] = max(LEAST_PATIENCE, round(PATIENCE * (processor_time() - before)))
            print(f"{room}: {time.monotonic() - began:.0f} s without a mutant", flush=True)
    found: list[Outcome] = []
    began, total = time.monotonic(), jobs.qsize()
    workers = [
        threading.Thread(target=work, args=(jobs, patience, found, total), daemon=True) for _ in range(PROCESSES)
    ]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    survived = report(found)
    print(f"{total} mutants in {time.monotonic() - began:.0f} s")
    return int(survived > MOST)


if __name__ == "__main__":
    sys.exit(main())
