"""Figures of a study's table: means over seeds with their 95 % intervals, and differences paired by seed, fit for a
paper.

A key with numbers is the axis of x, and the other keys make a line each; where no key has numbers, settings stand one
below the other. Lines differ in color, dashes and marker, so that they survive black and white. The figure is as wide
as a column.
"""

from __future__ import annotations

import csv
import io
import math
import textwrap
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import matplotlib

matplotlib.use("agg")
from matplotlib.axes import Axes  # noqa: E402  the backend must be chosen first
from matplotlib.figure import Figure  # noqa: E402

from roamcast.analysis.errors import AnalysisError  # noqa: E402
from roamcast.analysis.io.study_table import EDITED, Table  # noqa: E402
from roamcast.analysis.metrics.registry import BY_KEY, FORMS, UNITS, Metric  # noqa: E402
from roamcast.analysis.quality.notes import Info  # noqa: E402
from roamcast.analysis.report.text import SAFETY, notes_cell  # noqa: E402
from roamcast.analysis.stats.confidence import difference, estimate  # noqa: E402
from roamcast.util.atomic_write import (
    check_destination,  # noqa: E402
    write_atomic,  # noqa: E402
)

COLUMN = 3.5  # inches: a column of a paper with two
MOST_LINES, MOST_SETTINGS, MOST_TICKS = 8, 30, 8  # that can be told apart in a figure
LABEL = 24  # characters of a setting's label in one line
LOOKS = [
    (color, dashes, marker)
    for color, dashes, marker in zip(
        ("#000000", "#0072B2", "#D55E00", "#009E73", "#7F3C8D", "#56B4E9", "#8C6D00", "#CC79A7"),
        ("-", "--", "-.", ":", (0, (5, 1, 1, 1, 1, 1)), (0, (8, 2)), (0, (3, 1)), (0, (1, 1))),
        "os^Dv<>P",
        strict=True,
    )
]
STYLE: Any = {
    "font.size": 8,
    "axes.labelsize": 8,
    "xtick.labelsize": 7,
    "ytick.labelsize": 7,
    "legend.fontsize": 7,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.grid": True,
    "grid.color": "#dddddd",
    "grid.linewidth": 0.5,
    "axes.axisbelow": True,
    "axes.linewidth": 0.7,
    "legend.frameon": False,
    "legend.handlelength": 2.8,
    "lines.linewidth": 1.2,
    "lines.markersize": 3.5,
    "svg.hashsalt": "roamcast",
    "pdf.fonttype": 42,
}


class Point(NamedTuple):
    x: float  # or the place of a setting, from 0
    mean: float
    low: float  # nan with fewer than two runs
    high: float
    runs: int


class Chart(NamedTuple):
    metric: Metric
    x: str  # a key; "" where settings stand one below the other
    xlabel: str
    lines: dict[str, list[Point]]
    places: list[str]  # the settings, where there is no x
    against: str  # what the means are differences from; "" where they are none
    missing: list[str]  # points without any value: their settings, or classes
    ticks: tuple[str, ...] = ()  # classes on the axis of x, whose places are 0, 1, ..
    notes: tuple[str, ...] = ()  # about the runs behind it


def chart(table: Table, metric: str, x: str | None = None, against: str | None = None) -> Chart:
    """Return a metric over `x`, which is a key or a measured metric such as host_churn. Raises AnalysisError.

    `against` names a line or a setting from which differences are shown.
    """
    known = BY_KEY.get(metric)
    if known is None:
        raise AnalysisError(
            f"{metric}: unknown metric; the study's columns.csv lists them, such as ratio, latency_median or "
            "bytes_per_delivery"
        )
    measured = BY_KEY.get(x or "")
    axis = _axis(table, None if measured and _numeric(table) else x)
    lines, places = _lines(table, axis), table.settings
    wide = MOST_LINES if axis else MOST_SETTINGS
    if len(lines if axis else places) > wide:
        raise AnalysisError(
            f"found {len(lines if axis else places)} {'lines' if axis else 'settings'} for one figure; "
            f"at most {wide} can be told apart: choose another --x "
            f"({', '.join(_numeric(table)) or 'no key has numbers'}), or split the study"
        )
    columns = {column.name: column for column in table.keys}
    unit = f" ({columns[axis].unit})" if axis and columns[axis].unit else ""
    xlabel = axis.rpartition(".")[2].replace("_", " ") + unit
    if measured:
        lines = _at_measured_x(table, lines, measured.key)
        axis, xlabel = measured.key, measured.name + (f" ({UNITS[measured.form]})" if UNITS[measured.form] else "")
    if against is None:
        points = {name: [mean(at, table.values(setting, metric)) for at, setting in of] for name, of in lines.items()}
    else:
        points = _differences(table, metric, lines, against)
    found = {name: [point for point in of if not math.isnan(point.mean)] for name, of in points.items()}
    if not any(found.values()):
        raise AnalysisError(f"{metric}: no run has a value for it; choose another metric")
    missing = [
        setting
        for name, of in lines.items()
        for at, setting in of
        if (against is None or name in points)
        and (against is None or setting != against)
        and all(point.x != at for point in found.get(name, []))
    ]
    return Chart(
        known,
        axis,
        xlabel,
        {name: of for name, of in found.items() if of},
        places if not axis else [],
        against or "",
        missing,
        notes=_notes(table),
    )


