"""What a node concludes from its transport's evidence, in virtual time. test_addressing.py has real networks."""

import socket
from types import SimpleNamespace

import trio

from roamcast.node.host.network import diagnosis, probes
from roamcast.node.host.network.diagnosis import InterfaceDiagnosis
from roamcast.node.host.network.interface import ALL_NODES, InterfaceState
from tests.support.trio_tests import trio_test


def diagnosed():
    """Return a transport's evidence, and a function that checks it. With IPv6, a node announces nothing."""
    state = InterfaceState(1, True, "fe80::1", ALL_NODES)
    transport = SimpleNamespace(
        interface="wlan0", port=7, state=state, is_broadcast_forbidden=False, first_unanswered=0
    )
    diagnosis = InterfaceDiagnosis(transport, 1)
    return transport, lambda: [problem.found for problem in diagnosis.check(has_neighbors=False)]


@trio_test(virtual_time=True)
async def test_a_firewall_shows_only_if_the_same_broadcast_is_unanswered_at_two_checks():
    transport, check = diagnosed()
    found = []
    for transport.first_unanswered in (0, 0, 3, 5, 5, 0):
        found.append(check())
    assert found == [[], [], [], [], ["this host drops incoming datagrams for UDP port 7 on wlan0"], []]
    transport.is_broadcast_forbidden = True
    assert check() == ["this host drops outgoing datagrams for UDP port 7 on wlan0"]
    transport.state = transport.state._replace(up=False)
    assert check() == []


@trio_test(virtual_time=True)
async def test_an_address_is_shared_only_if_its_id_changes_back_and_only_until_the_evidence_is_old():
    transport, check = diagnosed()
    for node, address in [(5, "a"), (5, "a"), (6, "b"), (6, "a"), (6, "a"), (5, "c")]:
        transport.on_accepted(node, address)
    assert check() == []
    for node in (5, 6):
        transport.on_accepted(node, "a")
        await trio.sleep(17)
        [found] = check()
        assert "node 5" in found
        assert "node 6" in found
    await trio.sleep(1)
    assert check() == []


class Announcements:
    """Stands for the socket. `sent` has the time of each announcement, its bytes and its destination."""

    def __init__(self):
        self.waiting = []
        self.sent = []

    def recv(self, size):
        if not self.waiting:
            raise BlockingIOError
        return self.waiting.pop(0)

    def sendto(self, datagram, destination):
        self.sent.append((trio.current_time(), datagram, destination))

    def close(self):
        pass


def announcement(node, address):
    return b"RCA1" + node.to_bytes(4) + socket.inet_aton(address)


@trio_test(virtual_time=True)
async def test_a_node_announces_while_it_is_alone_or_finds_fault_and_logs_each_problem_once(monkeypatch, capsys):
    def open_socket(self, interface):
        self._socket = air

    air = Announcements()
    monkeypatch.setattr(InterfaceDiagnosis, "_open", open_socket)
    monkeypatch.setattr(probes, "is_source_refused", lambda state, address: address == "10.9.0.6")
    transport, _ = diagnosed()
    transport.state = InterfaceState(3, True, "10.0.0.1", "255.255.255.255")
    reports = []
    async with trio.open_nursery() as nursery:
        nursery.start_soon(diagnosis.watch, [transport], 1, lambda: trio.current_time() > 7, reports.append)
        await trio.sleep(19.5)
        air.waiting = [announcement(5, "10.0.0.1"), announcement(6, "10.9.0.6"), announcement(7, "10.0.0.7"), b"RCA1"]
        await trio.sleep(2)
        air.waiting = [announcement(5, "10.0.0.5")]
        await trio.sleep(30)
        nursery.cancel_scope.cancel()
    assert air.sent == [(t, announcement(1, "10.0.0.1"), (ALL_NODES, 9, 0, 3)) for t in (0, 5, 20, 25, 30, 35)]
    names = [[problem.name for problem in reports[t]] for t in (19, 21, 22, 37, 38)]
    assert names == [[], ["rp_filter", "shared address"], ["rp_filter"], ["rp_filter"], []]
    refused, shared = capsys.readouterr().err.splitlines()
    assert "node 6, because it has no route to 10.9.0.6 on wlan0" in refused
    assert "this host and that of node 5 both have the address 10.0.0.1" in shared
