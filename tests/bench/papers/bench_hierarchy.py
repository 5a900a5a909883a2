"""300,000 leased subscriptions on the thesis's 121 brokers against real time.

Run by name: python -m tests.bench.papers.bench_hierarchy [--write] [--classes N]
Each row is one refresh period in equilibrium.
"""

from __future__ import annotations

import argparse
import sys
import time
from pathlib import Path

from roamcast.emulation.reproduction.thesis.hierarchy import Hierarchy, Parameters
from roamcast.emulation.studies.markov import CompleteTree
from roamcast.emulation.worlds.sim.garbage_collection import reduced_gc
from tests.bench import measured

ROOT = Path(__file__).resolve().parents[3]
PAGE = ROOT / "docs/results/self-stabilizing.md"
COMMAND = "tests/bench/papers/bench_hierarchy.py --write"
SIZE = 300_000
LIFETIME = 600
REFRESH = 60


def row(rate: int, classes: int) -> str:
    """One run with `rate` publications per second over 1,000 classes, of which `classes` are simulated."""
    start = time.process_time()
    hierarchy = Hierarchy(Parameters(SIZE, LIFETIME, REFRESH, classes, rate * REFRESH * classes // 1000, seed=1))
    hierarchy.warm_up()
    began = time.process_time()
    found = hierarchy.measure()
    took = time.process_time() - began
    tree = CompleteTree(SIZE, rate, LIFETIME, REFRESH)
    if found["wrong"]:
        sys.exit(f"{found['wrong']} table entries are wrong")
    return (
        f"| {rate} | {began - start:.0f} s | {took:.1f} s | {REFRESH / took:.2f} x | "
        f"{rate * (found['hops'] or 0):,.0f} ({tree.notifications + tree.upward:,.0f}) | "
        f"{found['leasing'] + found['toggling']:,.0f} ({tree.control:,.0f}) |\n"
    )


def main() -> None:
    parser = argparse.ArgumentParser()
    either = parser.add_mutually_exclusive_group()
    either.add_argument("--write", action="store_true")
    either.add_argument("--classes", type=int, default=1000, help="fewer than 1,000 for a trial")
    args = parser.parse_args()
    text = (
        f"{measured.stamp()}\n| publications/s | start and warm-up | {REFRESH} s take | against real time | event "
        f"messages/s (analysis) | control messages/s (analysis) |\n{'|---' * 6}|\n"
    )
    with reduced_gc():
        text += "".join(row(rate, args.classes) for rate in (0, 100, 1000))
    print(text)
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
