"""For how long a stranger who plays recorded challenges keeps two keyed nodes from becoming neighbors, in `sim`.

Run by name: python -m tests.bench.bench_meeting [--write]
--write puts the table into docs/security.md. Time is virtual, so the machine's load changes nothing. It takes a few
processor seconds.
"""

from __future__ import annotations

import argparse
from collections.abc import Callable
from pathlib import Path

from tests.bench import measured
from tests.node.roaming_world import DEVICE
from tests.node.test_aimed_calls import kept_apart_by_diversion
from tests.node.test_aimed_cheap import kept_apart_by_their_own
from tests.node.test_group_key import kept_apart

ROOT = Path(__file__).resolve().parents[2]
PAGE, COMMAND = ROOT / "docs" / "security.md", "tests/bench/bench_meeting.py --write"
SEEDS, LONGEST = range(1, 6), 60.0  # s
HEAD = "| recorded challenges of | who meets | seeds | after |\n|---|---|---|---|\n"
DIVERTED = "none, but other recordings, and he diverts the replies"
ROWS: dict[tuple[str, str], Callable[[int], float]] = {
    ("20 lives", "two brokers"): lambda seed: kept_apart(seed, 20, LONGEST),
    ("200 lives", "two brokers"): lambda seed: kept_apart(seed, 200, LONGEST),
    ("1,000 lives", "two brokers"): lambda seed: kept_apart(seed, 1000, LONGEST),
    ("the two nodes themselves", "two brokers"): lambda seed: kept_apart_by_their_own(seed, 3, LONGEST),
    ("the two nodes themselves", "a broker and a device"): lambda seed: kept_apart_by_their_own(seed, DEVICE, LONGEST),
    (DIVERTED, "two brokers"): lambda seed: kept_apart_by_diversion(seed, 2, 3, LONGEST),
    (DIVERTED, "a broker and a device"): lambda seed: kept_apart_by_diversion(seed, 2, DEVICE, LONGEST),
}


def line(row: tuple[str, str]) -> str:
    waits = sorted(map(ROWS[row], SEEDS))
    least, most = (f"{wait:.1f}" if wait < LONGEST else f"over {LONGEST:.0f}" for wait in (waits[0], waits[-1]))
    return f"| {' | '.join(row)} | {len(SEEDS)} | {least if least == most else f'{least} to {most}'} s |\n"


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    text = f"{measured.stamp(load=False)}\n{HEAD}" + "".join(map(line, ROWS))
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
