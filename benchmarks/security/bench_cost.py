"""The cost of a group key, encryption and signatures: on the air in `sim`, and in processor time per event.

Run by name: python -m benchmarks.security.bench_cost [--write]
--write puts the tables into docs/security.md.
"""

import argparse
import sys
import time
from collections.abc import Callable
from itertools import product
from statistics import mean

from benchmarks import measured
from roamcast import topologies
from roamcast.experiments.studies.backends import measure_scenario
from roamcast.node import wire
from tests.node.support.radio_world import RadioWorld

PAGE = measured.ROOT / "docs/security.md"
COMMAND = "benchmarks/security/bench_cost.py --write"
PAYLOADS = (0, 1000, 32768)
EVENTS = 1000
SEEDS = (1, 2, 3)
SCENARIOS = {"park-30": "topologies/park-30.toml", "pause-time": "topologies/studies/scenarios/cbr-flows.toml"}
KEY: dict[str, object] = {"node.secret": "emulated"}
PROTECTIONS = {
    "none": {},
    "group key": KEY,
    "key and encryption": KEY | {"node.encryption": True},
    "key and signatures": KEY | {"node.signatures": True},
}
EVENT_HEADING = ("payload, bytes", "encoded event, bytes", "signing, µs", "check, µs", "check of a copy, µs")
RUN_HEADING = (f"means of {len(SEEDS)} seeds", "protection", "airtime", "delivered, of the bound", "95 % latency")


def timed(action: Callable[[wire.Event], object], events: list[wire.Event]) -> tuple[str, list]:
    """Return the mean time in µs, and the action's results."""
    began = time.process_time()
    results = [action(event) for event in events]
    return f"{(time.process_time() - began) / len(events) * 1e6:.0f}", results


def event_row(payload: int) -> list[str]:
    publisher, receiver = (one.signatures for one in RadioWorld(2, secret="emulated", signatures=True).brokers.values())
    events = [wire.Event(0, 1, n, n / 7, 1, {"kind": "temp", "value": 31}, bytes(payload)) for n in range(EVENTS)]
    signing, signed = timed(publisher.published, events)
    checks = [timed(lambda event: receiver.admits(event, 0), signed) for _ in range(2)]
    if not all(all(verdicts) for _, verdicts in checks):
        sys.exit("a true event was rejected")
    sizes = " → ".join(f"{len(wire.encode_message(some[-1])):,}" for some in (events, signed))
    return [f"{payload:,}", sizes, signing, *(duration for duration, _ in checks)]


def run_row(scenario: str, protection: str) -> list[str]:
    path = measured.ROOT / SCENARIOS[scenario]
    scenarios = [topologies.load(path, PROTECTIONS[protection] | {"run.seed": seed}) for seed in SEEDS]
    runs = [measure_scenario(one)["numbers"] for one in scenarios]
    airtime, ratio, latency = (
        mean(run[metric] for run in runs) for metric in ("airtime_share", "ratio_to_bound", "latency_p95")
    )
    return [f"`{scenario}`", protection, f"{100 * airtime:.1f} %", f"{100 * ratio:.1f} %", f"{1000 * latency:,.0f} ms"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp()
    events = measured.table(EVENT_HEADING, map(event_row, PAYLOADS))
    runs = measured.table(RUN_HEADING, (run_row(*row) for row in product(SCENARIOS, PROTECTIONS)))
    text = measured.with_provenance(f"{runs}\n{events}", stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
