"""The charts of the HTML reports, each as inline SVG and as CSV.

Matplotlib draws with placeholder colors that are then replaced by CSS variables, so that one drawing serves light and
dark pages. Margins are fixed, because automatic layout would double the time for a report's charts.
"""

import html
import io
import re
import textwrap
import zlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, NamedTuple

import matplotlib
import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.backends.backend_svg import FigureCanvasSVG
from matplotlib.collections import PolyCollection
from matplotlib.figure import Figure
from matplotlib.ticker import MaxNLocator, PercentFormatter

from roamcast.analysis.comparison.confidence import Repetition, estimate
from roamcast.analysis.definitions.registry import UNITS, Metric
from roamcast.analysis.report import labels, points
from roamcast.analysis.report.line_styles import BLACK, LineStyle, distinguish
from roamcast.analysis.report.text import format_seconds
from roamcast.util import csv_export

WIDTH = 5.4  # inches
_LABEL_HEIGHT, _NOTE_HEIGHT = 0.19, 0.2  # inches, of the label of the x axis and of a note below it
MAX_MESSAGE_TYPES = 12
# templates/report.css says what each color means.
_COLORS = ("ink", "faint", "rule", "main", "bound", "warm", "bad", "good")
_PLACEHOLDERS = {name: f"#0a010{index}" for index, name in enumerate(_COLORS)}
INK, FAINT, GRID, TREE, RADIO, REPAIR, LOSS, DELIVERY = _PLACEHOLDERS.values()
_QUANTILES = np.arange(101) / 100
_GUIDE: dict[str, Any] = {"color": FAINT, "linewidth": 0.8, "linestyle": (0, (3, 3))}
_STYLE: dict[Any, Any] = {
    "svg.fonttype": "none",
    "svg.hashsalt": "roamcast",
    "font.family": "sans-serif",
    "font.size": 10,
    "axes.edgecolor": FAINT,
    "axes.labelcolor": INK,
    "axes.linewidth": 0.8,
    "axes.grid": True,
    "grid.color": GRID,
    "grid.linewidth": 0.8,
    "axes.axisbelow": True,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "xtick.color": FAINT,
    "ytick.color": FAINT,
    "xtick.labelcolor": INK,
    "ytick.labelcolor": INK,
    "text.color": INK,
    "legend.frameon": False,
    "legend.fontsize": 9,
    "lines.linewidth": 1.8,
    "axes.titley": 1.0,  # skips the automatic placement
    "text.parse_math": False,
}


class Drawing(NamedTuple):
    """An `svg` element, and the plotted data as `csv`."""

    svg: str
    csv: str


def axis_limit(values: np.ndarray) -> float | None:
    """Return an upper limit that clips a short spike, as at the start of a run, or None if there is no spike."""
    if not len(values):
        return None
    typical = max(float(np.percentile(values, 98)), 1.0)
    return max(1.25 * typical, typical + 1.2) if values.max() > 2.5 * typical else None


def delivery_over_time(
    bins: pd.DataFrame, width: float, window: tuple[float, float], bound_name: str, everyone: pd.DataFrame | None = None
) -> Drawing:
    """Draw the delivery ratio and the bound, if it has a name, by time of publication, in bins of `width` seconds.

    If hosts went down, `everyone` has the `Churn.counts` of each bin.
    """
    counts = bins.set_index("bin")[["expected", "delivered", *(["reachable"] if bound_name else [])]].astype(int)
    with _axes("published at (s)") as axes:
        if bound_name:
            bound = _steps(counts["reachable"] / counts["expected"], width)
            axes.plot(*bound, color=RADIO, label=bound_name, linewidth=1.4)
        label = "delivered in time" if everyone is None else "hosts that stayed up"
        _plot_shares(axes, *_steps(counts["delivered"] / counts["expected"], width), DELIVERY, label)
        if everyone is not None:
            axes.plot(*_steps(everyone["ratio_all"], width), color=INK, label="all subscribers", linewidth=1.4)
            counts = counts.join(everyone[["expected_all", "delivered_all"]], how="outer").fillna(0).astype(int)
        axes.set_xlim(window)
        _legend(axes)
        data = counts.reset_index(names="published_from_s")
        return _export(axes, f"Delivery ratio and {bound_name or 'bound'} by time of publication", data)


