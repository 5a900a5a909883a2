"""The subscription and uptime indexes agree with a check of every instant."""

import numpy as np
import pytest
from hypothesis import given

from roamcast.analysis.delivery.expected import SubscriptionIndex, UptimeIndex
from tests.analysis.support.chain import columns
from tests.analysis.support.intervals import FRAME, SPAN


@pytest.mark.extended
@given(FRAME, SPAN)
def test_overlapping_intervals_of_several_filters(frame, span):
    subscriptions = frame.assign(client="c", hash=(frame.index % 2).astype(str))
    client = (0, "c")
    uptime = UptimeIndex(frame)
    own = frame[frame["node"] == 0]
    subscribers = SubscriptionIndex(subscriptions, subscriptions, uptime).subscribers(frozenset({"0", "1"}))
    intervals = list(zip(own["up"], own["down"], strict=True))
    covered = {t: any(up <= t <= down for up, down in intervals) for t in np.arange(span[0], span[1] + 0.1, 0.5)}
    stayed_up = any(up <= span[0] and span[1] <= down for up, down in intervals)
    assert {t: subscribers.is_subscribed(client, t, t) for t in covered} == covered
    assert uptime.was_up(0, *span) == stayed_up
    assert dict(subscribers.expected(*span)).get(client) == (not stayed_up if all(covered.values()) else None)


def test_subscriptions_to_different_filters_join_up_and_the_first_one_starts_a_demand():
    spans = columns("node client hash up down", [(0, "c", "a", 2, 4), (0, "c", "b", 4, 6)])
    uptime = UptimeIndex(columns("node up down", [(0, 2, 6)]))
    subscribers = SubscriptionIndex(spans, spans, uptime).subscribers(frozenset("ab"))
    assert (subscribers.expected(2, 6), subscribers.joining(1)) == ([((0, "c"), False)], [((0, "c"), 2)])
