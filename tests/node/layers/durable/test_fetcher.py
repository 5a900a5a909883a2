"""The effects of a reply from a publisher's log on one subscriber."""

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.layers.durable.log_server import Kind
from roamcast.node.layers.durable.scheduler import MIN_PAUSE
from roamcast.node.layers.durable.stream import MAX_WAIT, REORDER_DELAY
from tests.node.support.recovery.lone_subscriber import LoneSubscriber, entry, event, heartbeat, log_reply


def fetching(position=(1, 0)):
    """Return a subscriber that has just sent a request."""
    return LoneSubscriber(position, must_fetch=True)


def test_a_backlog_is_read_batch_by_batch_until_the_logs_end():
    node = fetching()
    node.answer(entry(1), entry(3), position=(1, 4), end=(1, 9))
    node.run(0.1)
    node.answer(entry(7), position=(1, 9))
    node.run(2 * MAX_WAIT)
    assert node.output == ["1.1", "1.3", "1.7"]
    assert [request.position for request in node.requests] == [(1, 0), (1, 4)]


def test_a_held_event_takes_its_place_in_the_batch():
    node = LoneSubscriber()
    node.receive(2)
    node.run(REORDER_DELAY)
    node.answer(entry(1), entry(2, kind=Kind.HELD), entry(3))
    assert node.output == ["1.1", "1.2", "1.3"]


def test_a_batch_delivers_only_the_events_that_the_routing_has_not_brought_meanwhile():
    node = fetching()
    node.receive(1, 2)
    node.answer(entry(1), entry(2), entry(3))
    assert node.output == ["1.1", "1.2", "1.3"]


def test_a_batch_fills_reported_holes_with_late_events_and_moves_past_the_delivered_ones():
    node = LoneSubscriber()
    node.receive(2)
    node.run(MAX_WAIT)
    node.output.clear()
    node.hear(heartbeat(4))
    node.run(REORDER_DELAY)
    node.answer(entry(1), entry(2), entry(3, kind=Kind.EXPIRED), entry(4))
    assert node.output == ["1.1 late", "expired between 1.2 and 1.4", "1.4"]


@pytest.mark.parametrize("position", [None, (1, 0)])
@pytest.mark.parametrize(("age", "output"), [(11_000, []), (9000, ["1.1"])])
def test_an_event_that_is_surely_older_than_the_subscription_is_skipped(position, age, output):
    node = fetching(position)
    node.answer(entry(1, age=age))
    assert node.output == output


@pytest.mark.parametrize(("round_trip", "position"), [(0.5, (1, 5)), (1.5, (1, 0))])
def test_a_reply_that_omits_old_matches_counts_only_by_the_requests_deadline(round_trip, position):
    node = fetching()
    first = node.requests[0]
    node.run(round_trip)
    node.scheduler.reply_received(log_reply(first, (1, 5), needs_deadline=True), node.time)
    assert node.cursor.position == position


@pytest.mark.parametrize(("age", "notices"), [(9000, ["log_lost between the start and 2.1"]), (11_000, [])])
def test_a_restore_is_reported_unless_it_precedes_the_subscription(age, notices):
    node = fetching()
    node.answer(entry(1), entry(3, epoch=2, kind=Kind.RESTORED, age=age), entry(4, epoch=2))
    assert node.output == ["1.1", *notices, "2.4"]


def test_a_large_event_is_put_together_from_its_parts():
    node = fetching()
    whole = entry(1, size=3000)
    for start in (0, 1200):
        node.answer(
            whole._replace(kind=Kind.PART.value, data=whole.data[start : start + 1200]), position=(1, 0), end=(1, 1)
        )
        node.run(0.02)
    node.answer(whole._replace(data=whole.data[2400:]))
    assert [request.received_bytes for request in node.requests] == [0, 1200, 2400]
    assert node.output == ["1.1"]


@pytest.mark.parametrize(
    "data",
    [
        pytest.param(b"\x00", id="malformed"),
        pytest.param(wire.encode_message(event(2, publisher=8)), id="other publisher"),
        pytest.param(wire.encode_message(event(2, epoch=2)), id="other epoch"),
        pytest.param(wire.encode_message(event(3)), id="other number"),
    ],
)
def test_a_batch_ends_at_an_entry_that_is_not_the_named_event(data):
    node = fetching()
    node.answer(entry(1), entry(2)._replace(data=data), entry(3))
    assert (node.output, node.cursor.position) == (["1.1"], (1, 1))


def test_a_reply_for_other_subscriptions_is_ignored_and_the_request_is_repeated():
    node = fetching()
    node.subscriber.subscribe(parse("m > 0"), None)
    node.answer(entry(1), position=(1, 5))
    node.run(2 * MIN_PAUSE)
    assert (node.output, node.lag()) == ([], 0)
    assert [request.position for request in node.requests] == [(1, 0), (1, 0)]
    assert [request.version for request in node.requests] == [1, 2]


