"""A device's filters and publications, over one channel after another."""

import pytest

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.roaming.keepalive import state_digest
from roamcast.node.core.roaming.uplink import FRAMING_BYTES, Uplink
from roamcast.node.filters import parse
from roamcast.node.types import LinkId
from roamcast.node.wire.events import BufferedEvent
from roamcast.node.wire.options import EventOptions
from tests.node.support.roaming_peers import IdealChannels, event

RETRY = 5.0  # s between two requests for denied filters
A, B, C, D = FILTERS = [parse(f"{name} = 1") for name in "abcd"]


class Host(IdealChannels):
    """An uplink with its device. `denials` has the filters of which the client has been notified."""

    def __init__(self, *filters):
        super().__init__()
        self.uplink = Uplink(self, self, self)
        self.denials = []
        self.link = LinkId(0, 1, 0)
        for one in filters:
            self.uplink.subscribe("app", one)

    def denied(self, keys):
        self.denials += [one for _, one in self.uplink.denied(keys)]

    def move(self):
        self.uplink.close()
        self.link = self.link._replace(link_token=self.link.link_token + 1)
        self.open(self.link, self.uplink)
        self.uplink.open(self.link, served_at=0.0)

    def wanted(self, after=0.0):
        """Wait, and return the filters that have been requested since the last call."""
        self.run(after)
        self.uplink.retry()
        return [one for _, message in self.take(wire.Want) for one in message.filters]


@pytest.mark.parametrize("limit", ["FILTERS_PER_CLIENT", "CLIENT_FILTERS"])
def test_each_broker_is_asked_for_as_many_filters_and_the_rest_are_denied(monkeypatch, limit):
    two_filters = capacity.FilterLimit(100, 100, 2 * (len(A.key) + FRAMING_BYTES))
    monkeypatch.setattr(capacity, limit, 2 if limit == "FILTERS_PER_CLIENT" else two_filters)
    host = Host(*FILTERS)
    for moves in (1, 2, 3):
        host.move()
        assert (host.wanted(), host.uplink.requested) == ([A, B], 2)
        assert host.denials == [C, D] * moves
    for withdrawn, next_one in ((A, C), (B, D)):
        host.uplink.unsubscribe("app", withdrawn.hash)
        assert host.take_one(wire.Unwant) == wire.Unwant((withdrawn.hash,))
        assert host.wanted(after=RETRY) == [next_one]


def test_a_denied_filter_is_requested_again_at_each_interval_and_reported_once():
    host = Host(A, B)
    for _ in range(2):
        host.move()
        host.wanted(after=60)
        for _ in range(2):
            host.denied([B.hash])
            assert host.wanted(after=RETRY - 0.25) == []
            assert host.wanted(after=0.25) == [B]
    assert host.denials == [B, B]


def test_denied_filters_take_turns(monkeypatch):
    monkeypatch.setattr("roamcast.node.core.roaming.uplink.batches", lambda filters: ((one,) for one in filters))
    host = Host(A, B)
    host.move()
    host.wanted()
    for expected in (A, B, A, B):
        host.denied([A.hash, B.hash])
        assert host.wanted(after=RETRY) == [expected]


@pytest.mark.parametrize("unsubscribes", [False, True])
def test_each_new_subscription_to_a_denied_filter_asks_the_broker_and_hears_of_its_denial(unsubscribes):
    host = Host()
    host.move()
    for _ in range(3):
        host.uplink.subscribe("app", A)
        assert host.wanted() == [A]
        host.denied([A.hash])
        if unsubscribes:
            host.uplink.unsubscribe("app", A.hash)
            assert not host.wanted(after=RETRY) + host.take(wire.Unwant)
    assert host.denials == [A] * 3


def test_each_broker_gets_a_digest_only_of_acknowledged_filters_and_publications_only_after_ready():
    host = Host(A)
    uplink = host.uplink
    for sequence in (1, 2):
        host.move()
        uplink.publish(event(sequence, attributes={}))
        assert uplink.digest() == b""
        host.acknowledge(host.link)
        assert uplink.digest() == state_digest([A.hash], False)
        assert not host.take(wire.Publish)
        uplink.serve()
        assert [message.event.sequence for _, message in host.take(wire.Publish)] == list(range(1, sequence + 1))
        assert uplink.digest() == state_digest([A.hash], True)
    host.acknowledge(host.link)
    assert uplink.unsent == 0
    uplink.close()
    host.sent.clear()
    uplink.subscribe("app", B)
    assert (host.sent, uplink.digest()) == ([], b"")


def test_each_subscription_beyond_the_limit_is_denied_after_its_request_has_returned(monkeypatch):
    monkeypatch.setattr(capacity, "FILTERS_PER_CLIENT", 1)
    host = Host(A)
    host.move()
    for excess in (B, C):
        host.uplink.subscribe("app", excess)
        assert not host.denials
        host.run(0)
        assert host.denials.pop() == excess


def test_own_events_are_delivered_locally_and_of_the_duplicates_only_stored_events():
    host = Host(A)
    delivered = []
    host.deliver = lambda client, one, published_at, late: delivered.append((one.sequence, published_at, late))
    plain = event(1, attributes={"a": 1})
    value = event(2, attributes={"a": 1}, options=EventOptions(retain="key").encode())
    host.uplink.publish(plain)
    arrivals = [(plain, None), (plain, 90.0), (value, 80.0), (value, 80.0)]
    assert [host.uplink.receive(BufferedEvent(*one), late=True) for one in arrivals] == [False, False, True, False]
    assert delivered == [(1, None, False), (1, 90.0, True), (2, 80.0, True), (2, 80.0, True)]