def churn(down: pd.DataFrame, losses: pd.DataFrame, names: Mapping[int, str], ended: float) -> Drawing:
    """Draw `Churn.down` and `Churn.losses` until `ended` (s), with a row for each host in `names`, in their order."""
    row_of = {host: row for row, host in enumerate(names)}
    totals = losses.groupby("node")["pairs"].sum()
    shown_down = down[down["node"].isin(names)]
    shown_losses = losses[losses["node"].isin(names)]
    opacity = 0.35 + 0.65 * shown_losses["pairs"].to_numpy(float) / max(losses["pairs"], default=1)
    with _axes("time (s)", rows=list(names.values()), height=1.1 + 0.17 * len(names)) as axes:
        axes.add_collection(_spans(shown_down, row_of, 0.42, RADIO, label="down", alpha=0.45))
        if len(shown_losses):
            axes.add_collection(_spans(shown_losses, row_of, 0.2, LOSS, label="lost pairs", alpha=opacity))
        for host, row in row_of.items():
            if host in totals:
                axes.text(1.01, row, f"{totals[host]:,}", transform=axes.get_yaxis_transform(), va="center", fontsize=9)
        axes.get_figure(root=True).subplots_adjust(right=0.9)  # type: ignore[union-attr]
        axes.set_xlim(0, ended)
        axes.tick_params(axis="y", labelsize=9)
        _legend(axes)
        data = pd.concat([down.assign(what="down"), losses.assign(what="lost")]).astype({"pairs": "Int64"})
        data = data.rename(columns={"node": "host", "start": "from_s", "end": "until_s"})
        return _export(axes, "When each host was down, and when it lost events", data)


def _spans(spans: pd.DataFrame, row_of: Mapping[int, int], half: float, color: str, **style: Any) -> PolyCollection:
    """Return a bar from `start` to `end` in the row of each `node`, which reaches `half` a row up and down."""
    bars = []
    for host, start, end in zip(spans["node"], spans["start"], spans["end"], strict=True):
        top = row_of[host] - half
        bottom = row_of[host] + half
        bars.append([(start, top), (end, top), (end, bottom), (start, bottom)])
    return PolyCollection(bars, facecolor=color, linewidth=0, **style)


def latency(percentiles: np.ndarray) -> Drawing:
    """Draw the distribution of latency from its percentiles 0 to 100, in seconds."""
    unit, scale = ("s", 1) if percentiles[95] >= 10 else ("ms", 1000)
    values = np.maximum(percentiles, 1e-5) * scale
    with _axes(f"latency ({unit})") as axes:
        _plot_shares(axes, values, _QUANTILES, DELIVERY)
        if values[-1] / values[1] > 50:
            axes.set_xscale("log")
            axes.xaxis.set_major_formatter("{x:g}")
            axes.minorticks_off()
        low, high = axes.xaxis.get_transform().transform(values[[0, -1]])
        for percent in (50, 95):
            point = (values[percent], percent / 100)
            axes.axhline(point[1], **_GUIDE)
            axes.plot(*point, "o", color=DELIVERY, markersize=5)
            fits = axes.xaxis.get_transform().transform([point[0]])[0] < low + 0.8 * (high - low)
            offset, alignment = ((8, -13), "left") if fits else ((-8, 4), "right")
            label = f"{percent} %: {format_seconds(percentiles[percent])}"
            axes.annotate(label, point, offset, textcoords="offset points", ha=alignment, fontsize=9)
        data = {"percentile": range(101), "latency_s": percentiles}
        return _export(axes, "Cumulative distribution of the latency of delivered events", data)


def hops(counts: pd.DataFrame) -> Drawing:
    """Draw the number of deliveries (`expected`) by `hops`."""
    data = {"hops": counts["hops"].astype(int), "deliveries": counts["expected"].astype(int)}
    with _axes("hops", "deliveries") as axes:
        axes.bar(data["hops"], data["deliveries"], color=DELIVERY)
        for axis in (axes.xaxis, axes.yaxis):
            axis.set_major_locator(MaxNLocator(6, integer=True, min_n_ticks=1))
        axes.grid(axis="x", visible=False)
        return _export(axes, "Deliveries by number of hops", data)


