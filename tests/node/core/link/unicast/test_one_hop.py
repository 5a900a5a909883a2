"""Messages of any length to radio neighbors, over the real source router and relay."""

import pytest

from roamcast.node import wire
from roamcast.node.core.link.unicast.fragments import MAX_FRAGMENTS
from roamcast.node.core.link.unicast.one_hop import OneHopTransport
from roamcast.node.core.link.unicast.relay import Relay
from roamcast.node.core.link.unicast.source_route import SourceRouter
from roamcast.node.types import SendFailure
from tests.node.support.lossy_air import Air, Host, event, event_of_size

SHORT = wire.StrategyEvent(b"", 0, event(0))
LONG = wire.StrategyEvent(b"", 0, event(0, bytes(2000)))


class Station(Host):
    def __init__(self, air, node):
        super().__init__(air, node)
        self.inbox = []
        relay = Relay(self, self.neighbors, self.monitor)
        self.router = router = SourceRouter(self, relay, self)
        relay.set_handlers(router.relay_handlers)
        self.handlers |= relay.hop_handlers | {type(SHORT): lambda _, message: self.inbox.append((None, message))}
        self.transport = OneHopTransport(self, self.neighbors, router, self)
        self.neighbors.start()

    def routed_message(self, route, message):
        self.inbox.append((route, message))


def cell(count):
    air = Air()
    stations = [Station(air, node) for node in range(1, count + 1)]
    air.run(2)
    return air, *stations


@pytest.mark.parametrize(
    ("message", "retransmit", "route"), [(SHORT, False, None), (SHORT, True, (1, 2)), (LONG, False, (1, 2))]
)
def test_a_unicast_is_source_routed_if_it_is_long_or_needs_retransmission(message, retransmit, route):
    air, sender, receiver = cell(2)
    assert sender.transport.unicast(2, message, retransmit)
    assert not sender.transport.unicast(3, message, retransmit)
    air.run(2.05)
    assert (receiver.inbox, sender.drops) == ([(route, message)], {"not_relayed": 1})


@pytest.mark.parametrize("count", [1, 2, 3])
def test_a_long_broadcast_goes_to_each_neighbor(count):
    air, sender, *receivers = cell(count)
    assert sender.transport.broadcast(SHORT)
    assert sender.transport.broadcast(LONG) == bool(receivers)
    air.run(2.05)
    for receiver in receivers:
        assert receiver.inbox == [(None, SHORT), ((1, receiver.local.node), LONG)]


def test_a_queue_of_4096_fragments_refuses_further_messages():
    _, sender, _ = cell(2)
    large = event_of_size(128 * 1128)
    assert all(sender.transport.unicast(2, large, True) for _ in range(32))
    assert not sender.transport.unicast(2, SHORT, True)
    assert [record["name"] for record in sender.recorded("limit_reached")] == ["source_route_queue"]
    assert sender.drops == {"not_relayed": 1}


def of_kind(kind, size):
    return SHORT._replace(event=event(0, bytes(size))._replace(attributes={"kind": kind}))


def test_small_events_pass_between_the_fragments_of_pictures():
    air, sender, receiver = cell(2)
    picture, thumbnail, status = of_kind("picture", 30_000), of_kind("thumbnail", 3000), of_kind("status", 10)
    sender.transport.unicast(2, picture, True)
    air.run(2.02)
    for message in (thumbnail, status):
        sender.transport.unicast(2, message, True)
    air.run(3)
    assert [message for _, message in receiver.inbox] == [status, thumbnail, picture]


def test_at_most_four_messages_are_interleaved():
    air, sender, receiver = cell(2)
    for source in range(8):
        sender.transport.unicast(2, SHORT._replace(event=event(0, bytes(4000), source)), True)
    incomplete = []
    air.run(3, stop=lambda: incomplete.append(len(receiver.router._fragmenter._waiting)))
    assert (max(incomplete), len(receiver.inbox)) == (4, 8)


