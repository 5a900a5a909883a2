"""The interval index and join agree with linear scans."""

from unittest import mock

import numpy as np
from hypothesis import given

from roamcast.analysis.network import timeline
from tests.analysis.support.intervals import FRAME, SPAN
from tests.analysis.support.memory_tables import frame


@given(FRAME, SPAN)
def test_timeline_queries_agree_with_a_linear_scan(frame, span):
    up = frame["up"].to_numpy()
    down = frame["down"].to_numpy()
    with mock.patch.object(timeline, "STRIDE", 2):
        result = timeline.Timeline(up, down).rows(*span)
    assert result.tolist() == np.flatnonzero((up <= span[1]) & (down >= span[0])).tolist()


@given(FRAME, FRAME)
def test_the_overlap_join_agrees_with_nested_loops(left, right):
    assert timeline.overlapping(left, right, ["node"]).to_numpy().tolist() == [
        [node, up, down, up2, down2]
        for node, up, down in left.to_numpy()
        for other, up2, down2 in right.to_numpy()
        if node == other and up <= down2 and up2 <= down
    ]


def test_the_window_includes_its_start_but_not_its_end():
    times = frame("t", (9.9,), (10,), (19.9,), (20,))
    assert timeline.mark_times(times, (10, 20))["in_window"].tolist() == [
        False,
        True,
        True,
        False,
    ]
    intervals = frame("up down", (0, 9.9), (0, 10), (0, 30), (19.9, 30), (20, 30))
    assert timeline.mark_intervals(intervals, (10, 20))["in_window"].tolist() == [False, True, True, True, False]
