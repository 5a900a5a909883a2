"""The check of the diameter at one node."""

from types import SimpleNamespace

import pytest

from roamcast.extensions.papers.stabilizing.assumptions import AssumptionCheck
from roamcast.node.core.settings_check import SettingsCheck
from tests.node.support.roaming_peers import IdealChannels


@pytest.mark.parametrize(("diameter", "recorded"), [(3, [(4,), (6,)]), (0, [])])
def test_each_new_longest_path_beyond_the_diameter_is_recorded(diameter, recorded):
    node = IdealChannels(strategy="leased", diameter=diameter)
    check = AssumptionCheck(node, SimpleNamespace(status=lambda: node), SettingsCheck(node, node))
    for node.depth in (3, 4, 4, 6, 5):
        check.tree_changed()
    assert node.recorded("diameter_exceeded", "hops") == recorded
