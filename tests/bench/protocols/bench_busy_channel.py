"""The default node beside flooding on a busy channel, in the scenarios of topologies/envelope.

    python -m tests.bench.protocols.bench_busy_channel [ROW ...] [--protocols NAME ...] [--seeds N ...] [--write]

Each run is stored with its commit, and only missing runs are made. After a change to the code, add --again.
The tables show the stored runs of all protocols, so the columns can be measured at different times.
"""

from __future__ import annotations

import argparse
import json
import math
import sys
import time
import tomllib
from collections.abc import Iterator
from fnmatch import fnmatch
from pathlib import Path
from statistics import fmean
from typing import Any, NamedTuple

import numpy as np

from roamcast import topologies
from roamcast.analysis.metrics.streaming import MetricsCollector
from roamcast.emulation.observe import observe
from roamcast.node.schema.config import FLOODING_STRATEGIES
from tests.bench import measured
from tests.support import ns3_reference
from tests.system import repairs

PAGE = measured.ROOT / "docs/results/busy-channel.md"
COMMAND = "tests/bench/protocols/bench_busy_channel.py --write"
SCENARIOS = measured.ROOT / "topologies/envelope"
PROTOCOLS = {"default": {}} | {name: {"node.tree": "none", "node.strategy": name} for name in FLOODING_STRATEGIES}
COLUMNS = ("default", "flood", "counter_flood")
LOADS = {f"load-{rate}": rate for rate in (50, 100, 200, 400, 600)}  # events per second
QUIET = ("park", "room-60", "churn", "fading-100")
STEADY_TRAFFIC = tomllib.loads((SCENARIOS / "burst.toml").read_text())["workload"]["publish"][:1]
ROWS: dict[str, tuple[str, dict[str, Any]]] = {  # the scenario's file, and overrides
    "broch": ("broch", {}),
    "burst": ("burst", {}),
    "burst-keyed": ("burst", {"node.secret": "emulated"}),
    "burst-control": ("burst", {"workload.publish": STEADY_TRAFFIC}),
    **{name: ("load", {"workload.publish_interval": 30 / rate}) for name, rate in LOADS.items()},
    **{name: (name, {}) for name in ("gray-zone", *QUIET, "walkers-300")},
}
DEFAULT_ONLY = ("burst-keyed", "burst-control")
NS3 = "ns-3"
EARLY = 2.0  # s at the start of the measured window, which in `burst` opens 5 s after the burst
NORMAL_LATENCY = 1.5  # times that of `burst-control`
# `airtime_share` by seed at commit 408dc00f, before congestion control
AIRTIME_BEFORE: dict[str, dict[int, float]] = {
    "park": {1: 0.01916, 2: 0.01773, 3: 0.02025, 4: 0.01923, 5: 0.01798},
    "room-60": {1: 0.03998, 2: 0.0418, 3: 0.04023, 4: 0.04515, 5: 0.04025},
    "churn": {1: 0.02539, 2: 0.02365, 3: 0.02708, 4: 0.02732, 5: 0.02542},
}


# ---- measuring ------------------------------------------------------------------------------------------------------
def simulate(row: str, overrides: dict[str, Any]) -> dict[str, Any]:
    """Run a row's scenario, and return its metrics and the durations (s) of its repairs."""
    name, row_overrides = ROWS[row]
    scenario = topologies.load(SCENARIOS / f"{name}.toml", row_overrides | overrides)
    collector = MetricsCollector(scenario)
    (first, last) = scenario.run.window
    changes = []
    early = []

    def record(t: float, node: int, kind: str, fields: dict[str, Any]) -> None:
        collector.record(t, node, kind, fields)
        if kind in repairs.KINDS:
            changes.append({"t": t, "node": node, "kind": kind, **fields})
        elif kind == "delivered" and fields["hops"] and first <= fields["published"] < first + EARLY:
            early.append(t - fields["published"])

    observe(scenario, record)
    numbers = collector.metrics()
    numbers |= {
        "goodput": numbers["delivered"] / (last - first),
        "offered": numbers["expected"] * numbers["bound"] / (last - first),
        "early_p95": percentile(early, 95),
        "closed_in_range": repairs.closed_in_range(changes),
    }
    return {
        "numbers": {key: float(value) for key, value in numbers.items() if not math.isnan(value)},
        "repairs": repairs.from_records(changes, first).seconds if row in QUIET else [],
    }


