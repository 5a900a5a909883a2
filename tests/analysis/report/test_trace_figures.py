"""The curves of a trace's figures."""

from types import SimpleNamespace

import numpy as np

from roamcast.analysis.report import trace_figures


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
