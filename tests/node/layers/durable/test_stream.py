"""When a stream delivers, fetches, and stops waiting. Times are in seconds."""

import math

import pytest

from roamcast.node.filters import parse
from roamcast.node.layers.durable import links
from roamcast.node.layers.durable.log_server import Kind
from roamcast.node.layers.durable.participant import HEARTBEAT_INTERVAL
from roamcast.node.layers.durable.scheduler import RETRY_DELAYS
from roamcast.node.layers.durable.stream import MAX_WAIT, MIN_REQUESTS, REORDER_DELAY, RETRY_MARGIN
from roamcast.node.wire.events import size_of
from tests.node.support.recovery.lone_subscriber import (
    ASKING_TIME,
    PUBLISHER,
    TAG,
    LoneSubscriber,
    entry,
    event,
    heartbeat,
)

OTHER_TAG = 1


def assert_output_after(node, seconds, expected):
    """Check that the output stays as it is for these seconds, and then grows by the expected items."""
    before = list(node.output)
    node.run(seconds - 0.25)
    assert node.output == before
    node.run(0.5)
    assert node.output == before + expected


# ---- delivering and fetching
def test_events_that_the_routing_reorders_or_repeats_arrive_in_order_without_a_request():
    node = LoneSubscriber()
    room = node.subscriber.room
    node.receive(1, 4, 3, 4)
    node.run(REORDER_DELAY / 2)
    assert node.output == ["1.1"]
    node.receive(2, 2)
    node.run(2 * MAX_WAIT)
    assert (node.output, node.requests, node.subscriber.room) == (["1.1", "1.2", "1.3", "1.4"], [], room)


@pytest.mark.parametrize(("tag", "delay"), [(TAG, REORDER_DELAY), (OTHER_TAG, 0.0)])
def test_a_request_waits_for_the_routing_only_if_the_hole_is_known_to_match(tag, delay):
    node = LoneSubscriber()
    node.receive(4, 2, hidden=0, tag=tag)
    node.run(delay)
    assert node.request_times == [delay]
    assert (node.requests[0].position, node.requests[0].held) == ((1, 0), ((1, 2, 2), (1, 4, 4)))


def test_hidden_events_are_no_hole():
    node = LoneSubscriber()
    node.receive(3, hidden=2)
    node.hear(heartbeat(5, hidden=2))
    node.run(2 * MAX_WAIT)
    assert (node.output, node.requests, node.cursor.position) == (["1.3"], [], (1, 5))


def test_a_heartbeat_with_one_matching_event_causes_a_request():
    node = LoneSubscriber()
    node.hear(heartbeat(5, hidden=4))
    node.run(REORDER_DELAY)
    assert (node.request_times, node.cursor.position) == ([REORDER_DELAY], (1, 0))


@pytest.mark.parametrize(("spare", "held"), [(0, ((1, 2, 2),)), (-1, ())])
def test_an_event_that_finds_no_room_is_left_to_a_request(spare, held):
    node = LoneSubscriber()
    node.subscriber.room = size_of(event(2)) + spare
    node.receive(2)
    node.run(REORDER_DELAY)
    assert [request.held for request in node.requests] == [held]


def test_an_event_that_found_no_room_is_fetched_although_the_events_before_it_are_in_turn():
    node = LoneSubscriber()
    node.pause()
    node.subscriber.room = size_of(event(1))
    node.receive(1, 2)
    node.resume()
    node.run(REORDER_DELAY)
    assert (node.output, {request.position for request in node.requests}) == (["1.1"], {(1, 1)})


@pytest.mark.parametrize("has_answered", [False, True])
def test_an_old_event_in_turn_does_not_end_the_reading_of_a_backlog(has_answered):
    node = LoneSubscriber(must_fetch=True)
    if has_answered:
        node.answer(position=(1, 0), end=(1, 9))
    node.subscriber.offer(event(1), node.time - 5)
    node.run(RETRY_DELAYS[0])
    assert (node.output, node.requests[-1].position) == (["1.1"], (1, 1))


def test_the_publishers_latest_event_in_turn_ends_the_reading_of_the_log():
    node = LoneSubscriber(must_fetch=True)
    node.receive(9, hidden=8)
    node.run(2 * MAX_WAIT)
    assert (node.output, len(node.requests)) == (["1.9"], 1)


