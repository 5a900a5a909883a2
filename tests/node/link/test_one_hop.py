"""Messages of any length to radio neighbors, over the real source router and relay."""

import pytest

from roamcast.node import wire
from roamcast.node.link.one_hop import OneHopTransport
from roamcast.node.link.relay import Relay
from roamcast.node.link.source_route import SourceRouter
from tests.node.support.lossy_air import Air, Host, event

SHORT = wire.StrategyEvent(b"", 0, event(0))
LONG = wire.StrategyEvent(b"", 0, event(0, bytes(2000)))


class Station(Host):
    def __init__(self, air, node):
        super().__init__(air, node)
        self.inbox = []
        relay = Relay(self, self.neighbors, self.monitor)
        router = SourceRouter(self, relay, self)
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


def test_a_full_queue_refuses_a_message(monkeypatch):
    monkeypatch.setattr("roamcast.node.link.source_route.MAX_PACED_FRAGMENTS", 3)
    _, sender, _ = cell(2)
    assert [sender.transport.unicast(2, message, True) for message in (LONG, SHORT)] == [True, False]
    assert [record["name"] for record in sender.recorded("limit_reached")] == ["source_route_queue"]