def losses(reasons: pd.DataFrame) -> Drawing:
    """Draw the number of lost pairs (`expected`) by `reason`."""
    counts = reasons.groupby("reason")["expected"].sum().sort_values(ascending=False)
    with _axes("pairs not delivered in time", rows=[name.replace("_", " ") for name in counts.index]) as axes:
        _plot_bars(axes, counts, LOSS)
        return _export(axes, "Pairs not delivered in time, by reason", counts.reset_index(name="pairs"))


def overhead(sent: pd.DataFrame) -> Drawing:
    """Draw the `bytes` by message `type`, given in descending order."""
    top = sent.loc[sent["bytes"] > 0, ["type", "bytes"]].head(MAX_MESSAGE_TYPES).astype({"bytes": int})
    with _axes("sent (kB)", rows=list(top["type"])) as axes:
        _plot_bars(axes, top["bytes"] / 1000, RADIO)
        return _export(axes, "Bytes sent in the run by message type", top)


def fragments(samples: pd.DataFrame, radio_known: bool) -> Drawing:
    """Draw the numbers of tree `fragments` and radio `partitions` over time `t`."""
    counts = samples.set_index("t")[["fragments", *(["partitions"] if radio_known else [])]].astype(int)
    highest = counts.max(axis=1)
    limit = axis_limit(highest.to_numpy(float))
    with _axes("time (s)") as axes:
        for column, label, color in zip(counts, ("tree fragments", "radio partitions"), (TREE, RADIO)):
            axes.step(counts.index, counts[column], where="mid", color=color, label=label, linewidth=1.5)
        axes.set(ylim=(0, limit), xlim=(0, counts.index[-1]))
        axes.yaxis.set_major_locator(MaxNLocator(6, integer=True))
        if limit is not None:
            _note_clipping(axes, f"The peak of {highest.max():,.0f} at {highest.idxmax():.0f} s")
        _legend(axes)
        return _export(axes, "Tree fragments over time", counts.reset_index(names="t_s"))


def durations(percentiles: np.ndarray, name: str) -> Drawing:
    """Draw the distribution of a duration with this name, from its percentiles 0 to 100 in seconds."""
    with _axes(f"{name} (s)") as axes:
        _plot_shares(axes, percentiles, _QUANTILES, REPAIR)
        axes.set_xlim(left=0)
        if percentiles[-1] > 4 * percentiles[95]:
            axes.set_xlim(right=2 * percentiles[95])
            _note_clipping(axes, f"The longest, {format_seconds(percentiles[-1])},")
        data = {"percentile": range(101), "seconds": percentiles}
        return _export(axes, f"Cumulative distribution of the {name}", data)


def interruptions(rows: pd.DataFrame) -> Drawing:
    """Draw the share of these rows of `interruptions` that were over after each time, by each of their two bounds."""
    shares = np.arange(len(rows) + 1) / len(rows)
    least = np.sort(rows["seconds_min"].to_numpy(float))
    most = np.sort(rows["seconds_max"].to_numpy(float))  # NaN comes last, and is not drawn.
    with _axes("duration of an interruption (s)") as axes:
        _plot_shares(axes, np.repeat([0, *least], 2)[1:], np.repeat(shares, 2)[:-1], REPAIR)
        if not np.array_equal(least, most):
            axes.step([0, *most], shares, where="post", color=REPAIR, linestyle="--")
        if np.nanmax([*least, *most]) > 20:
            axes.set_xscale("symlog", linthresh=1)
            axes.xaxis.set_major_formatter("{x:g}")
        axes.set_xlim(left=0)
        data = {"share": shares[1:], "seconds_min": least, "seconds_max": most}
        return _export(axes, "Cumulative distribution of the duration of an interruption", data)


def outages(durations: np.ndarray, survival: np.ndarray) -> Drawing:
    """Draw the share of outages that have ended, given ascending durations in seconds and their survival function."""
    with _axes("time with a split tree and a radio path (s)") as axes:
        _plot_shares(axes, np.repeat([0, *durations], 2)[1:], 1 - np.repeat([1, *survival], 2)[:-1], REPAIR)
        axes.axvline(2.0, **_GUIDE)
        if durations[-1] > 60:
            axes.set_xscale("symlog", linthresh=10)
            axes.xaxis.set_major_formatter("{x:g}")
        axes.set_xlim(left=0)
        data = {"seconds": durations, "over": 1 - survival}
        return _export(axes, "Share of outages that are over, by their duration", data)


