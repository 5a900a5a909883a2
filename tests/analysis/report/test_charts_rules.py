"""Which numbers each chart of the reports draws, in which unit, and which it offers for download."""

import numpy as np
import pandas as pd
import pytest

from roamcast.analysis.definitions.registry import BY_KEY
from roamcast.analysis.report import charts
from roamcast.analysis.report.line_styles import PALETTE
from tests.analysis.support.memory_tables import frame

STYLES = {"old": PALETTE[0], "new": PALETTE[1]}


@pytest.fixture(autouse=True)
def without_svg(monkeypatch):
    """Make each chart return its axes, and its data by column."""
    monkeypatch.setattr(charts, "_export", lambda axes, _, data: (axes, pd.DataFrame(data).to_dict("list")))


def lines(axes):
    """Return the x and y values of the lines that the legend names."""
    return {line.get_label(): line.get_xydata().T.tolist() for line in axes.lines if line.get_label()[0] != "_"}


def bars(axes):
    return [(label.get_text(), bar.get_width()) for label, bar in zip(axes.get_yticklabels(), axes.patches)]


def test_delivery_has_a_step_for_each_bin_with_the_bound_and_all_subscribers():
    bins = frame("bin expected delivered reachable", (10.0, 4, 1, 2), (15.0, 8, 6, 8))
    everyone = frame("expected_all delivered_all ratio_all", (10, 1, 0.1), (10, 6, 0.6), (5, 0, 0.0))
    axes, data = charts.delivery_over_time(bins, 5.0, (10.0, 25.0), "bound", everyone.set_axis([10.0, 15.0, 20.0]))
    assert lines(axes) == {
        "bound": [[10, 15, 15, 20], [0.5, 0.5, 1, 1]],
        "hosts that stayed up": [[10, 15, 15, 20], [0.25, 0.25, 0.75, 0.75]],
        "all subscribers": [[10, 15, 15, 20, 20, 25], [0.1, 0.1, 0.6, 0.6, 0, 0]],
    }
    assert axes.get_xlim() == (10, 25)
    assert (data["published_from_s"], data["expected"], data["expected_all"]) == ([10, 15, 20], [4, 8, 0], [10, 10, 5])


def test_churn_has_each_shown_hosts_times_and_total_in_its_row():
    down = frame("node start end", (7, 1.0, 4.0), (9, 2.0, 3.0), (3, 5.0, 8.0))
    losses = frame("node start end pairs", (7, 1.0, 2.0, 2), (7, 2.0, 3.0, 3), (9, 2.0, 3.0, 8))
    axes, data = charts.churn(down, losses, {3: "ann", 7: "ben"}, 20.0)
    boxes = [[path.get_extents() for path in layer.get_paths()] for layer in axes.collections]
    spans = [[(round(box.intervaly.mean()), box.x0, box.x1) for box in layer] for layer in boxes]
    assert spans == [[(1, 1, 4), (0, 5, 8)], [(1, 1, 2), (1, 2, 3)]]
    assert [(text.get_position()[1], text.get_text()) for text in axes.texts] == [(1, "5")]
    assert (data["host"], axes.get_xlim()) == ([7, 9, 3, 7, 7, 9], (0, 20))


def test_latency_marks_the_median_and_the_95th_percentile_and_exports_seconds():
    percentiles = np.arange(101) / 500
    axes, data = charts.latency(percentiles)
    marks = {text.get_text(): text.xy for text in axes.texts}
    assert marks == {"50 %: 100 ms": (100, 0.5), "95 %: 190 ms": (190, 0.95)}
    assert (axes.get_xscale(), data["latency_s"]) == ("log", list(percentiles))


def test_losses_are_summed_by_reason_with_the_most_frequent_first():
    axes, data = charts.losses(frame("reason expected", ("late", 4), ("stale_route", 3), ("stale_route", 2)))
    assert bars(axes) == [("stale route", 5), ("late", 4)]
    assert data == {"reason": ["stale_route", "late"], "pairs": [5, 4]}