def compare_with_ns3() -> dict[str, Any]:
    return {"numbers": {"agree": sum(abs(row.measure() - row.ns3) <= row.tolerance for row in ns3_reference.ROWS)}}


def percentile(values: list[float], percent: float) -> float:
    return float(np.percentile(values, percent)) if values else math.nan


class Run(NamedTuple):
    row: str
    protocol: str
    seed: int

    def path(self, folder: Path) -> Path:
        return folder / f"{self.row}.{self.protocol}.{self.seed}.json"


def plan(rows: list[str], protocols: list[str], seeds: list[int]) -> Iterator[Run]:
    """Yield the runs seed by seed, so that an interrupted benchmark covers all rows."""
    if NS3 in rows and "default" in protocols:
        yield Run(NS3, "default", 0)
    for seed in seeds:
        for row in rows:
            for protocol in protocols:
                if row != NS3 and (protocol == "default" or row not in DEFAULT_ONLY):
                    yield Run(row, protocol, seed)


def measure(runs: list[Run], folder: Path) -> None:
    commit = measured.commit()
    folder.mkdir(parents=True, exist_ok=True)
    for run in runs:
        start = time.process_time()
        overrides = PROTOCOLS[run.protocol] | {"run.seed": run.seed}
        result = compare_with_ns3() if run.row == NS3 else simulate(run.row, overrides)
        cpu = round(time.process_time() - start, 1)
        partial = run.path(folder).with_suffix(".part")
        partial.write_text(json.dumps(result | {"commit": commit, "cpu": cpu}))
        partial.replace(run.path(folder))
        print(f"{run.row}, {run.protocol}, seed {run.seed}: {cpu} CPU s", file=sys.stderr, flush=True)


# ---- the tables -----------------------------------------------------------------------------------------------------
class Results(dict[Run, dict[str, Any]]):
    """The stored runs. A metric without runs is NaN."""

    def select(self, row: str, protocol: str = "default") -> dict[int, dict[str, Any]]:
        return {run.seed: result for run, result in self.items() if run[:2] == (row, protocol)}

    def sample(self, row: str, metric: str, protocol: str = "default") -> list[float]:
        return [run["numbers"].get(metric, math.nan) for run in self.select(row, protocol).values()] or [math.nan]

    def mean(self, row: str, metric: str, protocol: str = "default") -> float:
        return fmean(self.sample(row, metric, protocol))


class Criterion(NamedTuple):
    row: str
    quantity: str
    values: list[float]  # in the order of COLUMNS; the first is judged
    relation: str
    target: float
    digits: int = 1

    @property
    def verdict(self) -> str:
        margin = self.values[0] - self.target
        met = {"≥": margin >= 0, ">": margin > 0, "≤": margin <= 0, "<": margin < 0}[self.relation]
        return "no data" if math.isnan(margin) else "yes" if met else "**no**"


def criteria(results: Results) -> Iterator[Criterion]:
    def across(row: str, metric: str, scale: float = 1, reduce=fmean) -> list[float]:
        return [scale * reduce(results.sample(row, metric, protocol)) for protocol in COLUMNS]

    def delivery(row: str, target: float = 99) -> Criterion:
        return Criterion(row, "% of the bound", across(row, "ratio_to_bound", 100), "≥", target)

    yield delivery("broch", 90)
    floods = [
        100 * results.mean("broch", "ratio_to_bound", name)
        for name in FLOODING_STRATEGIES
        if results.select("broch", name)
    ]
    yield delivery("broch", max(floods, default=math.nan))._replace(quantity="the same, against the best flooding")
    normal = 1000 * NORMAL_LATENCY * results.mean("burst-control", "early_p95")
    for row in ("burst", "burst-keyed"):
        yield delivery(row)
        yield Criterion(row, "working links closed", [sum(results.sample(row, "closed_in_range"))], "≤", 0, 0)
        yield Criterion(row, "p95 5 s after the burst, ms", across(row, "early_p95", 1000), "≤", normal, 0)
    yield Criterion("load-50", "% of the bound, worst seed", across("load-50", "ratio_to_bound", 100, min), "≥", 99)
    peak = np.fmax.reduce([results.mean(row, "goodput") for row in LOADS])
    for row in LOADS:
        goodput = across(row, "goodput")
        load = results.mean(row, "offered") / peak
        yield Criterion(row, "deliveries/s, against plain flooding", goodput, ">", goodput[1], 0)
        if load >= 1:
            yield Criterion(row, f"% of their peak, at {load:.1f} times saturation", [100 * goodput[0] / peak], "≥", 80)
    yield delivery("gray-zone")
    for row in QUIET:
        yield delivery(row)
        runs = results.select(row)
        if row in AIRTIME_BEFORE:
            before = fmean(AIRTIME_BEFORE[row].get(seed, math.nan) for seed in runs or AIRTIME_BEFORE[row])
            yield Criterion(row, "airtime, % of before", across(row, "airtime_share", 100 / before), "≤", 105)
        if seconds := [seconds for run in runs.values() for seconds in run["repairs"]]:
            yield Criterion(row, f"median of {len(seconds)} repairs, s", [percentile(seconds, 50)], "<", 0.7, 2)
    yield Criterion("walkers-300", "p95, ms", across("walkers-300", "latency_p95", 1000), "≤", 500, 0)
    yield Criterion(NS3, "rows within tolerance", results.sample(NS3, "agree"), "≥", len(ns3_reference.ROWS), 0)
    twice = [[n for row in ROWS for n in results.sample(row, "twice", name) if n >= 0] for name in COLUMNS]
    yield Criterion("all", "delivered twice", [sum(counts or [math.nan]) for counts in twice], "≤", 0, 0)


