"""A stranger against a key keeps nodes seeking by false links, so that a true link that has faded never comes back."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from functools import partial
from itertools import pairwise
from typing import Any

import pytest

from roamcast.node import wire
from tests.node.roaming_world import World

WITHHELD = {wire.Data, wire.Leave, wire.Reset}  # by a link that stays silent
Messages = list[wire.Message]


class Relayed(World):
    """A chain without the links `missing`. Host 1 publishes, and host 5 subscribes."""

    def __init__(self, missing: list[tuple[int, int]], seed: int, hosts: int = 7) -> None:
        super().__init__(hosts, 0, seed, delay=0.0, secret="emulated", carrier_sense=True)
        for link in missing:
            self.cut(link)
        self.subscribe(5, "*")
        self.run(20.0)
        self.waiting: dict[int, list[Callable]] = defaultdict(list)  # by receiver

    def relay(self, link: tuple[int, int], judge: Callable[[int, int, Messages], str]) -> None:
        """`judge` gets sender, receiver and messages, and says "pass", "drop" or "hold"."""

        def received(sender: int, to: int, passes: Callable, datagram: bytes, *rest: Any) -> bool:
            if wire.glance(datagram)[0].node != sender:
                return passes(datagram, *rest)
            messages = [one.message if type(one) is wire.Relay else one for one in wire.decode(datagram, True).messages]
            verdict = "drop" if wire.flags_of(datagram) & wire.COPY else judge(sender, to, messages)
            if verdict == "hold":
                self.waiting[to].append(partial(passes, datagram, *rest))
            return verdict == "pass" and passes(datagram, *rest)

        for sender, to in link, link[::-1]:
            node = self.sim.brokers[to]
            node.datagram_received = partial(received, sender, to, node.datagram_received)
        self.restore(link)

    def release(self, to: int) -> None:
        for passes in self.waiting.pop(to, ()):
            self.clock.call_at(self.clock.time + 0.0001, passes)

    def fade(self, link: tuple[int, int]) -> None:
        self.cut(link)
        self.run(1.5)
        self.restore(link)

    def delivers_after(self, seconds: int) -> bool:
        for _ in range(2 * seconds + 20):
            self.publish(1)
            self.run(0.5)
        return self.got(5)[-20:] == list(self.published)[-20:]


@pytest.mark.parametrize("seed", [1, 2])
def test_two_halves_meet_although_one_is_always_joining_a_silent_island(seed):
    """He ends the older false link as soon as the other is open."""
    world, opened = Relayed([(0, 1)], seed), {}

    def judge(sender: int, to: int, messages: Messages) -> str:
        kinds = set(map(type, messages))
        if sender == 0:
            is_older = len(opened) == 2 and opened[to] == min(opened.values())
            return "drop" if kinds & WITHHELD else "hold" if is_older else "pass"
        if wire.Activate in kinds:
            opened[sender] = world.clock.time
        if any(type(one) is wire.Rreq and one.hops == (sender,) for one in messages):
            opened.pop(sender, None)
            world.release(sender)
        return "pass"

    world.relay((0, 3), judge)
    world.relay((0, 4), judge)
    world.run(4.0)
    world.fade((3, 4))
    assert world.delivers_after(60)


class Adrift:
    """A host is below a lone one by a false link, and that keeps joining host 0 by another."""

    def __init__(self, world: Relayed, host: int, lone: int) -> None:
        self.world, self.host, self.lone = world, host, lone
        self.begun = self.dark = self.leads = False
        self.sequence, self.seen = -1, set()
        world.relay((0, lone), self._above)
        world.run(5.0)
        world.relay((host, lone), self._below)
        world.run(8.0)

    def _above(self, sender: int, to: int, messages: Messages) -> str:
        kinds = set(map(type, messages))
        if sender == 0:
            return "drop" if self.begun and (self.dark or kinds & WITHHELD) else "pass"
        self.dark &= wire.Rreq not in kinds
        return "pass"

    def _below(self, sender: int, to: int, messages: Messages) -> str:
        """It gets no requests, and no data while the lone one leads. Lost first tries make the channel patient."""
        data = [one for one in messages if type(one) is wire.Data]
        if sender == self.host or not data:
            return "drop" if sender == self.lone and wire.Rreq in map(type, messages) else "pass"
        for _, told in data:
            if type(told) is wire.Leader and told.leader == self.lone and told.sequence > self.sequence:
                self.sequence, self.leads = told.sequence, not told.seeking
        new = {one.addressees for one in data} - self.seen
        self.seen |= new
        if not self.leads and self.world.waiting.get(self.host):
            self.world.release(self.host)
            return "pass"
        return "pass" if not self.begun else "hold" if self.leads else "drop" if new else "pass"


@pytest.mark.parametrize("seed", [1, 2])
@pytest.mark.parametrize(("missing", "below"), [([], {3: 6}), ([(0, 1)], {2: 6, 3: 7})], ids=["one half", "both"])
def test_a_subtree_does_not_stay_adrift_beside_a_true_neighbor(missing, below, seed):
    world = Relayed([*missing, (5, 6), (6, 7)], seed, hosts=8)
    halves = [Adrift(world, *pair) for pair in below.items()]
    world.fade((2, 3))
    world.run(3.0)
    for half in halves:
        assert world.sim.brokers[half.host].tree.parent == half.lone
        half.begun = half.dark = True
    assert world.delivers_after(100)


@pytest.mark.parametrize("after", [0.01, 0.55])
def test_no_timing_decides_whether_a_leaders_failing_join_gives_way_to_another(after):
    """`after`: s from the leader's JOIN until a stranger lets the other one through; less or more than `join_wait`."""
    world, kept = Relayed([(0, 1)], 1), []
    join = world.sim.brokers[1].tree.join

    def let_through() -> None:
        join._walk(wire.Join(len(kept), None, (), (99, 2), (2, 1)), 2)
        kept.append(join.pending)

    def judge(sender: int, to: int, messages: Messages) -> str:
        if wire.Join in map(type, messages):
            world.clock.call_at(world.clock.time + after, lambda: join.pending and let_through())
        return "drop" if wire.Grant in map(type, messages) else "pass"

    world.relay((0, 1), judge)
    world.run(90.0)
    assert set(kept[8:]) == {True, False}


