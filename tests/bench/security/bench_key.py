"""What the group key costs in `sim`: park-30 without and with it, as it is and with fast hosts.

Run by name: python -m tests.bench.security.bench_key [--write]
--write puts the tables into docs/security.md. Time is virtual, so the machine's load changes nothing. It takes about
four processor minutes.
"""

from __future__ import annotations

import argparse
import statistics
import sys
import tomllib
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from roamcast.emulation.reproduction import simulators
from roamcast.node import wire
from roamcast.node.link.endpoint import Endpoint
from tests.bench import measured

ROOT = Path(__file__).resolve().parents[3]
PAGE, COMMAND = ROOT / "docs" / "security.md", "tests/bench/security/bench_key.py --write"
SEEDS = range(1, 7)
ROWS: dict[str, dict[str, object]] = {
    "park-30": {},
    "at 5 to 15 m/s, 90 s": {"mobility.speed": [5, 15], "mobility.pause": [0, 0], "run.duration": 90},
}
HEAD = (
    "| scenario | seeds | bytes per host and second | more bytes, by seed | delivered, of the bound "
    "| change by seed, points | 95 % latency, ms |\n|---|---|---|---|---|---|---|"
)
BYTES = "paid_bytes_per_host_second"
TAGS, CALLS, HANDSHAKES = CAUSES = (
    "tags",
    "calls and replies on beacons",
    "other challenges and replies",
)
REST = "all other bytes"
CAUSES_HEAD = f"| scenario | {' | '.join(CAUSES)} | together | by seed |\n" + "|---" * (len(CAUSES) + 3) + "|"
SCENARIO = tomllib.loads((ROOT / "topologies" / "park-30.toml").read_text())


def numbers(changes: dict[str, object]) -> dict[str, Any]:
    """Of one run of park-30 with these changes."""
    given = {f"{name}.{key}": value for name, table in SCENARIO.items() for key, value in table.items()}
    result = simulators.execute(given | {"run.capture": False} | changes)
    if "failed" in result:
        sys.exit(str(result["failed"]))
    if wrong := [key for key in ("twice", "unpublished", "unsubscribed") if result["numbers"][key]]:
        sys.exit(f"events were delivered {wrong[0]}")
    return result["numbers"]


@contextmanager
def counting() -> Iterator[Counter[str]]:
    """The bytes that keyed nodes send meanwhile, after the warm-up and by cause."""
    sent: Counter[str] = Counter()
    encoded, handshake = Endpoint._datagram, (wire.Challenge, wire.Reply)

    def counted(station: Endpoint, messages: tuple[wire.Message, ...], *more: Any) -> bytes | None:
        datagram = encoded(station, messages, *more)
        if datagram is None or station.env.now() < SCENARIO["run"]["warm_up"]:
            return datagram
        if isinstance(messages[0], handshake):
            sent[HANDSHAKES] += len(datagram)
        else:
            tag = wire.overhead(authenticated=True) - wire.overhead()
            riders = sum(wire.encoded_size(one) for one in messages if isinstance(one, handshake))
            sent.update({TAGS: tag, CALLS: riders, REST: len(datagram) - tag - riders})
        return datagram

    Endpoint._datagram = counted
    try:
        yield sent
    finally:
        Endpoint._datagram = encoded


def causes_line(name: str, runs: list[Counter[str]]) -> str:
    def share(causes: tuple[str, ...], of: list[Counter[str]]) -> str:
        return f"{100 * sum(one[cause] for one in of for cause in causes) / sum(one[REST] for one in of):.1f}"

    cells = [share((cause,), runs) for cause in CAUSES]
    cells += share(CAUSES, runs), ", ".join(share(CAUSES, [one]) for one in runs)
    return f"| {name} | {' % | '.join(cells)} % |\n"


def lines(name: str) -> tuple[str, str]:
    """The scenario's row in each table."""
    off, on, causes = [], [], []
    for seed in SEEDS:
        off.append(numbers(ROWS[name] | {"run.seed": seed}))
        with counting() as sent:
            on.append(numbers(ROWS[name] | {"run.seed": seed, "node.secret": "emulated"}))
        causes.append(sent)

    def both(key: str, form: str, scale: float = 1) -> str:
        return " → ".join(format(scale * statistics.mean(one[key] for one in runs), form) for runs in (off, on))

    cells = (
        name,
        len(SEEDS),
        both(BYTES, ",.0f"),
        ", ".join(f"{100 * (new[BYTES] / old[BYTES] - 1):.1f}" for old, new in zip(off, on)) + " %",
        both("ratio_to_bound", ".2f", 100) + " %",
        ", ".join(f"{100 * (new['ratio_to_bound'] - old['ratio_to_bound']):+.2f}" for old, new in zip(off, on)),
        both("latency_p95", ",.0f", 1000),
    )
    return f"| {' | '.join(map(str, cells))} |\n", causes_line(name, causes)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    compared, causes = map("".join, zip(*map(lines, ROWS)))
    text = f"{measured.stamp(load=False)}\n{HEAD}\n{compared}\n{CAUSES_HEAD}\n{causes}"
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
