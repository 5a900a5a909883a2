"""Makes mutants, one after another, and runs the tests of their group: `./roamcast test --mutants [GROUP ...]`.

Each of PROCESSES has a copy of the checkout of its own; the working tree is never touched. Exit code 1 where more than
MAX_SURVIVORS of the mutants of all groups asked for survive that are not equivalent.
"""

from __future__ import annotations

import argparse
import os
import queue
import random
import resource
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

from tests.mutants import ROOT, Mutant, groups
from tests.mutants.operators import sample
from tests.support.checkout import copy_checkout

PROCESSES = 2
MAX_SURVIVORS = 0.05  # share of mutants that may survive
CPU_LIMIT_FACTOR = (
    5.0  # times the processor time of a group's tests without a mutant: what takes more hangs, and is caught
)
MIN_CPU_LIMIT = 120  # s of processor time, for on a busy machine the clock tells nothing
TIMEOUT = 7200.0  # s by the clock, for what waits and does nothing
FOLDERS = {
    "reconcile": "node/reconcile/",
    "routing": "node/routing/",
    "leases": (
        "node/stabilizing/",
        "node/schema/stabilization.py",
        "node/util/timers.py",
        "node/broker.py",
    ),
    "advertisements": (
        "node/routing/advertisements.py",
        "node/routing/announcements/announcer.py",
        "node/local_clients.py",
        "node/filters/covering.py",
    ),
    "members": ("node/routing/", "node/filters/cover_index.py", "node/util/", "node/capacity.py", "node/roaming/"),
    "wrapper": ("node/stabilizing/wrapper.py", "node/schema/stabilization.py", "node/broker.py"),
    "forwardings": (
        "node/filters/merging.py",
        *(f"node/routing/{name}.py" for name in ("announcements/merged", "announcements/simple", "table")),
    ),
    "faults": ("node/", "emulation/corruption.py", "analysis/"),
    "turn": "node/overlay/maodv/",
    "fading": ("node/exchange/make_before_break.py", "node/link/quality.py"),
    "optimize": "node/optimize/",
    "associativity": ("node/optimize/associativity.py", "node/filters/zones.py"),
    "exchange": "node/exchange/",
    "colored": (
        "node/overlay/colored/",
        "node/stabilizing/colored.py",
    ),
    "trees": "node/overlay/maodv/",
    "roaming": "node/roaming/",
    "recovery": "node/recovery/",
    "channel": ("node/link/channels.py", "node/link/channel.py"),
    "key": ("node/auth/challenge.py", "node/wire/datagram.py", "node/host/network/udp.py"),
}
# The tests of each group, quick ones first: they run until one fails.
TESTS = {
    "reconcile": (
        "tests/node/reconcile/test_protocols.py",
        "tests/node/reconcile/test_strawman.py",
        "tests/node/reconcile/test_figures.py",
        "tests/node/reconcile/test_path.py",
        "tests/node/routing/test_new_links.py",
        "tests/node/routing/test_backfill.py",
        "tests/node/routing/test_transient.py",
        "tests/node/reconcile/test_oracle.py",
    ),
    "routing": (
        "tests/node/routing/test_duplicates.py",
        "tests/node/routing/test_new_links.py",
        "tests/node/routing/test_subscription.py",
        "tests/node/routing/test_table.py",
        "tests/node/routing/test_resync.py",
        "tests/node/routing/test_backfill.py",
        "tests/node/link/test_once.py",
        "tests/node/routing/test_strategies.py",
        "tests/node/security/test_lasting_faults.py",
        "tests/node/util/test_containers.py",
        "tests/node/reconcile/test_path.py",
        "tests/node/reconcile/test_figures.py",
        "tests/node/roaming/test_handoff.py",
        "tests/node/routing/test_transient.py",
        "tests/node/reconcile/test_oracle.py",
    ),
    "leases": (
        "tests/node/stabilizing/test_leases.py",
        "tests/node/stabilizing/test_leases_radio.py",
        "tests/node/routing/announcements/test_announcer.py",
    ),
    "advertisements": (
        "tests/node/routing/test_advertisements.py",
        "tests/node/routing/test_advertisements_oracle.py",
        "tests/node/filters/test_covering.py",
    ),
    "members": (
        "tests/node/test_capacity.py",
        "tests/node/util/test_workqueue.py",
        "tests/node/routing/announcements/test_announcer.py",
        "tests/node/filters/test_cover_index.py",
        "tests/node/roaming/test_filter_limits.py",
        "tests/node/roaming/test_bad_input.py",
    ),
    "wrapper": ("tests/node/stabilizing/test_wrapper.py",),
    "forwardings": ("tests/node/routing/announcements/test_simple_merging.py", "tests/node/routing/test_new_links.py"),
    "faults": ("tests/analysis/stabilization/test_probes.py", "tests/system/test_corruption.py"),
    "associativity": ("tests/node/filters/test_zones.py", "tests/node/optimize/test_associativity.py"),
    "turn": ("tests/node/overlay/test_reroot.py",),
    "fading": ("tests/node/exchange/test_make_before_break.py",),
    "optimize": ("tests/node/optimize/test_heuristics.py", "tests/node/optimize/test_bloom.py"),
    "exchange": ("tests/node/exchange/test_exchange.py", "tests/node/exchange/test_oracle.py"),
    "colored": ("tests/node/stabilizing/test_colored.py", "tests/node/stabilizing/test_colored_histories.py"),
    "trees": (
        "tests/node/overlay/test_maodv_rules.py",
        "tests/node/overlay/test_maodv.py",
        "tests/node/overlay/test_maodv_histories.py",
    ),
    "roaming": (
        "tests/node/roaming/test_sessions.py",
        "tests/node/roaming/test_bad_input.py",
        "tests/node/roaming/test_stop_routing.py",
        "tests/node/roaming/test_handoff.py",
        "tests/node/roaming/test_keepalive.py",
        "tests/node/roaming/test_broker_selection.py",
        "tests/node/roaming/test_oracle.py",
    ),
    "recovery": (
        *(f"tests/node/recovery/test_{name}.py" for name in ("lost", "digest", "counters", "cache")),
        "tests/node/test_store.py",
        "tests/node/recovery/test_algorithms.py",
        "tests/node/recovery/test_bad_input.py",
        "tests/node/util/test_containers.py",
        "tests/node/recovery/test_oracle.py",
    ),
    "channel": ("tests/node/link/test_channel.py", "tests/node/link/test_once.py", "tests/node/link/test_channels.py"),
    "key": ("tests/node/auth/test_group_key.py",),
}


