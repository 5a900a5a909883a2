"""Metrics that summarize a column of a table, such as `repairs.seconds:median:cause=radio`.

The rows of one run share its movement, and are not independent. So each run gives one number, which is then treated
like any other metric.
"""

import difflib
import math
import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.comparison.groups import Runs, format_value
from roamcast.analysis.definitions import registry
from roamcast.analysis.definitions.facts import Counters
from roamcast.analysis.definitions.registry import Metric
from roamcast.analysis.errors import AnalysisError, file_errors
from roamcast.analysis.io.catalog import RunSummary
from roamcast.analysis.io.earlier_runs import lacking_tables
from roamcast.analysis.io.schema import TABLES, Column
from roamcast.diagnostics import Diagnostic

_ROUTE_PHASES = {"reconciliation": ("joined", "reconciled"), "cleanup": ("reconciled", "cleaned")}
# By table, the further columns that are the time between two others.
_SPANS = {
    "disruptions": {"detection": ("broke", "noticed"), "rejoining": ("noticed", "joined"), **_ROUTE_PHASES},
    "repairs": {"detection": ("lost", "noticed"), "rejoining": ("noticed", "joined"), **_ROUTE_PHASES},
    "handoffs": {
        "detection": ("lost", "noticed"),
        "rejoining": ("noticed", "attached"),
        "transfer": ("attached", "served"),
    },
}
DOWN = "down (not the protocol's time)"
# By table, the column of each of its consecutive phases. Only DOWN includes time without a radio path.
PHASES = {table: {name: name for name in spans} for table, spans in _SPANS.items()}
PHASES["disruptions"] = {"detection": "detection_seconds", "search": "search_seconds"} | {x: x for x in _ROUTE_PHASES}
_HOST_PHASES = {"bypass": "bypass_seconds", DOWN: "down_seconds", "return": "return_seconds"}
# By table, the values of the rows that the built-in metrics leave out. A condition on the same column overrides one.
_EXCLUDED: dict[str, dict[str, object]] = {
    "disruptions": {"in_window": False, "kind": "startup"},
    "repairs": {"in_window": False},
    "handoffs": {"in_window": False},
    "interruptions": {"in_window": False},
    "part_phases": {"in_window": False},
    "outcomes": {"local": True, "node_down": True},
}
_ROW_NOUNS = {"outcomes": "pair", "part_phases": "phase"}  # of the others, the singular of the table's name
_NUMERIC_TYPES = ("int64", "double", "bool")
_FORMS = {"s": "seconds", "B": "bytes", "m": "length", "m/s": "speed"}  # by unit
_PERCENTS = {"min": 0.0, "median": 50.0, "max": 100.0}
_PERCENTILE = re.compile(r"p(\d\d?(?:\.\d+)?)")
_ENDLESS = 1e100  # s; unlike inf, it survives interpolation
STATISTICS = ("mean", "sum", "count", *_PERCENTS)


class RowMetric(NamedTuple):
    """A parsed key of the form TABLE.COLUMN[:STATISTIC][:COLUMN=VALUE]..."""

    key: str
    table: str
    column: Column
    statistic: str | None  # None stands for the mean
    conditions: Mapping[str, Sequence[object]]  # the allowed values, by column

    @property
    def selection(self) -> str:
        """The conditions in words, such as ", cause radio", or an empty string."""
        text = ""
        for name, values in self.conditions.items():
            text += f", {name.replace('_', ' ')} {' or '.join(map(format_value, values))}"
        return text

    @property
    def quantity(self) -> str:
        """The name of a row's value, such as "repair duration"."""
        words = self.column.name.replace("seconds", "duration").replace("meters", "distance").replace("_", " ")
        return f"{_ROW_NOUNS.get(self.table, self.table[:-1])} {words}{self.selection}"

    def definition(self) -> Metric:
        """Return the metric's name and unit."""
        form = "share" if self.column.type == "bool" else _FORMS.get(self.column.unit, "number")
        statistic = self.statistic or "mean"
        label = f"{statistic.replace('sum', 'total')} {self.quantity}"
        if statistic == "count" and self.column.name == "id":
            label = f"{self.table}{self.selection}"
        elif statistic == "count":
            label = f"count of {self.quantity}"
        if statistic == "count" or (statistic == "sum" and form == "share"):
            form = "count"
        description = f"the {statistic} over each run's rows of `{self.table}`: {self.column.description}"
        unknown = registry.of(Counters, lambda _: math.nan)
        return Metric(self.key, self.table, label, form, registry.NEITHER, unknown, description, "known")


class Samples(NamedTuple):
    """The values of a column in several runs."""

    metric: RowMetric
    values: list[np.ndarray | None]  # of each run, without nulls; None if it lacks the table, or has only nulls
    rows: int
    lacking: int  # rows with a null


def is_row_metric(key: str) -> bool:
    """Return whether a key names a table's column. No other metric has a dot."""
    return "." in key and registry.find_metric(key) is None


