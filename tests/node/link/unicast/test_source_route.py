"""Source routing: forwarding, invalid routes, and the pacing of fragments."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.link.unicast.fragments import FRAGMENT_BYTES
from roamcast.node.link.unicast.source_route import MAX_QUEUED_FRAGMENTS, SourceRouter
from roamcast.node.types import Peer
from tests.node.support.radio_world import RadioWorld

LOCAL = 2
MESSAGE = wire.Reset(7)


@pytest.fixture
def core():
    """A source router whose outputs are collected in lists."""
    node_stub = SimpleNamespace(
        local=Peer(LOCAL, 1),
        config=NodeConfig(),
        env=SimpleNamespace(now=lambda: 0.0),
        relayed=[],
        drops=[],
        arrived=[],
    )
    node_stub.send = lambda node, message, failed: node_stub.relayed.append((node, message, failed))
    node_stub.dropped = node_stub.drops.append
    node_stub.routed_message = lambda route, message: node_stub.arrived.append((route, message))
    node_stub.source_router = SourceRouter(node_stub, node_stub, node_stub)
    return node_stub


def receive(core, sender: int, route: tuple[int, ...]) -> None:
    core.source_router.relay_handlers[wire.Routed](Peer(sender, 1), wire.Routed(route, MESSAGE))


def test_message_is_forwarded_or_delivered(core):
    receive(core, 1, (5, 1, LOCAL, 9, 8))
    receive(core, 1, (5, 1, LOCAL))
    assert [(node, message.route) for node, message, _ in core.relayed] == [(9, (5, 1, LOCAL, 9, 8))]
    assert core.arrived == [((5, 1, LOCAL), MESSAGE)]
    assert not core.drops
    core.relayed[0][2]()
    assert core.drops == ["not_relayed"]


@pytest.mark.parametrize(
    "route",
    [
        (1, LOCAL, 1, LOCAL),
        (1, LOCAL, 9, LOCAL),
        (1, LOCAL, 9, 9),
        (1, 1, LOCAL),
        (LOCAL, 1, LOCAL),
        (3, LOCAL),
        (LOCAL,),
        (1,),
        (),
        (1, 3),
        (LOCAL, 1),
    ],
)
def test_invalid_route_is_dropped(core, route):
    receive(core, 1, route)
    assert core.drops == ["bad_route"]
    assert not core.relayed
    assert not core.arrived


LONG = wire.GossipAnswer(0, wire.Event(0, 1, 1, 0.0, 0, {}, bytes(32_000)))


def star() -> tuple[RadioWorld, list[wire.Message]]:
    """Host 0 with two neighbors, and the long messages that reach host 2."""
    world = RadioWorld(3)
    arrived = []
    world.link(1, 0, 2)
    world.run(5.0)
    world.brokers[2].source_router._listener = SimpleNamespace(
        routed_message=lambda route, message: arrived.append(message)
    )
    return world, arrived


def test_silent_neighbor_gets_one_fragment_and_blocks_no_other():
    world, arrived = star()
    world.crash(1)
    fragments = set()
    send = world.brokers[0].relay.send
    world.brokers[0].relay.send = lambda to, message, *rest, **more: (
        to == 1 and type(message) is wire.Routed and fragments.add(message),
        send(to, message, *rest, **more),
    )
    for to in (1, 2):
        world.brokers[0].source_router.send((0, to), LONG)
    world.run(0.35)
    assert arrived == [LONG]
    world.run(5.0)
    assert len(fragments) == 1
    assert not world.brokers[0].source_router._waiting


def test_fragment_queue_is_bounded():
    world, arrived = star()
    for _ in range(20):
        world.brokers[0].source_router.send((0, 2), LONG)
    world.run(10.0)
    assert len(arrived) == MAX_QUEUED_FRAGMENTS // -(-32_000 // FRAGMENT_BYTES)


def test_an_invalid_fragment_is_dropped(core):
    core.source_router.relay_handlers[wire.Routed](
        Peer(1, 1), wire.Routed((1, LOCAL), wire.RoutedFragment(1, 2, 2, b""))
    )
    assert core.drops == ["field"]


def test_a_message_can_be_passed_on_along_a_longer_route(core):
    core.source_router.extend((5, 1, LOCAL, 9), MESSAGE)
    assert [(node, message) for node, message, _ in core.relayed] == [(9, wire.Routed((5, 1, LOCAL, 9), MESSAGE))]


def test_only_the_forwarded_messages_of_recovery_are_reported_with_their_size(core):
    sizes = []
    core.source_router.on_recovery = sizes.append
    for message in (MESSAGE, wire.RoutedFragment(1, 0, 2, bytes(500))):
        core.source_router.relay_handlers[wire.Routed](Peer(1, 1), wire.Routed((1, LOCAL, 9), message))
    assert sizes == [len(wire.encode_message(core.relayed[1][1]))]
