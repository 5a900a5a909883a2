"""What signed events cost: bytes and processor time of one event, and short runs of park-30 in `sim`.

Run by name: python -m benchmarks.security.bench_signatures [--write]
--write puts the tables into docs/security.md. It takes about a processor minute.
"""

from __future__ import annotations

import argparse
import statistics
import sys
import time
from collections.abc import Callable
from pathlib import Path

from benchmarks import measured
from benchmarks.security.bench_key import simulate
from roamcast.node import wire
from tests.node.support.radio_world import RadioWorld

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs" / "security.md"
COMMAND = "benchmarks/security/bench_signatures.py --write"
PAYLOADS = (0, 1000, 32768)
EVENTS = 1000
SEEDS = (1, 2)
BYTES = "bytes_per_host_second"
ROWS: dict[str, dict[str, object]] = {
    "park-30, 90 s": {"run.duration": 90},
    "the same with flooding": {"run.duration": 90, "node.tree": "none", "node.strategy": "flood"},
}
EVENT_HEAD = (
    "| payload, bytes | encoded event, bytes | signing, µs | check, µs | check of a copy, µs |\n|---|---|---|---|---|\n"
)
RUN_HEAD = (
    "| scenario | seeds | bytes per host and second | more bytes, by seed | delivered, of the bound "
    "| 95 % latency, ms |\n|---|---|---|---|---|---|\n"
)


def timed(action: Callable[[wire.Event], object], events: list[wire.Event]) -> tuple[str, list]:
    """Return the mean time in µs, and the action's results."""
    began = time.process_time()
    results = [action(event) for event in events]
    return f"{(time.process_time() - began) / len(events) * 1e6:.0f}", results


def event_line(payload: int) -> str:
    publisher, receiver = (one.signatures for one in RadioWorld(2, secret="emulated", signatures=True).brokers.values())
    events = [wire.Event(0, 1, n, n / 7, 1, {"kind": "temp", "value": 31}, bytes(payload)) for n in range(EVENTS)]
    signing, signed = timed(publisher.sign, events)
    checks = [timed(lambda event: receiver.verify(event, 0), signed) for _ in range(2)]
    if not all(all(verdicts) for _, verdicts in checks):
        sys.exit("a true event was rejected")
    sizes = " → ".join(f"{len(wire.encode_message(some[-1])):,}" for some in (events, signed))
    return f"| {payload:,} | {sizes} | {signing} | {checks[0][0]} | {checks[1][0]} |\n"


def run_line(name: str) -> str:
    keyed = ROWS[name] | {"node.secret": "emulated"}
    off, on = (
        [simulate("park-30", keyed | {"run.seed": seed, "node.signatures": on}) for seed in SEEDS]
        for on in (False, True)
    )

    def both(key: str, form: str, scale: float = 1) -> str:
        return " → ".join(format(scale * statistics.mean(one[key] for one in runs), form) for runs in (off, on))

    more = ", ".join(f"{100 * (new[BYTES] / old[BYTES] - 1):.1f}" for old, new in zip(off, on))
    return (
        f"| {name} | {len(SEEDS)} | {both(BYTES, ',.0f')} | {more} % | {both('ratio_to_bound', '.2f', 100)} % "
        f"| {both('latency_p95', ',.0f', 1000)} |\n"
    )


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    text = f"{measured.stamp()}\n{EVENT_HEAD}{''.join(map(event_line, PAYLOADS))}"
    text += f"\n{RUN_HEAD}{''.join(map(run_line, ROWS))}"
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
