"""The cost of durability: the airtime of park-30.

Run by name: python -m benchmarks.protocols.bench_durable [--write]
--write puts the table into docs/concepts/guarantees.md.
"""

import argparse
import statistics

from benchmarks import measured
from roamcast import topologies
from roamcast.experiments.studies.backends import measure_scenario

PAGE = measured.ROOT / "docs" / "concepts" / "guarantees.md"
COMMAND = "benchmarks/protocols/bench_durable.py --write"
SEEDS = range(11, 16)


def airtime_table() -> str:
    text = f"| park-30, {len(SEEDS)} seeds | airtime | delivered, of the bound | 95 % latency |\n|---|---|---|---|\n"
    for label, catch_up in (("ordinary", False), ("all durable", True)):
        settings = [{"workload.catch_up": catch_up, "run.seed": seed} for seed in SEEDS]
        scenarios = [topologies.load(measured.ROOT / "topologies" / "park-30.toml", one) for one in settings]
        runs = [measure_scenario(scenario)["numbers"] for scenario in scenarios]
        airtime, ratio, latency = (
            statistics.mean(run[metric] for run in runs)
            for metric in ("airtime_share", "ratio_to_bound", "latency_p95")
        )
        text += f"| {label} | {100 * airtime:.2f} % | {100 * ratio:.1f} % | {1000 * latency:.0f} ms |\n"
    return text


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    text = measured.with_provenance(airtime_table(), stamp)
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
