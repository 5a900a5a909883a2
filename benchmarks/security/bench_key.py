"""The cost of the group key in `sim`: each scenario runs without and with a key, on the same seeds.

Run by name: python -m benchmarks.security.bench_key [--write]
--write puts the table into docs/security.md. Time is virtual, so the machine's load changes nothing.
"""

from __future__ import annotations

import argparse
import statistics
import sys
import tomllib
from typing import Any

from benchmarks import measured
from roamcast.emulation.experiments.reproduction import simulators

PAGE = measured.ROOT / "docs" / "security.md"
COMMAND = "benchmarks/security/bench_key.py --write"
HEAVY_LOAD = {
    "hosts.count": 20,
    "mobility.area": [490, 490],
    "node.make_before_break": "off",
    "workload.publish_interval": 0.1,
    "workload.payload": 900,
    "run.duration": 14,
    "run.warm_up": 6,
    "run.deadline": 3,
}
ROWS = {  # label: scenario, overrides, number of seeds
    "park-30, 90 s": ("park-30", {"run.duration": 90}, 3),
    "fading-links, 20 hosts, 200 events/s of 900 bytes": ("fading-links", HEAVY_LOAD, 10),
}
HEADER = (
    "| scenario | seeds | bytes per host and second | delivered, of the bound | change by seed, points |\n"
    "|---|---|---|---|---|\n"
)


def simulate(scenario: str, overrides: dict[str, object]) -> dict[str, Any]:
    """Return the metrics of one run of a shipped scenario."""
    document = tomllib.loads((measured.ROOT / "topologies" / f"{scenario}.toml").read_text())
    parameters = {f"{name}.{key}": value for name, table in document.items() for key, value in table.items()}
    result = simulators.execute(parameters | {"run.capture": False} | overrides)
    if "failed" in result:
        sys.exit(str(result["failed"]))
    if violations := [key for key in ("twice", "unpublished", "unsubscribed") if result["numbers"][key]]:
        sys.exit(f"events were delivered {violations[0]}")
    return result["numbers"]


def table_row(label: str) -> str:
    scenario, overrides, seeds = ROWS[label]
    plain, keyed = (
        [simulate(scenario, overrides | key | {"run.seed": seed}) for seed in range(1, seeds + 1)]
        for key in ({}, {"node.secret": "emulated"})
    )

    def means(metric: str, spec: str, scale: float = 1) -> str:
        return " → ".join(format(scale * statistics.mean(run[metric] for run in runs), spec) for runs in (plain, keyed))

    changes = (f"{100 * (new['ratio_to_bound'] - old['ratio_to_bound']):+.1f}" for old, new in zip(plain, keyed))
    traffic = means("bytes_per_host_second", ",.0f")
    delivery = means("ratio_to_bound", ".1f", 100)
    return f"| {label} | {seeds} | {traffic} | {delivery} % | {', '.join(changes)} |\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true")
    args = parser.parse_args()
    text = f"{measured.stamp(load=False)}\n{HEADER}" + "".join(map(table_row, ROWS))
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
