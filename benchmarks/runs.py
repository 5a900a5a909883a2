"""Executes a benchmark's simulations in parallel, and caches their results."""

import sys
from pathlib import Path

from roamcast.experiments.studies import engine, store
from roamcast.extensions.papers.experiments import result_files, simulators
from roamcast.extensions.papers.experiments.runner import pending_runs

type Metrics = dict[str, float]


def measure_all(runs: list[dict[str, object]], folder: Path) -> list[Metrics]:
    """Return the metrics of scenarios that are given as dotted keys. Runs those that are missing from the folder."""

    def file(run: dict[str, object]) -> Path:
        return folder / f"{store.key(run)}.json"

    def metrics(run: dict[str, object]) -> Metrics:
        result = result_files.read(file(run))
        if "failed" in result:
            sys.exit(f"{file(run)}: {result['failed']}")
        return result["numbers"]

    folder.mkdir(parents=True, exist_ok=True)
    pending, _ = pending_runs(folder, runs)
    engine.run_all(simulators.execute, pending, lambda run, result: result_files.write(file(run), result))
    return [metrics(run) for run in runs]
