"""A gateway's choice among its interfaces. test_wired_networks.py has real ones."""

from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.host.network import gateway
from roamcast.node.host.settings import Settings
from roamcast.node.types import Peer
from tests.node.support.radio_world import RadioWorld


class Interface:
    """Stands in for a `UdpTransport`. `sent` has the destination of each datagram, and the datagram."""

    def __init__(self, settings, needs_address=True):
        self.address = settings.interface
        self.sent = []

    def source(self):
        return self.address.encode()

    def broadcast(self, datagram):
        self.unicast(None, datagram)

    def unicast(self, destination, datagram):
        self.sent.append((destination, datagram))

    def close(self):
        pass


@pytest.fixture
def transport(monkeypatch):
    monkeypatch.setattr(gateway, "UdpTransport", Interface)
    return gateway.GatewayTransport(Settings(1, "radio", more_interfaces=("cable",)))


def hear(transport, via, node, source=b"", handle=lambda source: True):
    broker = SimpleNamespace(datagram_received=lambda datagram, signal, source: handle(source))
    transport.dispatch(via, broker, wire.encode(Peer(node, 1), 1, (wire.RelayAck(0),)), None, source)


def test_a_unicast_takes_the_interface_of_the_latest_accepted_datagram_or_of_the_one_that_it_answers(transport):
    radio, cable = transport.transports
    transport.unicast(5, b"unknown")
    hear(transport, radio, 5)
    hear(transport, radio, 6)
    hear(transport, cable, 5, handle=lambda source: transport.unicast(5, b"challenge"))
    transport.unicast(5, b"before")
    hear(transport, cable, 5)
    for node in (5, 6):
        transport.unicast(node, b"after")
    transport.broadcast(b"both")
    cable.address = ""
    transport.broadcast(b"one")
    assert radio.sent == [(5, b"before"), (6, b"after"), (None, b"both"), (None, b"one")]
    assert cable.sent == [(5, b"challenge"), (5, b"after"), (None, b"both")]


@pytest.mark.parametrize(("keys", "expected"), [(None, [b"a", b"a", b"a", b"c"]), (object(), [b"a", b"b", b"b", b"c"])])
def test_without_a_key_a_second_address_is_hidden_because_it_would_look_like_a_duplicate_id(transport, keys, expected):
    radio, cable = transport.transports
    transport.keys = lambda: keys
    sources = []
    for via, source in [(radio, b"a"), (cable, b"b"), (cable, b"b"), (radio, b"c")]:
        hear(transport, via, 5, source, lambda source: sources.append(source) is None)
    assert sources == expected


def test_each_copy_has_a_mac_for_the_address_of_its_own_interface(transport):
    world = RadioWorld(2, secret="emulated")
    transport.keys = lambda: world.brokers[0].endpoint.keys
    hear(transport, transport.transports[1], 1)
    vars(world.envs[0]).update(broadcast=transport.broadcast, unicast=transport.unicast, source=transport.source)
    world.brokers[0].endpoint.broadcast(wire.RelayAck(0))
    world.brokers[0].endpoint.unicast(1, wire.RelayAck(0))
    for interface, count in zip(transport.transports, (1, 2), strict=True):
        errors = [world.brokers[1].endpoint.mac_error(datagram, interface.source()) for _, datagram in interface.sent]
        assert errors == [None] * count


def test_each_interface_keeps_records_but_only_the_first_samples_the_sent_datagrams(transport):
    transport.record = print
    assert [interface.record for interface in transport.transports] == [print, print]
    assert [getattr(interface, "samples_sent", True) for interface in transport.transports] == [True, False]
    assert transport.source() == b"radio"
