"""Threat model, row 2: under a flood of distinct values, a broker's memory stops growing."""

from functools import partial

import pytest

from roamcast.extensions.papers import wire
from roamcast.node.filters import parse
from roamcast.node.types import Peer
from tests.node.security.network import RECOVERY_TIME, SECRET, hello, scatter, warmed_up
from tests.node.support import memory
from tests.node.support.radio_world import send_on_link

BATCH = 2000  # messages
MAX_BATCHES = 20
PLATEAU = 25 * BATCH  # bytes; keeping even one integer per message takes more


def event(source, sequence):
    return wire.Event(source, 1, sequence, 0.0, 0, {"x": 0}, bytes(200))


def filters(number):
    return tuple(parse(f"y = {3 * number + offset}") for offset in range(3))


def assert_plateau_and_recovery(network, send):
    usage = [memory.in_use()]
    for batch in range(MAX_BATCHES):
        for number in range(1 + batch * BATCH, 1 + (batch + 1) * BATCH):
            send(number)
            if number % 20 == 0:
                network.run(0.1)
        usage.append(memory.in_use())
        if usage[-1] - usage[-2] < PLATEAU:
            break
    assert usage[-1] - usage[-2] < PLATEAU, [size - usage[0] for size in usage]
    assert usage[-1] - usage[0] < 64e6, [size - usage[0] for size in usage]
    network.run_workload(RECOVERY_TIME)
    assert not network.delivery_errors()


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize("secret", ["", SECRET], ids=["no key", "key holder"])
@pytest.mark.parametrize("sender", [lambda n: Peer(100 + n, 1), partial(Peer, 99)], ids=["ids", "epochs"])
def test_flood_from_fake_senders(sender, secret):
    network, attacker = warmed_up(2, secret=secret)
    assert_plateau_and_recovery(network, lambda n: attacker.send(sender(n), 1, 0, hello(1, 0)))
    assert attacker.accepted


HOP_FLOODS = {
    "unknown links": ({}, lambda n: wire.Data(((0, scatter(n), 0),), wire.Unsub(()))),
    "joins": ({}, lambda n: wire.Relay(scatter(n), wire.Join(n, None, (), (100 + n, 1, 0), (), 0))),
    "route requests": ({}, lambda n: wire.Rreq(None, n, 2, 0, (), (100 + n, 1), None)),
    "partial messages": ({}, lambda n: wire.Relay(n, wire.Routed((1, 0), wire.RoutedFragment(n, 0, 2, bytes(700))))),
    "partial floods": ({"tree": "none", "strategy": "flood"}, lambda n: wire.BroadcastFragment(n, 0, 2, bytes(700))),
    "flooded events": ({"tree": "none", "strategy": "flood"}, lambda n: wire.StrategyEvent(b"", 0, event(100 + n, 1))),
}
LINK_FLOODS = {
    "subscriptions": ({}, lambda n: wire.Sub(filters(n), None)),
    "leases": ({"strategy": "leased"}, lambda n: wire.Sub(filters(n), None)),
    "advertisements": ({"advertisements": "on"}, lambda n: wire.Adv(filters(n))),
    "endless snapshot": ({}, lambda n: wire.Snapshot(n - 1, False, filters(n))),
    "publishers": ({"recovery": "push"}, lambda n: event(100 + n, 1)),
    "event numbers": ({}, lambda n: event(9, scatter(n))),
    "repairs": ({"reconcile": "informed"}, lambda n: wire.Flush((1, 100 + n, n), ())),
    "recovery counters": (
        {"recovery": "combined"},
        lambda n: wire.Counters(((n.to_bytes(16), tuple((100 + n, epoch, 1) for epoch in range(1, 9))),)),
    ),
}


@pytest.mark.parametrize(("settings", "message"), HOP_FLOODS.values(), ids=HOP_FLOODS)
@pytest.mark.expensive
def test_flood_from_a_neighbor(settings, message):
    network, _ = warmed_up(2, **settings)
    assert_plateau_and_recovery(network, lambda n: network.brokers[1].endpoint.unicast(0, message(n)))


@pytest.mark.parametrize(("settings", "message"), LINK_FLOODS.values(), ids=LINK_FLOODS)
@pytest.mark.expensive
def test_flood_on_a_tree_link(settings, message):
    network, _ = warmed_up(2, **settings)
    assert_plateau_and_recovery(network, lambda n: send_on_link(network, 1, 0, message(n)))