@pytest.mark.parametrize("kind", [Kind.OVERFLOW, Kind.EXPIRED, Kind.LOG_LOST])
@pytest.mark.parametrize(("age", "is_reported"), [(10_000, True), (10_001, False)])
def test_a_gap_in_the_log_is_reported_unless_it_precedes_the_subscription(kind, age, is_reported):
    node = fetching((1, 2))
    node.answer(entry(5, kind=kind, age=age), entry(6))
    assert node.output == [f"{kind.name.lower()} between 1.2 and 1.6"] * is_reported + ["1.6"]


@pytest.mark.parametrize(
    ("entries", "output"),
    [
        pytest.param(
            [entry(0, epoch=3, kind=Kind.LOG_LOST), entry(1, epoch=3)],
            ["log_lost between 2.5 and 3.1", "3.1"],
            id="new disk",
        ),
        pytest.param(
            [entry(8, epoch=3, kind=Kind.LOG_LOST), entry(9, epoch=3)],
            ["log_lost between 2.5 and 3.9", "3.9"],
            id="new disk that has overflowed",
        ),
        pytest.param(
            [entry(4, epoch=1, kind=Kind.LOG_LOST), entry(5, epoch=1), entry(1, epoch=3)],
            ["log_lost between 2.5 and 3.1", "1.5 late", "3.1"],
            id="restored disk",
        ),
    ],
)
def test_a_log_that_lacks_the_positions_epoch_is_read_from_its_start(entries, output):
    node = fetching((2, 5))
    node.answer(*entries)
    assert node.output == output


def test_the_events_that_a_new_disk_has_lost_can_still_arrive_by_another_way():
    node = fetching((2, 5))
    node.answer(entry(8, epoch=3, kind=Kind.LOG_LOST))
    node.receive(8, epoch=3)
    assert node.output == ["log_lost between 2.5 and 3.9", "3.8 late"]


@pytest.mark.parametrize("has_timed_out", [False, True])
def test_an_epoch_that_the_log_has_forgotten_is_reported_at_the_logs_end(has_timed_out):
    node = LoneSubscriber((1, 5))
    node.receive(4, epoch=2)
    if has_timed_out:
        node.run(MAX_WAIT)
        node.output.clear()
        node.hear(heartbeat(0, epoch=3, previous=(1, 5), silences=b""))
    node.answer(position=(3, 0))
    assert node.output == ["log_lost between 2.0 and 3.1"] + ([] if has_timed_out else ["2.4 late"])
    node.requests.clear()
    node.run(5)
    assert not node.requests


def test_a_held_event_beyond_the_end_of_an_epoch_that_the_log_knows_comes_in_order_without_a_notice():
    node = LoneSubscriber((1, 5), is_linked=False)
    node.receive(9)
    node.answer(entry(1, epoch=2))
    assert node.output == ["1.9", "2.1"]


def test_a_held_event_beyond_the_logs_end_is_dropped_as_a_forgery():
    node = LoneSubscriber(is_linked=False)
    node.receive(2, 1000)
    node.answer(entry(1), entry(2, kind=Kind.HELD))
    node.run(2 * MAX_WAIT)
    assert node.output == ["1.1", "1.2"]


def test_a_cursor_that_stays_beyond_the_publishers_heartbeats_returns_to_the_logs_end():
    node = LoneSubscriber((1, 1000))
    for _ in range(2):
        assert not node.requests
        node.hear(heartbeat(3))
        node.run(REORDER_DELAY)
    node.answer(position=(1, 3))
    node.receive(4)
    assert node.output == ["1.4"]


@pytest.mark.parametrize(("position", "age"), [(None, 11_000), ((1, 4), 0)])
def test_a_request_states_its_deadline_and_without_a_position_the_subscriptions_age_by_then(position, age):
    node = fetching(position)
    [request] = node.requests
    assert (request.subscriber, request.publisher, request.position) == (0, 7, position)
    assert (request.deadline, request.age) == (101_000, age)


def test_a_request_lists_the_runs_that_were_delivered_beyond_a_hole_and_then_the_held_events():
    node = LoneSubscriber((1, 2))
    node.receive(4, 5, 8)
    node.run(MAX_WAIT)
    node.receive(11)
    node.run(REORDER_DELAY)
    assert node.requests[-1].held == ((1, 4, 5), (1, 8, 8), (1, 11, 11))


@pytest.mark.parametrize(("kind", "output"), [(Kind.EXPIRED, []), (Kind.OVERFLOW, ["1.4 late"])])
def test_an_event_of_a_gap_can_still_arrive_by_another_way_unless_it_has_expired(kind, output):
    node = fetching((1, 2))
    node.answer(entry(5, kind=kind))
    node.receive(4)
    assert node.output[1:] == output
