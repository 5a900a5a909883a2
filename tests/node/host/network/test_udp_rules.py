"""The addresses and records of the UDP transport. The peers are sockets on other loopback addresses."""

import errno
import itertools
import select
import socket
from contextlib import ExitStack, closing
from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.host.network import udp
from roamcast.node.host.network.interface import Connection
from roamcast.node.host.settings import Settings
from roamcast.node.types import Peer
from tests.node.support.host.field_hosts import PATIENCE, own_port

CLOCK = SimpleNamespace(tick=lambda: 0.0)


def datagram(node, counter=1):
    return wire.encode(Peer(node, 7), counter, (wire.RelayAck(0),))


class Host:
    """A transport with its receiver."""

    def __init__(self, resources):
        settings = Settings(1, "lo", broadcast="127.255.255.255", port=own_port())
        self.transport = resources.enter_context(closing(udp.UdpTransport(settings)))
        self.records = []
        self.transport.record = lambda kind, **fields: self.records.append((kind, *fields.values()))
        self.established = set()
        self.is_established = self.established.__contains__

    def datagram_received(self, data, signal, source):
        return self._handle()

    def hear(self, address, node, counter=1, handle=lambda: True):
        """Receive a datagram from a loopback address, and call `handle` as the broker."""
        self.arrive(address, node, counter, handle)
        self.transport.read(CLOCK, self)

    def arrive(self, address, node, counter=1, handle=lambda: True):
        """Like `hear`, but leave the datagram in the socket."""
        self._handle = handle
        with socket.socket(type=socket.SOCK_DGRAM) as peer:
            peer.bind((address, 0))
            peer.sendto(datagram(node, counter), ("127.0.0.1", self.transport.port))
        assert select.select([self.transport._socket], [], [], PATIENCE)[0]


@pytest.fixture
def host():
    with ExitStack() as resources:
        yield Host(resources)


@pytest.fixture
def unicasts(monkeypatch):
    """The address of each datagram, which is not sent."""
    addresses = []
    monkeypatch.setattr(udp.UdpTransport, "_send", lambda self, data, address: addresses.append(address))
    return addresses


def test_only_an_accepted_datagram_moves_a_node_but_a_challenge_reaches_any_sender(host, unicasts):
    def send():
        host.transport.unicast(5, datagram(1))

    send()
    host.hear("127.0.0.2", 5)
    host.hear("127.0.0.3", 5, handle=send)
    send()
    host.hear("127.0.0.4", 5)
    send()
    host.hear("127.0.0.1", 5)  # it would hear its own id from itself
    send()
    assert (unicasts, host.transport.unsent) == (["127.0.0.3", "127.0.0.2", "127.0.0.4"], 2)


def test_strangers_do_not_displace_the_address_of_an_established_peer(monkeypatch, request, unicasts):
    monkeypatch.setattr(udp, "MAX_ADDRESSES", 2)
    host = request.getfixturevalue("host")
    host.established.add(2)
    for node in range(2, 6):
        host.hear(f"127.0.0.{node}", node)
    for node in range(2, 6):
        host.transport.unicast(node, datagram(1))
    assert unicasts == ["127.0.0.2", "127.0.0.5"]


@pytest.mark.parametrize(("is_client", "counters"), [(False, []), (True, [4, 8])])
def test_only_a_roaming_client_samples_its_unicasts(host, unicasts, is_client, counters):
    host.transport.is_client = is_client
    host.hear("127.0.0.2", 5, 1)
    for counter in range(1, 10):
        host.transport.unicast(5, datagram(1, counter))
    assert host.records == [("datagram_sent", counter) for counter in counters]


def test_sender_and_receiver_record_the_same_datagrams_to_align_their_clocks(host, unicasts):
    for counter in (udp.SAMPLE - 1, udp.SAMPLE, 2 * udp.SAMPLE):
        host.transport.broadcast(datagram(1, counter))
        host.hear("127.0.0.2", 5, counter)
    host.hear("127.0.0.2", 5, 3 * udp.SAMPLE, handle=lambda: False)
    assert host.records == [
        record
        for counter in (udp.SAMPLE, 2 * udp.SAMPLE)
        for record in (("datagram_sent", counter), ("datagram_heard", 5, 7, counter))
    ]


def test_each_change_of_the_interface_is_recorded_once_and_the_last_address_stays(host, monkeypatch, capsys):
    up = host.transport.state
    moved = up._replace(address="127.0.0.9")
    for state in (up._replace(up=False), up, moved, up._replace(address=None), None):
        monkeypatch.setattr(udp, "interface_state", lambda *arguments, state=state: state)
        for _ in range(2):
            host.transport.refresh(CLOCK.tick)
        host.records[-1] = (*host.records[-1][2:], host.transport.address)
    assert host.records == [
        ("down", "127.0.0.1", "127.0.0.1"),
        ("up", "127.0.0.1", "127.0.0.1"),
        ("up", "127.0.0.9", "127.0.0.9"),
        ("down", None, "127.0.0.9"),
        ("gone", None, "127.0.0.9"),
    ]
    said = "is down", "is up again", "now has the address", "has no IPv4 address", "has vanished"
    assert all(text in line for text, line in zip(said, capsys.readouterr().err.splitlines(), strict=True))


