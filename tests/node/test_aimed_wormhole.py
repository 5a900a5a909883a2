"""A stranger against a key relays datagrams between distant nodes, and drops what their link needs."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import pytest

from node import wire
from node.trees import detour
from tests.node.radio_world import RadioWorld

# Whether he drops a datagram with these kinds of messages, so many seconds after the latest GRANT.
Drops = Callable[[set[type], float], bool]
DROPS: dict[str, Drops] = {
    "activation": lambda kinds, _: bool(kinds & {wire.Activate, wire.Data}),
    "data": lambda kinds, _: wire.Data in kinds,
    "data after a while": lambda kinds, age: wire.Data in kinds and age > 0.5,
}


class Tunneled(RadioWorld):
    """Host 0 publishes, and `victim` subscribes."""

    def __init__(self, nodes: int, victim: int) -> None:
        super().__init__(nodes, secret="emulated")
        self.victim, self.got, self.granted_at = victim, set(), 0.0

    def tunnel(self, far: int, drops: Drops) -> None:
        for sender, to in (far, self.victim), (self.victim, far):
            env = self.envs[sender]
            heard = partial(self._heard, sender, to, drops)
            env.broadcast = partial(self._broadcast, env.broadcast, heard)
            env.unicast = partial(self._unicast, env.unicast, heard, to)

    def _broadcast(self, send: Callable, heard: Callable, datagram: bytes) -> None:
        send(datagram)
        if not wire.flags_of(datagram) & wire.COPY:
            heard(datagram)

    def _unicast(self, send: Callable, heard: Callable, other_end: int, to: int, datagram: bytes) -> None:
        send(to, datagram)
        if to == other_end:
            heard(datagram)

    def _heard(self, sender: int, to: int, drops: Drops, datagram: bytes) -> None:
        kinds = {type(m.message if type(m) is wire.Relay else m) for m in wire.decode(datagram, True).messages}
        if wire.Grant in kinds:
            self.granted_at = self.time
        if not drops(kinds, self.time - self.granted_at):
            delay = 0.2 if wire.Grant in kinds else 0.001  # so the repairs stay within their rate
            self.at(self.time + delay, lambda: self.brokers[to].datagram_received(datagram, None, self.source(sender)))

    def subscribe(self) -> None:
        self.brokers[0].attach("program", lambda event: None)
        self.brokers[self.victim].attach("program", lambda event: self.got.add(event.attributes["n"]))
        self.brokers[self.victim].subscribe("program", "n >= 0")

    def delivered_of(self, events: int) -> int:
        for n in range(events):
            self.brokers[0].publish("program", {"n": n})
            self.run(0.1)
        self.run(1.0)
        return len(self.got)

    def detours(self) -> list[dict]:
        return [record for record in self.of_kind("refused") if "fail in a row" in record["what"]]


# The true links, the victim, the true link that fades, and the false neighbors.
LAYOUTS = {
    "a neighbor of the leader": ([0, 1, 2], 2, (1, 2), [0]),
    "a way that is deeper than the victim was": ([0, 1, 2, 3, 4], 4, (3, 4), [0]),
    "a way beyond the reach of a request": (list(range(13)), 12, (1, 2), [0]),
    "three false neighbors": ([0, 1, 2, 3, 4], 4, (3, 4), [0, 1, 2]),
}


@pytest.mark.parametrize("drops", DROPS)
@pytest.mark.parametrize("layout", LAYOUTS)
def test_the_tree_returns_to_the_true_way(layout, drops):
    chain, victim, fading, false = LAYOUTS[layout]
    world = Tunneled(len(chain), victim)
    world.link(*chain)
    world.subscribe()
    world.run(8.0)
    for far in false:
        world.tunnel(far, DROPS[drops])
    world.run(3.0)
    world.unlink(*fading)
    world.run(3.0)
    world.link(*fading)
    world.run(30.0 * len(false))  # the bound of docs/security.md
    world.records.clear()
    assert world.delivered_of(60) == 60
    assert not world.of_kind("link_lost")


def test_the_only_neighbor_is_avoided_seldom_and_taken_again():
    world = Tunneled(2, 1)
    world.subscribe()
    world.tunnel(0, lambda kinds, age: world.time < 60.0 and DROPS["activation"](kinds, age))
    world.run(65.0)
    assert 2 <= len(world.detours()) <= 4
    assert world.delivered_of(20) == 20


@pytest.mark.parametrize(
    ("secret", "lasts", "detours"), [("emulated", 4, 1), ("emulated", detour.YOUNG + 3, 0), ("", 4, 0)]
)
def test_only_young_links_count_and_only_with_a_key(secret, lasts, detours):
    world = RadioWorld(2, secret=secret)
    for _ in range(detour.FAILURES):
        world.link(0, 1)
        world.run(lasts)
        world.unlink(0, 1)
        world.run(6.0)
    assert len(world.of_kind("link_lost", 1)) == detour.FAILURES
    assert len(world.of_kind("refused")) == detours


def test_a_true_neighbor_that_once_failed_gets_another_chance():
    world = Tunneled(3, 2)
    world.link(0, 1)
    world.subscribe()
    world.run(5.0)
    for _ in range(detour.FAILURES):
        world.link(1, 2)
        world.run(4.0)
        world.unlink(1, 2)
        world.run(6.0)
    world.tunnel(0, DROPS["activation"])
    world.run(3.0)
    world.link(1, 2)
    world.run(30.0)
    assert "neighbor 1 " in world.detours()[0]["what"]
    assert world.delivered_of(20) == 20
