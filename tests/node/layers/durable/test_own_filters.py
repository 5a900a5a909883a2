"""Filters on their way to a publisher that their flood has missed, between a real fetcher and server."""

from unittest.mock import patch

import pytest

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.routing.announcements.versioned import MAX_CHANGE_BYTES, changes_of
from roamcast.node.filters import parse
from roamcast.node.layers.durable.log_server import Entry
from roamcast.node.layers.durable.own_filters import changes_message
from roamcast.node.layers.durable.stream import MAX_WAIT
from tests.node.support.lone_node import START
from tests.node.support.recovery.lone_publisher import LonePublisher, filter_for, random_kinds
from tests.node.support.recovery.lone_subscriber import (
    FILTER,
    PUBLISHER,
    LoneSubscriber,
    heartbeat,
    log_request,
    own_filters,
)

KINDS = random_kinds(capacity.FILTERS_PER_CLIENT)
# A test looks for a new request after this many seconds.
STEP = 0.05


class Pair:
    """A subscriber of the first `count` KINDS that is about to fetch, and a publisher with two matching events."""

    OUTPUT = ["1.1", "1.3"]

    def __init__(self, count=200):
        self.publisher = LonePublisher()
        self.publisher.publish([KINDS[0], "other", KINDS[count - 1]])
        self.node = LoneSubscriber(is_linked=False)
        self.subscriber = self.node.subscriber
        self.subscriber.unsubscribe(FILTER)
        for kind in KINDS[:count]:
            self.subscriber.subscribe(filter_for(kind), START - 10)
        self.subscriber.seek(self.node.cursor)
        self.replies = []
        self.parts = count_parts(self.subscriber.filters)

    def exchange(self, is_lost=False):
        """Let the publisher answer the next request, and return False if none comes."""
        node = self.node
        until = node.time + MAX_WAIT / 2
        while len(node.requests) == len(self.replies):
            if node.time > until:
                return False
            node.run(STEP)
        self.replies.append(self.publisher.answer(node.requests[len(self.replies)]))
        if not is_lost:
            node.scheduler.reply_received(self.replies[-1], node.time)
        return True

    def hold_requests(self, seconds):
        """Let this time pass without a request, with or without a turn of the recovery budget."""
        actions = []
        with (
            patch.object(self.node.budget, "request", actions.append),
            patch("roamcast.node.layers.durable.scheduler.MAX_BUDGET_WAIT", 2 * seconds),
        ):
            self.node.run(seconds)
        for action in actions:
            self.node.budget.request(action)

    def finish(self, lose_every=None):
        """Answer until the requests end, and return their number."""
        for number in range(1, 4 * self.parts + 4):
            if not self.exchange(is_lost=lose_every is not None and number % lose_every == 0):
                return number - 1
        pytest.fail("the requests do not end")


def count_parts(own):
    """Return the number of requests that bring these filters, including the first one, which has none."""
    own.issue(START)
    version = 0
    count = 1
    while version < own.announcement.version:
        version = changes_message(own.announcement, version, START).version
        count += 1
    return count


def uploaded(request):
    """Return the filters that a request brings, and None for each that it removes."""
    if not request.filters:
        return []
    message = wire.decode_message(request.filters)
    return [change.filter for change in changes_of(message, message.issued)]


def test_a_lost_reply_costs_at_most_one_request_and_does_not_restart_the_upload():
    pair = Pair()
    assert pair.parts > 3
    assert pair.finish(lose_every=2) <= 2 * pair.parts - 1
    assert pair.node.output == Pair.OUTPUT


def test_an_upload_ends_although_the_publisher_has_restarted_since_its_last_heartbeat():
    pair = Pair()
    pair.node.hear(heartbeat(3))
    pair.publisher.boot(epoch=2)
    assert pair.finish() == pair.parts
    assert pair.node.output == Pair.OUTPUT


def test_a_heartbeat_that_shows_a_restart_does_not_end_the_upload():
    pair = Pair()
    pair.exchange()
    pair.exchange()
    pair.publisher.boot(epoch=2)
    pair.node.hear(heartbeat(0, epoch=2, previous=(1, 3)))
    assert pair.finish() == pair.parts
    assert pair.node.output == Pair.OUTPUT


@pytest.mark.parametrize(("shown_by", "reasons"), [("heartbeat", []), ("event", ["congestion"])])
def test_a_publisher_that_answers_a_slow_upload_causes_no_timeout(shown_by, reasons):
    pair = Pair()
    node = pair.node
    if shown_by == "event":
        node.subscriber.offer(wire.decode_message(pair.publisher.publish([KINDS[0]])), None)
    else:
        node.hear(heartbeat(3))
    began = node.time
    for _ in range(pair.parts - 1):
        assert pair.exchange()
        pair.hold_requests(1.2 * MAX_WAIT / (pair.parts - 1))
    assert node.time - began > MAX_WAIT
    pair.finish()
    assert [line.split()[0] for line in node.output if "between" in line] == reasons
    assert len(node.output) - len(reasons) == 2 + (shown_by == "event")


