"""How long a cell of hosts that all hear each other takes to form a tree, and to replace its leader.

Run by name: python -m benchmarks.protocols.bench_crowd [--write]
--write puts the table into docs/results/tree.md. Time is virtual, so the machine's load changes nothing. It takes
about ten processor minutes.
"""

from __future__ import annotations

import argparse
from pathlib import Path

from benchmarks import measured
from tests.support.crowded_cell import CRASH, END, settling

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/results/tree.md"
COMMAND = "benchmarks/protocols/bench_crowd.py --write"
HOSTS = (30, 50, 80, 100, 120)
SEEDS = (1, 2, 3)
HEAD = "| hosts | one tree after the start, seeds 1 to 3 | after the leader's crash |\n|---|---|---|\n"


def cell(times: tuple[float | None, ...], most: float) -> str:
    return ", ".join(f"not in {most} s" if time is None else f"{time:.1f} s" for time in times)


def line(hosts: int) -> str:
    starts, crashes = zip(*(settling(hosts, seed) for seed in SEEDS), strict=True)
    return f"| {hosts} | {cell(starts, CRASH)} | {cell(crashes, END - CRASH)} |\n"


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    text = f"{measured.stamp(load=False)}\n{HEAD}" + "".join(map(line, HOSTS))
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
