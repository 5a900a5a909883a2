"""Virtual time as an ordinary user: large runs on a machine kept busy on purpose, and one scenario in four worlds.

Run by name: python -m tests.bench.worlds.bench_virtual_time [--write | --quick]
It needs the guest (`roamcast guest build`) and Mininet-WiFi. Root runs everything as the user nobody. Each result is
saved in runs/bench-virtual-time.json, so an interrupted benchmark continues; that file is removed at the end.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from roamcast.analysis.driver import analyse_run
from roamcast.analysis.io import run
from roamcast.analysis.stats.confidence import estimate
from tests.bench import measured
from tests.support.guest import ordinary_user, roamcast

ROOT = Path(__file__).resolve().parents[3]
PAGE = ROOT / "docs/results/worlds.md"
COMMAND = "tests/bench/worlds/bench_virtual_time.py --write"
SAVED = ROOT / "runs" / "bench-virtual-time.json"
SHORT = {"run.duration": 40, "run.warm_up": 10, "run.deadline": 5}
TINY = {"run.duration": 8, "run.warm_up": 2, "run.deadline": 1, "hosts.count": 4, "mobility.area": [150, 150]}
FIFTY = {**SHORT, "hosts.count": 50, "mobility.area": [1100, 1100], "run.journal": False}
LARGE = (
    ("park-30", "topologies/park-30.toml", "hwsim", {}),
    ("50 walkers, fading links", "tests/emulation/worlds/hwsim/stations.toml", "hwsim", FIFTY),
    ("park-30", "topologies/park-30.toml", "mininet", SHORT),
)
WORLDS = ("sim", "netns", "hwsim", "mininet")
ROWS = (  # title, key, factor, decimals
    ("delivery ratio, %", "ratio", 100, 1),
    ("ratio to the bound, %", "ratio_to_bound", 100, 1),
    ("latency, median, ms", "latency_median", 1000, 2),
    ("latency, 95th percentile, ms", "latency_p95", 1000, 2),
    ("hops, mean", "hops_mean", 1, 2),
    ("bytes per delivery", "bytes_per_delivery", 1, 0),
    ("processor time per run, s", "processor", 1, 1),
)


@contextlib.contextmanager
def busy() -> Iterator[None]:
    """One busy loop on each core. They end with this process at the latest."""
    loops = []
    try:
        for core in os.sched_getaffinity(0):
            loops.append(subprocess.Popen(["sh", "-c", "while kill -0 $PPID; do :; done"]))
            os.sched_setaffinity(loops[-1].pid, {core})
        yield
    finally:
        for loop in loops:
            loop.kill()
            loop.wait()


def result(file: str, world: str, settings: dict[str, Any]) -> dict[str, Any]:
    """The manifest and the metrics of one run, and its processor time in s without the analysis."""
    words = ["run", file, "--world", world, "--no-analysis", *([] if world == "sim" else ["--virtual-time"])]
    words += [f"--set={key}={json.dumps(value)}" for key, value in settings.items()]
    saved = json.loads(SAVED.read_text()) if SAVED.exists() else {}
    if (key := " ".join(words)) not in saved:
        print(key, file=sys.stderr, flush=True)
        with tempfile.TemporaryDirectory() as folder:
            out = Path(folder, "run")
            before = sum(os.times()[2:4])
            done = roamcast(ROOT, *words, "--out", out, timeout=None, **ordinary_user(Path(folder)))
            processor = sum(os.times()[2:4]) - before
            if done.returncode not in (0, 3):  # an invalid run is a result too
                sys.exit(done.stdout + done.stderr)
            found = analyse_run(run.read(out))
            saved[key] = {**found.numbers, "processor": processor, "manifest": found.run.manifest}
        SAVED.parent.mkdir(exist_ok=True)
        SAVED.with_suffix(".new").write_text(json.dumps(saved, default=float))
        SAVED.with_suffix(".new").replace(SAVED)
    return saved[key]


def table(head: list[str], rows: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(row)} |\n" for row in [head, ["---"] * len(head), *rows])


def large(quick: bool) -> str:
    rows = []
    for name, file, world, settings in LARGE[1:2] if quick else LARGE:
        with busy():
            found = result(file, world, TINY if quick else settings)
        manifest = found["manifest"]
        fidelity = found["manifest"]["fidelity"]
        rows.append(
            [
                f"{name}, {manifest['ended']:g} s, {world}",
                "yes" if fidelity["valid"] else f"no: {fidelity['invalid_because'][0]}",
                f"{fidelity['nodes']['p99'] * 1e3:.1f} ms",
                f"{fidelity['socket_drops'] + fidelity['tap_drops']} of {fidelity['receptions']:,}",
                f"{found['processor']:.0f} s",
                f"{manifest['seconds']:.0f} s",
            ]
        )
    head = ["with a busy loop on each core", "valid", "nodes late, p99", "frames dropped", "processor", "wall clock"]
    return table(head, rows)


def four_worlds(quick: bool) -> str:
    settings, seeds = (TINY, 1) if quick else (SHORT, 5)
    columns = [
        [result("topologies/park-12.toml", world, {**settings, "run.seed": seed}) for seed in range(1, seeds + 1)]
        for world in WORLDS
    ]
    rows = []
    for title, key, factor, decimals in ROWS:
        means = (estimate(factor * found[key] for found in column) for column in columns)
        rows.append([title, *(f"{one.mean:.{decimals}f} ± {one.half:.{decimals}f}" for one in means)])
    invalid = (sum(found["manifest"]["fidelity"].get("valid") is False for found in column) for column in columns)
    head = [f"park-12, {settings['run.duration']} s, {seeds} seeds, 95 % intervals", *WORLDS]
    return table(head, [*rows, ["invalid runs", *map(str, invalid)]])


def main() -> None:
    parser = argparse.ArgumentParser()
    which = parser.add_mutually_exclusive_group()
    which.add_argument("--write", action="store_true")
    which.add_argument("--quick", action="store_true", help="tiny runs, to try the benchmark itself")
    args = parser.parse_args()
    text = f"{measured.stamp()}\n{large(args.quick)}\n{four_worlds(args.quick)}"
    print(text)
    if args.write:
        measured.write(PAGE, COMMAND, text)
    if not args.quick:
        SAVED.unlink()


if __name__ == "__main__":
    main()