def test_overhead_is_drawn_in_kilobytes_without_the_types_that_were_not_sent():
    axes, data = charts.overhead(frame("type bytes", ("HELLO", 4000), ("SUB", 500), ("ACK", 0)))
    assert (bars(axes), data["bytes"]) == ([("HELLO", 4), ("SUB", 0.5)], [4000, 500])


def test_fragments_and_partitions_have_their_own_lines():
    axes, _ = charts.fragments(frame("t fragments partitions", (1.0, 3, 2), (4.0, 2, 1)), radio_known=True)
    assert lines(axes) == {"tree fragments": [[1, 4], [3, 2]], "radio partitions": [[1, 4], [2, 1]]}


def test_a_very_long_search_is_off_the_scale():
    axes, _ = charts.durations(np.append(np.arange(100) / 100, 30.0), "search")
    assert axes.get_xlim() == (0, 1.9)
    assert [text.get_text() for text in axes.figure.texts] == ["The longest, 30.0 s, is off the scale."]


def test_the_share_of_outages_that_are_over_rises_at_each_duration():
    axes, data = charts.outages(np.array([1.0, 3.0]), np.array([0.75, 0.5]))
    assert axes.lines[0].get_xydata().tolist() == [[0, 0], [1, 0], [1, 0.25], [3, 0.25], [3, 0.5]]
    assert data == {"seconds": [1, 3], "over": [0.25, 0.5]}


def test_the_load_has_the_busiest_host_and_the_mean():
    axes, _ = charts.channel_load(pd.DataFrame({"load_mean": [0.1], "load_max": [0.7]}, index=[4.0]), 2.0)
    assert lines(axes) == {"busiest host": [[4, 6], [0.7, 0.7]], "mean over hosts": [[4, 6], [0.1, 0.1]]}


def test_short_waits_are_in_milliseconds_and_a_drop_in_either_queue_is_marked():
    series = frame("radio_wait_s node_wait_s radio_drops node_drops", (0.25, 0.5, 0, 0), (0.125, 0.0, 0, 3))
    axes, _ = charts.queueing(series.set_axis([0.0, 2.0]), 2.0)
    assert lines(axes) == {
        "in a radio": [[0, 2, 2, 4], [250, 250, 125, 125]],
        "in a node": [[0, 2, 2, 4], [500, 500, 0, 0]],
        "drops": [[3], [0]],
    }
    assert axes.get_ylabel() == "longest wait (ms)"


def test_each_repetition_is_a_dot_beside_its_groups_mean_and_interval():
    groups = {"old": {1: 0.25, 2: 0.75}, "new": {4: 0.5}}
    axes, data = charts.metric_of_runs(BY_KEY["latency_mean"], groups, STYLES)
    dots, interval, mean, other_dots, *_ = (line.get_xydata()[:, 0].tolist() for line in axes.lines)
    assert (dots, mean, other_dots) == ([250, 750], [500], [500])
    assert interval == pytest.approx([0, 500 + 12.706 * 250], rel=1e-4)
    assert axes.get_xlabel().endswith("(ms)")
    assert (data["repetition"], data["value"], data["unit"]) == ([1, 2, 4], [0.25, 0.75, 0.5], ["s"] * 3)


def test_the_line_of_a_group_pools_the_pairs_of_its_runs():
    runs = {"a": frame("bin expected delivered", (5.0, 2, 2)), "b": frame("bin expected delivered", (5.0, 8, 2))}
    axes, data = charts.delivery_of_runs({"old": runs}, 1.0, STYLES)
    assert lines(axes) == {"old": [[5, 6], [0.4, 0.4]]}
    assert (data["a"], data["b"]) == ([1], [0.25])


def test_a_run_without_losses_of_a_reason_counts_as_zero_in_its_mean():
    axes, data = charts.losses_of_runs({"a": pd.Series({"late": 2, "radio": 3}), "b": pd.Series({"radio": 7})})
    assert lines(axes)["mean"] == [[5, 1], [0, 1]]
    assert (data["reason"], data["b"]) == (["radio", "late"], [7, 0])