def test_a_full_queue_drops_a_message_of_the_longest_flow(monkeypatch):
    monkeypatch.setattr("roamcast.node.core.link.unicast.source_route.MAX_PACED_FRAGMENTS", 6)
    air, sender, receiver = cell(2)
    older, newer, status = of_kind("picture", 3000), of_kind("picture", 3001), of_kind("status", 10)
    assert all(sender.transport.unicast(2, message, True) for message in (older, newer, status))
    air.run(3)
    assert [message for _, message in receiver.inbox] == [status, newer]
    assert sender.drops == {"not_relayed": 1}


def test_an_unacknowledged_broadcast_leaves_in_bursts_of_sixteen_fragments():
    air, sender, receiver = cell(2)
    receiver.handlers[wire.BroadcastFragment] = receiver.transport.fragment_received
    message = SHORT._replace(event=event_of_size(16 * 1100))
    assert sender.transport.broadcast_once(message)
    air.run(2.25)
    assert [t for t, _, (first, *_) in sender.sent if type(first) is wire.BroadcastFragment] == [2] * 16 + [2.2]
    assert receiver.inbox == [((1, 2), message)]


def test_the_limit_counts_only_the_fragments_that_still_wait(monkeypatch):
    monkeypatch.setattr("roamcast.node.core.link.unicast.one_hop.MAX_WAITING_FRAGMENTS", 17)
    air, sender = cell(1)
    messages = [SHORT._replace(event=event_of_size(count * 1100 - 100)) for count in (17, 17, 16)]
    for _ in range(3):
        assert list(map(sender.transport.broadcast_once, messages)) == [True, False, True]
        air.run(air.time + 0.5)
    assert [record["name"] for record in sender.recorded("limit_reached")] == ["broadcast_queue"]


def test_invalid_foreign_and_abandoned_fragments_are_counted():
    _, station = cell(1)
    fragments = [(0, 1, 1, b""), (0, 0, 1, wire.encode_message(event(0))), *((n, 0, 2, b"") for n in range(129))]
    for fields in fragments:
        station.transport.fragment_received(station.local, wire.BroadcastFragment(*fields))
    assert station.drops == {"field": 1, "misplaced": 1, "incomplete": 1}


@pytest.mark.parametrize("message", [SHORT, LONG], ids=["short", "long"])
def test_routed_messages_of_two_sources_cross_a_relay_and_a_failed_hop_is_counted(message):
    air, *senders, _, receiver = cell(4)
    for sender in senders:
        sender.router.send((sender.local.node, 3, 4), message)
        sender.router.send((sender.local.node, 9), message)
    air.run(2.1)
    assert dict(receiver.inbox) == {(1, 3, 4): message, (2, 3, 4): message}
    assert senders[0].drops == {"not_relayed": 1}


def test_a_short_unacknowledged_broadcast_is_one_datagram():
    air, sender, receiver = cell(2)
    assert sender.transport.broadcast_once(SHORT)
    air.run(2.01)
    assert receiver.inbox == [(None, SHORT)]


@pytest.mark.parametrize("hops", [1, 2, 30, 63])
def test_the_longest_fragments_fit_a_datagram_on_any_route(hops):
    _, station = cell(1)
    station.router._fragmenter._number = 2**32 - 2
    route = tuple(range(2**32 - 1 - hops, 2**32))
    fragments = station.router._split(route, event(0, bytes(262_144)))
    assert len(fragments) <= MAX_FRAGMENTS
    marker_bytes = wire.encoded_size(wire.Addressed(2**32 - 1, False))
    assert max(wire.encoded_size(wire.Relay(2**32 - 1, one)) for one in fragments) + marker_bytes <= wire.MAX_BODY


def test_a_reroutable_message_crosses_a_link_that_is_not_up_yet():
    air = Air()
    sender, receiver = Station(air, 1), Station(air, 2)
    assert sender.transport.unicast(2, SHORT, True, pytest.fail)
    air.run(0.2)
    assert receiver.inbox == [((1, 2), SHORT)]


