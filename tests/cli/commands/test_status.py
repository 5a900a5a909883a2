"""The text of `roamcast status`."""

import pytest

from roamcast.cli.commands.status import format_status
from roamcast.node.host.control.status import Totals, node_status
from tests.node.support.roaming_world import World


@pytest.fixture(scope="module")
def status():
    world = World(2, devices=0)
    return node_status(world.sim.brokers[1], Totals(1), 0) | {"clients": []}


@pytest.mark.parametrize("mode", ["tree", "broadcast"])
def test_a_node_that_is_on_the_tree_or_never_had_one_says_nothing_about_leaving_it(status, mode):
    lines = format_status(status | {"mode": mode, "left_tree": None})
    assert "left the tree" not in "\n".join(lines)


@pytest.mark.parametrize(
    ("cause", "neighbor", "reason"),
    [
        ("breaks", None, "radio links broke too often (decided by this node)"),
        ("losses", 0, "links lost too many beacons (learned from node 0)"),
        ("load", 7, "the tree saturated the channel (learned from node 7)"),
    ],
)
def test_a_node_that_left_the_tree_says_when_and_why(status, cause, neighbor, reason):
    left_tree = {"seconds_ago": 72.4, "cause": cause, "neighbor": neighbor}
    lines = list(format_status(status | {"mode": "broadcast", "left_tree": left_tree}))
    assert lines[1:4] == [
        "tree       not in use; events take shortest paths or are flooded",
        f"           left the tree 0:01:12 ago, because {reason}",
        '           strategy = "subscription" on all nodes keeps the tree',
    ]


def test_each_neighbor_queue_and_lag_has_its_own_row(status):
    neighbors = [
        {"node": 0, "loss": 0.25, "signal": -61, "last_heard": 0.5},
        {"node": 4, "loss": 0.0, "signal": None, "last_heard": 1.5},
        {"node": 5, "loss": 1.0, "signal": 0, "last_heard": 9.0},
    ]
    changes = {
        "parent": 0,
        "children": [4],
        "neighbors": neighbors,
        "queues": [{"neighbor": 4, "bytes": 700, "delay": 0.25, "filters": 3}],
        "clients": [{"client": "idle", "bytes": 0}, {"client": "slow", "bytes": 900}],
        "lags": [{"publisher": 7, "events": 1200, "last_heard": 30.2, "client": "slow"}],
    }
    text = " ".join("|".join(format_status(status | changes)).split())
    assert "parent 0, children 4" in text
    assert "|0 25% -61 dBm 0.5 s ago parent|4 0% - 1.5 s ago child|5 100% 0 dBm 9.0 s ago|" in text
    assert "|7 1,200 events 30 s ago slow|" in text
    assert "|node 4 700 0.25 s 3|slow 900|" in text


def test_events_and_datagrams_have_their_own_counts_and_drops(status):
    counters = status["counters"] | {"published": 1, "delivered": 2, "datagrams_sent": 3, "datagrams_received": 4000}
    drops = {"events": {"overflow": 5, "hops": 6}, "datagrams": {}}
    lines = list(format_status(status | {"counters": counters, "drops": drops}))
    assert "events     1 published, 2 delivered, 11 dropped (hops 6, overflow 5)" in lines
    assert "datagrams  3 sent, 4,000 received, 0 dropped" in lines
