"""300,000 leased subscriptions on the thesis's 121 brokers against real time, and where the time goes.

Run by name: python -m tests.bench.papers.bench_hierarchy [--write] [--classes N]
Each row is one refresh period in equilibrium. A profiling timer samples which module is running.
"""

from __future__ import annotations

import argparse
import signal
import sys
import time
from collections import Counter
from pathlib import Path
from types import FrameType

from roamcast.emulation.reproduction.thesis.hierarchy import Hierarchy, Parameters
from roamcast.emulation.studies.markov import CompleteTree
from roamcast.emulation.worlds.sim.garbage_collection import reduced_gc
from tests.bench import measured

ROOT = Path(__file__).resolve().parents[3]
PAGE, COMMAND = ROOT / "docs/results/self-stabilizing.md", "tests/bench/papers/bench_hierarchy.py --write"
SIZE, LIFETIME, REFRESH = 300_000, 600, 60
SAMPLE = 0.01  # s of processor time
PARTS = {  # the first match counts
    "matching and tables": ("node/filters/", "node/routing/table", "emulation/reproduction/overlay/events"),
    "duplicate detection": ("node/routing/duplicates", "node/util/containers"),
    "leases": ("node/stabilizing/", "node/routing/announced"),
    "forwarding": ("node/",),
    "simulator": ("emulation/",),
}


def part_of(frame: FrameType | None) -> str:
    """Time in a library counts towards its caller."""
    while frame is not None:
        path = frame.f_code.co_filename.removeprefix(f"{ROOT}/")
        if frame.f_code.co_name == "next_hops":
            return "forwarding"
        for part, prefixes in PARTS.items():
            if path.startswith(prefixes):
                return part
        frame = frame.f_back
    return "simulator"


def row(rate: int, classes: int) -> str:
    """One run with `rate` publications per second over 1,000 classes, of which `classes` are simulated."""
    samples: Counter[str] = Counter()
    signal.signal(signal.SIGPROF, lambda number, frame: samples.update([part_of(frame)]))
    start = time.process_time()
    hierarchy = Hierarchy(Parameters(SIZE, LIFETIME, REFRESH, classes, rate * REFRESH * classes // 1000, seed=1))
    hierarchy.warm_up()
    began = time.process_time()
    signal.setitimer(signal.ITIMER_PROF, SAMPLE, SAMPLE)
    found = hierarchy.measure()
    signal.setitimer(signal.ITIMER_PROF, 0)
    took, tree = time.process_time() - began, CompleteTree(SIZE, rate, LIFETIME, REFRESH)
    if found["wrong"]:
        sys.exit(f"{found['wrong']} table entries are wrong")
    shares = ", ".join(f"{part} {100 * count / samples.total():.0f} %" for part, count in samples.most_common())
    return (
        f"| {rate} | {began - start:.0f} s | {took:.1f} s | {REFRESH / took:.2f} x | "
        f"{rate * (found['hops'] or 0):,.0f} ({tree.notifications + tree.upward:,.0f}) | "
        f"{found['leasing'] + found['toggling']:,.0f} ({tree.control:,.0f}) | {shares} |\n"
    )


def main() -> None:
    parser = argparse.ArgumentParser()
    either = parser.add_mutually_exclusive_group()
    either.add_argument("--write", action="store_true")
    either.add_argument("--classes", type=int, default=1000, help="fewer than 1,000 for a trial")
    args = parser.parse_args()
    text = (
        f"{measured.stamp()}\n| publications/s | start and warm-up | {REFRESH} s take | against real time | event "
        f"messages/s (analysis) | control messages/s (analysis) | where the time goes |\n{'|---' * 7}|\n"
    )
    with reduced_gc():
        text += "".join(row(rate, args.classes) for rate in (0, 100, 1000))
    print(text)
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
