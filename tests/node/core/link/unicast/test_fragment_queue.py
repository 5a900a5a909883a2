"""The fragments that wait for one neighbor. Strings stand in for them."""

import math

from roamcast.node.core.link.fair_queue import NO_EVENT
from roamcast.node.core.link.unicast.fragment_queue import FragmentQueue, Transfer


def added(queue, flow, fragments, queued_at=0.0, on_failure=None):
    transfer = Transfer(list(fragments), queued_at, on_failure)
    queue.add(flow, transfer)
    return transfer


def test_only_a_reroutable_message_that_has_not_started_is_overdue():
    queue = FragmentQueue()
    assert queue.waiting_since() == math.inf
    started = added(queue, 1, "abc", 10, print)
    added(queue, 1, "d", 11)
    older = added(queue, 2, "ef", 12, print)
    newer = added(queue, 1, "g", 13, print)
    assert queue.pop() == (started, "a")
    assert (len(queue), queue.waiting_since(), queue.reroutable()) == (6, 10, [started, older, newer])
    assert [queue.overdue(before) for before in (12, 13, 14)] == [[], [older], [older, newer]]


def test_a_flow_offers_its_oldest_unstarted_event_for_dropping_and_control_messages_none():
    queue = FragmentQueue()
    added(queue, 1, "abc")
    second = added(queue, 1, "de")
    added(queue, 1, "f")
    added(queue, NO_EVENT, "ghijklm")
    other = added(queue, 2, "n")
    queue.pop()
    assert queue.droppable() == [(5, second), (1, other)]
    assert [queue.length_of(flow) for flow in (1, NO_EVENT, 2, 3)] == [5, 7, 1, 0]


def test_a_message_is_interleaving_from_its_first_fragment_until_its_last_or_its_cancellation():
    queue = FragmentQueue()
    for fragments in ("a", "bc"):
        added(queue, 1, fragments)
    cancelled = added(queue, 1, "def")
    states = [(queue.pop()[1], queue.is_interleaving()) for _ in range(4)]
    assert states == [("a", False), ("b", True), ("c", False), ("d", True)]
    queue.cancel(cancelled)
    assert (len(queue), queue.is_interleaving()) == (0, False)
