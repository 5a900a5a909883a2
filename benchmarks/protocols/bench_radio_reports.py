"""What the radio's reports of failed unicasts are worth to AODV. The default node gets no such reports.

    python -m benchmarks.protocols.bench_radio_reports [--write]

--write puts the table into docs/concepts/baselines.md.
"""

import argparse
from pathlib import Path
from statistics import mean
from typing import Any
from unittest.mock import patch

from benchmarks import measured
from roamcast import topologies
from roamcast.experiments.studies.backends import measure_scenario
from roamcast.extensions.rivals.protocols.aodv import Aodv
from roamcast.node.strategies.strategy import UnicastStrategy

PAGE = measured.ROOT / "docs/concepts/baselines.md"
COMMAND = "benchmarks/protocols/bench_radio_reports.py --write"
SCENARIOS = {
    "10 flows of 512 bytes at 1 Mbit/s": measured.ROOT / "tests/baseline/scenarios/loaded-flows.toml",
    "20 flows of 64 bytes at 2 Mbit/s": measured.ROOT / "topologies/envelope/flows.toml",
}
SEEDS = (801, 802, 803)


def send_packet_with_acknowledgement(self: Aodv, *args: Any, **options: Any) -> None:
    """Have the next hop acknowledge an event, as AODV does outside the simulator."""
    UnicastStrategy.send_packet(self, *args, **options | {"retransmit": True})


def measure(path: Path, strategy: str) -> str:
    """Return the mean share of the bound and the mean airtime, as a table's cell."""
    scenarios = [topologies.load(path, {"run.seed": seed, "node.strategy": strategy}) for seed in SEEDS]
    runs = [measure_scenario(scenario)["numbers"] for scenario in scenarios]
    delivery = 100 * mean(run["ratio_to_bound"] for run in runs)
    airtime = 100 * mean(run["airtime_share"] for run in runs)
    return f"{delivery:.1f} % at {airtime:.0f} %"


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    rows = []
    for name, path in SCENARIOS.items():
        with_reports = measure(path, "aodv")
        with patch.object(Aodv, "send_packet", send_packet_with_acknowledgement):
            without_reports = measure(path, "aodv")
        rows.append([name, with_reports, without_reports, measure(path, "adaptive")])
    heading = ["Share of the bound, at this airtime", "AODV with reports", "AODV without", "default node"]
    stamp = measured.stamp(load=False)
    text = measured.with_provenance(measured.table(heading, rows), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
