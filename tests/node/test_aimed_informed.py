"""A parent chooses the id of its link, and any neighbor can say that a lost link was replaced."""

from __future__ import annotations

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.ids import LinkId
from roamcast.node.reconcile.old_end import TIMES
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld

VICTIM, LIAR = 5, 1
LINK = LinkId.between(VICTIM, LIAR, 77)
PATH = (1, *range(100, 161), 2, VICTIM)  # a long one leaves little room for hashes


def told_of_replacements(reconcile: str, kept: int, times: int) -> list[wire.InformedActivate]:
    """What the victim sends if it keeps so many filters of the lost link. A liar can leave 8,192 with one unfinished
    SNAPSHOT, and add more through another link of the same id; they are put in place here, which is quicker."""
    world = RadioWorld(0, reconcile=reconcile)
    world.hears[VICTIM] = set()
    broker, sent = world.boot(VICTIM), []
    intruder = Intruder(world, VICTIM)
    intruder.meet(2)
    broker.tree.lose(broker.tree.gain(LIAR, LINK.nonce, parent=False), "left")
    wanted = parse("a = 1")
    broker.routing.holding.keep(LINK, dict.fromkeys((number.to_bytes(16, "big") for number in range(kept)), wanted))
    broker.relay.send = lambda to, routed, *_: sent.append(routed.message)
    for number in range(times):
        intruder.relay(2, wire.Replaced(LINK, LinkId.between(LIAR, 100, number), PATH))
        intruder.relay(2, wire.Routed(PATH, wire.PathRefused(LINK)))
    return sent


@pytest.mark.parametrize("reconcile", ["informed", "path"])
def test_more_filters_than_a_link_is_told_do_not_stop_an_old_end(reconcile):
    assert 0 < len(told_of_replacements(reconcile, 12000, 1)) <= 2 * 92  # each part takes two relayed messages


@pytest.mark.parametrize("reconcile", ["informed", "path"])
def test_short_messages_do_not_have_one_activate_sent_without_end(reconcile):
    assert len(told_of_replacements(reconcile, 10, 20)) == TIMES
