"""Figures for papers, drawn from the charts of points.py.

A single panel is one column wide, and a row of panels spans a page. Lines differ in color, dashes and marker, so that a
figure also works in black and white.
"""

import io
import math
import textwrap
import warnings
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import matplotlib
import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import AutoLocator, LogLocator

from roamcast.analysis.definitions.registry import FORMS, find_metric
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.report import labels, row_figures
from roamcast.analysis.report.line_styles import LineStyle, distinguish
from roamcast.analysis.report.points import Chart, format_x, is_ordered, value_label
from roamcast.analysis.report.text import notes_cell
from roamcast.util import csv_export
from roamcast.util.atomic_write import check_destination, write_atomic

COLUMN_WIDTH = 3.5  # inches
PAGE_WIDTH = 7.16  # inches
MAX_COLUMNS = 3
MIN_TICK_GAP = 0.09  # of the axis; closer values of x do not get a tick each
# An infinite value of x is drawn this share of the other values' span to their right.
INFINITY_GAP = 0.4
LOG_X_SPAN = 8  # the ratio of the largest value to the smallest, from which an axis is logarithmic by default
LOG_Y_SPAN = 30
LABEL_WIDTH = 24  # characters
STYLE: Any = {
    "font.size": 8,
    "axes.labelsize": 8,
    "axes.titlesize": 8,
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
_ERROR_BARS: dict[str, Any] = {"capsize": 2, "elinewidth": 0.8, "capthick": 0.8}


class Appearance(NamedTuple):
    """Labels and scales that replace the defaults. The y axis is the metric's, even in a sideways dot plot.

    Only these labels can have formulas between dollar signs.
    """

    title: str | None = None
    xlabel: str | None = None
    xscale: str | None = None  # "linear" or "log"
    ylabels: Mapping[str, str] = {}  # by metric
    yscales: Mapping[str, str] = {}


class _NotebookFigure(Figure):
    """A figure that Jupyter displays even if pyplot was never imported."""

    def _repr_png_(self) -> bytes:
        with labels.missing_glyphs() as missing:
            image = render(self, "png", dpi=160)
        if missing:
            warnings.warn(str(labels.glyph_warning(missing)), stacklevel=2)
        return image


def by_metric(charts: Sequence[Chart], option: str, values: str | Sequence[str]) -> dict[str, str]:
    """Assign an option's values to the charts' metrics: one to all, or one to each. Raises AnalysisError."""
    metrics = list(dict.fromkeys(chart.metric.key for chart in charts))
    values = [values] if isinstance(values, str) else list(values)
    if len(values) not in (0, 1, len(metrics)):
        raise AnalysisError(f"`{option}=`: found {len(values)} values; give one, or one each for {', '.join(metrics)}")
    return dict(zip(metrics, values * len(metrics)))


def draw(charts: Sequence[Chart], appearance: Appearance = Appearance(), ax: Axes | None = None) -> Figure:
    """Return a figure with a panel per chart, which is not registered with pyplot, or else draw one chart into `ax`.

    Panels of the same metric share their axis. Raises AnalysisError.
    """
    if unknown := {appearance.xscale, *appearance.yscales.values()} - {None, "linear", "log"}:
        raise AnalysisError(f'found the scale {unknown.pop()!r}; give "linear" or "log"')
    styles = distinguish({line: chart.styles.get(line) for chart in charts for line in chart.points["line"]})
    names = {chart.names.get(line, line) for chart in charts for line in chart.points["line"]}
    if ax is not None:
        if len(charts) > 1:
            raise AnalysisError(f"ax: found {len(charts)} panels for one Axes; give one metric, and no `panels=`")
        _DRAWERS[charts[0].kind]([ax], charts, styles, appearance)
        if appearance.title:
            ax.set_title(appearance.title, parse_math=True)
        if any(styles):
            labels.add_legend(ax, labels.legend_entries([ax], names))
        root = ax.get_figure(root=True)
        assert root is not None
        return root
    metrics = list(dict.fromkeys(chart.metric.key for chart in charts))
    if 1 < len(metrics) < len(charts):
        rows = len(metrics)
    else:
        rows = math.ceil(len(charts) / MAX_COLUMNS)
    columns = math.ceil(len(charts) / rows)
    with matplotlib.rc_context(STYLE):
        size = (COLUMN_WIDTH if columns == 1 else PAGE_WIDTH, rows * max(_height(chart, columns) for chart in charts))
        figure = _NotebookFigure(figsize=size, layout="constrained")
        grid = figure.add_gridspec(rows, columns)
        for metric in metrics:
            panels = {
                figure.add_subplot(grid[index]): chart
                for index, chart in enumerate(charts)
                if chart.metric.key == metric
            }
            _DRAWERS[charts[0].kind](list(panels), list(panels.values()), styles, appearance)
        if len({tuple(chart.points["x"].unique()) for chart in charts}) == 1 and not is_ordered(charts[0].points["x"]):
            for index, axes in enumerate(figure.axes):  # a row of dot plots names its categories once
                axes.tick_params(labelleft=index % columns == 0)
        for axes in figure.axes:
            axes.xaxis.label.set_wrap(True)  # The layout makes no room for a label that is wider than its panel.
        if appearance.title:
            figure.suptitle(appearance.title)
        if any(styles):
            _add_legend(figure, names)
    return figure


def export(
    charts: Sequence[Chart], stem: Path, notes: Sequence[object] = (), appearance: Appearance = Appearance()
) -> dict[Path, bytes]:
    """Return the contents of STEM.svg, .pdf and .png, and the points with `notes` as STEM.csv. Raises AnalysisError."""
    table = pd.concat(
        [chart.points.assign(metric=chart.metric.key, panel=chart.panel) for chart in charts], ignore_index=True
    )
    try:
        images = render_images(draw(charts, appearance), stem)
    except ValueError:
        texts = [appearance.title, appearance.xlabel, *appearance.ylabels.values()]
        if not (formulas := {text for text in texts if text and "$" in text}):
            raise
        raise AnalysisError(
            f"label: found {'; '.join(sorted(formulas))}, with a formula that cannot be drawn; correct it, "
            "or write \\$ for a dollar sign"
        ) from None
    table = table[[*(name for name in ("metric", "panel") if table[name].nunique() > 1), *charts[0].points]]
    table = table.assign(x=table["x"].map(format_x), notes="").rename(columns={"x": charts[0].x})
    table.loc[0, "notes"] = notes_cell(notes)
    return images | {Path(f"{stem}.csv"): csv_export.from_frame(table).encode()}


def render_images(figure: Figure, stem: Path) -> dict[Path, bytes]:
    """Return the contents of STEM.svg, .pdf and .png (300 dpi). Equal figures give equal bytes."""
    return {Path(f"{stem}.{suffix}"): render(figure, suffix) for suffix in ("svg", "pdf", "png")}


def write_files(files: Mapping[Path, bytes]) -> list[Path]:
    """Check all destinations, then write the files and return their paths. Raises AnalysisError."""
    try:
        for path in files:
            path.parent.mkdir(parents=True, exist_ok=True)
            check_destination(path)
        for path, content in files.items():
            write_atomic(path, content)
    except OSError as error:
        raise AnalysisError(f"{error.filename}: cannot be written: {error.strerror}") from None
    return list(files)


def render(figure: Figure, suffix: str, dpi: int = 300) -> bytes:
    """Return the content of an "svg", "pdf" or "png" file."""
    undated = {"svg": {"Date": None}, "pdf": {"CreationDate": None}}
    buffer = io.BytesIO()
    with matplotlib.rc_context(STYLE):
        figure.savefig(buffer, format=suffix, metadata=undated.get(suffix), dpi=dpi)
    return buffer.getvalue()


def draw_metric(
    panels: Sequence[Axes], charts: Sequence[Chart], styles: Mapping[str, LineStyle], appearance: Appearance
) -> None:
    """Draw the charts of one metric, with the same unit, scale and limits."""
    first = charts[0]
    values = pd.concat(chart.points[["mean", "low", "high"]] for chart in charts)
    factor, label = _unit(first, values["mean"])
    values *= factor
    is_share = first.metric.form == "share" and first.against is None
    is_wide = first.against is None and not is_share and _spans(values["mean"], LOG_Y_SPAN)
    is_log = appearance.yscales.get(first.metric.key, "log" if is_wide else "linear") == "log"
    for axes, chart in zip(panels, charts, strict=True):
        points = chart.points.copy()
        points[["mean", "low", "high"]] *= factor
        if is_ordered(points["x"]):
            axis = "y"
            _draw_lines(axes, points, styles, chart, appearance.xscale)
            axes.set_xlabel(appearance.xlabel or chart.xlabel)
        else:
            axis = "x"
            _draw_dots(axes, points, styles, chart)
            axes.set_ylabel(appearance.xlabel or "")
        if chart.panel:
            axes.set_title(chart.panel, parse_math=False)
        if chart.against is not None:
            (axes.axhline if axis == "y" else axes.axvline)(0, color="#555555", linewidth=0.7)
        if is_log:
            _set_log_scale(axes, axis, values["mean"])
        limits = _limits(axes, axis, values, is_share, includes_zero=chart.against is not None)
        axes.set(**{f"{axis}label": appearance.ylabels.get(chart.metric.key, label), f"{axis}lim": limits})
        if chart.metric.key not in appearance.ylabels:  # the default can have a baseline's name
            (axes.yaxis if axis == "y" else axes.xaxis).label.set_parse_math(False)


def _draw_distributions(
    panels: Sequence[Axes], charts: Sequence[Chart], styles: Mapping[str, LineStyle], appearance: Appearance
) -> None:
    """Draw the distributions of one column, whose values are on the x axis."""
    values = pd.concat(chart.points["x"] for chart in charts)
    factor, label = _unit(charts[0], values)
    values *= factor
    positive = values[values > 0]
    is_wide = not positive.empty and positive.max() / positive.median() >= LOG_X_SPAN
    for axes, chart in zip(panels, charts, strict=True):
        row_figures.draw_distributions(axes, chart.points.assign(x=chart.points["x"] * factor), styles, chart.names)
        if (appearance.xscale or ("log" if is_wide else "linear")) == "log":
            _set_log_scale(axes, "x", values)
        ylabel = appearance.ylabels.get(chart.metric.key, "cumulative share (%)")
        limits = _limits(axes, "x", values.to_frame("mean"), is_share=False, includes_zero=False)
        axes.set_title(chart.panel, parse_math=False)
        axes.set(xlabel=appearance.xlabel or label, ylabel=ylabel, xlim=limits)
        if appearance.yscales.get(chart.metric.key) == "log":
            axes.set(yscale="log", ylim=(100 * chart.points["mean"].min() / 2, 110))


def _draw_phases(
    panels: Sequence[Axes], charts: Sequence[Chart], styles: Mapping[str, LineStyle], appearance: Appearance
) -> None:
    """Draw the phases of one table, sideways like a dot plot."""
    if appearance.yscales.get(charts[0].metric.key) == "log":
        raise AnalysisError("`yscale=`: stacked phases add up only on a linear scale; leave it out")
    totals = pd.concat(chart.points.groupby("x")["mean"].sum() for chart in charts)
    factor, label = _unit(charts[0], totals)
    for axes, chart in zip(panels, charts, strict=True):
        points = chart.points.copy()
        points[["mean", "low", "high"]] *= factor
        row_figures.draw_phases(axes, points, _row_labels(chart), stacked=chart.metric.section != "part_phases")
        xlabel = appearance.ylabels.get(chart.metric.key, label)
        axes.set_title(chart.panel, parse_math=False)
        axes.set(xlabel=xlabel, ylabel=appearance.xlabel or "")
    longest = max(axes.get_xlim()[1] for axes in panels)
    for axes in panels:
        axes.set_xlim(0, longest)


_DRAWERS = {"means": draw_metric, "cdf": _draw_distributions, "phases": _draw_phases}


def _unit(chart: Chart, means: pd.Series) -> tuple[float, str]:
    """Return the factor from the metric's unit to the displayed unit, and the label of the value axis."""
    metric = chart.metric
    factor, unit, *_ = FORMS[metric.form]
    if metric.form == "seconds" and means.abs().max() < 1:
        factor = 1000
        unit = "ms"
    if metric.form == "share" and chart.against is not None:
        unit = "points"
    baseline = chart.names.get(chart.against, chart.against)
    name = metric.name if chart.against is None else f"{metric.name}, difference from {baseline}"
    return factor, textwrap.fill(f"{name} ({unit.strip()})" if unit else name, 30)


def _spans(values: pd.Series, ratio: float) -> bool:
    return bool(values.min() > 0 and values.max() / values.min() >= ratio)


def _set_log_scale(axes: Axes, name: str, values: pd.Series) -> None:
    """Make the axis "x" or "y" logarithmic. If it must show zero, as for pause times, it is linear around zero."""
    set_scale = axes.set_xscale if name == "x" else axes.set_yscale
    axis = axes.xaxis if name == "x" else axes.yaxis
    if values.min() > 0:
        set_scale("log")
        if not _spans(values, 100):  # powers of ten would give too few ticks
            axis.set_major_locator(LogLocator(subs=(1, 2, 5)) if _spans(values, 5) else AutoLocator())
    else:
        set_scale("symlog", linthresh=min(values[values != 0].abs(), default=1), linscale=0.5)
    axis.set_major_formatter("{x:.10g}")
    axis.set_minor_formatter("")


def _limits(axes: Axes, name: str, values: pd.DataFrame, is_share: bool, includes_zero: bool) -> tuple[float, float]:
    """Return limits for the axis "x" or "y" that show all means and intervals, but no impossible ticks."""
    axis = axes.xaxis if name == "x" else axes.yaxis
    low = values.min(axis=None)
    high = values.max(axis=None)
    if axis.get_scale() == "log":  # an interval may reach zero
        low = max(low, values["mean"].min() / 3)
    elif includes_zero:
        low = min(low, 0)
        high = max(high, 0)
    if math.isclose(low, high):
        spread = 0.05 * abs(high) or 1
        low -= spread if low else 0
        high += 0 if is_share and high + spread > 100 else spread
    scale = axis.get_transform()
    ends = scale.transform([low, high])
    low, high = scale.inverted().transform(ends + 0.05 * np.ptp(ends) * np.array([-1, 1]))
    return low, high


def _draw_lines(
    axes: Axes, points: pd.DataFrame, styles: Mapping[str, LineStyle], chart: Chart, xscale: str | None
) -> None:
    is_measured = find_metric(chart.x) is not None
    is_categorical = isinstance(points["x"].dtype, pd.CategoricalDtype)
    positions = (points["x"].cat.codes if is_categorical else points["x"]).astype(float)
    finite = positions[positions < math.inf]
    steps = pd.Series(np.diff(np.unique(finite)))
    is_geometric = not is_measured and _spans(finite, LOG_X_SPAN) and _spans(steps, 3)
    if not is_categorical and (xscale == "log" or (xscale is None and is_geometric)):
        _set_log_scale(axes, "x", finite)
    tick_names = {}
    if len(finite) < len(positions):
        infinity = _mark_infinity(axes, finite)
        positions = positions.replace(math.inf, infinity)
        tick_names[infinity] = chart.names.get(math.inf, "inf")
    ticks = np.unique(positions)
    scale = axes.xaxis.get_transform()
    span = np.ptp(scale.transform(ticks))
    lines = points.assign(x=positions).groupby("line", sort=False)
    for index, (label, line) in enumerate(lines):
        line = line.sort_values("x")
        name = chart.names.get(label, label)
        shift = (index - (len(lines) - 1) / 2) * 0.012 * span  # keeps the error bars of different lines apart
        xs = scale.inverted().transform(scale.transform(line["x"].to_numpy()) + shift)
        axes.errorbar(xs, line["mean"], _errors(line), label=name, **styles[label]._asdict(), **_ERROR_BARS)
    if is_categorical:
        names = list(map(str, points["x"].cat.categories))
        axes.set_xticks(range(len(names)), names, rotation=35, ha="right", rotation_mode="anchor", parse_math=False)
    elif not is_measured:
        is_spread = (np.diff(scale.transform(ticks)) >= MIN_TICK_GAP * span).all()
        if tick_names and not is_spread:
            round_ticks = [tick for tick in axes.get_xticks() if finite.min() <= tick <= finite.max()]
            ticks = np.array([*round_ticks, *tick_names])
        if tick_names or is_spread:
            axes.set_xticks(ticks, [tick_names.get(tick, f"{tick:g}") for tick in ticks])
            axes.set_xticks([], minor=True)
    axes.margins(x=0.1 if tick_names else 0.06)


def _mark_infinity(axes: Axes, finite: pd.Series) -> float:
    """Return the place for an infinite value of x, right of the `finite` ones, and mark the break in the axis."""
    scale = axes.xaxis.get_transform()
    low, high = scale.transform([finite.min(), finite.max()]) if len(finite) else (0.0, 0.0)
    step = INFINITY_GAP * (high - low) or 1.0
    gap, place = scale.inverted().transform([high + step / 2, high + step])
    color = axes.spines["bottom"].get_edgecolor()
    axes.text(gap, 0, "//", ha="center", va="center", color=color, transform=axes.get_xaxis_transform())
    return float(place)


def _draw_dots(axes: Axes, points: pd.DataFrame, styles: Mapping[str, LineStyle], chart: Chart) -> None:
    """Draw a row for each value of x."""
    rows, values = pd.factorize(points["x"])
    offsets, lines = pd.factorize(points["line"])
    points = points.assign(y=rows + 0.7 * (offsets - (len(lines) - 1) / 2) / len(lines))
    series = "line" if any(lines) else "x"
    for name, dots in points.groupby(series, sort=False):
        style = (styles[name] if any(lines) else chart.styles.get(name) or styles[""])._replace(linestyle="")
        label = chart.names.get(name, name)
        axes.errorbar(dots["mean"], dots["y"], xerr=_errors(dots), label=label, **style._asdict(), **_ERROR_BARS)
    axes.set_yticks(range(len(values)), _row_labels(chart), parse_math=False)
    axes.set_ylim(len(values) - 0.5, -0.5)
    axes.grid(axis="y", visible=False)


def _row_labels(chart: Chart) -> list[str]:
    names = [chart.names.get(value) or value_label(chart.x, value) for value in chart.points["x"].unique()]
    return [textwrap.fill(name, LABEL_WIDTH) for name in names]


def _height(chart: Chart, columns: int) -> float:
    """Return the height of a panel, in inches."""
    if is_ordered(chart.points["x"]):
        return 2.5 if columns < MAX_COLUMNS else 2.2
    rows = _row_labels(chart)
    marks = 2 if chart.kind == "phases" else chart.points["line"].nunique()  # a bar is as high as two dots
    text_lines = max(label.count("\n") + 1 for label in rows)
    return 0.7 + len(rows) * (0.1 + 0.12 * max(marks, text_lines))


def _add_legend(figure: Figure, names: Collection[str]) -> None:
    handles = labels.legend_entries(figure.axes, names)
    columns = max(1, int((figure.get_figwidth() - 0.2) / (0.55 + 0.062 * max(map(len, handles), default=0))))
    figure.set_figheight(figure.get_figheight() + 0.16 * math.ceil(len(handles) / columns))
    labels.add_legend(figure, handles, loc="outside lower center", ncols=columns)


def _errors(line: pd.DataFrame) -> np.ndarray:
    return np.nan_to_num(np.abs([line["mean"] - line["low"], line["high"] - line["mean"]]))