def test_the_mac_covers_the_address_and_both_ports():
    assert udp.source("10.0.0.7", 0x1234, 0x5678) == bytes.fromhex("0a000007 1234 5678")
    assert udp.source("fe80::7%wlan0", 1, 2) == bytes.fromhex("fe80" + "00" * 13 + "07 0001 0002")


def test_the_diagnosis_learns_of_unanswered_and_forbidden_broadcasts_and_of_accepted_senders(host, monkeypatch):
    def broadcast(error=None):
        monkeypatch.setattr(transport, "_send", lambda datagram, address: error)
        transport.broadcast(datagram(1))
        return transport.first_unanswered, transport.is_broadcast_forbidden

    transport = host.transport
    accepted = []
    transport.on_accepted = lambda *sender: accepted.append(sender)
    assert [broadcast(), broadcast()] == [(1, False), (1, False)]
    host.hear("127.0.0.2", 5)
    host.hear("127.0.0.3", 6, handle=lambda: False)
    assert [broadcast(errno.EPERM), broadcast(errno.ENETDOWN), broadcast()] == [(0, True), (0, False), (3, False)]
    assert accepted == [(5, "127.0.0.2")]


def test_a_roaming_client_is_told_of_each_new_connection_once(host, monkeypatch):
    first = Connection(1, "127.0.0.1", 4, b"a")
    current = first
    monkeypatch.setattr(udp, "connection", lambda name, family: current)
    reported = []
    host.transport.watch_connection(lambda: reported.append(current))
    roamed = first._replace(cell=b"b")
    for current in (first, None, first, first, roamed, roamed):  # noqa: B007
        host.transport.refresh(CLOCK.tick)
    assert reported == [first, roamed]


def test_the_datagrams_of_the_old_cell_reach_a_roaming_client_before_it_is_told_of_the_new_one(host, monkeypatch):
    current = Connection(1, "127.0.0.1", 4, b"a")
    monkeypatch.setattr(udp, "connection", lambda name, family: current)
    seconds = itertools.count()  # each datagram uses up a time slice
    callbacks = SimpleNamespace(watch=lambda *_: None, unwatch=lambda fd: None)
    clock = SimpleNamespace(tick=lambda: next(seconds), callbacks=callbacks)
    inputs = []
    host.transport.listen(clock, host)
    host.transport.watch_connection(lambda: inputs.append("link up"))
    for cell in (b"b", b"c"):
        for counter in range(3):
            host.arrive("127.0.0.2", 5, counter, handle=lambda: inputs.append("datagram"))
        current = current._replace(cell=cell)
        host.transport.refresh(clock.tick)
    assert inputs == 2 * ["datagram", "datagram", "datagram", "link up"]


def test_a_replugged_interface_gets_a_new_socket_that_the_node_reads(host, monkeypatch):
    watched = {}
    callbacks = SimpleNamespace(watch=lambda fd, *_: watched.setdefault(fd), unwatch=watched.pop)
    transport = host.transport
    transport.listen(SimpleNamespace(callbacks=callbacks), host)
    old, new = transport._socket, socket.socket(type=socket.SOCK_DGRAM)
    replugged = transport.state._replace(number=77, address="127.0.0.9")
    monkeypatch.setattr(transport, "_open", lambda: new)
    monkeypatch.setattr(udp, "interface_state", lambda *arguments: replugged)
    transport.refresh(CLOCK.tick)
    assert (old.fileno(), list(watched), transport.address) == (-1, [new.fileno()], "127.0.0.9")


@pytest.mark.parametrize("is_managed", [False, True])
def test_a_radio_records_its_cell_and_the_signals_by_node_unless_an_access_point_relays(host, monkeypatch, is_managed):
    for node in (5, 6):
        host.hear(f"127.0.0.{node}", node)
    monkeypatch.setattr(udp.nl80211, "cell", lambda number: SimpleNamespace(bssid="02:ab"))
    monkeypatch.setattr(udp, "is_managed", lambda name: is_managed)
    monitor = SimpleNamespace(sample=lambda number, addresses, max_idle: dict(zip(addresses, (-50, -70))))
    host.transport._record_radio(monitor, CLOCK.tick)
    signals = [] if is_managed else [{"peer": 5, "signal": -50}, {"peer": 6, "signal": -70}]
    assert host.records == [("wifi_state", "lo", "02:ab", signals)]
