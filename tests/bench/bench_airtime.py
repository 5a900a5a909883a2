"""What an attacker whose radio acknowledges nothing does to a chain of three brokers in `sim`.

Run by name: python tests/bench/bench_airtime.py [--write]
--write puts the table into docs/security.md. Time is virtual, so the machine's load changes nothing. It takes under a
processor minute.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))

from node import wire  # noqa: E402
from tests.bench import measured  # noqa: E402
from tests.node.deaf import FIRST, Chain  # noqa: E402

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


def relayed(chain: Chain) -> None:
    """The messages go to a second id of the attacker, so its RELAY_ACK keep that id from seeming deaf."""
    env = chain.victim.station.env
    unicast = env.unicast

    def overheard(to: int, datagram: bytes) -> None:
        unicast(to, datagram)
        for one in wire.decode(datagram).messages:
            if to >= FIRST - 1 and type(one) is wire.Relay:
                chain.clock.call_at(chain.clock.time + 0.001, partial(chain.say, to, wire.RelayAck(one.number)))

    env.unicast = overheard
    chain.ask("routed", 1, 0.005)


ROWS = (
    Row("a neighbor sends 200 ALIVE a second", False, "5", "4", lambda chain: chain.ask("alive", 1, 0.005)),
    Row("a member sends 200 RELAY a second", True, "4", "4", lambda chain: chain.ask("relay", 1, 0.005)),
    Row("50 ids send 100 ALIVE at once, every 2 s", False, "600", "116", lambda chain: chain.ask("alive", 50, 2, 100)),
    Row("a stranger plays 64 recorded challenges every 4 s", True, "600", "40 to 54", lambda chain: chain.play(4, 64)),
    Row("a neighbor sends 200 JOIN a second", False, "1", "4", lambda chain: chain.ask("join", 1, 0.005)),
    Row("50 ids send as many JOIN", False, "1", "4", lambda chain: chain.ask("join", 50, 0.005)),
    Row("a neighbor has 200 messages a second relayed to it, and sends their RELAY_ACK", False, "", "", relayed),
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