def require_metric(key: str) -> Metric:
    """Return a built-in metric, a plug-in's, or that of a column. Raises AnalysisError."""
    if is_row_metric(key):
        return parse(key).definition()
    if registry.find_metric(key) is None:
        if columns := [f"{table}.{key}" for table in _EXCLUDED if key in _numeric_columns(table)]:
            raise AnalysisError(f"{key}: a column, which needs its table; give {' or '.join(columns)}")
    return registry.require_metric(key)


def phase_keys(selection: str, runs: Runs = ()) -> dict[str, str]:
    """Return the metric of each phase, by its name, given TABLE[:STATISTIC][:COLUMN=VALUE]... Raises AnalysisError."""
    table, colon, options = selection.partition(":")
    if table == "part_phases":
        return _own_phase_keys(f"{table}.seconds{colon}{options}", runs)
    if table not in PHASES:
        raise AnalysisError(f"{table}: has no phases; give {_choices(table, [*PHASES, 'part_phases'])}")
    is_of_hosts = [option for option in options.split(":") if option.startswith("kind=")] == ["kind=host"]
    columns = _HOST_PHASES if is_of_hosts else PHASES[table]
    return {phase: f"{table}.{column}{colon}{options}" for phase, column in columns.items()}


def _own_phase_keys(key: str, runs: Runs) -> dict[str, str]:
    """Return the metric of each phase that the parts of these runs have marked, in the order of their first starts."""
    metric = parse(key)
    names = []
    for run in runs:
        if rows := _selected_rows(run, metric, ["name", "began"]):
            names += rows.sort_by("began")["name"].unique().to_pylist()
    if not names:
        raise AnalysisError(f"{key}: no part of these runs has marked such a phase; see docs/reference/parts.md")
    others = [option for option in key.split(":") if not option.startswith("name=")]
    return {name: ":".join([*others, f"name={name}"]) for name in names}


def parse(key: str) -> RowMetric:
    """Return the parts of a key. Raises AnalysisError."""
    name, *options = key.split(":")
    table, _, column = name.partition(".")
    if table not in _EXCLUDED:
        raise AnalysisError(f"{key}: unknown metric; give a column of {_choices(table, _EXCLUDED)}")
    columns = _numeric_columns(table)
    if column == "count":  # of the rows, whatever they lack
        return _with_options(RowMetric(key, table, Column("id", "bool", "", "the rows"), "count", {}), options)
    if column not in columns:
        raise AnalysisError(f"{key}: {table} has no numeric column {column}; give {_choices(column, columns)}")
    return _with_options(RowMetric(key, table, columns[column], None, {}), options)


def _with_options(metric: RowMetric, options: Sequence[str]) -> RowMetric:
    statistic = metric.statistic
    conditions: dict[str, list[object]] = {}
    for option in options:
        name, equals, text = option.partition("=")
        if equals:
            conditions.setdefault(name, []).append(_condition_value(metric, name, text))
        elif statistic is None and (option in STATISTICS or _PERCENTILE.fullmatch(option)):
            statistic = option
        else:
            advice = f"give one of {', '.join(STATISTICS)} or a percentile such as p95, and any COLUMN=VALUE"
            raise AnalysisError(f'{metric.key}: found "{option}" after a colon; {advice}')
    return metric._replace(statistic=statistic, conditions=conditions)


def _condition_value(metric: RowMetric, name: str, text: str) -> object:
    types = {column.name: column.type for column in TABLES[metric.table].columns if "list" not in column.type}
    if name not in types:
        raise AnalysisError(f"{metric.key}: cannot select {metric.table} by {name}; give {_choices(name, types)}")
    try:
        return pa.scalar(text).cast(types[name]).as_py()
    except pa.ArrowInvalid:
        expected = "true or false" if types[name] == "bool" else "a number"
        raise AnalysisError(f'{metric.key}: found "{text}" for {name}; give {expected}') from None


def _numeric_columns(table: str) -> dict[str, Column]:
    columns = [column for column in TABLES[table].columns if column.type in _NUMERIC_TYPES]
    for phase, (start, end) in _SPANS.get(table, {}).items():
        columns.append(Column(phase, "double", "s", f"the time from `{start}` until `{end}`"))
    return {column.name: column for column in columns}


def _choices(given: str, names: Iterable[str]) -> str:
    return " or ".join(difflib.get_close_matches(given, names)) or f"one of {', '.join(names)}"


def read_values(run: RunSummary, metric: RowMetric) -> np.ndarray | None:
    """Return the value of each selected row of a run, with NaN for null, or None if it lacks the table.

    Raises AnalysisError.
    """
    column = "in_window" if metric.column.name == "id" else metric.column.name
    sources = _SPANS.get(metric.table, {}).get(column) or (column,)
    if (rows := _selected_rows(run, metric, sources)) is None:
        return None
    if metric.column.name == "id":
        return np.ones(len(rows))
    first, *last = (rows[name].cast(pa.float64()).to_numpy() for name in sources)
    values = np.asarray(last[0] - first if last else first)
    return _without_partitions(run, metric, values) if column == "rejoining" else values


