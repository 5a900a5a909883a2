"""An attacker without a key and without a raw socket has a node say for him what only that node may say."""

from __future__ import annotations

from itertools import count

import pytest

from roamcast.node import deafness, wire
from roamcast.node.ids import Peer
from tests.node.attacked_chain import Field, hello

ASKER = Peer(77, 1)
QUESTIONS = {"ALIVE": wire.Alive, "DATA": lambda nonce: wire.Data(((1, nonce, 0),), wire.Resync(0))}


@pytest.mark.parametrize("wary", [False, True])
@pytest.mark.parametrize("question", QUESTIONS)
def test_a_reset_for_one_who_asks_with_the_nonce_of_a_link_does_not_end_that_link(question, wary):
    """Answers beyond a rate are broadcast, and so are those of a wary node."""
    world, counters = Field(), count(1)
    victim = world.brokers[1]
    for _ in range(wary * (deafness.FAILURES[0] + 1)):
        victim.unicast_ended(ASKER.node, False)

    def say(message: wire.Message) -> None:
        assert world.forge(1, ASKER, next(counters), message)

    def ask(turn: int) -> None:
        say(wire.Alive(turn))
        say(QUESTIONS[question](victim.tree.links[0].nonce if 0 in victim.tree.links else 0))

    world.every(0.5, 4.0, lambda turn: say(hello(turn + 1, tuple(victim.me))._replace(seeking=True)))
    world.every(0.02, 4.0, ask)
    assert world.stream(3) == 1
    assert world.sent("RESET") and not world.of_kind("link_lost")
