"""Tree neighbors with different routing settings both report the difference, once."""

from __future__ import annotations

from itertools import permutations

import pytest

from node import wire
from node.config import NodeConfig
from tests.node.radio_world import RadioWorld

LEASED = {"strategy": "leased"}


def pair(first, second):
    world = RadioWorld(2, **first)
    world.crash(1)
    world.config = NodeConfig(**second)
    world.boot(1)
    world.link(0, 1)
    world.run(8)
    return world


@pytest.mark.parametrize(
    ("first", "second", "differences"),
    [
        (LEASED, {}, [("strategy", "leased", "subscription")]),
        (LEASED, {"strategy": "wrapped"}, [("strategy", "leased", "wrapped")]),
        (LEASED, LEASED | {"lease": 3, "refresh": 1}, [("lease", "30", "3"), ("refresh", "10", "1")]),
        (LEASED, LEASED | {"hierarchical": True}, [("hierarchical", "false", "true")]),
        ({}, {"advertisements": "on"}, [("advertisements", "off", "on")]),
        ({}, {"forwarding": "simple"}, [("forwarding", "identity", "simple")]),
        (LEASED, LEASED | {"lease": 30, "diameter": 5}, []),
    ],
)
def test_both_ends_report_each_difference_once(first, second, differences):
    world = pair(first, second)
    for change in (world.unlink, world.link):
        change(0, 1)
        world.run(15)
    assert len(world.of_kind("link_gained", 0)) == 2
    assert [(one["setting"], one["ours"], one["theirs"]) for one in world.of_kind("settings_differ", 0)] == differences
    assert [(one["setting"], one["theirs"], one["ours"]) for one in world.of_kind("settings_differ", 1)] == differences


@pytest.mark.parametrize("strategies", list(permutations(("subscription", "hierarchical", "event"), 2)))
def test_any_two_strategies_that_share_a_tree_are_told_apart_once_somebody_subscribes(strategies):
    world = pair(*({"strategy": strategy} for strategy in strategies))
    for broker in (world.brokers[0], world.brokers[1]):
        broker.attach("app", lambda event: None)
        broker.subscribe("app", "*")
    world.run(1)
    assert sorted(one["ours"] for one in world.of_kind("settings_differ")) == sorted(strategies)


def test_a_neighbor_can_neither_fill_the_log_nor_write_to_the_terminal():
    world = pair({}, {})
    liar = world.brokers[1]
    for number in range(50):
        liar.links.send(list(liar.routing.links), wire.Settings((f"\x1b[{number}m\n",) * 16))
    world.run(3)
    assert [one["theirs"] for one in world.of_kind("settings_differ")] == ["\\x1b[0m\\n"] * 3
    sent = [one for record in world.of_kind("traffic", 0) for one in record["sent"] if one["type"] == "SETTINGS"]
    assert sum(one["messages"] for one in sent) == 1
