"""Figures of a trace, in the style of a study's figures: paths, the network over time, and link durations."""

from pathlib import Path

import matplotlib
import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import MaxNLocator

from roamcast.analysis.report.figures import COLUMN_WIDTH, STYLE, render_images, write_files
from roamcast.analysis.report.line_styles import COLORS, DASHES
from roamcast.mobility.statistics import Legs, Network

MAX_VECTOR_LEGS = 20_000  # legs; more are drawn as an image, so that SVG and PDF files stay small
_CHUNKS = {"agg.path.chunksize": 2_000}  # Agg cannot draw a very long line in one go


def draw(legs: Legs | None, network: Network | None, stem: Path) -> list[Path]:
    """Write STEM-paths from `legs`, and STEM-network and STEM-links from `network`, each as SVG, PDF and PNG.

    Returns their paths. Raises AnalysisError.
    """
    files: dict[Path, bytes] = {}
    with matplotlib.rc_context(STYLE | _CHUNKS):
        figures = {"paths": paths(legs)} if legs else {}
        if network:
            figures |= {"network": over_time(network), "links": durations(network)}
        for name, figure in figures.items():
            files |= render_images(figure, stem.with_name(f"{stem.name}-{name}"))
    return write_files(files)


def paths(legs: Legs) -> Figure:
    """Return a figure of the paths, with a dot where each host starts. Jumps and absences leave gaps."""
    width, height = np.ptp(legs.area(), axis=0)[:2] + 1
    figure = Figure(figsize=(COLUMN_WIDTH, 0.5 + 2.9 * np.clip(height / width, 0.3, 1.3)), layout="constrained")
    axes = figure.subplots()
    firsts = np.unique(legs.host, return_index=True)[1]
    thickness = np.clip(3.5 / len(firsts) ** 0.5, 0.15, 1.0)
    for index, color in enumerate(COLORS):
        selected = legs.host % len(COLORS) == index
        line = np.insert(legs.ends[selected, :, :2], 2, np.nan, axis=1).reshape(-1, 2)
        axes.plot(
            *line.T,
            color=color,
            linewidth=thickness,
            solid_capstyle="round",
            rasterized=len(selected) > MAX_VECTOR_LEGS,
        )
        axes.plot(*legs.ends[firsts[selected[firsts]], 0, :2].T, "o", color=color, markersize=4 * thickness, zorder=3)
    axes.set(xlabel="x (m)", ylabel="y (m)")
    axes.set_aspect("equal", adjustable="datalim")
    return figure


def over_time(network: Network) -> Figure:
    """Return a figure of the mean degree and the number of partitions, and the number of hosts if it changes."""
    series = {"mean node degree": network.degree(), "partitions": network.partitions}
    if np.ptp(network.hosts):
        series["hosts present"] = network.hosts
    figure = Figure(figsize=(COLUMN_WIDTH, 0.4 + 1.2 * len(series)), layout="constrained")
    start = network.times[0]
    times = network.times - start
    for axes, (label, values) in zip(figure.subplots(len(series), sharex=True), series.items()):
        axes.step(times, np.append(values, values[-1]), where="post", color=COLORS[1], linewidth=0.8)
        top = np.nanmax(values) or 1
        axes.set(ylabel=label, xlim=(0, times[-1]), ylim=(-0.03 * top, 1.08 * top))
        axes.yaxis.set_major_locator(MaxNLocator(5, steps=[1, 2, 5], integer=values.dtype.kind == "i"))
    axes.set_xlabel(f"time since {start:.15g} s (s)" if start else "time (s)")
    figure.align_ylabels()
    return figure


def durations(network: Network) -> Figure:
    """Return a figure of the cumulative distributions of link durations and inter-contact times."""
    figure = Figure(figsize=(COLUMN_WIDTH, 2.6), layout="constrained")
    axes = figure.subplots()
    series = {"link durations": network.durations(), "inter-contact times": network.inter_contact_times()}
    for (label, values), color, dashes in zip(series.items(), COLORS, DASHES):
        seconds = np.concatenate(([0.0], np.sort(values)))
        shares = np.linspace(0, 100, len(seconds))
        axes.step(seconds, shares, where="post", color=color, linestyle=dashes, label=f"{label} ({len(values):,})")
    axes.set(xlabel="duration (s)", ylabel="cumulative share (%)", ylim=(0, 102))
    _scale(axes, np.concatenate(list(series.values())))
    figure.legend(loc="outside lower center")
    return figure


def _scale(axes: Axes, seconds: np.ndarray) -> None:
    """Recorded contacts have heavy tails, which need a logarithmic axis. It is linear up to 1 s, to include 0."""
    longest = seconds.max(initial=1.0)
    if len(seconds) and longest > 50 * max(np.median(seconds), 1.0):
        axes.set_xscale("symlog", linthresh=1.0)
    axes.set_xlim(0, 1.03 * longest)