def _without_partitions(run: RunSummary, metric: RowMetric, rejoining: np.ndarray) -> np.ndarray:
    """Limit each row's time to that in which its disruption's search had a radio path, where that is known."""
    searches = _selected_rows(run, parse("disruptions.count"), ["id", "search_seconds"])
    link = "id" if metric.table == "disruptions" else "disruption"
    if searches is None or (rows := _selected_rows(run, metric, [link])) is None:
        return rejoining
    limits = searches["search_seconds"].take(pc.index_in(rows[link], searches["id"])).to_numpy()
    return np.where(limits < rejoining, limits, rejoining)


def _selected_rows(run: RunSummary, metric: RowMetric, columns: Sequence[str]) -> pa.Table | None:
    if run.tables is None or metric.table in lacking_tables(run.marker):
        return None
    selected = pc.scalar(True)
    for name, value in _EXCLUDED[metric.table].items():
        if name not in metric.conditions:
            selected &= pc.field(name) != value
    for name, values in metric.conditions.items():
        selected &= pc.field(name).isin(values)
    names = list(dict.fromkeys([*columns, *_EXCLUDED[metric.table], *metric.conditions]))
    with file_errors(run.tables.root):
        return run.tables.read(metric.table, names).filter(selected) if run.tables.sources(metric.table) else None


def read_samples(runs: Runs, metric: RowMetric) -> Samples:
    """Return the values of the selected rows of each run. Raises AnalysisError."""
    samples: list[np.ndarray | None] = []
    stored = total = lacking = 0
    for run in runs:
        values = read_values(run, metric)
        if values is None:
            samples.append(None)
            continue
        known = values[~np.isnan(values)]
        is_unknown = len(known) == 0 < len(values) and metric.statistic != "count"  # Its sum is not 0.
        samples.append(None if is_unknown else known)
        stored += 1
        total += len(values)
        lacking += len(values) - len(known)
    if not stored:
        remedy = "analyse their run directories again, or repeat `roamcast sweep` with another `out=`"
        raise AnalysisError(f"{metric.key}: these runs were stored without the table {metric.table}; {remedy}")
    if metric.conditions and not total:
        raise AnalysisError(f"{metric.key}: no run has such a row; docs/reference/tables.md lists the values")
    return Samples(metric, samples, total, lacking)


def note_lacking(samples: Iterable[Samples]) -> list[Diagnostic]:
    """Return a note for each selection of rows in which some have no value, which could bias the rest."""
    counts: defaultdict[tuple[str, int], dict[str, int]] = defaultdict(dict)
    for metric, _, total, lacking in samples:
        if lacking:
            counts[f"{metric.table}{metric.selection}", total][metric.column.name] = lacking
    notes = []
    for (rows, total), by_column in counts.items():
        listed = ", ".join(f"{lacking:,} for {column}" for column, lacking in by_column.items())
        notes.append(Diagnostic("rows-without-value", rows, f"of {total:,} rows, null ones are left out: {listed}"))
    return notes


def summarize(values: np.ndarray | None, statistic: str | None) -> float:
    """Return a statistic of one run's values, or NaN."""
    if values is None:
        return math.nan
    if statistic == "count":
        return float(len(values))
    if statistic == "sum":
        return float(values.sum())
    if not len(values):
        return math.nan
    if statistic in (None, "mean"):
        return float(values.mean())
    percent = _PERCENTS[statistic] if statistic in _PERCENTS else float(statistic.removeprefix("p"))
    return float(np.percentile(values, percent))


def _bounds(run: RunSummary, metric: RowMetric) -> dict[str, float]:
    """Return the statistic of a duration's two bounds, as `registry.bounds` reads them. Other columns have none."""
    columns = _numeric_columns(metric.table)
    name = metric.column.name
    if f"{name}_min" not in columns or metric.statistic == "count":
        return {}
    least, most = (read_values(run, metric._replace(column=columns[f"{name}_{end}"])) for end in ("min", "max"))
    if least is None or most is None or np.isnan(least).all():
        return {}
    is_known = ~np.isnan(least)
    upper = summarize(np.nan_to_num(most[is_known], nan=_ENDLESS), metric.statistic)
    if upper > math.sqrt(_ENDLESS):  # It depends on a row without an end.
        upper = math.nan
    return {f"{metric.key}_min": summarize(least[is_known], metric.statistic), f"{metric.key}_max": upper}


def with_row_metrics(runs: Runs, keys: Iterable[str]) -> tuple[list[RunSummary], list[Diagnostic]]:
    """Return the runs with the metrics of columns among `keys`, and notes about them. Raises AnalysisError."""
    metrics = [parse(key) for key in dict.fromkeys(keys) if is_row_metric(key)]
    columns = [read_samples(runs, metric) for metric in metrics]
    extended = []
    for index, run in enumerate(runs):
        numbers = {one.metric.key: summarize(one.values[index], one.metric.statistic) for one in columns}
        for metric in metrics:
            numbers |= _bounds(run, metric)
        extended.append(replace(run, metrics={**run.metrics, **numbers}) if numbers else run)
    return extended, note_lacking(columns)