def _notes(table: Table) -> tuple[str, ...]:
    """What a figure does not show about a study's runs."""
    runs, noted = len(table.rows), sum(bool(row.notes) for row in table.rows)
    unsafe = sum(any(row.numbers.get(key, 0) > 0 for key in SAFETY) for row in table.rows)
    failed = sum(bool(row.failed) for row in table.rows)
    possible = {
        EDITED: table.edited,
        f"safety is VIOLATED in {unsafe} of {runs} runs; see {', '.join(SAFETY)} in runs.csv": unsafe,
        Info(f"{noted} of {runs} runs have notes, in the column notes of runs.csv"): noted,
        f"{failed} failed runs are excluded; see the column failed in runs.csv for the reasons": failed,
    }
    return tuple(note for note, applies in possible.items() if applies)


def _numeric(table: Table) -> dict[str, int]:
    """Keys whose values are numbers, two at least, and how many."""
    found = {}
    for key in table.keys:
        values = {row.values[key.name] for row in table.rows}
        if len(values) > 1 and all(type(value) in (int, float) for value in values):
            found[key.name] = len(values)
    return found


def _axis(table: Table, x: str | None) -> str:
    """The key on the axis of x: the one that was asked for, or that takes most values; "" if none has numbers. Raises
    AnalysisError."""
    numeric = _numeric(table)
    if x is None:
        return max(numeric, key=lambda key: numeric[key], default="")
    named = [key for key in numeric if x in (key, key.rpartition(".")[2])]
    if len(named) != 1:
        raise AnalysisError(
            f"--x {x}: not a key with several numeric values in this study; "
            f"{'give one of ' + ', '.join(numeric) if numeric else 'none has'}"
        )
    return named[0]


def _lines(table: Table, axis: str) -> dict[str, list[tuple[float, str]]]:
    """Label of a line -> (x, setting) in order."""
    if not axis:
        return {"": [(float(at), setting) for at, setting in enumerate(table.settings)]}
    others = [
        key.name
        for key in table.keys
        if key.name != axis and len({str(row.values[key.name]) for row in table.rows}) > 1
    ]
    values: dict[str, Mapping[str, Any]] = {row.setting: row.values for row in table.rows}
    found: dict[str, list[tuple[float, str]]] = {}
    for setting, of in values.items():
        label = ", ".join(_word(key, of[key]) for key in others)
        found.setdefault(label, []).append((float(of[axis]), setting))
    # A study with both [[settings]] and a grid has labels like "flooding: uptime=60". Prefer the user's names.
    names = [{setting.rpartition(": ")[0] for _, setting in of} for of in found.values()]
    if all(len(name) == 1 for name in names) and len(set[str]().union(*names) - {""}) == len(found):
        found = {name.pop(): of for name, of in zip(names, found.values(), strict=True)}
    return {label: sorted(of) for label, of in found.items()}


def _at_measured_x(
    table: Table, lines: dict[str, list[tuple[float, str]]], metric: str
) -> dict[str, list[tuple[float, str]]]:
    """Replace each x with the mean of `metric` over all runs at that x. Raises AnalysisError."""
    samples: dict[float, list[float]] = {}
    for line in lines.values():
        for x, setting in line:
            samples.setdefault(x, []).extend(table.values(setting, metric).values())
    if not all(samples.values()):
        raise AnalysisError(f"--x {metric}: some settings have no value for this metric; choose another one, or a key")
    return {name: sorted((estimate(samples[x]).mean, setting) for x, setting in line) for name, line in lines.items()}


def _word(key: str, value: object) -> str:
    name = key.rpartition(".")[2].replace("_", " ")
    return (
        value
        if isinstance(value, str) and value and not value.startswith("[")
        else f"{name} {value:.15g}"
        if isinstance(value, float)
        else f"{name} {value}"
    )