def test_an_event_in_turn_needs_no_room():
    node = LoneSubscriber()
    node.subscriber.room = 0
    node.receive(1)
    node.run(REORDER_DELAY)
    assert (node.output, node.requests) == (["1.1"], [])


def test_a_replaced_stream_returns_the_room_of_its_held_and_partly_received_events_and_falls_silent():
    node = LoneSubscriber(is_linked=False)
    room = node.subscriber.room
    node.receive(2, 3)
    node.answer(entry(1)._replace(kind=Kind.PART.value), position=(1, 0), end=(1, 3))
    assert node.subscriber.room == room - 2 * size_of(event(2)) - len(entry(1).data)
    node.subscriber.seek(node.cursor, must_fetch=False)
    node.run(2 * MAX_WAIT)
    assert (node.subscriber.room, node.output, len(node.requests)) == (room, [], 1)


@pytest.mark.parametrize(("sign", "is_repeated"), [("event", True), ("heartbeat", True), ("credit", False)])
def test_the_requests_to_an_absent_publisher_start_again_only_when_it_is_heard(sign, is_repeated):
    node = LoneSubscriber()
    node.receive(2)
    node.run(30)
    node.requests.clear()
    if sign == "event":
        node.receive(3)
    elif sign == "heartbeat":
        node.hear(heartbeat(2))
    else:
        node.pause()
        node.resume()
    node.run(5)
    assert len(node.requests) > 1 if is_repeated else not node.requests


def test_a_heartbeat_that_overtakes_a_reply_causes_another_request():
    node = LoneSubscriber(must_fetch=True)
    node.run(0.05)
    node.hear(heartbeat(2))
    node.answer(entry(1))
    node.run(0.1)
    assert [request.position for request in node.requests] == [(1, 0), (1, 1)]


def test_a_heartbeat_of_an_earlier_incarnation_causes_only_one_request():
    node = LoneSubscriber(position=(2, 3))
    node.hear(heartbeat(9, epoch=1))
    node.run(REORDER_DELAY)
    node.answer(position=(2, 3))
    node.run(2 * MAX_WAIT)
    assert (node.output, len(node.requests)) == ([], 1)


def test_only_a_fresh_event_shows_how_far_the_subscriber_lags():
    node = LoneSubscriber()
    node.receive(3)
    node.subscriber.offer(event(5), node.time - 1)
    assert node.lag() == 3


# ---- the first contact, and restarts of the publisher
@pytest.mark.parametrize(
    ("link", "is_delivered"),
    [
        pytest.param({"hidden": math.inf}, True, id="no match ever"),
        pytest.param({"hidden": 0, "idle": 20, "tag": OTHER_TAG}, True, id="no event since before the subscription"),
        pytest.param({"hidden": 3, "idle": 5}, False, id="a match that may be due"),
        pytest.param({"hidden": math.inf, "tag": OTHER_TAG}, False, id="the link of other filters"),
    ],
)
def test_a_first_event_needs_no_request_if_nothing_is_due_before(link, is_delivered):
    node = LoneSubscriber(position=None)
    node.receive(9, **link)
    node.run(REORDER_DELAY)
    assert (node.output, bool(node.requests)) == ((["1.9"], False) if is_delivered else ([], True))


@pytest.mark.parametrize(
    ("position", "previous", "output"),
    [
        pytest.param((1, 5), (1, 5), ["2.1"], id="the earlier epoch is complete"),
        pytest.param((1, 4), (1, 5), [], id="its last event is missing"),
        pytest.param(None, None, ["2.1"], id="the publisher's very first event"),
        pytest.param(None, (1, 5), [], id="an unread earlier epoch"),
    ],
)
def test_a_heartbeat_releases_the_first_event_of_an_epoch_if_nothing_is_missing_before(position, previous, output):
    node = LoneSubscriber(position)
    node.receive(1, epoch=2)
    assert not node.output
    node.hear(heartbeat(1, epoch=2, previous=previous))
    assert node.output == output


def test_a_first_heartbeat_does_not_make_the_events_before_the_subscription_due():
    node = LoneSubscriber(position=None)
    node.hear(heartbeat(9))
    node.run(REORDER_DELAY)
    assert [request.position for request in node.requests] == [None]


