"""The transport of the fixed tree, between two ports of the loopback interface."""

import select
from contextlib import closing
from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.host import DaemonError, daemon
from roamcast.node.host.settings import Settings
from roamcast.node.types import Peer
from tests.node.support.host.field_hosts import PATIENCE, own_port


def open_transport(**settings):
    return daemon.open_transport(Settings(1, "lo", port=own_port(), config=NodeConfig(tree="fixed"), **settings))


def test_a_unicast_reaches_another_port_with_its_source_and_a_node_does_not_hear_itself():
    datagram = wire.encode(Peer(1, 7), 32, (wire.RelayAck(0),))
    heard, records = [], []
    broker = SimpleNamespace(datagram_received=lambda *arguments: heard.append(arguments))
    with closing(open_transport()) as sender, closing(open_transport()) as receiver:
        sender.record = lambda kind, **fields: records.append((kind, fields))
        for transport in (receiver, sender):
            transport.unicast(receiver.source(), datagram)
        while not heard:
            assert select.select([receiver._socket], [], [], PATIENCE)[0]
            receiver.read(SimpleNamespace(tick=lambda: 0.0), broker)
    assert heard == [(datagram, None, bytes([127, 0, 0, 1]) + sender.port.to_bytes(2))]
    assert records == [("datagram_sent", {"counter": 32})]


@pytest.mark.parametrize("settings", [{"family": "ipv6"}, {"more_interfaces": ("eth0",)}])
def test_the_fixed_tree_needs_one_interface_with_ipv4(settings):
    with pytest.raises(DaemonError, match='tree "fixed"'):
        open_transport(**settings)