def mean(x: float, values: Mapping[int, float]) -> Point:
    """The point at x of these values by seed."""
    found = estimate(values.values())
    half = found.half if found.runs > 1 else math.nan
    return Point(x, found.mean, found.mean - half, found.mean + half, found.runs)


def _differences(
    table: Table, metric: str, lines: dict[str, list[tuple[float, str]]], against: str
) -> dict[str, list[Point]]:
    """Of every setting from the one of the same x on the line `against`, or from the setting of that label. Raises
    AnalysisError."""

    def pair(x: float, setting: str, base: str) -> Point:
        one, other = table.values(base, metric), table.values(setting, metric)
        found = difference(one, other, paired=True)
        return Point(x, found.mean, found.low, found.high, len(one.keys() & other.keys()))

    if against in lines and len(lines) > 1:
        bases = dict(lines[against])
        return {
            name: [pair(x, setting, bases[x]) for x, setting in of if x in bases]
            for name, of in lines.items()
            if name != against
        }
    if against not in table.settings:
        known = [*(lines if len(lines) > 1 else ()), *table.settings]
        raise AnalysisError(
            f"--against {against}: neither a line nor a setting in this study; give one of {'; '.join(known[:12])}"
            + (f" and {len(known) - 12} more" if len(known) > 12 else "")
        )
    return {name: [pair(x, setting, against) for x, setting in of if setting != against] for name, of in lines.items()}


# --- drawing -----------------------------------------------------------------------------------------------------


def draw(found: Chart, stem: Path) -> list[Path]:
    """Write STEM.svg, .pdf, .png (300 dpi) and .csv, the points in the metric's own unit; their paths. Raises
    AnalysisError."""
    figure = figure_of(found)
    try:
        files = rendered(figure, stem)
    except ValueError:
        if not (formulas := [label for label in (*found.lines, *found.places) if "$" in label]):
            raise
        raise AnalysisError(
            f"label: found {'; '.join(formulas)}, with a formula that cannot be drawn; correct it in the "
            "study, or write \\$ for a dollar sign"
        ) from None
    return write([*files, (stem.with_name(f"{stem.name}.csv"), _csv(found))])


def rendered(figure: Figure, stem: Path) -> list[tuple[Path, bytes]]:
    """The paths and contents of STEM.svg, .pdf and .png (300 dpi). The same figure always gives the same bytes."""
    files = []
    with matplotlib.rc_context(STYLE):
        for name, metadata in (("svg", {"Date": None}), ("pdf", {"CreationDate": None}), ("png", None)):
            drawn = io.BytesIO()
            figure.savefig(drawn, format=name, metadata=metadata, dpi=300)
            files.append((stem.with_name(f"{stem.name}.{name}"), drawn.getvalue()))
    return files


def write(files: Sequence[tuple[Path, bytes | str]]) -> list[Path]:
    """Write the files, unless something is in the way of any of them, and return their paths. Raises AnalysisError."""
    try:
        for path, _ in files:
            path.parent.mkdir(parents=True, exist_ok=True)
            check_destination(path)
        for path, content in files:
            write_atomic(path, content)
    except OSError as error:
        raise AnalysisError(f"{error.filename}: cannot be written: {error.strerror}") from None
    return [path for path, _ in files]


def figure_of(found: Chart) -> Figure:
    with matplotlib.rc_context(STYLE):
        deepest = max((len(textwrap.wrap(place, LABEL)) for place in found.places), default=1)
        height = 2.5 if found.x else 0.7 + (0.1 + 0.12 * deepest) * len(next(iter(found.lines.values())))
        figure = Figure(
            figsize=(COLUMN, height + 0.14 * (len(found.lines) if len(found.lines) > 1 else 0)), layout="constrained"
        )
        axes = figure.subplots()
        factor, label = _scaled(found)
        if found.x:
            _draw_lines(axes, found, factor)
            axes.set(xlabel=found.xlabel, ylabel=label)
        else:
            _draw_places(axes, found, factor)
            axes.set(xlabel=label)
        if found.metric.form == "share" and not found.against:
            _limit_to_shares(axes, found, factor)
        if len(found.lines) > 1:  # below, where it covers nothing
            longest = max(map(len, found.lines))
            figure.legend(
                loc="outside lower center", ncols=max(1, min(4, int((COLUMN - 0.2) / (0.55 + 0.062 * longest))))
            )
    return figure


