"""A child damages the table of an honest link once, and then keeps the digest from healing it."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from itertools import count, product

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.routing import resync
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld
from tests.node.test_aimed import grown, say

WANTED = parse("x exists")


def chain(**config) -> RadioWorld:
    """Host 1 subscribes, and host 2 is the attacker."""
    world = grown((0, 1), (1, 2), **config)
    world.brokers[1].attach("c", print)
    world.brokers[1].subscribe("c", WANTED)
    world.run(1)
    return world


def on_each_beacon(world: RadioWorld, act: Callable[[], object]) -> None:
    """Just after host 1 has taken its digests."""
    routing = world.brokers[1].routing
    digests = routing.digests
    routing.digests = lambda: (world.envs[1].call_later(0.0, act), digests())[1]


def changes_behind_each_beacon(world: RadioWorld) -> None:
    broker, numbers = world.brokers[1], count()
    link = broker.tree.links[2]
    on_each_beacon(world, lambda: broker.link_message(link, wire.Sub((parse(f"y = {next(numbers)}"),), None)))


def keeps_the_channel_behind(world: RadioWorld) -> None:
    """Each beacon names a change that has not arrived. He does that by taking the counters of its datagrams."""
    victim, numbers = world.brokers[0], count()
    received, waiting = victim.datagram_received, deque()

    def held_until_after_a_beacon(datagram: bytes, *rest, **named) -> bool:
        first = type(wire.decode(datagram, False).messages[0])
        if first is wire.Data:
            waiting.append(datagram)
            return False
        accepted = received(datagram, *rest, **named)
        if first in (wire.Hello, wire.News, wire.Beat):
            say(world, 2, 1, wire.Sub((parse(f"y = {next(numbers)}"),), None))
            while waiting:
                received(waiting.popleft(), *rest, **named)
        return accepted

    victim.datagram_received = held_until_after_a_beacon


def hides_all_digests(world: RadioWorld) -> None:
    """Stands for any other way to prevent comparisons."""
    world.brokers[0].routing.digests_received = lambda *_: None


def keeps_the_link_fenced(world: RadioWorld) -> None:
    world.brokers[0].routing.is_fenced = lambda link: True


@pytest.mark.parametrize(
    ("attack", "seconds"),
    [
        (changes_behind_each_beacon, 7),
        (keeps_the_channel_behind, 22),
        (hides_all_digests, 22),
        (keeps_the_link_fenced, 22),
    ],
)
def test_a_table_heals_whatever_prevents_the_comparison(attack, seconds):
    world = chain()
    victim = world.brokers[0]
    link = victim.tree.links[1]
    attack(world)
    world.run(1)
    victim.routing.leave(link, WANTED.hash)
    world.run(seconds)
    assert WANTED.hash in victim.routing.table.filters_of(link)
    assert world.of_kind("table_healed", 0) and not world.of_kind("link_lost")


def test_links_that_come_and_go_do_not_keep_another_out_of_the_beacons():
    world = chain()
    intruder, routing = Intruder(world, 1), world.brokers[1].routing
    for name in range(100, 130):
        intruder.meet(name)
        last = intruder.join(name)
    waited = 0
    for period, beacon in product(range(1, 5), range(480)):
        (routing.add_link if beacon // period % 2 else routing.remove_link)(last)
        waited = 0 if 0 in [one[0] for one in routing.digests()] else waited + 1
        assert waited < 2


@pytest.mark.parametrize("config", [{}, {"advertisements": "on"}, {"strategy": "hierarchical"}, {"digest": False}])
def test_links_whose_digests_agree_never_ask(config, monkeypatch):
    monkeypatch.setattr(resync.Resync, "requested", lambda *_: pytest.fail("a snapshot was requested"))
    chain(**config).run(3 * resync.LAST_PAUSE)


def test_snapshots_do_not_pile_up_in_a_slow_channel():
    world = chain(channel_give_up=30.0)
    broker = world.brokers[1]
    link, sent, send = broker.tree.links[0], [], broker.routing._resync.send
    broker.routing._resync.send = lambda link: (sent.append(link), send(link))
    broker._hop[wire.Ack] = lambda *_: None
    for _ in range(3):
        broker.link_message(link, wire.Resync(resync.ANY_POSITION))
        world.run(resync.ANSWER_PAUSE + 0.1)
    assert sent == [link] and link in broker.routing.links