# ---- links and hints in heartbeats
@pytest.mark.parametrize("position", [None, (1, 0)])
@pytest.mark.parametrize(("tag", "probes"), [(TAG, 0), (OTHER_TAG, 1)])
def test_a_heartbeat_with_a_link_avoids_the_probe(position, tag, probes):
    node = LoneSubscriber(position)
    node.hear(heartbeat(5, hidden=math.inf, tag=tag))
    node.run(HEARTBEAT_INTERVAL)
    assert (len(node.requests), node.cursor.position) == (probes, position if probes else (1, 5))


@pytest.mark.parametrize(("last_match", "asks"), [(2, False), (3, True)])
def test_a_hint_tells_whether_to_ask_but_does_not_move_the_position(last_match, asks):
    node = LoneSubscriber((1, 2))
    node.hear(heartbeat(5, silences=links.encode(5, 0, [], [links.Link(TAG, last_match)])))
    node.run(REORDER_DELAY)
    assert (bool(node.requests), node.cursor.position, node.lag()) == (asks, (1, 2), 3 if asks else 0)


@pytest.mark.parametrize(("hidden", "previous"), [(4, None), (5, (9, 3))])
def test_a_link_does_not_skip_an_earlier_match_or_an_earlier_epoch(hidden, previous):
    node = LoneSubscriber(position=None)
    node.hear(heartbeat(5, hidden=hidden, previous=previous))
    node.run(REORDER_DELAY)
    assert [request.position for request in node.requests] == [None]


@pytest.mark.parametrize(("hidden", "position"), [(9, (2, 9)), (11, (2, 9)), (8, (2, 0))])
def test_a_link_reaches_across_the_publishers_restart(hidden, position):
    node = LoneSubscriber((1, 5))
    node.hear(heartbeat(9, epoch=2, previous=(1, 5), hidden=hidden))
    assert node.cursor.position == position


@pytest.mark.parametrize(("hidden", "position"), [(11, (2, 9)), (10, (1, 3))])
def test_the_last_events_before_a_restart_need_no_request_if_they_are_hidden(hidden, position):
    node = LoneSubscriber((1, 3))
    node.hear(heartbeat(9, epoch=2, previous=(1, 5), hidden=hidden))
    assert node.cursor.position == position


@pytest.mark.parametrize(("age", "position"), [(0, (1, 0)), (3000, (1, 9))])
def test_a_link_that_lacks_a_filter_holds_only_if_it_is_older_than_that_filter(age, position):
    node = LoneSubscriber()
    node.subscriber.subscribe(parse("m > 0"), None)
    node.run(2)
    node.hear(heartbeat(9, hidden=9, age=age))
    assert node.cursor.position == position


def test_an_event_that_links_to_the_first_reply_of_a_backlog_ends_that_backlog():
    node = LoneSubscriber(must_fetch=True)
    node.answer(entry(1), end=(1, 8))
    node.receive(9, hidden=7)
    node.run(2 * MAX_WAIT)
    assert (node.output, len(node.requests)) == (["1.1", "1.9"], 1)


# ---- a chosen wait
@pytest.mark.parametrize("max_wait", [0.5, 5.0, 100.0])
def test_later_events_wait_as_long_as_the_subscriber_has_chosen(max_wait):
    node = LoneSubscriber(max_wait=max_wait)
    ration_requests(node, 0)
    node.receive(2)
    assert_output_after(node, max_wait, ["congestion between 1.0 and 1.2", "1.2"])
    node.receive(3, 1)
    assert node.output[2:] == ["1.3", "1.1 late"]


def test_without_a_wait_no_event_is_held_and_the_missing_ones_are_still_fetched():
    node = LoneSubscriber(max_wait=0.0)
    node.receive(2, 4)
    assert node.output == ["congestion between 1.0 and 1.2", "1.2", "congestion between 1.2 and 1.4", "1.4"]
    node.run(REORDER_DELAY)
    node.answer(entry(1), entry(2, kind=Kind.HELD), entry(3), entry(4, kind=Kind.HELD))
    assert (node.output[4:], node.cursor.position) == (["1.1 late", "1.3 late"], (1, 4))


def test_a_short_wait_does_not_begin_anew_with_each_event_of_a_backlog():
    node = LoneSubscriber(max_wait=5.0)
    node.receive(9)
    for sequence in (1, 2):
        node.run(2)
        node.receive(sequence)
    node.run(1.1)
    assert node.output[-1] == "1.9"


