"""The UDP transport: its receive queue, time slices and broadcast address."""

import itertools
import json
import select
import socket
import time
from contextlib import closing
from types import SimpleNamespace

import pytest
import trio

from roamcast.node.host.environment import HostEnvironment
from roamcast.node.host.network.udp import TIME_SLICE, UdpTransport
from roamcast.node.host.recording.record_kinds import is_host_record
from roamcast.node.host.settings import Settings
from tests.node.support.host.field_hosts import (
    PATIENCE,
    own_port,
)


@pytest.fixture
def radio():
    with closing(UdpTransport(Settings(1, "lo", broadcast="127.255.255.255", port=own_port()))) as opened:
        yield opened


def send(radio: UdpTransport, count: int) -> None:
    for number in range(count):
        radio._socket.sendto(bytes([number]), ("127.0.0.1", radio._socket.getsockname()[1]))


def test_slow_datagrams_and_slow_timers_do_not_starve_each_other(radio):
    kinds = []

    async def run() -> None:
        port = HostEnvironment(Settings(1), radio, 1)

        def handle(kind: str) -> None:
            kinds.append(kind)
            time.sleep(1.1 * TIME_SLICE)
            port.tick()
            if kinds.count("datagram") == 20:
                port.callbacks.close()
            elif kind == "timer":
                port.call_later(0.0, lambda: handle("timer"))

        send(radio, 20)
        port.call_later(0.0, lambda: handle("timer"))
        with trio.fail_after(PATIENCE):
            await port.run(SimpleNamespace(datagram_received=lambda *_: handle("datagram")))

    trio.run(run)
    assert kinds.count("datagram") == 20
    assert max(len(list(same)) for _, same in itertools.groupby(kinds)) <= 2


def test_a_full_queue_drops_the_newest_datagrams_and_records_that_once(radio, monkeypatch, tmp_path):
    monkeypatch.setattr("roamcast.node.host.network.udp.MAX_QUEUED", 3)
    monkeypatch.setattr("roamcast.node.host.network.udp.TIME_SLICE", PATIENCE)
    received = []
    path = tmp_path / "records"

    async def run() -> None:
        port = HostEnvironment(Settings(1, records=path), radio, 1)
        for _ in range(3):
            send(radio, 10)
            radio.read(port, SimpleNamespace(datagram_received=lambda datagram, *_: received.extend(datagram)))
        port.records.close()

    trio.run(run)
    record = json.loads(path.read_text())
    assert received == [0, 1, 2] * 3
    assert record["name"] == "receive_queue"
    assert is_host_record(record)


def test_echoes_of_own_broadcasts_are_ignored():
    radio = UdpTransport(Settings(1, "lo", broadcast="127.255.255.255", port=own_port()))
    try:
        for number in range(100):  # a burst within one turn, like the replies to a recovery request
            radio.broadcast(number.to_bytes(40))
        radio._socket.sendto(b"stranger", (radio.address, radio._socket.getsockname()[1]))
        broker = SimpleNamespace(is_established=lambda _: False, datagram_received=lambda *_: False)
        while not radio.received and select.select([radio._socket], [], [], PATIENCE)[0]:
            radio.read(SimpleNamespace(tick=lambda: 0.0), broker)
    finally:
        radio.close()
    assert (radio.broadcasts_sent, radio.received) == (100, 1)


def receive_all(radio: UdpTransport) -> None:
    """Read the socket, as a broker that accepts every datagram."""
    broker = SimpleNamespace(is_established=lambda _: False, datagram_received=lambda *_: True)
    assert select.select([radio._socket], [], [], PATIENCE)[0]
    radio.read(SimpleNamespace(tick=lambda: 0.0), broker)


def test_an_echo_from_the_previous_address_is_ignored(radio):
    radio.broadcast(b"before the change")
    radio._adopt(radio.state._replace(address="127.0.0.2"))
    receive_all(radio)
    assert radio.received == 0


def test_no_unicast_goes_to_a_neighbors_address_that_has_become_the_own(radio):
    datagram = bytes(40)  # from node 0
    with socket.socket(type=socket.SOCK_DGRAM) as neighbor:
        neighbor.bind(("127.0.0.2", 0))
        neighbor.sendto(datagram, (radio.address, radio.port))
    receive_all(radio)
    radio._adopt(radio.state._replace(address="127.0.0.2"))
    radio.unicast(0, b"for the neighbor")
    assert radio.unsent == 1
    radio._adopt(radio.state)
    radio.unicast(0, b"for the neighbor")
    assert radio.unsent == 1


def test_the_default_broadcast_address_works_on_loopback_too():
    with closing(UdpTransport(Settings(node=1, interface="lo", port=own_port()))) as radio:
        radio.broadcast(b"hello")
        assert radio.broadcast_address == "255.255.255.255"
        assert select.select([radio._socket], [], [], 60)[0]


@pytest.mark.parametrize(
    ("address", "heard"),
    [
        *((address, False) for address in ("127.0.0.1", "127.0.0.255", "239.1.1.1")),  # a group that no node joins
        *((address, True) for address in ("127.255.255.255", "255.255.255.255", "224.0.0.1")),
    ],
)
def test_a_wrong_broadcast_address_gets_a_warning(capsys, address, heard):
    radio = UdpTransport(Settings(node=1, interface="lo", broadcast=address, port=0))
    radio.warn()
    radio.close()
    assert ("is not a broadcast address of lo" in capsys.readouterr().err) != heard
