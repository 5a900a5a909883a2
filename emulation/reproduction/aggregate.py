"""Aggregation of result files into the points of figures. A comparison pairs runs of the same seed."""

from __future__ import annotations

import csv
import io
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import numpy as np

from roamcast.analysis.report.text import UNSAFE
from roamcast.emulation.reproduction import simulators
from roamcast.emulation.reproduction.evaluation import Evaluation, Panel, Series, run_params
from roamcast.emulation.reproduction.points import Sample, Swept, Tables, mean, reduction
from roamcast.emulation.studies import store
from roamcast.emulation.studies.engine import Params, Result
from roamcast.util.atomic_write import write_atomic


def build(evaluation: Evaluation, panels: Iterable[Panel], seeds: int, options: Params, folder: Path) -> Tables:
    """Return the points of the panels from the results in `folder`, with a list of the missing runs."""
    reader = _Reader(evaluation, folder)
    for panel in panels:
        for series in panel.series:
            for x in panel.sweep[1]:
                runs = [run_params(panel, series, x, seed, options) for seed in range(1, seeds + 1)]
                _add_points(reader, panel, series, x, list(map(evaluation.normalize, runs)))
    return reader.tables


class _Reader:
    """Reads result files and caches only the requested quantities, because whole results are large."""

    def __init__(self, evaluation: Evaluation, folder: Path) -> None:
        self.evaluation = evaluation
        self.folder = folder
        self.tables = Tables()
        self._values: dict[tuple[str, str], Any] = {}  # by run key and quantity
        self._usable: dict[str, bool] = {}  # by run key

    def value(self, params: Params, quantity: str) -> Any:
        """Return a scalar or a time series of a run, or None if the run or the quantity is missing."""
        key = store.key(params)
        quantities = self.evaluation.quantities
        if (key, quantity) not in self._values and self._usable.get(key, True) and (result := self._read(key, params)):
            try:
                if quantity in quantities.over_time:
                    self._values[key, quantity] = quantities.over_time[quantity](result)
                else:
                    for name in (quantity, *quantities.names):
                        self._values[key, name] = quantities.scalar(name, result)
            except (LookupError, TypeError, AttributeError) as error:
                reason = f"its file is from another version of the code and lacks {error}"
                self._mark_missing(key, params, f"{reason}; remove {self.folder / key}.json to run it again")
        return self._values[key, quantity] if self._usable.get(key) else None

    def sample(self, runs: Iterable[Params], quantity: str) -> Sample:
        return np.array([self.value(run, quantity) for run in runs], float)

    def _read(self, key: str, params: Params) -> Result | None:
        tables = self.tables
        try:
            result = store.read(self.folder / f"{key}.json")
        except (FileNotFoundError, store.CorruptResult):
            result = {"failed": "not there"}
        if (reason := result.get("failed")) is not None:
            self._mark_missing(key, params, reason)
            return None
        if key not in self._usable:
            self._usable[key] = True
            tables.runs += 1
            tables.compared += "wrong" in result
            tables.wrong += result.get("wrong", 0)
            tables.messages += result.get("link_messages", 0)
            tables.seconds += result.get("cpu", 0.0)
            tables.noted += bool(notes := result.get("notes", ()))
            tables.unsafe += any(str(note).startswith(UNSAFE) for note in notes)
            tables.other_code += result.get("code") != simulators.backend_for(params).code
        return result

    def _mark_missing(self, key: str, params: Params, reason: str) -> None:
        self._usable[key] = False
        description = " ".join(f"{name}={value}" for name, value in params.items())
        self.tables.missing.append(f"{description}: {reason}")


def _add_points(reader: _Reader, panel: Panel, series: Series, x: Swept, runs: list[Params]) -> None:
    quantity = series.quantity or panel.quantity
    points = reader.tables.points
    evaluation = reader.evaluation
    if quantity in evaluation.quantities.over_time:
        bins: dict[float, list[float]] = {}
        for run in runs:
            for at, value in reader.value(run, quantity) or ():
                bins.setdefault(round(at, 6), []).append(value)
        name = series.name if len(panel.sweep[1]) == 1 else f"{series.name} {x:g}"
        points.update(((panel.name, name, at), mean(values)) for at, values in sorted(bins.items()))
    elif compared := (evaluation.quantities.relative | evaluation.quantities.differences).get(quantity):
        own = reader.sample(runs, compared)
        other = reader.sample(map(evaluation.baseline, runs), compared)
        is_relative = quantity in evaluation.quantities.relative
        reader.tables.add(panel.name, series.name, x, reduction(own, other) if is_relative else abs(own - other))
    else:
        reader.tables.add(panel.name, series.name, x, reader.sample(runs, quantity))


def write_csv(evaluation: Evaluation, panel: Panel, tables: Tables, path: Path) -> None:
    """Write the points of a panel."""
    with io.StringIO() as file:
        out = csv.writer(file, lineterminator="\n")
        over_time = panel.quantity in evaluation.quantities.over_time
        out.writerow(["series", panel.over if over_time else panel.sweep[0], "mean", "low", "high", "runs"])
        for (name, series, x), point in tables.points.items():
            if name == panel.name:
                out.writerow([series, x, *(f"{value:.6g}" for value in point[:3]), point.runs])
        for formula in panel.formulas:
            out.writerows(
                [f"{formula.name} (analysis)", f"{x:g}", f"{y:.6g}", "", "", 0] for x, y in panel.computed(formula)
            )
        write_atomic(path, file.getvalue())