def test_one_timeout_hands_back_all_reroutable_messages_for_a_node_that_has_left():
    air, sender = cell(1)
    failures = []
    for _ in range(3):
        sender.transport.unicast(2, SHORT, True, failures.append)
    air.run(2.06)
    assert failures == [SendFailure.NO_ACK] * 3
    assert sum(type(first) is wire.Relay for _, _, (first, *_) in sender.sent) == 1


def test_a_reroutable_message_that_waits_for_a_second_is_handed_back():
    air, sender, receiver = cell(2)
    failures = []
    for _ in range(20):
        sender.transport.unicast(2, of_kind("picture", 100_000), True, failures.append)
    assert not sender.router.has_backlog()
    air.run(2.2)
    assert sender.router.has_backlog()
    air.run(5)
    assert set(failures) == {SendFailure.QUEUE_FULL}
    assert len(failures) == 20 - len(receiver.inbox)


@pytest.mark.parametrize("kind", ["picture", "status"])
def test_a_reroutable_message_that_a_full_queue_drops_is_handed_back(kind, monkeypatch):
    monkeypatch.setattr("roamcast.node.core.link.unicast.source_route.MAX_PACED_FRAGMENTS", 3)
    air, sender, receiver = cell(2)
    failures = []
    for message in (of_kind("picture", 3000), of_kind(kind, 10)):
        sender.transport.unicast(2, message, True, failures.append)
    air.run(3)
    assert (failures, len(receiver.inbox)) == ([SendFailure.QUEUE_FULL], 1)


def with_stranger():
    """Return the air, a station, and a second one that it has heard but that is no neighbor yet."""
    air = Air()
    sender, receiver = Station(air, 1), Station(air, 2)
    sender.neighbors.heard(receiver.local, 0)
    return air, sender, receiver


@pytest.mark.parametrize(
    ("message", "retransmit", "on_failure", "has_feedback", "inbox"),
    [
        (SHORT, False, None, True, [(None, SHORT)]),
        (SHORT, True, None, True, [((1, 2), SHORT)]),
        (LONG, False, None, True, [((1, 2), LONG)]),
        (SHORT, False, pytest.fail, True, []),
        (SHORT, False, pytest.fail, False, [((1, 2), SHORT)]),
        (SHORT, True, pytest.fail, True, [((1, 2), SHORT)]),
        (LONG, False, pytest.fail, True, [((1, 2), LONG)]),
    ],
)
def test_a_node_that_was_heard_gets_a_message_in_the_cheapest_way_that_keeps_the_promise(
    message, retransmit, on_failure, has_feedback, inbox
):
    air, sender, receiver = with_stranger()
    by_radio = []
    sender.try_unicast_with_feedback = lambda *call: has_feedback and not by_radio.append(call)
    assert sender.transport.send(2, message, retransmit, on_failure)
    air.run(0.05)
    assert (receiver.inbox, by_radio) == (inbox, [] if inbox else [(2, message, on_failure)])


def test_a_message_for_a_node_that_was_never_heard_fails_after_the_call():
    air, sender, _ = with_stranger()
    failures = []
    assert (sender.transport.send(9, SHORT, True, failures.append), failures) == (False, [])
    air.run(0.001)
    assert (failures, sender.drops, sender.sent) == ([SendFailure.NO_ACK], {"not_relayed": 1}, [])


def test_both_ends_know_that_a_long_unicast_is_under_way():
    air, sender, receiver = cell(2)
    sender.transport.send(2, LONG, False, None)
    assert [sender.transport.is_sending(node) for node in (2, 3)] == [True, False]
    air.run(2.05)
    assert not sender.transport.is_sending(2)
    assert sender.transport.last_fragment_at < 0 < 2 < receiver.transport.last_fragment_at < 2.01


@pytest.mark.parametrize("message", [wire.StrategyControl("Ping", b"\x80"), wire.HostFilters(7, 1, 0, 1, 0, b"")])
def test_the_control_messages_of_a_strategy_may_be_broadcast_in_fragments_too(message):
    _, station, sender = with_stranger()
    station.transport.fragment_received(sender.local, wire.BroadcastFragment(0, 0, 1, wire.encode_message(message)))
    assert station.inbox == [((2, 1), message)]
