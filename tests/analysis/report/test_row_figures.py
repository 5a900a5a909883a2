"""Where the steps of a distribution and the bars of phases are drawn."""

from matplotlib.figure import Figure

from roamcast.analysis.report.row_figures import draw_distributions, draw_phases
from tests.analysis.support.memory_tables import frame

COLUMNS = "line x mean low high"


def test_a_distribution_rises_from_zero_at_each_value():
    axes = Figure().subplots()
    points = frame(COLUMNS, ("a", 2.0, 0.25, 0.0, 0.5), ("a", 5.0, 1.0, 1.0, 1.0))
    draw_distributions(axes, points, {"a": ("black", "o", "-")}, {"a": "Tree"})
    [line] = axes.lines
    assert line.get_xydata().tolist() == [[2, 0], [2, 25], [5, 100]]
    assert (line.get_label(), line.get_drawstyle()) == ("Tree", "steps-post")


def test_the_phases_of_each_setting_follow_each_other_with_their_own_intervals():
    axes = Figure().subplots()
    rows = [
        ("detection", "z", 2, 1, 4),
        ("rejoining", "z", 3, 3, 3),
        ("detection", "a", 7, 7, 7),
        ("rejoining", "a", 1, 0, 5),
    ]
    draw_phases(axes, frame(COLUMNS, *rows), ["z", "a"])
    bars = [(round(bar.get_center()[1]), bar.get_x(), bar.get_width()) for bar in axes.patches]
    assert bars == [(0, 0, 2), (1, 0, 7), (0, 2, 3), (1, 7, 1)]
    whiskers = [segment[:, 0].tolist() for lines in axes.collections for segment in lines.get_segments()]
    assert whiskers == [[1, 4], [7, 7], [5, 5], [7, 12]]
