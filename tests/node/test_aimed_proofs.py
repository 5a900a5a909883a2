"""A member with many proven ids uses up the rates of challenges and replies. True neighbors must still renew proofs."""

from __future__ import annotations

from itertools import count, pairwise

import pytest

from roamcast.node import wire
from roamcast.node.challenge import Challenges
from roamcast.node.ids import Peer
from roamcast.node.keyring import Keyring
from tests.node.radio_world import RadioWorld

KEY, SOURCE = Keyring.of_text("emulated").sender, b"attacker"
FIRST, IDS, RATE = 2**31, 199, 400


class Crowd:
    """In range of broker 1 only. Each id answers its calls, and challenges it in turn."""

    def __init__(self, world: RadioWorld) -> None:
        self.world, self.counter = world, count(1)
        self.call: bytes | None = None
        self.answered: dict[int, bytes] = {}
        self.broadcast, world.envs[1].broadcast = world.envs[1].broadcast, self.overhear
        self.tick()

    def overhear(self, datagram: bytes) -> None:
        if not wire.flags_of(datagram) & wire.ADDRESSED:
            for message in wire.decode(datagram, True).messages:
                if type(message) is wire.Challenge:
                    self.call = message.nonce
        self.broadcast(datagram)

    def tick(self) -> None:
        counter = next(self.counter)
        node, messages = FIRST + counter * 37 % IDS, [wire.Challenge(counter.to_bytes(8, "big"))]
        if counter % 100 == 0:  # an unproven id keeps the places on the beacon few
            node, messages = counter, [wire.Beat(1, 1)]
        elif self.call and self.answered.get(node) != self.call:
            self.answered[node] = self.call
            messages.append(wire.Reply(self.call))
        datagram = wire.encode(Peer(node, FIRST), counter // IDS + 1, messages, wire.Seal(KEY, SOURCE, 1, wire.ASKING))
        self.world.brokers[1].datagram_received(datagram, None, SOURCE)
        self.world.at(self.world.time + 1 / RATE, self.tick)


@pytest.mark.parametrize("seed", [4])
def test_a_crowd_that_uses_up_the_replies_ends_no_proof(seed):
    world, times = RadioWorld(3, seed, secret="emulated", max_links=64, max_devices=64), []
    world.link(0, 1, 2)
    world.brokers[0].attach("c", lambda _: times.append(world.time))
    world.brokers[0].subscribe("c", "x exists")
    world.brokers[2].attach("c", print)
    world.run(10)
    Crowd(world)
    for _ in range(300):
        world.brokers[2].publish("c", {"x": 1})
        world.run(0.2)
    assert any(record.get("what") == "replies a second" for record in world.records)
    assert len(times) == 300 and max(b - a for a, b in pairwise(times)) < 1


def test_partners_keep_their_proofs_if_a_crowd_wins_every_token_and_lot(monkeypatch):
    world = RadioWorld(2, 1, secret="emulated")
    world.link(0, 1)
    world.run(10)
    monkeypatch.setattr(Challenges, "_within_rate", lambda *_: False)
    monkeypatch.setattr(Challenges, "_calls_again", lambda *_: True)
    monkeypatch.setattr(Challenges, "_owe", lambda *_: None)
    world.run(120)
    assert world.of_kind("link_gained") and not world.of_kind("link_lost") and not world.of_kind("neighbor_down")
