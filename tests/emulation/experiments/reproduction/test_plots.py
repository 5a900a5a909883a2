"""The layout of figures."""

from __future__ import annotations

import pytest

from roamcast.cli.commands.reproduce import PAPERS
from roamcast.emulation.experiments.reproduction import papers, plots
from roamcast.emulation.experiments.reproduction.points import Point
from roamcast.emulation.experiments.reproduction.runs import Runs


@pytest.mark.expensive
@pytest.mark.parametrize("name", PAPERS)
def test_the_legend_covers_nothing_and_no_word_is_cut_off(name):
    for chart in papers.load(name).charts:
        points = {1.0: Point(2, 1, 3, 2), 2.0: Point(3, 2, 4, 2)}
        curves = [curve._replace(points=points) for curve in chart.curves(Runs(lambda params: None, "seed"))]
        figure = plots.plot(chart, curves)
        figure.draw_without_rendering()
        (axes,) = figure.axes
        (legend,) = figure.legends
        for text in (axes.yaxis.label, axes.xaxis.label, axes._left_title, legend):
            assert figure.bbox.count_contains(text.get_window_extent().corners()) == 4, (chart.figure, text)
        assert not legend.get_window_extent().overlaps(axes.bbox), chart.figure
