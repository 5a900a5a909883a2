"""The pace and the price of a subscriber's requests. Times are in seconds."""

from itertools import pairwise

import pytest

from roamcast.node import wire
from roamcast.node.core.link.recovery_budget import SPECULATIVE_BURST_TIME, SPECULATIVE_SHARE
from roamcast.node.layers.durable.cursor import Cursor
from roamcast.node.layers.durable.log_server import MAX_BATCH_BYTES
from roamcast.node.layers.durable.scheduler import (
    LOADED_DELAY,
    MAX_BUDGET_WAIT,
    MAX_PAUSE,
    MESSAGE_BYTES,
    MIN_BATCH_BYTES,
    MIN_PAUSE,
    PATIENCE,
    RETRY_DELAYS,
    TURN_BATCHES,
    TURN_TIME,
)
from roamcast.node.layers.durable.stream import REORDER_DELAY
from tests.node.support.recovery.budget_nodes import Charges, saturate
from tests.node.support.recovery.lone_subscriber import LoneSubscriber, entry, heartbeat

OTHER_TAG = 1


def answer_after(node, round_trip):
    """Answer with one more event of a long backlog, and return the pause until the next request."""
    _, sequence = node.requests[-1].position
    node.run(round_trip)
    node.answer(entry(sequence + 1), end=(1, 1000))
    answered_at = node.time
    count = len(node.requests)
    while len(node.requests) == count:
        assert node.advance()
    return node.time - answered_at


def test_an_unanswered_request_is_repeated_at_doubling_intervals_and_then_given_up():
    node = LoneSubscriber(must_fetch=True)
    node.run(100)
    intervals = [later - earlier for earlier, later in pairwise(node.request_times)]
    assert intervals == pytest.approx([0.875 * delay for delay in RETRY_DELAYS])  # the mean jitter
    assert [request.is_retry for request in node.requests] == [False, True, True, True, True]


def test_a_backlog_is_fetched_for_as_long_as_it_advances():
    node = LoneSubscriber(must_fetch=True)
    batches = int(2 * PATIENCE)
    for _ in range(batches):
        answer_after(node, 0.5)
    assert node.request_times[-1] == pytest.approx(batches)
    assert not any(request.is_retry for request in node.requests)


@pytest.mark.parametrize("has_new_event", [False, True])
def test_an_event_behind_the_hole_renews_the_patience(has_new_event):
    node = LoneSubscriber(is_linked=False)
    node.receive(2)
    node.run(PATIENCE - 1)
    if has_new_event:
        node.receive(3)
    node.run(100)
    assert node.request_times[-1] // PATIENCE == has_new_event


def test_a_prompt_reply_restores_the_shortest_delay_before_a_retry():
    node = LoneSubscriber(must_fetch=True)
    for _ in range(2):
        count = len(node.requests)
        while len(node.requests) < count + 3:
            assert node.advance()
        answer_after(node, 0.0)
        node.run(RETRY_DELAYS[0])
        assert [request.is_retry for request in node.requests[-2:]] == [False, True]


def test_a_retry_asks_for_the_smallest_batch():
    node = LoneSubscriber(must_fetch=True)
    answer_after(node, 0.05)
    node.run(RETRY_DELAYS[0])
    assert [request.max_bytes / MIN_BATCH_BYTES for request in node.requests] == [1, 2, 1]


@pytest.mark.parametrize(("round_trip", "pause"), [(0.0, MIN_PAUSE), (0.2, 0.2), (0.8, 0.8)])
def test_the_next_request_pauses_for_as_long_as_the_last_round_trip(round_trip, pause):
    assert answer_after(LoneSubscriber(must_fetch=True), round_trip) == pytest.approx(pause)


def test_a_very_late_reply_causes_only_a_limited_pause():
    node = LoneSubscriber(must_fetch=True)
    node.run(7)  # into the longest interval between retries
    assert answer_after(node, 3.0) == pytest.approx(MAX_PAUSE)