def _limit_to_shares(axes: Axes, found: Chart, factor: float) -> None:
    """End the axis just beyond 0 and 100 %. Around equal values, matplotlib would go on to 104 %."""
    low, high = axes.get_ylim() if found.x else axes.get_xlim()
    points = [point for of in found.lines.values() for point in of]  # total airtime can exceed the duration
    top = factor * max([1.0, *(p.mean for p in points), *(p.high for p in points if p.mean > 1 and p.runs > 1)])
    margin = 0.05 * (min(high, top) - max(low, 0.0))
    axes.set(**{"ylim" if found.x else "xlim": (max(low, -margin), min(high, top + margin))})


def _scaled(found: Chart) -> tuple[float, str]:
    """What numbers are multiplied by, and the label of their axis, with the unit."""
    metric, means = found.metric, [abs(point.mean) for of in found.lines.values() for point in of]
    factor, unit, *_ = FORMS[metric.form]
    if metric.form == "seconds" and max(means) < 1:
        factor, unit = 1000, " ms"
    if metric.form == "share" and found.against:
        unit = " points"
    name = metric.name if not found.against else f"{metric.name}, difference from {found.against}"
    return factor, "\n".join(textwrap.wrap(name + (f" ({unit.strip()})" if unit else ""), 38))


def _draw_lines(axes: Axes, found: Chart, factor: float) -> None:
    xs = sorted({point.x for of in found.lines.values() for point in of})
    is_measured = found.x in BY_KEY
    log = not found.ticks and not is_measured and xs[0] > 0 and xs[-1] / xs[0] >= 8
    if log:
        axes.set_xscale("log")

    def beside(x: float, at: int) -> float:
        """Bars of lines that meet stand side by side."""
        step = (at - (len(found.lines) - 1) / 2) * 0.012
        return x * (xs[-1] / xs[0]) ** step if log else x + step * (xs[-1] - xs[0])

    for at, (name, of) in enumerate(found.lines.items()):
        color, dashes, marker = LOOKS[at]
        axes.errorbar(
            [beside(point.x, at) for point in of],
            [factor * point.mean for point in of],
            _bars(found, of, factor),
            label=name,
            color=color,
            linestyle=dashes,
            marker=marker,
            capsize=2,
            elinewidth=0.8,
            capthick=0.8,
        )
    if found.against:
        axes.axhline(0, color="#555555", linewidth=0.7)
    if found.ticks:
        axes.set_xticks(range(len(found.ticks)), found.ticks, rotation=35, ha="right", rotation_mode="anchor")
    elif len(xs) <= MOST_TICKS and not is_measured:
        axes.set_xticks(xs, [f"{x:g}" for x in xs])  # what was run
        axes.minorticks_off()
    axes.margins(x=0.06)


def _draw_places(axes: Axes, found: Chart, factor: float) -> None:
    [of] = found.lines.values()
    axes.errorbar(
        [factor * point.mean for point in of],
        range(len(of)),
        xerr=_bars(found, of, factor),
        color="#000000",
        linestyle="",
        marker="o",
        capsize=2,
        elinewidth=0.8,
        capthick=0.8,
    )
    axes.set_yticks(range(len(of)), ["\n".join(textwrap.wrap(found.places[int(point.x)], LABEL)) for point in of])
    axes.set_ylim(len(of) - 0.5, -0.5)  # the first on top
    axes.grid(axis="y", visible=False)
    if found.against:
        axes.axvline(0, color="#555555", linewidth=0.7)


def _bars(found: Chart, of: Sequence[Point], factor: float) -> list[list[float]]:
    """How far the interval goes below and above; that of a share ends where shares end."""
    whole = found.metric.form == "share" and not found.against
    lows = [max(0.0, point.low) if whole and point.runs > 1 else point.low for point in of]
    highs = [min(1.0, point.high) if whole and point.mean <= 1 and point.runs > 1 else point.high for point in of]
    return [
        [0.0 if math.isnan(low) else factor * (point.mean - low) for low, point in zip(lows, of, strict=True)],
        [0.0 if math.isnan(high) else factor * (high - point.mean) for high, point in zip(highs, of, strict=True)],
    ]


def _csv(found: Chart) -> str:
    out = io.StringIO()
    writer = csv.writer(out, lineterminator="\n")
    writer.writerow(["line", found.x or "setting", "mean", "low", "high", "runs", "notes"])
    notes = notes_cell(found.notes)
    for name, of in found.lines.items():
        for point in of:
            place = (
                found.ticks[int(point.x)]
                if found.ticks
                else repr(point.x).removesuffix(".0")
                if found.x
                else found.places[int(point.x)]
            )
            writer.writerow(
                [name, place, *("" if math.isnan(value) else repr(value) for value in point[1:4]), point.runs, notes]
            )
            notes = ""
    return out.getvalue()