# ---- timeout or congestion
def ration_requests(node, count):
    """Let the recovery budget give turns for only this number of further requests. Return the refused turns."""
    refused = []
    limit = len(node.requests) + count
    node.budget.request = lambda action: action() if len(node.requests) < limit else refused.append(action)
    return refused


@pytest.mark.parametrize(
    ("requests", "reason"), [(0, "congestion"), (MIN_REQUESTS - 1, "congestion"), (MIN_REQUESTS, "timeout")]
)
def test_the_wait_for_held_events_ends_with_a_timeout_only_after_enough_requests_in_vain(requests, reason):
    node = LoneSubscriber()
    ration_requests(node, requests)
    node.receive(2)
    assert_output_after(node, MAX_WAIT, [f"{reason} between 1.0 and 1.2", "1.2"])


def test_the_events_of_a_gap_for_congestion_arrive_late_once_there_is_room():
    node = LoneSubscriber()
    ration_requests(node, 0)
    node.receive(2)
    node.run(MAX_WAIT)
    ration_requests(node, 1)
    node.hear(heartbeat(2))
    node.run(REORDER_DELAY)
    node.answer(entry(1), entry(2))
    assert node.output == ["congestion between 1.0 and 1.2", "1.2", "1.1 late"]


def test_a_stream_that_has_had_no_room_to_ask_tries_again_before_the_wait_ends():
    node = LoneSubscriber()
    refused = ration_requests(node, 0)
    node.receive(2)
    node.run(MAX_WAIT - RETRY_MARGIN - 1)
    unpaid = len(node.requests)
    ration_requests(node, MIN_REQUESTS)
    refused[-1]()
    assert len(node.requests) == unpaid
    assert_output_after(node, RETRY_MARGIN + 1, ["timeout between 1.0 and 1.2", "1.2"])


def test_without_held_events_no_notice_comes_until_there_has_been_room_to_ask():
    node = LoneSubscriber()
    refused = ration_requests(node, 0)
    node.hear(heartbeat(1))
    node.run(3 * MAX_WAIT)
    assert not node.output
    ration_requests(node, MIN_REQUESTS)
    refused[-1]()
    node.run(ASKING_TIME)
    assert node.output == ["timeout between 1.0 and 1.2"]


def test_a_lost_probe_causes_no_notice():
    node = LoneSubscriber()
    node.hear(heartbeat(5, tag=OTHER_TAG))
    node.run(MAX_WAIT - 2 * REORDER_DELAY)
    assert len(node.requests) == 1
    node.run(2 * REORDER_DELAY)
    assert len(node.requests) > 1
    node.answer(position=(1, 5))
    node.run(2 * MAX_WAIT)
    assert not node.output


# ---- the bounded wait
def test_one_notice_covers_all_holes_and_the_missing_events_can_still_arrive_late():
    node = LoneSubscriber()
    node.receive(1, 3)
    node.run(20)
    node.receive(6, 7)
    assert_output_after(node, MAX_WAIT - 20, ["timeout between 1.1 and 1.6", "1.3", "1.6", "1.7"])
    node.output.clear()
    node.receive(8, 4, 2, 3)
    assert (node.output, node.cursor.position) == (["1.8", "1.4 late", "1.2 late"], (1, 4))


def test_the_wait_starts_with_the_first_held_event_and_again_with_each_delivery():
    node = LoneSubscriber()
    node.run(50)
    node.receive(3)
    node.run(50)
    node.receive(1)
    assert_output_after(node, MAX_WAIT, ["timeout between 1.1 and 1.3", "1.3"])


@pytest.mark.parametrize(("position", "after"), [((1, 4), "1.4"), (None, "the start")])
def test_the_notice_for_an_unknown_epoch_begins_at_the_position(position, after):
    node = LoneSubscriber(position)
    node.receive(2, epoch=2)
    assert_output_after(node, MAX_WAIT, [f"timeout between {after} and 2.2", "2.2"])
    node.receive(3, epoch=2)
    assert node.output[-1] == "2.3"


def test_a_recovered_event_of_an_unknown_epoch_is_late_because_it_may_precede_the_position():
    node = LoneSubscriber((2, 4))
    node.run(10)
    node.subscriber.offer(event(1, epoch=1), node.subscriber._env.now() - 5)
    assert_output_after(node, MAX_WAIT, ["timeout between 2.4 and 1.1", "1.1 late"])