def test_a_request_waits_for_twice_the_last_round_trip():
    node = LoneSubscriber(must_fetch=True)
    for round_trip in (0.8, 1.3, 2.2):
        answer_after(node, round_trip)
    assert not any(request.is_retry for request in node.requests)
    node.run(2 * 2.2)
    assert node.requests[-1].is_retry


def test_batches_grow_while_they_are_fast_and_halve_when_one_is_slow():
    node = LoneSubscriber(must_fetch=True)
    for round_trip in (0.05, 0.05, 0.05, 0.2, 0.2, 0.2):
        answer_after(node, round_trip)
    assert [request.max_bytes / MIN_BATCH_BYTES for request in node.requests] == [1, 2, 3, 4, 2, 1, 1]
    for _ in range(20):
        answer_after(node, 0.05)
    assert node.requests[-1].max_bytes == MAX_BATCH_BYTES


@pytest.mark.parametrize(("has_route", "times"), [(True, [0, TURN_TIME, 2 * TURN_TIME]), (False, [0, 0, 0])])
def test_the_streams_take_turns_unless_their_requests_wait_for_a_route(has_route, times):
    node = LoneSubscriber()
    node.has_route = has_route
    node.pause()
    for publisher in (1, 2, 3):
        node.subscriber.seek(Cursor(publisher))
    node.resume()
    node.run(0.7)
    assert [request.publisher for request in node.requests] == [1, 2, 3]
    assert node.request_times == pytest.approx(times)


def test_a_reply_is_paid_for_only_when_it_arrives():
    node = LoneSubscriber(is_linked=False)
    airtime = node.budget.load.unicast_airtime
    charges = Charges(node.budget)
    node.receive(2)
    asking = airtime(MESSAGE_BYTES + len(node.requests[0].filters))
    assert charges.recovery == pytest.approx(asking)
    reply = node.answer(entry(1, size=300))
    assert charges.recovery == pytest.approx(asking + airtime(len(wire.encode_message(reply))))
    assert charges.speculation == 0


@pytest.mark.parametrize("holds_events", [False, True])
def test_only_a_stream_that_holds_events_asks_for_the_smallest_batches_despite_a_debt(holds_events):
    node = LoneSubscriber()
    node.budget.charge(1000.0)
    charges = Charges(node.budget)
    if holds_events:
        node.receive(9)
    else:
        node.hear(heartbeat(9))
    node.run(REORDER_DELAY)
    for sequence in (1, 2):
        node.run(MAX_BUDGET_WAIT + 2 * MIN_PAUSE)
        assert len(node.requests) == sequence * holds_events
        if holds_events:
            node.answer(entry(sequence), end=(1, 9))
    assert [request.max_bytes for request in node.requests] == [MIN_BATCH_BYTES] * 2 * holds_events
    assert charges.recovery == 0


def test_a_probe_is_speculation_on_every_hop_and_for_every_subscriber_and_is_not_repeated():
    node = LoneSubscriber()
    node.subscriber_count = 5
    charges = Charges(node.budget)
    node.hear(heartbeat(5, tag=OTHER_TAG, route=(7, 8, 9)))
    node.run(30)
    airtime = node.budget.load.unicast_airtime
    round_trip = airtime(MESSAGE_BYTES + len(node.requests[0].filters)) + airtime(MESSAGE_BYTES)
    assert charges.speculation == pytest.approx(3 * 5 * round_trip)
    assert len(node.requests) == 1


def test_a_probe_waits_for_the_budget_and_not_for_the_next_heartbeat():
    node = LoneSubscriber()
    node.budget.charge_speculative(SPECULATIVE_SHARE * (SPECULATIVE_BURST_TIME + 3))
    node.hear(heartbeat(5, tag=OTHER_TAG))
    node.run(2)
    assert not node.requests
    node.run(10)
    assert len(node.requests) == 1


