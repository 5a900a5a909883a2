"""Intervals found by time are those that a scan finds, and a long run builds no product of its intervals."""

from __future__ import annotations

import tracemalloc
from unittest import mock

import numpy as np
import pandas as pd
import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.analysis.delivery.expected import Wishes
from roamcast.analysis.network import intervals, outages, timeline

SPAN = st.lists(st.integers(0, 12).map(float), min_size=2, max_size=2).map(sorted)  # few times, so that many touch
FRAME = st.lists(st.tuples(st.integers(0, 2), SPAN), max_size=25).map(
    lambda rows: pd.DataFrame([(node, *span) for node, span in rows], columns=["node", "up", "down"]).astype(
        {"node": int, "up": float, "down": float}
    )
)


@given(FRAME, SPAN)
def test_a_timeline_finds_what_a_scan_finds(frame, span):
    up, down = frame["up"].to_numpy(), frame["down"].to_numpy()
    with mock.patch.object(timeline, "STRIDE", 2):
        found = timeline.Timeline(up, down).rows(*span)
    assert found.tolist() == np.flatnonzero((up <= span[1]) & (down >= span[0])).tolist()


@given(FRAME, FRAME)
def test_overlapping_rows_are_those_of_two_loops(left, right):
    assert timeline.overlapping(left, right, ["node"]).to_numpy().tolist() == [
        [node, up, down, up2, down2]
        for node, up, down in left.to_numpy()
        for other, up2, down2 in right.to_numpy()
        if node == other and up <= down2 and up2 <= down
    ]


@given(FRAME, SPAN)
def test_subscriptions_and_lives_may_overlap(frame, span):
    wanted = frame.assign(client="c", hash="h")
    wishes, own = Wishes(wanted, wanted, frame), frame[frame["node"] == 0]
    held = {t: ((own["up"] <= t) & (t <= own["down"])).any() for t in np.arange(span[0], span[1] + 0.1, 0.5)}
    assert {t: wishes.held(0, "c", ["h"], t) for t in held} == held
    assert any(pair.node == 0 for pair in wishes.expected(["h"], *span)) == all(held.values())
    assert wishes.lived(0, *span) == ((own["up"] <= span[0]) & (span[1] <= own["down"])).any()


@pytest.mark.extended
def test_two_hosts_that_restart_thousands_of_times_take_little_memory():
    rounds, rows = 2000, []
    for k in range(rounds):
        t = 10.0 * k
        for near, far in ((0, 1), (1, 0)):
            rows += [
                ("life", near, -1, "", "", t, t + 9),
                ("radio", near, far, "", "", t, t + 5),
                ("tree", near, far, f"0-1.{k:08x}", "", t + 1, t + 6),
                ("want", near, -1, "c", "h", t, t + 8),
                ("told", near, -1, "c", "h", t, t),
            ]
    found = pd.DataFrame(rows, columns=["family", "a", "b", "name", "hash", "up", "down"])
    tracemalloc.start()
    try:
        spans = intervals.put_together(found)
        waits = outages.find_outages(spans.tree_links, spans.contacts, spans.lives, 10.0 * rounds)
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert len(waits) == len(spans.contacts) == rounds and len(spans.held) == 2 * rounds
    assert peak < 8 * rounds**2  # one column of a product