def loss_by_distance(bins: pd.DataFrame) -> Drawing:
    """Draw `LinkLoss.by_distance`."""
    with _axes("distance (m)", "beacons lost") as axes:
        axes.bar(bins["from_m"], bins["loss"], 0.94 * (bins["to_m"] - bins["from_m"]), align="edge", color=LOSS)
        _percent_axis(axes, 1.0)
        axes.set_xlim(left=0)
        axes.grid(axis="x", visible=False)
        return _export(axes, "Beacon loss by distance", bins)


def channel_load(series: pd.DataFrame, width: float) -> Drawing:
    """Draw the load columns of `channel.channel_series`."""
    lines = {"load_max": ("busiest host", INK), "load_mean": ("mean over hosts", RADIO)}
    data = series[list(lines)]
    with _axes("time (s)") as axes:
        for column, (label, color) in lines.items():
            axes.plot(*_steps(data[column], width), color=color, label=label, linewidth=1.4)
        _percent_axis(axes, max(0.1, data.max(axis=None)))
        axes.set_xmargin(0)
        _legend(axes)
        return _export(axes, "Channel load over time", data.reset_index(names="from_s"))


def queueing(series: pd.DataFrame, width: float) -> Drawing:
    """Draw the waits in `channel.channel_series`, and mark the bins in which queues dropped something."""
    waits = series.filter(like="_wait_s")
    drops = series.filter(like="_drops")
    factor, unit = (1000, "ms") if waits.max(axis=None) < 1 else (1, "s")
    with _axes("time (s)", f"longest wait ({unit})") as axes:
        for column, label, color in (("radio_wait_s", "in a radio", RADIO), ("node_wait_s", "in a node", INK)):
            if column in waits:
                axes.plot(*_steps(waits[column] * factor, width), color=color, label=label, linewidth=1.4)
        if len(starts := series.index[drops.any(axis=1)]):
            axes.plot(
                starts + width / 2, [0] * len(starts), "x", color=LOSS, label="drops", markersize=5, clip_on=False
            )
        axes.set(xmargin=0, ylim=(0, None))
        _legend(axes)
        return _export(axes, "Queueing delay over time", waits.join(drops).reset_index(names="from_s"))


def delivery_of_runs(
    groups: Mapping[str, Mapping[str, pd.DataFrame]], width: float, styles: Mapping[str, LineStyle]
) -> Drawing:
    """Draw the delivery ratio over time, thin for each run and thick for each group, from bins by group and run."""
    ratios = {}
    with _axes("published at (s)") as axes:
        for group, runs in groups.items():
            color = _color(styles[group])
            for name, bins in runs.items():
                ratios[name] = (bins["delivered"] / bins["expected"]).set_axis(bins["bin"])
                axes.plot(*_steps(ratios[name], width), color=color, linewidth=0.8, alpha=0.35)
            total = pd.concat(runs.values()).groupby("bin")[["delivered", "expected"]].sum()
            line = _steps(total["delivered"] / total["expected"], width)
            axes.plot(
                *line, color=color, linestyle=styles[group].linestyle if group else "-", label=group or "all runs"
            )
        _percent_axis(axes)
        _legend(axes, groups)
        data = pd.DataFrame(ratios).sort_index().reset_index(names="published_from_s")
        description = "Delivery ratio by time of publication, for each run"
        return _export(axes, description, _with_unit(data, "ratio", UNITS["share"]))


def losses_of_runs(runs: Mapping[str, pd.Series]) -> Drawing:
    """Draw a dot for each run and loss cause, and their mean, from the lost pairs by run and cause."""
    counts = pd.DataFrame(runs).fillna(0)
    counts = counts.loc[counts.sum(axis=1).sort_values(ascending=False).index].astype(int)
    reasons = [name.replace("_", " ") for name in counts.index]
    with _axes("pairs not delivered in time, one dot per run", rows=reasons) as axes:
        rows = np.arange(len(counts))
        dots = axes.plot(counts.to_numpy(), rows, "o", color=INK, markersize=4, alpha=0.6)
        dots[0].set_label("run")
        axes.plot(counts.mean(axis=1).to_numpy(), rows, "|", color=INK, markersize=18, mew=2.5, label="mean")
        axes.set_xlim(left=0)
        _legend(axes)
        data = _with_unit(counts.reset_index(names="reason"), "lost", "pairs")
        return _export(axes, "Pairs not delivered in time, by reason, for each run", data)


