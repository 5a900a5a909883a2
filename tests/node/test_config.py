"""A node's settings: the default tree, and the warnings that only a real node gets."""

import pytest

from roamcast.node.config import NodeConfig, implementations
from roamcast.node.reconcile.timed import Timed


@pytest.mark.parametrize(("strategy", "tree"), [("leased", "maodv"), ("mpl", "none"), ("colored", "colored")])
def test_the_default_tree_suits_the_strategy(strategy, tree):
    assert NodeConfig(strategy=strategy).tree == tree


def test_the_features_are_those_of_all_selected_choices():
    settings = NodeConfig(strategy="mpl", carry="spray_and_wait")
    assert settings.features() == {"broadcasts", "signals", "carrying", "sparse_mode"}


def test_only_choices_with_a_class_have_an_implementation():
    assert implementations("reconcile")["timed"] is Timed
    assert "none" not in implementations("recovery")


RATES = {"base_rate": 12e6, "data_rate": 54e6}
ROAMING = {"handoff": False, "max_devices": 3, "client_buffer": 5000, "client_age": 9.0, "handoff_wait": 1.0}


@pytest.mark.parametrize(
    ("values", "warned"),
    [
        (RATES | {"strategy": "flood"}, ["data_rate"]),
        (RATES | {"strategy": "flood", "beacon_backoff": False}, ["base_rate", "data_rate"]),
        (RATES | {"strategy": "mpl"}, []),
        (RATES | {"strategy": "shortest_path"}, []),
        (RATES | {"multicast": False}, []),
        (RATES | {"multicast": False, "optimize": "mst"}, []),
        (ROAMING, []),
        (ROAMING | {"advertisements": "on"}, list(ROAMING)),
        ({"strategy": "leased"}, ["diameter"]),
        ({"strategy": "leased", "diameter": 4}, []),
        ({"strategy": "leased", "diameter": 4, "lease": 10.5, "hop_delay_min": 0.2}, ["hop_delay_min"]),
    ],
)
def test_a_setting_gets_a_warning_only_where_it_has_no_effect_or_is_a_risk(values, warned):
    assert [key for key, _ in NodeConfig(**values).warnings()] == warned
