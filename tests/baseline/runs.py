"""Simulates the scenarios of the regression check, and stores their results."""

import csv
from collections.abc import Iterable
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from roamcast import topologies
from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.emulation.observe import observe

SCENARIOS = {path.stem: path for path in sorted(Path(__file__).with_name("scenarios").glob("*.toml"))}
BASELINE = Path(__file__).with_name("results.csv")
SEED_SETS = {1: (1, 2, 3), 2: (4, 5, 6), 3: (7, 8, 9)}

type Run = tuple[str, int]  # scenario and seed
type Results = dict[Run, dict[str, float]]  # metrics by key


def simulate(run: Run) -> dict[str, float]:
    """Return all metrics of one run."""
    name, seed = run
    scenario = topologies.load(SCENARIOS[name], {"run.seed": seed})
    collector = MetricsCollector(scenario)
    observe(scenario, collector.record)
    return collector.metrics()


def simulate_all(runs: list[Run]) -> Results:
    """Return the results of the runs, using all cores."""
    with ProcessPoolExecutor() as pool:
        return dict(zip(runs, pool.map(simulate, runs), strict=True))


def read_baseline() -> Results:
    """Return the stored results."""
    results = {}
    with BASELINE.open(newline="") as file:
        for row in csv.DictReader(file):
            run = row.pop("scenario"), int(row.pop("seed"))
            results[run] = {key: float(value) for key, value in row.items()}
    return results


def write_baseline(results: Results, keys: Iterable[str]) -> None:
    """Replace the stored results with the metrics of these keys."""
    keys = list(keys)
    with BASELINE.open("w", newline="") as file:
        writer = csv.writer(file, lineterminator="\n")
        writer.writerow(["scenario", "seed", *keys])
        for run, metrics in sorted(results.items()):
            writer.writerow([*run, *(f"{metrics[key]:.5g}" for key in keys)])