@pytest.mark.parametrize(("links", "seconds"), [(2, 60.0), pytest.param(5, 180.0, marks=pytest.mark.slow)])
@pytest.mark.parametrize("seed", [1, 2])
def test_joins_cross_false_links_although_the_air_seems_full(links, seconds, seed):
    """Late data and ACKs make a relay wait three times as long. He passes joins on just before it gives up."""
    last = 2 * links
    world, tries, begun = Relayed([], seed, hosts=last + 3), defaultdict(list), False

    def received(sender: int, passes: Callable, datagram: bytes, *rest: Any) -> bool:
        if wire.glance(datagram)[0].node != sender or not begun:
            return passes(datagram, *rest)
        if wire.flags_of(datagram) & wire.COPY:
            return False
        first, now = wire.decode(datagram, True).messages[0], world.clock.time
        delay = 0.13 if type(first) in (wire.Data, wire.Ack) else 0.0
        if type(first) is wire.Relay and type(first.message) in (wire.Join, wire.Grant):
            (times := tries[sender, first.number]).append(now)
            if len(times) != 5:
                return False
            delay = 0.36 if times[4] - times[3] > 0.2 else 0.11
        world.clock.call_at(now + delay, partial(passes, datagram, *rest))
        return False

    for link in pairwise(range(0, last + 1, 2)):
        for sender, to in link, link[::-1]:
            node = world.sim.brokers[to]
            node.datagram_received = partial(received, sender, node.datagram_received)
        world.restore(link)
        world.run(4.0)
        world.fade((link[1] - 1, link[1]))
    for host in 0, last:
        world.subscribe(host, "*")
        world.every(0.5, partial(world.publish, host, text="x" * 60), float("inf"))
    begun = True
    world.run(15.0)
    world.fade((last, last + 1))
    world.run(seconds)
    assert world.sim.brokers[last + 1].tree.parent == last