def test_a_probe_needs_room_for_speculation_but_a_known_hole_does_not():
    node = LoneSubscriber()
    node.budget.charge_speculative(100.0)
    node.hear(heartbeat(5, tag=OTHER_TAG))
    node.run(5)
    assert not node.requests
    node.receive(6)
    assert len(node.requests) == 1


def test_a_heartbeat_that_shows_nothing_new_costs_no_probe():
    node = LoneSubscriber((1, 5))
    charges = Charges(node.budget)
    node.hear(heartbeat(5, tag=OTHER_TAG))
    assert (node.requests, charges.speculation) == ([], 0)


@pytest.mark.parametrize(
    ("is_loaded", "max_wait", "delay"), [(False, None, REORDER_DELAY), (True, None, LOADED_DELAY), (True, 4.0, 2.0)]
)
def test_on_a_loaded_channel_a_request_leaves_the_routing_more_time_to_fill_a_hole(is_loaded, max_wait, delay):
    node = LoneSubscriber(max_wait=max_wait)
    if is_loaded:
        saturate(node.budget.load)
    node.receive(2)
    node.run(delay)
    assert node.request_times == [delay]


def two_backlogs():
    """Return a subscriber that is not ready yet, and must read the logs of the publishers 8 and 9."""
    node = LoneSubscriber()
    node.pause()
    for publisher in (8, 9):
        node.subscriber.seek(Cursor.decode(f"[{publisher}, [1, 0], [], []]"))
    return node


def test_a_backlog_keeps_its_turn_for_eight_batches():
    node = two_backlogs()
    node.resume()
    for _ in range(2 * TURN_BATCHES):
        _, sequence = node.requests[-1].position
        node.answer(position=(1, sequence + 1), end=(1, 1000))
        node.run(1.5 * MIN_PAUSE if len(node.requests) == 1 else MIN_PAUSE)
    assert [request.publisher for request in node.requests] == [8] * TURN_BATCHES + [9] * TURN_BATCHES + [8]


def test_a_stream_for_which_events_wait_goes_first():
    node = two_backlogs()
    node.receive(5, publisher=9)
    node.resume()
    node.run(TURN_TIME)
    assert [request.publisher for request in node.requests] == [9, 8]


def test_beside_a_backlog_a_hole_is_requested_without_waiting_for_the_routing():
    node = LoneSubscriber()
    node.subscriber.seek(Cursor.decode("[8, [1, 0], [], []]"))
    node.subscriber.stream(8).resume()
    node.run(0)
    node.answer(position=(1, 1), end=(1, 1000))
    node.receive(2)
    node.run(REORDER_DELAY / 2)
    assert [request.publisher for request in node.requests] == [8, 8, 7]


@pytest.mark.parametrize(("retries", "is_repeated"), [(0, False), (1, True)])
def test_a_heartbeat_repeats_a_request_at_once_if_its_retry_was_in_vain_too(retries, is_repeated):
    node = LoneSubscriber(must_fetch=True)
    node.run(0.5 + retries)
    node.hear(heartbeat(5))
    assert [request.is_retry for request in node.requests[1 + retries :]] == [False] * is_repeated


def test_the_wait_for_a_route_is_no_sign_of_congestion():
    node = LoneSubscriber()
    node.has_route = False
    node.receive(1000)
    node.run(REORDER_DELAY)
    assert answer_after(node, 0.8) == pytest.approx(MIN_PAUSE)
    assert node.requests[-1].max_bytes == 2 * MIN_BATCH_BYTES


def test_that_holds_when_a_later_request_had_a_route():
    node = LoneSubscriber()
    node.has_route = False
    node.receive(1000)
    node.run(REORDER_DELAY)
    node.has_route = True
    node.run(RETRY_DELAYS[0])
    del node.requests[1]  # so that the first one is answered
    assert answer_after(node, 0.01) == pytest.approx(MIN_PAUSE)
