"""The layout of figures."""

from __future__ import annotations

import pytest

from roamcast.emulation.reproduction import plots
from roamcast.emulation.reproduction.papers.dynamic_topology import DYNAMIC_TOPOLOGY
from roamcast.emulation.reproduction.papers.epidemic import EPIDEMIC
from roamcast.emulation.reproduction.papers.mobile import MOBILE
from roamcast.emulation.reproduction.points import Point, Tables


@pytest.mark.expensive
@pytest.mark.parametrize("evaluation", [DYNAMIC_TOPOLOGY, EPIDEMIC, MOBILE], ids=lambda one: one.name)
def test_the_legend_covers_nothing_and_no_word_is_cut_off(evaluation):
    """For each axis label, check the panel with the longest title, with all its curves."""
    panels = {
        panel.ylabel: panel for panel in sorted(evaluation.panels, key=lambda panel: len(panel.title)) if panel.drawn
    }
    for panel in panels.values():
        filled = Tables()
        filled.points.update(
            {
                (panel.name, series.name, x): Point(at, at, at, 2)
                for at, series in enumerate(panel.series)
                for x in panel.sweep[1]
            }
        )
        figure = plots.chart(evaluation, panel, filled)
        figure.draw_without_rendering()
        (axes,) = figure.axes
        whole = figure.bbox
        for word in (axes.yaxis.label, axes.xaxis.label, axes.title, *figure.legends):
            box = word.get_window_extent()
            assert whole.x0 <= box.x0, (
                panel.name,
                word,
            )
            assert whole.y0 <= box.y0, (
                panel.name,
                word,
            )
            assert box.x1 <= whole.x1, (
                panel.name,
                word,
            )
            assert box.y1 <= whole.y1, (
                panel.name,
                word,
            )
        assert not any(legend.get_window_extent().overlaps(axes.bbox) for legend in figure.legends), panel.name


def filled(panel: str, **curves: dict) -> Tables:
    found = Tables()
    for name, values in curves.items():
        for x, value in values.items():
            found.points[panel, name.replace("__", ", "), x] = Point(value, value, value, 3)
    return found
