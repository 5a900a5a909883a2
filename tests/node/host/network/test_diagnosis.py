"""What a node concludes from its transport's evidence, in virtual time. test_addressing.py has real networks."""

from types import SimpleNamespace

import trio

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
