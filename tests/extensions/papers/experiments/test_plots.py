"""The content, layout and files of figures."""

import pytest
from matplotlib.image import imread

from roamcast.extensions.papers.commands.reproduce import PAPERS
from roamcast.extensions.papers.experiments import papers, plots
from roamcast.extensions.papers.experiments.evaluation import ChartSpec, Curve
from roamcast.extensions.papers.experiments.points import Point
from roamcast.extensions.papers.experiments.runs import Runs

CHART = ChartSpec("7", "Cost and size", "dispatchers", "messages", lambda runs: [])
CURVE = Curve("timed", {50.0: Point(2000, 1500, 2500, 3), 2000.0: Point(4000, 3000, 5000, 2)}, "red")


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


def tick_labels(axis):
    return axis.get_major_formatter().format_ticks(axis.get_majorticklocs())


def test_a_curve_is_a_line_through_its_means_in_the_band_of_its_intervals():
    figure = plots.plot(CHART, [CURVE, Curve("unmeasured", {}, "blue")])
    [axes] = figure.axes
    [line], [band], [legend] = axes.lines, axes.collections, figure.legends
    assert line.get_xydata().tolist() == [[50, 2000], [2000, 4000]]
    assert set(map(tuple, band.get_paths()[0].vertices)) == {(50, 1500), (50, 2500), (2000, 3000), (2000, 5000)}
    assert [text.get_text() for text in legend.texts] == ["timed"]
    assert (axes.get_title("left"), axes.get_xlabel(), axes.get_ylabel()) == CHART[1:4]
    assert "1,000" in tick_labels(axes.xaxis)
    assert "3,000" in tick_labels(axes.yaxis)


def test_a_curve_without_a_line_has_error_bars():
    [axes] = plots.plot(CHART, [CURVE._replace(marker="o", line="")]).axes
    [bars] = axes.collections
    assert [bar.tolist() for bar in bars.get_segments()] == [[[50, 1500], [50, 2500]], [[2000, 3000], [2000, 5000]]]


def test_a_logarithmic_axis_has_ticks_only_at_the_measured_values_and_labels_without_exponents():
    [axes] = plots.plot(CHART._replace(xlog=True, ylog=True), [CURVE]).axes
    assert (axes.get_xscale(), axes.get_yscale()) == ("log", "log")
    assert tick_labels(axes.xaxis) == ["50", "2000"]
    assert len(axes.xaxis.get_minorticklocs()) == 0
    assert "1,000" in tick_labels(axes.yaxis)


@pytest.mark.extended
def test_a_figure_is_written_as_svg_and_png_with_its_data(tmp_path):
    drawing = plots.draw(CHART, [CURVE], tmp_path)
    assert ">Cost and size</text>" in drawing.read_text()
    assert imread(tmp_path / "figure-7.png").std() > 0
    assert (tmp_path / "figure-7.csv").read_text().splitlines() == [
        "series,x,mean,low,high,runs",
        "timed,50,2000,1500,2500,3",
        "timed,2000,4000,3000,5000,2",
    ]