class Outcome(NamedTuple):
    group: str
    mutant: Mutant
    failed: str  # the test that noticed it; empty: none
    seconds: float


def tests_of(group: str) -> list[str]:
    return list(TESTS[group])


def processor_time() -> float:
    """Of the child processes that have ended, in s."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def first_failure(folder: Path, tests: Sequence[str], cpu_limit: int | None = None) -> str:
    """Return the name of the first failing test, or "" if all pass. Exceeding `cpu_limit` (s) counts as failure."""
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
    if cpu_limit is not None:
        command = ["sh", "-c", f'ulimit -S -t {cpu_limit}; exec "$@"', "sh", *command]
    environment = {**os.environ, "PYTHONPATH": f"{folder}/src:{folder}"}
    try:
        done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=TIMEOUT)
    except subprocess.TimeoutExpired:
        return f"hangs for {TIMEOUT:.0f} s"
    if done.returncode == 0:
        return ""
    if done.returncode == -signal.SIGXCPU:
        return f"hangs for {cpu_limit} s of processor time"
    failed = [line.split()[1] for line in done.stdout.splitlines() if line.startswith(("FAILED ", "ERROR "))]
    return failed[0].rpartition("/")[2] if failed else f"pytest ends with {done.returncode}"


def outcome(folder: Path, group: str, mutant: Mutant, cpu_limit: int) -> Outcome:
    file, began = folder / mutant.file, time.monotonic()
    text = file.read_text()
    try:
        file.write_text(mutant.applied(text))
        Path(cache_from_source(str(file))).unlink(missing_ok=True)
        failed = first_failure(folder, tests_of(group), cpu_limit)
    finally:
        file.write_text(text)
        Path(cache_from_source(str(file))).unlink(missing_ok=True)
    return Outcome(group, mutant, failed, time.monotonic() - began)


def work(
    jobs: queue.SimpleQueue[tuple[str, Mutant]], cpu_limit: dict[str, int], found: list[Outcome], total: int
) -> None:
    """Take mutants until there are none; `cpu_limit` (s of processor time) by group."""
    with tempfile.TemporaryDirectory(prefix="roamcast-mutants-") as place:
        folder = copy_checkout(Path(place), "tests", "docs")
        while True:
            try:
                group, mutant = jobs.get_nowait()
            except queue.Empty:
                return
            one = outcome(folder, group, mutant, cpu_limit[group])
            found.append(one)
            print(f"{len(found):4}/{total}  {one.seconds:5.1f} s  {group}: {mutant.name}: {_verdict(one)}", flush=True)


def _verdict(one: Outcome) -> str:
    if one.failed:
        return f"caught by {one.failed}"
    return f"equivalent: {one.mutant.equivalent}" if one.mutant.equivalent else "SURVIVED"


def report(found: Sequence[Outcome]) -> float:
    """The table; the share that survives of what is not equivalent."""
    print(f"\n{'group':12} {'mutants':>7} {'caught':>7} {'survived':>8} {'equivalent':>10} {'share caught':>13}")
    for group in [*dict.fromkeys(one.group for one in sorted(found)), "all"]:
        of = [one for one in found if group in (one.group, "all")]
        caught = sum(bool(one.failed) for one in of)
        equal = sum(not one.failed and bool(one.mutant.equivalent) for one in of)
        share = caught / (len(of) - equal) if len(of) > equal else 1.0
        print(f"{group:12} {len(of):7} {caught:7} {len(of) - caught - equal:8} {equal:10} {share:13.1%}")
    for one in sorted(found):
        if not one.failed and not one.mutant.equivalent:
            print(f"survived: {one.group}: {one.mutant.name} ({one.mutant.file}): {one.mutant.does}")
        if one.failed and one.mutant.equivalent:
            print(f"not equivalent: {one.group}: {one.mutant.name}: caught by {one.failed}")
    return 1.0 - share


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="roamcast test --mutants")
    parser.add_argument("groups", nargs="*", metavar="GROUP")
    parser.add_argument("--sample", type=int, metavar="N", help="use N random operator mutations")
    parser.add_argument("--named", type=int, metavar="N", help="use a random N of the named mutants")
    parser.add_argument("--default-tier", action="store_true", help="leave out the extended tests")
    parser.add_argument("--seed", type=int, default=0, metavar="S")
    args = parser.parse_args(arguments)
    known = groups()
    if strange := [group for group in args.groups if group not in known]:
        print(
            f"roamcast test: no mutants of {', '.join(strange)}; there are those of {', '.join(known)}", file=sys.stderr
        )
        return 2
    chosen = {group: known[group] for group in args.groups or known}
    if args.sample is not None:
        print(f"mutants by chance: --sample {args.sample} --seed {args.seed} repeats them")
        chosen = sample(list(chosen), args.sample, args.seed)
    elif args.named is not None:
        candidates = [(group, mutant) for group in chosen for mutant in chosen[group] if not mutant.equivalent]
        chosen = {}
        for group, mutant in random.Random(args.seed).sample(candidates, min(args.named, len(candidates))):
            chosen.setdefault(group, []).append(mutant)
    if not args.default_tier:
        os.environ["PYTEST_ADDOPTS"] = "-m 'not (slow or hwsim or wifi)' --hypothesis-profile=thorough"
    try:
        for mutant in (mutant for mutants in chosen.values() for mutant in mutants):
            mutant.applied((ROOT / mutant.file).read_text())
    except ValueError as error:
        print(f"roamcast test: {error}", file=sys.stderr)
        return 2
    return run(chosen)


def run(chosen: dict[str, list[Mutant]]) -> int:
    jobs: queue.SimpleQueue[tuple[str, Mutant]] = queue.SimpleQueue()
    for group, mutants in chosen.items():
        for mutant in mutants:
            jobs.put((group, mutant))
    cpu_limit: dict[str, int] = {}
    with tempfile.TemporaryDirectory(prefix="roamcast-mutants-") as place:  # what fails unchanged tells nothing
        folder = copy_checkout(Path(place), "tests", "docs")
        for group in chosen:
            began, before = time.monotonic(), processor_time()
            if failed := first_failure(folder, tests_of(group)):
                print(f"roamcast test: {failed} fails without any mutant; mend that first", file=sys.stderr)
                return 2
            cpu_limit[group] = max(MIN_CPU_LIMIT, round(CPU_LIMIT_FACTOR * (processor_time() - before)))
            print(f"{group}: {time.monotonic() - began:.0f} s without a mutant", flush=True)
    found: list[Outcome] = []
    began, total = time.monotonic(), jobs.qsize()
    workers = [
        threading.Thread(target=work, args=(jobs, cpu_limit, found, total), daemon=True) for _ in range(PROCESSES)
    ]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    survived = report(found)
    print(f"{total} mutants in {time.monotonic() - began:.0f} s")
    return int(survived > MAX_SURVIVORS)


if __name__ == "__main__":
    sys.exit(main())
