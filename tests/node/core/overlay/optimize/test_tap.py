"""The proxy through which an optimizer observes the clients."""

from unittest.mock import Mock, call

import pytest

from roamcast.node.core.overlay.optimize.tap import Tap
from roamcast.node.types import EventId
from tests.node.support.roaming_peers import WANTED, event


@pytest.mark.parametrize(
    ("operation", "argument"),
    [("subscribe", WANTED), ("subscribe_all", [WANTED]), ("unsubscribe", b"key"), ("unsubscribe_all", [b"key"])],
)
def test_the_optimizer_hears_of_each_change_of_subscriptions_after_the_routing(operation, argument):
    seen = Mock()
    getattr(Tap(seen.routing, seen.optimizer), operation)("app", argument)
    assert seen.mock_calls == [
        getattr(call.routing, operation)("app", argument),
        call.optimizer.subscriptions_changed(),
    ]


def test_a_publication_counts_as_consumed_and_a_handoff_still_follows_the_announcements():
    seen = Mock()
    tap = Tap(seen.routing, seen.optimizer)
    tap.publish(event(3))
    tap.after_announcements(print)
    assert seen.mock_calls == [
        call.optimizer.consumed(EventId(7, 1, 3)),
        call.routing.publish(event(3)),
        call.routing.after_announcements(print),
    ]
