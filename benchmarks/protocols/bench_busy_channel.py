"""The tree beside flooding, in the scenarios of topologies/envelope.

    python -m benchmarks.protocols.bench_busy_channel [ROW ...] [--seeds N] [--write]

All rows take processor hours.
"""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from statistics import fmean
from typing import Any

from benchmarks import measured
from roamcast import topologies
from roamcast.analysis.metrics.streaming import MetricsCollector
from roamcast.emulation.observe import observe
from tests.system import repairs

PAGE = measured.ROOT / "docs/results/tree.md"
COMMAND = "benchmarks/protocols/bench_busy_channel.py --write"
SCENARIOS = measured.ROOT / "topologies/envelope"
PROTOCOLS = {name: {"node.strategy": name} for name in ("subscription", "flood", "counter_flood")}
LOADS = {f"load-{rate}": rate for rate in (50, 100, 200, 400, 600)}  # events per second
QUIET = ("park", "room-60", "churn", "fading-100")
ROWS: dict[str, tuple[str, dict[str, Any]]] = {  # the scenario's file, and overrides
    "broch": ("broch", {}),
    "burst": ("burst", {}),
    **{name: ("load", {"workload.publish_interval": 30 / rate}) for name, rate in LOADS.items()},
    **{name: (name, {}) for name in ("gray-zone", *QUIET, "walkers-300")},
}
UNLISTED = ("walkers-300",)
COLUMNS = {  # heading: metric, scale, digits
    "% of the bound": ("ratio_to_bound", 100, 1),
    "p95 latency, ms": ("latency_p95", 1000, 0),
    "airtime, ms/s": ("airtime_share", 1000, 1),
}


def simulate(row: str, overrides: dict[str, Any]) -> dict[str, float]:
    """Run a row's scenario, and return its metrics."""
    name, row_overrides = ROWS[row]
    scenario = topologies.load(SCENARIOS / f"{name}.toml", row_overrides | overrides)
    collector = MetricsCollector(scenario)
    (first, last) = scenario.run.window
    changes = []

    def record(t: float, node: int, kind: str, fields: dict[str, Any]) -> None:
        collector.record(t, node, kind, fields)
        if kind in repairs.KINDS:
            changes.append({"t": t, "node": node, "kind": kind, **fields})

    observe(scenario, record)
    numbers = collector.metrics()
    return numbers | {
        "goodput": numbers["delivered"] / (last - first),
        "closed_in_range": repairs.closed_in_range(changes),
    }


def cells(row: str, seeds: range) -> Iterator[str]:
    """Yield a cell per column, with the mean of each protocol."""
    results = [[simulate(row, keys | {"run.seed": seed}) for seed in seeds] for keys in PROTOCOLS.values()]
    for metric, scale, digits in COLUMNS.values():
        yield " / ".join(f"{scale * fmean(run[metric] for run in runs):,.{digits}f}" for runs in results)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", nargs="*", metavar="ROW", help=", ".join(ROWS))
    parser.add_argument("--seeds", type=int, default=5, metavar="N")
    parser.add_argument("--write", action="store_true", help=f"put the table into {PAGE.name}")
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    names = args.rows or [name for name in ROWS if name not in UNLISTED]
    rows = [[name, *cells(name, range(1, args.seeds + 1))] for name in names]
    text = f"{stamp}Seeds per point: {args.seeds}.\n\n{measured.table(['scenario', *COLUMNS], rows)}"
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
