"""Build the tables that describe whole runs: `runs`, `run_settings` and `study_runs`.

Their columns and types depend on all runs together, so they are derived from the commit markers. The functions take a
`RunSummary` for each run of each study, and a run that studies share may thus occur several times.
"""

import json
import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import pyarrow as pa

from roamcast.analysis.definitions.registry import BUILTIN_METRICS
from roamcast.analysis.io import catalog
from roamcast.analysis.io.catalog import RunSummary
from roamcast.analysis.io.run import CLEAN_OUTCOMES
from roamcast.analysis.io.schema import arrow_schema, column_name
from roamcast.migrations.tables import is_earlier

# In `run_settings`, this precedes a study's parameter, since a name such as `speed` also occurs in other tables.
PARAMETER_PREFIX = "parameter_"
type Row = dict[str, Any]


def build(table: str, runs: Sequence[RunSummary]) -> pa.Table:
    """Return a table of schema.RUN_TABLES, with `run_id` as its first column."""
    if table == "study_runs":
        rows = [_study_row(run) for run in _once_per_study(runs) if run.study]
        return _to_table(rows, arrow_schema(table))
    by_id = defaultdict(list)
    for run in runs:
        by_id[run.run_id].append(run)
    if table == "run_settings":
        return _to_table([_settings_row(same) for same in by_id.values()], arrow_schema(table))
    return _with_metrics([_runs_row(same) for same in by_id.values()], [same[-1] for same in by_id.values()])


def by_study(runs: Sequence[RunSummary]) -> pa.Table:
    """Return `runs` with a row for each study that has the run, and `study` for `studies`."""
    runs = _once_per_study(runs)
    table = _with_metrics([_runs_row([run]) for run in runs], runs)
    studies = pa.array([run.study for run in runs], pa.string())
    return table.set_column(table.column_names.index("studies"), "study", studies)


def _once_per_study(runs: Sequence[RunSummary]) -> list[RunSummary]:
    return list({run.place: run for run in runs}.values())


def _study_row(run: RunSummary) -> Row:
    return {"run_id": run.run_id, "study": run.study, "study_setting": run.setting, "study_label": run.value("label")}


def _names(same: Sequence[RunSummary]) -> Row:
    """Return the columns that name a run. `same` has the run's summary in each of its studies."""
    return {
        "run_id": same[-1].run_id,
        "setting": catalog.join_names(run.setting for run in same),
        "label": catalog.join_names(run.value("label") for run in same),
        "seed": same[-1].seed,
        "run_name": catalog.join_names(run.name for run in same),
    }


def _settings_row(same: Sequence[RunSummary]) -> Row:
    row: Row = {}
    for run in same:
        row |= _key_columns(run, PARAMETER_PREFIX)
    return row | _names(same)


def _runs_row(same: Sequence[RunSummary]) -> Row:
    row: Row = {}
    for run in same:
        row |= _key_columns(run)
    run = same[-1]
    outcome = run.marker.get("outcome", "complete")
    return {
        **row,
        **_names(same),
        "path": str(run.path.resolve()) if run.path else None,
        "name": catalog.join_names(other.name for other in same),
        "studies": sorted({other.study for other in same if other.study}),
        "world": run.marker["summary"]["world"],
        "hosts": run.marker.get("hosts"),
        "version": run.marker["version"],
        "commit": run.marker["commit"],
        "correct": run.marker["summary"]["correct"],
        "outcome": outcome,
        "valid": not run.invalid_because and outcome in CLEAN_OUTCOMES,
    }


def _key_columns(run: RunSummary, parameter_prefix: str = "") -> Row:
    """Return the values of a run's scenario keys and of its study's parameters, by column."""
    scenario = run.marker["scenario"]
    written = {**run.marker.get("as_written", {}), **run.files}
    columns = dict(_flatten(scenario | written))
    for key, value in run.study_values.items():
        if value is not None:  # a study may vary `maxspeed`, which a scenario keeps in `speed`
            columns.setdefault(column_name(key), value)
    columns["run_window"] = run.marker["summary"]["window"]  # shorter than the scenario's if the run was cut short
    for key in written:
        if "." not in key and key not in scenario:
            columns[parameter_prefix + column_name(key)] = columns.pop(column_name(key))
    return columns


def _flatten(table: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    for key, value in table.items():
        if isinstance(value, dict):
            yield from _flatten(value, f"{prefix}{key}.")
        else:
            yield column_name(prefix + key), value


def _with_metrics(rows: Sequence[Row], runs: Sequence[RunSummary]) -> pa.Table:
    """Return the table `runs`, given each run's other columns."""
    table = _to_table(rows, arrow_schema("runs"))
    columns = dict(zip(table.column_names, table.columns, strict=True))
    keys = [key for run in runs for key in run.metrics]
    if any(is_earlier(run.marker) for run in runs):  # The later metrics are null.
        keys += [metric.key for metric in BUILTIN_METRICS]
    for key in dict.fromkeys(keys):
        values = [run.metrics.get(key, math.nan) for run in runs]
        columns[key] = pa.array(values, pa.float64(), from_pandas=True)
    return pa.table(columns)


def _to_table(rows: Sequence[Row], fixed: pa.Schema) -> pa.Table:
    """Return `run_id`, the `fixed` columns, and then every other column that some row has."""
    columns = {}
    for field in [pa.field("run_id", pa.string()), *fixed]:
        columns[field.name] = pa.array([row[field.name] for row in rows], field.type)
    for name in dict.fromkeys(name for row in rows for name in row):
        if name not in columns:
            columns[name] = _key_array([row.get(name) for row in rows])
    return pa.table(columns)


def _key_array(values: Sequence[Any]) -> pa.Array:
    """Return booleans, numbers or arrays of numbers if all values are such. Otherwise return strings and JSON text."""
    present = [value for value in values if value is not None]
    types = set(map(type, present))
    if types in ({bool}, {int}):
        return pa.array(values)
    if types and types <= {int, float}:
        return pa.array([None if value is None else float(value) for value in values])
    if types <= {list, tuple}:
        item_types = {type(item) for value in present for item in value}
        if item_types and item_types <= {int, float}:
            arrays = [None if value is None else list(map(float, value)) for value in values]
            return pa.array(arrays, pa.list_(pa.float64()))
    texts = [value if isinstance(value, str | None) else json.dumps(value, default=str) for value in values]
    return pa.array(texts, pa.string())