@pytest.mark.extended
def test_as_many_filters_as_a_client_may_have_arrive_despite_lost_replies_and_a_restart_midway():
    pair = Pair(len(KINDS))
    assert pair.parts > 20
    for number in range(pair.parts):
        assert pair.exchange(is_lost=number % 2 == 0)
    assert not pair.node.output
    pair.publisher.boot(epoch=2)
    pair.publisher.publish(["other", KINDS[500]])
    pair.finish(lose_every=3)
    assert pair.node.output == [*Pair.OUTPUT, "2.2"]
    assert max(len(request.filters) for request in pair.node.requests) <= MAX_CHANGE_BYTES + 50


def test_a_subscriber_with_many_filters_fetches_only_matching_events():
    pair = Pair()
    pair.publisher.publish(KINDS[198:250], wait=0.01)
    pair.finish()
    assert [Entry(*entry).sequence for reply in pair.replies for entry in reply.entries] == [1, 3, 4, 5]


@pytest.mark.parametrize("change", ["none", "added", "removed"])
def test_a_later_request_carries_only_the_changed_filter(change):
    pair = Pair()
    pair.finish()
    if change == "added":
        pair.subscriber.subscribe(filter_for(KINDS[300]), START - 10)
    elif change == "removed":
        pair.subscriber.unsubscribe(filter_for(KINDS[1]))
    pair.publisher.publish([KINDS[1], KINDS[300]])
    pair.node.hear(heartbeat(5))
    assert pair.finish() == (1 if change == "none" else 2)
    assert (
        uploaded(pair.node.requests[-1]) == {"none": [], "added": [filter_for(KINDS[300])], "removed": [None]}[change]
    )
    assert pair.node.output[2:] == {"none": ["1.4"], "added": ["1.4", "1.5"], "removed": []}[change]


def test_filters_that_change_during_the_upload_arrive_as_they_are_at_its_end():
    pair = Pair()
    pair.exchange()
    pair.exchange(is_lost=True)
    for kind in KINDS[:100]:
        pair.subscriber.unsubscribe(filter_for(kind))
    pair.subscriber.subscribe(filter_for("other"), START - 10)
    pair.finish()
    assert pair.node.output == ["1.2", "1.3"]


@pytest.mark.parametrize("text", ["n exists", "n > 1 and n <= 2.5", "kind prefix 'a/'", "room in [1, 2, 'hall']"])
def test_each_kind_of_filter_arrives_unchanged(text):
    assert uploaded(log_request(5, PUBLISHER, own_filters(5, parse(text)))) == [parse(text)]


def test_a_filter_that_exceeds_the_bytes_of_a_request_travels_alone():
    pair = Pair()
    pair.finish()
    kinds = ["".join(KINDS[start : start + 30]) for start in (300, 400, 500, 600)]
    pair.subscriber.subscribe(parse(f"kind in {kinds}"), START - 10)
    pair.publisher.publish(kinds[:1])
    pair.node.hear(heartbeat(4))
    pair.finish()
    assert max(len(request.filters) for request in pair.node.requests) > MAX_CHANGE_BYTES
    assert pair.node.output == [*Pair.OUTPUT, "1.4"]


@pytest.mark.parametrize("fault", ["message", "changes", "other subscriber", "too many filters"])
def test_a_request_with_invalid_filters_gets_no_events(fault):
    publisher = LonePublisher()
    publisher.publish("a")
    own = own_filters(5, filter_for("a"))
    changes = changes_message(own.announcement, 0, 0.0)
    if fault == "too many filters":
        own.announcement.slots = {len(KINDS): own.announcement.slots[0]._replace(slot=len(KINDS))}
    data = {
        "message": b"\xff",
        "changes": wire.encode_message(changes._replace(changes=b"\xff")),
        "other subscriber": wire.encode_message(changes._replace(host=6)),
        "too many filters": wire.encode_message(changes_message(own.announcement, 0, 0.0)),
    }[fault]
    reply = publisher.answer(log_request(5, PUBLISHER, own)._replace(filters=data))
    assert (reply.lacks_after, reply.entries) == (0, ())


def test_a_filter_that_returns_before_the_next_version_is_announced_with_its_new_start():
    first, second = filter_for("a"), filter_for("b")
    own = own_filters(5, first, start=100.0, now=100.0)
    own.add(second, 150.0)
    assert (own.first_start(), own.remove(first), own.first_start()) == (100.0, 100.0, 150.0)
    own.add(first, 170.07)
    own.issue(200.0)
    message = changes_message(own.announcement, 1, 200.5)
    assert (message.issued, message.clock) == (2000, 200_500)
    assert {change.filter: change.start for change in changes_of(message, 2000)} == {first: 1700, second: 1500}
