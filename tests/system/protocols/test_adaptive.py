"""The default node leaves the tree by itself, in simulated scenarios."""

import pytest

from roamcast.node.strategies.adaptive.mode import MAX_EVIDENCE
from tests.support.inputs import changing_speeds

pytestmark = pytest.mark.expensive


def test_hosts_leave_the_tree_once_while_they_drive(tmp_path):
    metrics, changes = changing_speeds.simulate(changing_speeds.walk_drive_walk(tmp_path, seed=2))
    assert metrics["twice"] + metrics["unsubscribed"] == 0
    assert changing_speeds.DRIVE_START < changes[0].t < changing_speeds.DRIVE_START + 10 + MAX_EVIDENCE
    assert changes[0].cause == "breaks"
    assert sorted(change.node for change in changes) == list(range(changing_speeds.MOVING_HOSTS))


def test_still_hosts_follow_the_fast_ones(tmp_path):
    metrics, changes = changing_speeds.simulate(changing_speeds.still_beside_fast(tmp_path, seed=1))
    assert metrics["twice"] + metrics["unsubscribed"] == 0
    hosts = changing_speeds.MOVING_HOSTS + 2 * changing_speeds.STILL_COLUMNS
    assert sorted(change.node for change in changes) == list(range(hosts))
    [farthest] = [change for change in changes if change.node == hosts - 1]
    assert farthest.neighbor is not None