def metric_against_key(chart: points.Chart) -> Drawing:
    """Draw the lines of a chart with their 95 % intervals, as a paper's figure has them."""
    from roamcast.analysis.report import figures

    styles = distinguish({line: chart.styles.get(line) for line in chart.points["line"]})
    styles = {line: style._replace(color=_color(style)) for line, style in styles.items()}
    with _axes(chart.xlabel, chart.metric.name) as axes:
        figures.draw_metric([axes], [chart], styles, figures.Appearance())
        if any(styles):
            _legend(axes, [chart.names.get(line, line) for line in styles])
        data = _with_unit(chart.points.rename(columns={"x": chart.x}), chart.metric.key, UNITS[chart.metric.form])
        return _export(axes, f"{chart.metric.name} against {chart.xlabel}, for {', '.join(styles) or 'all runs'}", data)


def metric_of_runs(
    metric: Metric, groups: Mapping[str, Mapping[Repetition, float]], styles: Mapping[str, LineStyle]
) -> Drawing:
    """Draw a dot for each repetition, and each group's mean with its 95 % interval, from the values by group."""
    name = metric.name
    form = metric.form
    rows = [(group, seed, value) for group, runs in groups.items() for seed, value in runs.items()]
    data = pd.DataFrame(rows, columns=["setting", "repetition", "value"])
    time_unit = (1000, " (ms)") if data["value"].max() < 1 else (1, " (s)")
    factor, unit = {"share": (100, " (%)"), "seconds": time_unit}.get(form, (1, ""))
    with _axes(name + unit, rows=[group or "runs" for group in groups], height=1.2 + 0.36 * len(groups)) as axes:
        for y, (group, runs) in enumerate(groups.items()):
            color = _color(styles[group])
            mean = estimate(runs.values())
            axes.plot([value * factor for value in runs.values()], [y - 0.14] * len(runs), "o", color=color, alpha=0.55)
            axes.plot(np.multiply(mean.interval(form), factor), [y + 0.14] * 2, color=color, linewidth=2.5)
            axes.plot(mean.mean * factor, y + 0.14, "D", color=color)
        axes.set_xmargin(0.1)
        axes.set_xlim(left=max(0, axes.get_xlim()[0]))
        description = f"{name} of each run, and the mean with its 95 % interval"
        return _export(axes, description, _with_unit(data, metric.key, UNITS[form]))


def _with_unit(data: pd.DataFrame, metric: str, unit: str) -> pd.DataFrame:
    """Add the columns that say what the numbers are, because a downloaded file has no heading."""
    return data.assign(metric=metric, unit=unit)


@contextmanager
def _axes(xlabel: str, ylabel: str = "", rows: Sequence[str] = (), height: float = 2.6) -> Iterator[Axes]:
    """Yield new axes in the report's style. `rows` are categories at y = 0, 1, ..., from the top."""
    rows = [textwrap.fill(row, 24) for row in rows]
    longest = max((len(line) for row in rows for line in row.splitlines()), default=0)
    left = 0.25 + 0.095 * longest if rows else 0.85 if ylabel else 0.55  # inches
    with matplotlib.rc_context(_STYLE), labels.missing_glyphs():  # the browser draws the text, with its own fonts
        figure = Figure(figsize=(WIDTH, height), frameon=False)
        figure.subplots_adjust(left / WIDTH, 0.48 / height, 1 - 0.25 / WIDTH, 1 - 0.15 / height)
        axes = figure.add_subplot(xlabel=xlabel, ylabel=ylabel, facecolor="none")
        axes.xaxis.set_label_coords(0.5 + left / WIDTH / 2, _LABEL_HEIGHT / height, figure.transFigure)
        axes.yaxis.set_label_coords(0.18 / WIDTH, 0.55, figure.transFigure)
        axes.locator_params(nbins=6, steps=[1, 2, 5, 10])
        if rows:
            axes.set_yticks(range(len(rows)), rows)
            axes.set_ylim(len(rows) - 0.4, -0.6)
            axes.grid(axis="y", visible=False)
        yield axes