def number(value: float, digits: int = 0) -> str:
    return "" if math.isnan(value) else f"{value:,.{digits}f}"


def table(head: list[str], lines: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(cells)} |\n" for cells in (head, ["---"] * len(head), *lines))


def criteria_table(results: Results) -> str:
    lines = []
    for criterion in criteria(results):
        row, quantity, values, relation, target, digits = criterion
        cells = [number(value, digits) for value in values] + [""] * (len(COLUMNS) - len(values))
        if any(cells):
            lines.append([row, quantity, *cells, f"{relation} {number(target, digits) or '?'}", criterion.verdict])
    return table(["scenario", "quantity", *COLUMNS, "target", "met"], lines)


def details_table(results: Results) -> str:
    metrics = {  # heading: metric, scale, digits
        "% of the bound": ("ratio_to_bound", 100, 1),
        "p95, ms": ("latency_p95", 1000, 0),
        "hops": ("hops_mean", 1, 1),
        "bytes per delivery": ("bytes_per_delivery", 1, 0),
        "airtime, ms/s": ("airtime_share", 1000, 1),
        "links closed in range": ("closed_in_range", 1, 1),
    }
    lines = [
        [row, protocol, str(len(runs))]
        + [number(scale * results.mean(row, metric, protocol), digits) for metric, scale, digits in metrics.values()]
        + [", ".join(sorted({run["commit"] for run in runs.values()}))]
        for row in ROWS
        for protocol in PROTOCOLS
        if (runs := results.select(row, protocol))
    ]
    return table(["scenario", "protocol", "seeds", *metrics, "commit"], lines)


def main() -> None:
    names = [*ROWS, NS3]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", nargs="*", default=["*"], metavar="ROW", help=f"{', '.join(names)}, or a pattern")
    parser.add_argument("--protocols", nargs="*", choices=PROTOCOLS, default=COLUMNS, help="to run; none only prints")
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2, 3, 4, 5], metavar="N")
    parser.add_argument("--keep", type=Path, default=measured.ROOT / "studies/busy-channel", metavar="FOLDER")
    parser.add_argument("--again", action="store_true", help="replace the stored results of the selected runs")
    parser.add_argument("--write", action="store_true", help=f"put the tables into {PAGE.name}")
    args = parser.parse_args()
    for pattern in args.rows:
        if not any(fnmatch(name, pattern) for name in names):
            parser.error(f"no row matches {pattern}; choose from {', '.join(names)}")
    rows = [name for name in names if any(fnmatch(name, pattern) for pattern in args.rows)]
    runs = plan(rows, args.protocols, args.seeds)
    measure([run for run in runs if args.again or not run.path(args.keep).exists()], args.keep)
    paths = {run: run.path(args.keep) for run in plan(rows, list(PROTOCOLS), args.seeds)}
    results = Results({run: json.loads(path.read_text()) for run, path in paths.items() if path.exists()})
    text = f"{measured.stamp(load=False)}\n{criteria_table(results)}\n{details_table(results)}"
    print(text, end="")
    if args.write:
        measured.write(PAGE, COMMAND, text)


if __name__ == "__main__":
    main()