def test_events_that_were_hidden_before_a_delivery_beyond_a_hole_are_not_missing():
    node = LoneSubscriber()
    node.receive(4, hidden=2)
    node.run(MAX_WAIT)
    assert [sequence for sequence in range(1, 6) if node.cursor.is_handled(event(sequence))] == [2, 3, 4]


def test_the_first_heartbeat_that_shows_missing_events_starts_the_wait_and_they_are_reported_once():
    node = LoneSubscriber()
    node.run(100)
    for _ in range(3):
        node.hear(heartbeat(5, hidden=2))
        node.run(15)
    assert_output_after(node, MAX_WAIT - 45, ["timeout between 1.0 and 1.4"])
    node.hear(heartbeat(5, hidden=2))
    node.run(2 * MAX_WAIT)
    assert len(node.output) == 1


@pytest.mark.parametrize(("may_probe", "wait"), [(True, MAX_WAIT - 15), (False, MAX_WAIT)])
def test_without_a_link_the_wait_starts_with_the_first_probe_or_else_with_the_last_heartbeat(may_probe, wait):
    node = LoneSubscriber()
    if not may_probe:
        node.budget.charge_speculative(100.0)
    node.hear(heartbeat(5, tag=OTHER_TAG))
    node.run(15)
    node.hear(heartbeat(5, tag=OTHER_TAG))
    node.run(wait - 0.25)
    assert not node.output
    node.run(ASKING_TIME)
    assert node.output == ["timeout between 1.0 and 1.6"]


def test_the_held_events_are_delivered_before_the_notice_for_the_announced_ones_after_them():
    node = LoneSubscriber()
    node.hear(heartbeat(5))
    node.run(10)
    node.receive(2)
    node.run(MAX_WAIT + REORDER_DELAY)
    assert node.output == ["timeout between 1.0 and 1.2", "1.2", "timeout between 1.2 and 1.6"]


def test_a_backlog_that_breaks_off_is_reported_after_the_last_progress():
    node = LoneSubscriber(must_fetch=True)
    node.answer(entry(1), end=(1, 9))
    node.run(10)
    node.answer(entry(2), end=(1, 9))
    assert_output_after(node, MAX_WAIT, ["timeout between 1.2 and 1.10"])


@pytest.mark.parametrize("shown_by", ["event", "heartbeat"])
@pytest.mark.parametrize("pause", [10, 100])
def test_the_time_without_credit_does_not_count_as_waiting(shown_by, pause):
    node = LoneSubscriber()
    if shown_by == "event":
        node.receive(2)
        expected = ["timeout between 1.0 and 1.2", "1.2"]
    else:
        node.hear(heartbeat(1))
        expected = ["timeout between 1.0 and 1.2"]
    node.pause()
    node.run(pause)
    assert (node.output, node.requests) == ([], [])
    node.resume()
    assert_output_after(node, MAX_WAIT, expected)


@pytest.mark.parametrize(("age", "output"), [(10.5, []), (10.0, ["timeout between 1.0 and 1.2"])])
def test_events_that_were_announced_before_the_subscription_cause_no_notice(age, output):
    node = LoneSubscriber()
    node.pause()
    node.subscriber.stream(PUBLISHER).end.heartbeat_received(heartbeat(1), node.time - age)
    node.resume()
    node.run(2 * MAX_WAIT)
    assert node.output == output


def test_events_that_were_announced_before_the_stream_opened_are_fetched_before_any_notice():
    node = LoneSubscriber()
    node.pause()
    node.subscriber.stream(PUBLISHER).end.heartbeat_received(heartbeat(1), node.time)
    node.resume()
    node.run(MAX_WAIT)
    assert node.requests
    node.answer(entry(1))
    node.run(2 * MAX_WAIT)
    assert node.output == ["1.1"]


def test_the_held_events_of_several_epochs_leave_from_the_positions_epoch_on_by_their_times():
    node = LoneSubscriber((5, 1))
    for epoch in (9, 2, 5):
        node.receive(3, epoch=epoch)
        node.run(1)
    node.run(MAX_WAIT)
    assert [line.split()[0] for line in node.output[1::2]] == ["5.3", "9.3", "2.3"]
