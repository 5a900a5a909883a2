"""Tree neighbors with different routing settings both report the difference, once."""

from contextlib import closing
from itertools import combinations, permutations

import pytest
import trio

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.host.environment import HostEnvironment
from roamcast.node.host.network.udp import UdpTransport
from roamcast.node.host.settings import Settings
from tests.node.support.radio_world import RadioWorld

LEASED = {"strategy": "leased"}
COLORED = {"tree": "colored", "strategy": "colored", "diameter": 2}
FLOOD = {"tree": "none", "strategy": "flood"}
KEYED = {"secret": "emulated"}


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
    assert [(one["key"], one["ours"], one["theirs"]) for one in world.of_kind("settings_differ", 0)] == differences
    assert [(one["key"], one["theirs"], one["ours"]) for one in world.of_kind("settings_differ", 1)] == differences


@pytest.mark.parametrize("strategies", list(permutations(("subscription", "hierarchical", "event"), 2)))
def test_any_two_strategies_that_share_a_tree_are_distinguished_once_somebody_subscribes(strategies):
    world = pair(*({"strategy": strategy} for strategy in strategies))
    for broker in (world.brokers[0], world.brokers[1]):
        broker.attach("app", lambda event: None)
        broker.subscribe("app", "*")
    world.run(1)
    assert sorted(one["ours"] for one in world.of_kind("settings_differ")) == sorted(strategies)


def test_a_neighbor_can_neither_fill_the_log_nor_write_to_the_terminal():
    world = pair({}, {})
    attacker = world.brokers[1]
    for number in range(50):
        attacker.links.send(list(attacker.routing.links), wire.Settings((f"\x1b[{number}m\n",) * 16))
    world.run(3)
    assert [one["theirs"] for one in world.of_kind("settings_differ")] == ["\\x1b[0m\\n"] * 3
    sent = [one for record in world.of_kind("traffic", 0) for one in record["sent"] if one["type"] == "SETTINGS"]
    assert sum(one["messages"] for one in sent) == 1


def logged(world, capsys) -> list[str]:
    """Return the lines that real nodes would print for this world's records."""

    async def feed_records(radio):
        for node in (0, 1):
            port = HostEnvironment(Settings(node), radio, 1)
            for one in (*world.of_kind("settings_differ", node), *world.of_kind("traffic", node)):
                port.record(**one)

    with closing(UdpTransport(Settings(1, "lo", broadcast="127.255.255.255", port=0))) as radio:
        trio.run(feed_records, radio)
    return capsys.readouterr().err.splitlines()


@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [
        ({}, COLORED, ["node.tree is maodv here but colored at neighbor 1"]),
        (COLORED, {}, ["node.tree is colored here but maodv at neighbor 1", "node.root is 0 here but 1"]),
        ({}, COLORED | {"root": 1}, ["node.root is 1 here but 0 at neighbor 0"]),
        (COLORED, COLORED | {"root": 1}, ["node.root is 0 here but 1", "node.root is 1 here but 0"]),
        ({}, FLOOD, ["node.tree is maodv here but none at neighbor 1"]),
        (FLOOD, {}, ["node.tree is none here but maodv at neighbor 1", "node.tree is maodv here but none"]),
        (FLOOD, COLORED, ["node.tree is none here but colored at neighbor 1", "node.tree is colored here but none"]),
        ({}, KEYED, ["have a group key, but this node has none", "have no group key, but this node has one"]),
        (KEYED, {"secret": "0123456789abcdefghijklmnopqrstuvwxyz"}, ["a different group key"] * 2),
        *((same, same, []) for same in ({}, COLORED, FLOOD, KEYED)),
    ],
)
def test_settings_that_prevent_a_link_are_logged_once(first, second, expected, capsys):
    world = pair(first, second)
    for broker in (world.brokers[0], world.brokers[1]):
        broker.attach("app", lambda event: None)
        broker.publish("app", {"a": 1})
    world.run(5)
    lines = logged(world, capsys)
    assert len(lines) == len(expected), lines
    assert all(any(part in line for line in lines) for part in expected), lines


def test_a_flooding_node_detects_a_tree_from_beacons_alone():
    world = RadioWorld(3)
    world.crash(2)
    world.config = NodeConfig(**FLOOD)
    world.boot(2)
    world.link(0, 1)
    world.link(1, 2)
    world.run(10)
    assert [(one["node"], one["key"]) for one in world.of_kind("settings_differ")] == [(2, "tree")]


@pytest.mark.parametrize(
    ("key", "first", "second"),
    [
        *(("recovery", *two) for two in combinations(("none", "push", "subscriber_pull"), 2)),
        ("recovery", "none", "publisher_pull"),
        ("recovery", "none", "combined"),
        *(("optimize", "none", one) for one in ("ci", "mst", "mit", "associativity")),
        ("optimize", "ci", "associativity"),
        ("recovery", "combined", "combined"),
        ("optimize", "ci", "ci"),
    ],
)
def test_different_recoveries_and_optimizers_are_distinguished_once_they_are_active(key, first, second):
    world = pair({key: first}, {key: second})
    for broker in (world.brokers[0], world.brokers[1]):
        broker.attach("app", lambda event: None)
        broker.subscribe("app", "a = 1")
    world.run(1)
    for broker in (world.brokers[0], world.brokers[1]):
        broker.publish("app", {"a": 1})
    world.run(8)
    found = sorted((one["node"], one["key"], one["ours"], one["theirs"]) for one in world.of_kind("settings_differ"))
    assert found == [(0, key, first, second), (1, key, second, first)] * (first != second)
    sent = {one["type"] for record in world.of_kind("traffic") for one in record["sent"]}
    assert ("SETTINGS" in sent) == (first != second)


@pytest.mark.parametrize("reconcile", ["notified", "informed", "path"])
def test_different_reconcilers_are_distinguished_after_a_repair(reconcile):
    world = RadioWorld(4, reconcile=reconcile)
    world.crash(1)
    world.config = NodeConfig()
    world.boot(1)
    world.link(0, 2, 3)
    world.link(0, 1)
    world.run(10)
    world.link(1, 3)
    world.run(4)
    world.unlink(2, 3)
    world.run(8)
    found = {(one["node"] == 1, one["key"], one["theirs"]) for one in world.of_kind("settings_differ")}
    assert found == {(False, "reconcile", "timed"), (True, "reconcile", reconcile)}


def test_the_values_of_another_strategy_are_not_mistaken_for_other_keys():
    world = pair(LEASED, {"recovery": "push", "reconcile": "strawman"})
    assert [one["key"] for one in world.of_kind("settings_differ")] == ["strategy"] * 2
