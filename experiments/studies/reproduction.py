"""Loads a study from the archive in its folder (archive.py), and compares a repetition with its numbers."""

import math
import os
from collections.abc import Collection
from functools import partial
from pathlib import Path
from typing import NamedTuple

from roamcast.analysis.io.study_table import Row, Table
from roamcast.experiments.studies import archive
from roamcast.experiments.studies.archive_contents import FOLDER, ArchiveError, Contents
from roamcast.topologies.scenario import loader
from roamcast.topologies.scenario import study as studies
from roamcast.topologies.scenario.study import Study

# The last bits of a result depend on the processor and its mathematical library.
RELATIVE_TOLERANCE = 1e-6
ABSOLUTE_TOLERANCE = 1e-9


class Difference(NamedTuple):
    """A number of one run that the repetition did not give again. NaN stands for no value."""

    setting: str
    seed: int
    metric: str
    stored: float
    repeated: float


class Comparison(NamedTuple):
    runs: int  # that both studies have finished
    numbers: int  # in all these runs
    differences: list[Difference]
    missing: list[Row]  # stored runs that the repetition has not finished


def load(folder: Path, contents: Contents, stored: Table, seeds: Collection[int] | None = None) -> Study:
    """Return the study of a folder, with the seeds of its stored runs, or with those of them that are in `seeds`.

    Its plug-ins must have been loaded. Raises ScenarioError or ArchiveError.
    """
    root = folder / FOLDER
    locate = partial(_located_parameter, root.absolute(), contents)
    layers = [
        (root / name, archive.replace_strings(archive.read_layer(root / name), locate)) for name in contents.layers
    ]
    (path, tables), *bases = layers
    for base, base_tables in bases:
        loader.make_paths_absolute(base_tables, base)
    finished = dict.fromkeys(row.seed for row in stored.rows if not row.failed)
    if seeds is not None and (unknown := [seed for seed in seeds if seed not in finished]):
        raise ArchiveError(f"{folder}: has no finished run with the seed {unknown[0]}; give seeds that it has")
    if not finished:
        raise ArchiveError(f"{folder}: has no finished run to compare with; let `roamcast sweep` finish")
    tables["seeds"] = list(finished if seeds is None else seeds)
    tables.pop("stop", None)  # it has chosen these seeds
    study = studies.build(path, tables, bases)
    settings = study.settings
    if len(settings) == len(contents.labels):
        settings = tuple(setting._replace(label=label) for setting, label in zip(settings, contents.labels))
    return study._replace(name=contents.name, settings=settings)


def _located_parameter(root: Path, contents: Contents, key: str, value: str) -> str:
    """Return the absolute path of a plug-in's parameter that names a stored file or folder. Other values stay."""
    if not key.startswith(archive.PLUGIN_PARAMETERS) or not value.strip("./"):
        return value
    place = os.path.normpath(archive.STUDY_FOLDER / value)
    is_stored = place in contents.files or any(name.startswith(f"{place}/") for name in contents.files)
    return str(root / place) if is_stored else value


def compare(stored: Table, repeated: Table, seeds: Collection[int]) -> Comparison:
    """Compare the stored runs of these seeds with their repetitions, in each metric that has a value in either."""
    finished = {(row.setting, row.seed): row for row in repeated.rows if not row.failed}
    runs = numbers = 0
    differences = []
    missing = []
    for row in stored.rows:
        if row.failed or row.seed not in seeds:
            continue
        if (again := finished.get((row.setting, row.seed))) is None:
            missing.append(row)
            continue
        runs += 1
        for metric, before in row.numbers.items():
            after = again.numbers.get(metric, math.nan)
            if math.isnan(before) and math.isnan(after):
                continue
            numbers += 1
            if not math.isclose(before, after, rel_tol=RELATIVE_TOLERANCE, abs_tol=ABSOLUTE_TOLERANCE):
                differences.append(Difference(row.setting, row.seed, metric, before, after))
    return Comparison(runs, numbers, differences, missing)
