"""Parallel runs of one scenario with several seeds, each with its own run directory."""

from __future__ import annotations

import tomllib
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from roamcast import topologies
from roamcast.analysis.errors import AnalysisError
from roamcast.emulation import rundir, runner
from roamcast.emulation.studies import engine
from roamcast.emulation.studies.backends import failure_reason
from roamcast.emulation.studies.store import Inputs
from roamcast.topologies import Scenario

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

MAX_SEEDS = 1000


def run(
    scenario: Scenario,
    seeds: Sequence[int],
    out: Path | None,
    progress: engine.Progress,
    jobs: int | None = None,
    master: str | None = None,
    remote: str | None = None,
    spark: SparkSession | None = None,
) -> tuple[list[Path], dict[int, str]]:
    """Record each seed in `out`/sSEED, or in the default run directory.

    Returns the directories in the order of the seeds, and the reason for each seed that failed. Raises AnalysisError
    before starting if a directory exists.
    """
    paths = {seed: rundir.default_path(scenario.run.name, seed) if out is None else out / f"s{seed}" for seed in seeds}
    for path in paths.values():
        if path.exists() or path.is_symlink():
            raise AnalysisError(f"{path}: exists already; choose another folder with --out, or remove it")
    recorded: dict[int, Path] = {}
    failed: dict[int, str] = {}
    inputs = Inputs([tomllib.loads(text := scenario.to_toml())])

    def on_result(params: dict[str, Any], result: dict[str, Any]) -> None:
        if "failed" in result:
            failed[params["seed"]] = result["failed"]
        elif path := inputs.changed():
            failed[params["seed"]] = f"{path}: changed since the first run began, so this one is left out"
        else:
            recorded[params["seed"]] = paths[params["seed"]]
        progress(len(recorded) + len(failed), len(seeds), len(failed))

    progress(0, len(seeds), 0)
    common = {"scenario": text, "replaced_lists": scenario.replaced_lists}
    engine.run_all(
        _record,
        [common | {"seed": seed, "path": str(paths[seed].absolute())} for seed in seeds],
        on_result,
        jobs,
        master,
        remote,
        spark,
    )
    return [recorded[seed] for seed in seeds if seed in recorded], dict(sorted(failed.items()))


def _record(params: dict[str, Any]) -> dict[str, Any]:
    """Record one run in a Spark worker."""
    tables = tomllib.loads(params["scenario"])
    tables["run"]["seed"] = params["seed"]
    try:
        path = runner.run(topologies.build(tables, replaced_lists=params["replaced_lists"]), Path(params["path"]))
    except Exception as error:  # the other runs continue
        return {"failed": f"{type(error).__name__}: {error}"}
    return {} if (reason := failure_reason(path)) is None else {"failed": reason}
