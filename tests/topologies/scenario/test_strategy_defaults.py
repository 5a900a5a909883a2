"""The choice of a strategy sets the default overlay."""

import pytest

from roamcast import topologies
from roamcast.node.config import NodeConfig
from tests.support.checkout import ROOT

CHAIN = ROOT / "topologies/chain-5.toml"
ROAMING = ROOT / "topologies/roaming-clients.toml"
TREES = {"flood": "none", "structureless": "none", "semi_probabilistic": "none", "colored": "colored", "event": "maodv"}


@pytest.mark.parametrize(("strategy", "tree"), TREES.items())
def test_the_tree_default_follows_the_strategy_even_in_a_saved_scenario(tmp_path, strategy, tree):
    assert NodeConfig(strategy=strategy).tree == tree
    for earlier in ("subscription", "flood"):
        (tmp_path / "run.toml").write_text(topologies.load(CHAIN, {"node.strategy": earlier}).to_toml())
        assert topologies.load(tmp_path / "run.toml", {"node.strategy": strategy, "node.diameter": 4}).node.tree == tree


def test_flooding_sends_beacons_for_roaming_clients():
    assert topologies.load(ROAMING, {"node.strategy": "flood"}).node.force_beacons


@pytest.mark.parametrize(
    ("node", "error"),
    [
        ({"strategy": "semi_probabilistic", "horizon": -1}, r"node.horizon: found -1; .*\b0\b"),
        ({"strategy": "structureless", "tree": "maodv"}, 'use node.tree = "none"'),
        ({"strategy": "flood", "force_beacons": False}, "clients find their brokers by beacons"),
        ({"parameters": {"horizon": 1}}, "expected node.horizon"),
    ],
)
def test_a_mistake_gets_one_error(node, error):
    with pytest.raises(topologies.ScenarioError, match=error) as raised:
        topologies.load(ROAMING, {"node": node})
    assert len(raised.value.problems) == 1
