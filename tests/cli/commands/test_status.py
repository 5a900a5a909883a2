"""`roamcast status` says when and why a node left the tree."""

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
