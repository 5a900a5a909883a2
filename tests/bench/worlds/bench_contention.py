"""Saturation throughput of our medium, compared with a slot-by-slot simulation of IEEE 802.11.

Run by name: python -m tests.bench.worlds.bench_contention [--write]
--write puts the table into docs/results/worlds.md. Time is virtual, so the machine's load changes nothing. It takes a
few processor seconds.
"""

from __future__ import annotations

import argparse
from pathlib import Path

from tests.bench import measured
from tests.support.contention import in_the_standard, on_the_medium

ROOT = Path(__file__).resolve().parents[3]
PAGE = ROOT / "docs/results/worlds.md"
COMMAND = "tests/bench/worlds/bench_contention.py --write"
SECONDS = 20.0
SEED = 1
HEAD = (
    "| senders | frames a second | in the standard | attempts that collide | in the standard |\n|---|---|---|---|---|\n"
)


def line(senders: int) -> str:
    ours = on_the_medium(senders, SECONDS, SEED)
    standard = in_the_standard(senders, SECONDS, SEED)
    return (
        f"| {senders} | {ours.frames:,.0f} | {standard.frames:,.0f} "
        f"| {100 * ours.collided:.0f} % | {100 * standard.collided:.0f} % |\n"
    )


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    text = f"{measured.stamp(load=False)}\n{HEAD}" + "".join(map(line, (1, 2, 5, 10, 20, 50)))
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
