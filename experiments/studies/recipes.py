"""What a sweep notes in a run's commit marker, so that the run can be simulated again when its records are gone."""

import os
import tomllib
from collections.abc import Callable
from pathlib import Path
from typing import Any

import tomli_w

from roamcast import topologies
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.catalog import RunSummary
from roamcast.analysis.io.warehouse import SWEEP
from roamcast.experiments.studies import inputs
from roamcast.experiments.studies.engine import Params
from roamcast.migrations.runs import RunUpgrade
from roamcast.topologies.scenario.file_names import FileNames, path_values
from roamcast.topologies.scenario.keys import Tables
from roamcast.util.checksums import file_digest

type Recipe = dict[str, Any]


def describe(params: Params, folder: Path, digest: Callable[[str], str]) -> Recipe:
    """Return the recipe of a run of the study in `folder`. `digest` returns the SHA-256 of a file."""
    files = list(map(str, inputs.Inputs([params["scenario"]]).files()))
    return {
        "scenario": tomli_w.dumps(params["scenario"]),  # JSON has no dates
        "file_names": params["file_names"]._asdict(),
        "folder": str(folder.resolve()) if files else None,  # only serves to find the files after a move
        "digests": {file: digest(file) for file in files},
    }


def scenario_of(run: RunSummary) -> topologies.Scenario:
    """Return the scenario of a study's run, with captures. Raises AnalysisError, or ScenarioError."""
    recipe = run.marker.get(SWEEP, {}).get("recipe")
    if recipe is None:
        return _build(_earlier_tables(run), FileNames())
    tables = tomllib.loads(recipe["scenario"])
    moved = {}
    for file, digest in recipe["digests"].items():
        # A project's folder is often moved or copied as a whole, with its studies and its traces.
        beside_study = os.path.normpath(Path(run.study_folder, os.path.relpath(file, recipe["folder"])))
        moved[file] = _find_input(run, [file, beside_study], digest)
    return _build(inputs.rename(tables, moved), FileNames(**recipe["file_names"]))


def _find_input(run: RunSummary, places: list[str], digest: str) -> str:
    """Return the first of the places that has the file which the run read."""
    existing = [place for place in places if os.path.isfile(place)]
    for place in existing:
        if file_digest(place) == digest:
            return place
    problem = f"{existing[0]}: has changed" if existing else f"{places[-1]}: is gone"
    raise AnalysisError(f"{problem} since the sweep, so the run {run.run_id} cannot be repeated; restore that file")


def _earlier_tables(run: RunSummary) -> Tables:
    """Return the scenario of a run whose sweep noted no recipe, and so not where its input files are."""
    tables: Tables = run.marker["scenario"]
    if "mobility" not in tables or any(path_values(tables)):
        raise AnalysisError(
            f"{run.study or run.name}: an earlier release made it, and did not note where the input files of "
            f"{run.run_id} are; repeat `roamcast sweep` with another `out=`"
        )
    return RunUpgrade(0).scenario(tables) | {"generated": True}


def _build(tables: Tables, names: FileNames) -> topologies.Scenario:
    tables.pop("parts", None)  # the hashes of the plug-ins, which may have changed like any other code
    tables["run"].pop("capture_limit", None)
    tables["run"] |= {"capture": True, "journal": False}
    scenario = topologies.build(tables)
    scenario.set_file_names(names)
    return scenario
