"""What an attacker whose radio acknowledges nothing does to a chain of three brokers in `sim`.

Run by name: python -m tests.bench.bench_airtime [--write]
--write puts the table into docs/security.md. Time is virtual, so the machine's load changes nothing. It takes about two
processor minutes.
"""

from __future__ import annotations

import argparse
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from tests.bench import measured
from tests.node.deaf import Chain

ROOT = Path(__file__).resolve().parents[2]
PAGE, COMMAND = ROOT / "docs" / "security.md", "tests/bench/bench_airtime.py --write"
SECONDS, SEEDS = 60, (1, 2, 3)
HEAD = "| attack | key | events that arrive, before | now | `link_lost` records, before | now |\n" + "|---" * 6 + "|\n"


class Row(NamedTuple):
    """`arrived` and `lost` are from before answers had a rate, and cannot be measured again."""

    attack: str
    keyed: bool
    arrived: str
    lost: str
    begin: Callable[[Chain], None]


def relayed(ids: int, pause: float = 0.005, at_once: int = 1) -> Callable[[Chain], None]:
    return lambda chain: chain.have_relayed(ids, pause, at_once)


ROWS = (
    Row("a neighbor sends 200 ALIVE a second", False, "5", "4", lambda chain: chain.ask("alive", 1, 0.005)),
    Row("a member sends 200 RELAY a second", True, "4", "4", lambda chain: chain.ask("relay", 1, 0.005)),
    Row("50 ids send 100 ALIVE at once, every 2 s", False, "600", "116", lambda chain: chain.ask("alive", 50, 2, 100)),
    Row("a stranger plays 64 recorded challenges every 4 s", True, "600", "40 to 54", lambda chain: chain.play(4, 64)),
    Row("a neighbor sends 200 JOIN a second", False, "1", "4", lambda chain: chain.ask("join", 1, 0.005)),
    Row("50 ids send as many JOIN", False, "1", "4", lambda chain: chain.ask("join", 50, 0.005)),
    Row("a neighbor has 200 messages a second relayed to it, and sends their RELAY_ACK", False, "4", "4", relayed(2)),
    Row("the same under 50 ids", False, "", "", relayed(50)),
    Row("a member does that under 50 ids", True, "", "", relayed(50)),
    Row("50 ids have 100 relayed at once, every 2 s", False, "", "", relayed(50, 2, 100)),
    Row("a child attracts 200 events a second, and sends their ACK", False, "", "", lambda chain: chain.attract(1)),
    Row("20 children share these events", True, "", "", lambda chain: chain.attract(20)),
    Row("a flickering member has 200 a second relayed", True, "", "", lambda chain: chain.flicker(0.005, 1)),
    Row("a flickering member has 60 relayed at once, every 3 s", True, "", "", lambda chain: chain.flicker(3, 60)),
)


def span(values: Sequence[int]) -> str:
    return f"{min(values)} to {max(values)}" if len(set(values)) > 1 else str(values[0])


def outcome(row: Row, seed: int) -> tuple[int, int]:
    chain = Chain(seed, secret="emulated" if row.keyed else "")
    row.begin(chain)
    return chain.stream(SECONDS)


def line(row: Row) -> str:
    arrived, lost = zip(*(outcome(row, seed) for seed in SEEDS))
    cells = (row.attack, "yes" if row.keyed else "no", row.arrived, span(arrived), row.lost, span(lost))
    return f"| {' | '.join(cells)} |\n"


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
