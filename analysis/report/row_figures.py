"""Draws the charts of studies/row_charts.py: distributions as steps, and phases as stacked bars."""

from collections.abc import Mapping, Sequence
from itertools import cycle
from typing import Any

import numpy as np
import pandas as pd
from matplotlib.axes import Axes

from roamcast.analysis.comparison.row_metrics import DOWN
from roamcast.analysis.report.line_styles import LineStyle

# The color and the hatching of each phase, so that a figure also works in black and white.
PHASE_STYLES = {
    "detection": ("#56B4E9", ""),
    "rejoining": ("#E69F00", "////"),
    "reconciliation": ("#009E73", "xxxx"),
    "transfer": ("#CC79A7", "\\\\\\\\"),
    "cleanup": ("#DDDDDD", "...."),
    "search": ("#E69F00", "////"),
    "bypass": ("#0072B2", "||||"),
    "return": ("#D55E00", "----"),
    DOWN: ("white", ""),
}
BAND_OPACITY = 0.12
BAR_HEIGHT = 0.7  # of a row


def draw_distributions(
    axes: Axes, points: pd.DataFrame, styles: Mapping[str, LineStyle], names: Mapping[object, str]
) -> None:
    """Draw each line as steps from 0 to 100 %, with its intervals as a band."""
    for label, line in points.groupby("line", sort=False):
        color, _, linestyle = styles[label]
        mean, low, high = (np.append(0, 100 * line[column]) for column in ("mean", "low", "high"))
        steps = np.append(line["x"].iloc[0], line["x"])
        axes.step(steps, mean, where="post", color=color, linestyle=linestyle, label=names.get(label, label))
        axes.fill_between(steps, low, high, step="post", color=color, alpha=BAND_OPACITY, linewidth=0)
    axes.set_ylim(-2, 102)


def draw_phases(axes: Axes, points: pd.DataFrame, row_labels: Sequence[str], stacked: bool = True) -> None:
    """Draw a bar for each value of x. The whisker at the end of a phase is the interval of that phase alone.

    Unless they are `stacked`, the phases lie side by side, because they may overlap.
    """
    rows, _ = pd.factorize(points["x"])
    points = points.assign(
        row=rows, end=points.groupby("x", sort=False)["mean"].cumsum() if stacked else points["mean"]
    )
    phases = points.groupby("line", sort=False)
    for index, ((phase, bars), next_style) in enumerate(zip(phases, cycle(dict.fromkeys(PHASE_STYLES.values())))):
        color, hatch = PHASE_STYLES[phase] if stacked else next_style
        # Short phases end close together, so each has its whisker at another height.
        heights = bars["row"] + BAR_HEIGHT * ((index + 0.5) / len(phases) - 0.5)
        middle, height = (bars["row"], BAR_HEIGHT) if stacked else (heights, BAR_HEIGHT / len(phases))
        style: dict[str, Any] = {"color": color, "hatch": hatch, "edgecolor": "#555555", "linewidth": 0.4}
        axes.barh(middle, bars["mean"], height, bars["end"] - bars["mean"], label=phase, **style)
        errors = np.nan_to_num([bars["mean"] - bars["low"], bars["high"] - bars["mean"]])
        axes.errorbar(bars["end"], heights, xerr=errors, fmt="none", ecolor="black", elinewidth=0.8, capsize=1)
    axes.set_yticks(range(len(row_labels)), row_labels, parse_math=False)
    axes.set_ylim(len(row_labels) - 0.5, -0.5)
    axes.grid(axis="y", visible=False)
