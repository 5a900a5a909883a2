"""Messages along a list of ids: on to the next of the list, and nowhere if the list cannot be."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.link.fragments import FRAGMENT_BYTES
from roamcast.node.link.source_route import MAX_QUEUED_FRAGMENTS, SourceRouter
from roamcast.node.types import Peer
from tests.node.support.radio_world import RadioWorld

ME = 2
MESSAGE = wire.Reset(7)


@pytest.fixture
def core():
    """What a courier calls, written down."""
    made = SimpleNamespace(local=Peer(ME, 1), env=SimpleNamespace(now=lambda: 0.0), relayed=[], drops=[], arrived=[])
    made.send = lambda node, message, failed: made.relayed.append((node, message, failed))
    made.dropped = made.drops.append
    made.routed_message = lambda route, message: made.arrived.append((route, message))
    made.source_router = SourceRouter(made, made, made)
    return made


def comes(core, sender: int, route: tuple[int, ...]) -> None:
    core.source_router.relay_handlers[wire.Routed](Peer(sender, 1), wire.Routed(route, MESSAGE))


def test_it_goes_on_to_the_next_and_arrives_at_the_last(core):
    comes(core, 1, (5, 1, ME, 9, 8))
    comes(core, 1, (5, 1, ME))
    assert [(node, message.route) for node, message, _ in core.relayed] == [(9, (5, 1, ME, 9, 8))]
    assert core.arrived == [((5, 1, ME), MESSAGE)] and not core.drops
    core.relayed[0][2]()
    assert core.drops == ["not_relayed"]


@pytest.mark.parametrize(
    "route",
    [(1, ME, 1, ME), (1, ME, 9, ME), (1, ME, 9, 9), (1, 1, ME), (ME, 1, ME), (3, ME), (ME,), (1,), (), (1, 3), (ME, 1)],
)
def test_a_route_with_a_loop_or_without_us_or_its_sender_goes_nowhere(core, route):
    comes(core, 1, route)
    assert core.drops == ["bad_route"] and not core.relayed and not core.arrived


LONG = wire.GossipAnswer(0, wire.Event(0, 1, 1, 0.0, 0, {}, bytes(32_000)))


def star() -> tuple[RadioWorld, list[wire.Message]]:
    """Host 0 with two neighbors, and the long messages that reach host 2."""
    world, arrived = RadioWorld(3), []
    world.link(1, 0, 2)
    world.run(5.0)
    world.brokers[2].source_router._listener = SimpleNamespace(
        routed_message=lambda route, message: arrived.append(message)
    )
    return world, arrived


def test_a_silent_neighbor_gets_one_part_and_holds_up_nobody():
    world, arrived = star()
    world.crash(1)
    parts, send = set(), world.brokers[0].relay.send
    world.brokers[0].relay.send = lambda to, message, *rest, **more: (
        to == 1 and type(message) is wire.Routed and parts.add(message),
        send(to, message, *rest, **more),
    )
    for to in (1, 2):
        world.brokers[0].source_router.send((0, to), LONG)
    world.run(0.35)
    assert arrived == [LONG]
    world.run(5.0)
    assert len(parts) == 1 and not world.brokers[0].source_router._waiting


def test_only_so_many_parts_wait():
    world, arrived = star()
    for _ in range(20):
        world.brokers[0].source_router.send((0, 2), LONG)
    world.run(10.0)
    assert len(arrived) == MAX_QUEUED_FRAGMENTS // -(-32_000 // FRAGMENT_BYTES)
