"""A stranger against a key keeps nodes seeking by false links, so that a true link that has faded never comes back."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from functools import partial
from typing import Any

import pytest

from node import wire
from tests.node.roaming_world import World

WITHHELD = {wire.Data, wire.Leave, wire.Reset}  # by a link that stays silent
Messages = list[wire.Message]


class Relayed(World):
    """A chain of seven without the link `missing`. Host 1 publishes, and host 5 subscribes."""

    def __init__(self, missing: tuple[int, int], seed: int) -> None:
        super().__init__(7, 0, seed, delay=0.0, secret="emulated", carrier_sense=True)
        self.cut(missing)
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
    world, opened = Relayed((0, 1), seed), {}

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


class Adrift(Relayed):
    """Host 3 is below 6 by a false link, and 6 keeps joining 0 by another."""

    def __init__(self, seed: int) -> None:
        super().__init__((5, 6), seed)
        self.begun = self.dark = self.leads = False
        self.sequence, self.seen = -1, set()
        self.relay((0, 6), self._above)
        self.run(5.0)
        self.relay((3, 6), self._below)
        self.run(8.0)
        self.fade((2, 3))
        self.run(3.0)
        self.begun = self.dark = True

    def _above(self, sender: int, to: int, messages: Messages) -> str:
        kinds = set(map(type, messages))
        if sender == 0:
            return "drop" if self.begun and (self.dark or kinds & WITHHELD) else "pass"
        self.dark &= wire.Rreq not in kinds
        if wire.Activate in kinds:
            self.leads = False
            self.release(3)
        return "pass"

    def _below(self, sender: int, to: int, messages: Messages) -> str:
        """Host 3 gets no requests, and no data while 6 leads. Lost first tries make the channel patient enough."""
        data = [one for one in messages if type(one) is wire.Data]
        if sender == 3 or not data:
            return "drop" if sender == 6 and wire.Rreq in map(type, messages) else "pass"
        for _, told in data:
            if type(told) is wire.Leader and told.leader == 6 and told.sequence > self.sequence:
                self.sequence, self.leads = told.sequence, not told.seeking
        new = {one.addressees for one in data} - self.seen
        self.seen |= new
        return "pass" if not self.begun else "hold" if self.leads else "drop" if new else "pass"


@pytest.mark.parametrize("seed", [1, 2])
def test_a_subtree_does_not_stay_adrift_beside_a_settled_neighbor(seed):
    world = Adrift(seed)
    assert world.sim.brokers[3].tree.parent == 6
    assert world.delivers_after(100)
