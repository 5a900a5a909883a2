"""A stranger against a key diverts the unicasts of a fast stream, so that the node's own defenses slow it down."""

from __future__ import annotations

from functools import partial
from itertools import combinations
from statistics import median
from typing import Any

import pytest

from tests.node.roaming_world import World


class Stream(World):
    """From one end of a chain to the other."""

    def __init__(self, hosts: int = 5, seed: int = 1) -> None:
        super().__init__(hosts, 0, seed, delay=0.0, secret="emulated", carrier_sense=True)
        self.subscribe(hosts - 1, "*")
        self.run(20.0)

    def swallow(self) -> None:
        """His radio acknowledges all unicasts, and he passes none on."""
        for node in self.sim.brokers:
            node.datagram_received = partial(lambda passes, *told: told[-1] and passes(*told), node.datagram_received)

    def flicker(self, link: tuple[int, int], share: float, period: float) -> None:
        """For this share of each period (s), unicasts in this direction go to a radio that does not exist."""
        passes = self.sim.medium._is_received

        def arrives(transmission: Any, host: int, broadcast: bool) -> bool:
            diverted = (transmission.frame.sender, host) == link and self.clock.time % period < share * period
            return (broadcast or not diverted) and passes(transmission, host, broadcast)

        self.sim.medium._is_received = arrives

    def lost(self, seconds: int, rate: int = 100) -> int:
        """Of so many events of 900 bytes a second."""
        for _ in range(seconds * rate):
            self.publish(0, text="x" * 900)
            self.run(1 / rate)
        self.run(5.0)
        return len(self.published) - len(self.got(self.brokers[-1]))


@pytest.mark.parametrize(("share", "period"), [(0.9, 0.5), (0.9, 3.0)])
def test_a_radio_that_acknowledges_now_and_then_does_not_hold_up_a_stream(share, period):
    world = Stream()
    world.flicker((1, 2), share, period)
    assert world.lost(15) <= 75  # the link may break before its sender is wary


def test_copies_that_carry_a_stream_are_not_choked():
    world = Stream(8, seed=2)
    world.swallow()
    assert world.lost(40, rate=50) == 0


def test_nor_are_they_if_a_stranger_makes_the_air_seem_full():
    """However he does that: here each link is choked throughout."""
    world = Stream(3)
    for host in (0, 1):
        world.sim.brokers[host].station._copies._neighbor(host + 1).choked_until = float("inf")
    world.swallow()
    assert world.lost(5) == 0
    late = [at - world.published[event][0] for at, event in world.delivered[2][-100:]]
    assert median(late) < 0.05  # a copy that collides waits for its repetition


def test_a_few_missing_unicasts_do_not_let_copies_fill_a_busy_cell():
    world = World(4, 0, delay=0.0, secret="emulated", carrier_sense=True)
    for pair in set(combinations(world.brokers, 2)) - world.links:
        world.restore(pair)
    for host in world.brokers:
        world.subscribe(host, f"to = {host}")
    world.run(20.0)
    for node in world.sim.brokers:
        passes = node.datagram_received
        node.datagram_received = lambda *told, passes=passes: (told[-1] or world.clock.time % 2 > 0.1) and passes(*told)
    for number in range(8 * 480):
        world.publish(number % 4, to=(number + 2) % 4, text="x" * 800)
        world.run(1 / 480)
    world.run(2.0)
    assert sum(map(len, world.delivered.values())) == len(world.published)


def test_an_honest_weak_link_makes_nobody_wary():
    world = Stream(2)
    world.sim.medium._lossless, world.sim.medium._loss_of = False, lambda sender, receiver: 0.7
    world.lost(20, rate=80)
    assert not world.kinds("link_lost") and not world.sim.brokers[0].station._deafness.is_wary