def _export(axes: Axes, description: str, data: pd.DataFrame | Mapping[str, Any]) -> Drawing:
    buffer = io.StringIO()
    FigureCanvasSVG(axes.get_figure(root=True)).print_svg(buffer, metadata={"Date": None})  # type: ignore[no-untyped-call]
    svg = buffer.getvalue().partition("<svg")[2]
    for name, placeholder in _PLACEHOLDERS.items():
        svg = svg.replace(placeholder, f"var(--{name})")
    svg = re.sub(r'<metadata>.*?</metadata>|width="[\d.]+pt" height="[\d.]+pt"', "", svg, flags=re.S)
    svg = re.sub(r'font-family: [^;"]*', "font-family: system-ui, sans-serif", svg)
    prefix = f"f{zlib.crc32(description.encode()):x}-"  # ids must be unique in the page
    svg = re.sub(r'\bid="|url\(#|href="#', rf"\g<0>{prefix}", svg)
    return Drawing(
        f'<svg role="img" aria-label="{html.escape(description)}" class="chart"{svg}',
        csv_export.from_frame(pd.DataFrame(data)),
    )


def _color(style: LineStyle) -> str:
    """Return the style's color, with the page's text color for black, which a dark page would hide."""
    return INK if style.color == BLACK else style.color


def _plot_shares(axes: Axes, x: np.ndarray, shares: np.ndarray, color: str, label: str | None = None) -> None:
    axes.plot(x, shares, color=color, label=label)
    axes.fill_between(x, shares, color=color, alpha=0.15, linewidth=0)
    _percent_axis(axes)


def _plot_bars(axes: Axes, values: pd.Series, color: str) -> None:
    bars = axes.barh(range(len(values)), values.to_numpy(float), height=0.7, color=color)
    axes.bar_label(bars, fmt="{:,.0f}", padding=4, fontsize=9)
    axes.set_xmargin(0.18)


def _percent_axis(axes: Axes, top: float = 1.0) -> None:
    axes.set_ylim(0, 1.03 * top)
    axes.yaxis.set_major_formatter(PercentFormatter(1.0, decimals=0))


def _legend(axes: Axes, names: Collection[str] = ()) -> None:
    """Add a legend above the axes, and make the figure higher for each row after the first."""
    entries = labels.legend_entries([axes], names)
    columns = max(1, min(3, 56 // (6 + max(map(len, entries)))))
    layout = {"bbox_to_anchor": (1, 1), "ncols": columns, "borderaxespad": 0.1, "columnspacing": 1}
    labels.add_legend(axes, entries, loc="lower right", **layout)
    figure = axes.get_figure(root=True)
    assert figure is not None
    extra = 0.2 * ((len(entries) - 1) // columns)
    figure.set_figheight(figure.get_figheight() + extra)
    figure.subplots_adjust(top=1 - (0.3 + extra) / figure.get_figheight())


def _note_clipping(axes: Axes, subject: str) -> None:
    """Add a line below the label of the x axis, where it hides no curve."""
    figure = axes.get_figure(root=True)
    assert figure is not None
    note = f"{subject} is off the scale."
    height = figure.get_figheight() + _NOTE_HEIGHT
    bottom = (figure.subplotpars.bottom * figure.get_figheight() + _NOTE_HEIGHT) / height
    figure.set_figheight(height)
    figure.subplots_adjust(bottom=bottom)
    center = axes.xaxis.label.get_position()[0]
    axes.xaxis.set_label_coords(center, (_LABEL_HEIGHT + _NOTE_HEIGHT) / height, figure.transFigure)
    figure.text(center, 0.05 / height, note, ha="center", fontsize=9, color=FAINT)


def _steps(values: pd.Series, width: float) -> tuple[np.ndarray, np.ndarray]:
    """Return a step line for values indexed by the start of their bins.

    The line has a gap at empty bins. Otherwise one loss would seem to last until the next event.
    """
    starts = values.index.to_numpy(float)
    gaps = 2 * (np.flatnonzero(np.diff(starts) > 1.5 * width) + 1)
    x, y = np.column_stack((starts, starts + width)).ravel(), np.repeat(values.to_numpy(float), 2)
    return np.insert(x, gaps, x[gaps - 1]), np.insert(y, gaps, np.nan)
