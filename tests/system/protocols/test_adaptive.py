"""The default node chooses between the tree and broadcasts by itself, in simulated scenarios."""

from __future__ import annotations

from collections import Counter

import pytest

from roamcast.node.strategies.adaptive import damping
from tests.support.inputs import changing_speeds

pytestmark = pytest.mark.expensive


def test_hosts_broadcast_while_they_drive_and_then_return_to_the_tree(tmp_path):
    metrics, changes = changing_speeds.simulate(changing_speeds.walk_drive_walk(tmp_path, seed=2))
    assert metrics["twice"] + metrics["unsubscribed"] == 0
    assert changing_speeds.DRIVE_START < changes[0].t < changing_speeds.DRIVE_START + 10
    # The flap damping keeps the hosts away for a minute, and their estimate of the breaks then has to decay.
    assert min(change.t for change in changes if change.mode == "tree") > changes[0].t + damping.MIN_SUPPRESSION
    assert changing_speeds.return_time(changes) < 2 * damping.MIN_SUPPRESSION
    suspensions = Counter(change.node for change in changes if change.mode == "broadcast")
    assert len(suspensions) == changing_speeds.MOVING_HOSTS
    # A host that returns early follows its neighbors once more if they still broadcast.
    assert max(suspensions.values()) <= 2


def test_still_hosts_end_on_their_tree_away_from_the_fast_ones(tmp_path):
    metrics, changes = changing_speeds.simulate(changing_speeds.still_beside_fast(tmp_path, seed=1))
    assert metrics["twice"] + metrics["unsubscribed"] == 0
    modes = {change.node: change.mode for change in changes}
    assert modes[0] == "broadcast"
    farthest = changing_speeds.MOVING_HOSTS + 2 * changing_speeds.STILL_COLUMNS - 1
    assert modes.get(farthest, "tree") == "tree"
