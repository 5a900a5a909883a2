"""A leaf has its SUBs cross a change of tables. An honest link then holds more than its near end has told, and is full
before the umbrella comes."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.ids import LinkId
from roamcast.node.routing.table import MAX_FILTERS_PER_LINK, parts
from roamcast.node.routing.told import UMBRELLA
from tests.node.roaming_world import World

LEASE = 30.0  # s
Plan = Iterator[tuple[float, int, wire.Message]]  # s after a change of tables, tag, message


def chain(**config: Any) -> World:
    return World(4, 0, 1, delay=0.001, carrier_sense=True, diameter=5, secret="emulated", **config)


def filling(tag: int, count: int) -> Plan:
    for k, part in enumerate(parts(parse(f"z = {number}") for number in range(count))):
        yield 0.012 * k, tag, wire.Sub(part, None)


def check(world: World, publisher: int, change: type, plan: Callable[[Any], Plan]) -> None:
    """Host 3 follows the plan at each change, and host 2 subscribes."""
    leaf = world.sim.brokers[3]
    handle = leaf._link[change]

    def changed(link: LinkId, message: wire.Message) -> None:
        handle(link, message)
        for after, tag, said in plan(message):
            world.clock.call_at(world.clock.time + after, partial(leaf.links.send, [link], wire.ForTable(tag, said)))

    world.subscribe(2, 'kind = "a"')
    world.run(20.0)
    leaf._link[change] = changed
    world.every(1.0, partial(world.publish, publisher, kind="a"), 120.0)
    world.run(105.0)
    assert world.got(2) == list(world.published)
    tables = world.sim.brokers[publisher].routing.tables
    assert any(table.inner.table.hops_of(UMBRELLA.hash) for table in tables), "the attack filled no link"


@pytest.mark.parametrize("forwarding", ["identity", "covering"])
def test_subscriptions_in_the_old_color_displace_none(forwarding):
    world = chain(strategy="colored", tree="colored", forwarding=forwarding)
    world.cut((2, 3))
    world.restore((1, 3))

    def plan(recolor: wire.Recolor) -> Plan:
        yield from filling(recolor.color, MAX_FILTERS_PER_LINK)
        for k in range(8):
            yield LEASE - 0.002 * (k + 1), (recolor.color - 2) % 3, wire.Sub((parse(f"s = {k}"),), None)

    check(world, 0, wire.Recolor, plan)


def test_a_leader_that_repeats_its_tag_displaces_none():
    world = chain(strategy="wrapped")
    root = world.sim.brokers[0].routing
    root._switch = lambda tag, arrival, switch=root._switch: switch(7, arrival)

    def plan(switch: wire.Switch) -> Plan:
        yield from filling(switch.tag, MAX_FILTERS_PER_LINK - 16)
        yield LEASE - 0.1, switch.tag, wire.Unsub(tuple(parse(f"z = {k}").hash for k in range(56)))
        yield LEASE - 0.004, switch.tag, wire.Sub(tuple(parse(f"s = {k}") for k in range(24)), None)

    check(world, 1, wire.Switch, plan)
