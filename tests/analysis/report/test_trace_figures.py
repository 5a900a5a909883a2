"""The curves of a trace's figures."""

from types import SimpleNamespace

import numpy as np

from roamcast.analysis.report import trace_figures
from roamcast.mobility.statistics import Legs


def test_the_network_is_drawn_from_its_start_and_each_value_holds_until_the_next():
    network = SimpleNamespace(
        times=np.array([100.0, 110, 130]),
        degree=lambda: np.array([1.5, 0.5]),
        partitions=np.array([1, 2]),
        hosts=[4, 4],
    )
    degree, partitions = trace_figures.over_time(network).axes
    assert degree.lines[0].get_xydata().tolist() == [[0, 1.5], [10, 0.5], [30, 0.5]]
    assert (partitions.lines[0].get_ydata().tolist(), partitions.get_xlabel()) == ([1, 2, 2], "time since 100 s (s)")


def test_durations_accumulate_in_ascending_order():
    network = SimpleNamespace(durations=lambda: np.array([9.0, 3.0]), inter_contact_times=lambda: np.array([5.0]))
    [axes] = trace_figures.durations(network).axes
    assert {line.get_label(): line.get_xydata().tolist() for line in axes.lines} == {
        "link durations (2)": [[0, 0], [3, 50], [9, 100]],
        "inter-contact times (1)": [[0, 0], [5, 100]],
    }


def test_each_host_has_its_own_legs_and_a_dot_at_its_start():
    ends = np.array([[(0, 1), (2, 3)], [(4, 5), (6, 7)], [(8, 9), (10, 11)]], dtype=float)
    [axes] = trace_figures.paths(Legs(np.array([0, 0, 1]), ends, np.ones(3), np.ones(3))).axes
    assert [np.nan_to_num(line.get_xydata(), nan=-1).tolist() for line in axes.lines[:4]] == [
        [[0, 1], [2, 3], [-1, -1], [4, 5], [6, 7], [-1, -1]],
        [[0, 1]],
        [[8, 9], [10, 11], [-1, -1]],
        [[8, 9]],
    ]


def test_a_heavy_tail_gets_a_logarithmic_axis_that_shows_the_longest():
    network = SimpleNamespace(durations=lambda: np.array([2.0, 3.0]), inter_contact_times=lambda: np.array([200.0]))
    [axes] = trace_figures.durations(network).axes
    assert axes.get_xscale() == "symlog"
    assert axes.get_xlim()[0] == 0 < 200 < axes.get_xlim()[1]
