"""The validation of a node's configuration, and what it says about the keys in use."""

import sys
from dataclasses import asdict

import pytest

from roamcast.node.config import NodeConfig
from roamcast.node.schema import config, seeds
from roamcast.node.schema.plugins import PluginError
from tests.node.support.plugins import loaded


def values(**given):
    return asdict(NodeConfig(**given))


@pytest.mark.parametrize(
    ("given", "errors"),
    [
        ({"rto_initial": 0.2, "hello_up": 8, "optimize_lifetime": 5}, []),
        ({"rto_initial": 0.6}, [("rto_initial", "0.6", "a number from node.rto_min = 0.2 to node.rto_max = 0.5")]),
        ({"hello_up": 9}, [("hello_up", "9", "at most node.hello_window = 8")]),
        ({"optimize_lifetime": 4}, [("optimize_lifetime", "4", "at least node.optimize_interval = 5")]),
        ({"hello_window": "8", "max_links": 1}, [("hello_window", "'8'", "a whole number")]),
        ({"seeds": "192.0.2.1, here"}, [("seeds", '"here"', seeds.EXPECTED)]),
        ({"advertisements": "on", "backfill_window": 1}, []),
        (
            {"parameters": {"lease": 3}},
            [("parameters.lease", "an unknown parameter", "node.lease, without parameters")],
        ),
    ],
)
def test_an_invalid_value_is_reported_with_the_keys_that_bound_it(given, errors):
    assert list(config.value_errors(values(**given))) == errors


def test_advertisements_need_a_second_of_backfill():
    assert [key for key, _, _ in NodeConfig(advertisements="on", backfill_window=0.9).errors()] == ["backfill_window"]


@pytest.mark.parametrize(
    ("given", "key", "found", "advice"),
    [
        (
            {"strategy": "flood", "recovery": "push"},
            "recovery",
            '"push" with node.strategy = "flood", which spreads no patterns',
            'use node.strategy = "subscription", or node.recovery = "none"',
        ),
        (
            {"forwarding": "merging", "make_before_break": "on"},
            "make_before_break",
            '"on" with node.forwarding = "merging", which sends mergers that a planned exchange cannot move',
            'use node.forwarding = "identity", "covering" or "simple", or node.make_before_break = "off"',
        ),
        (
            {"optimize": "mst", "retransmission": False},
            "retransmission",
            "false with a choice that exchanges links on purpose",
            "an exchange needs true",
        ),
    ],
)
def test_a_conflict_names_both_keys_and_the_choices_that_resolve_it(given, key, found, advice):
    assert list(config.conflicts(values(**given))) == [(key, found, advice)]


def test_each_protocol_of_the_tree_selects_the_tree_alone_but_a_timer_does_so_only_in_a_scenario():
    protocols = "tree reconcile recovery order optimize make_before_break forwarding advertisements location_tables"
    for key in f"{protocols} parent_selection retransmission repair".split():
        assert config.implied_defaults({key: config.defaults()[key]}) == {"strategy": "subscription"}, key
    timers = "request_wait request_attempts request_hops join_wait merge_wait unsubscription_timer subscription_timer"
    for key in f"{timers} activate_wait path_wait flush".split():
        given = {key: config.defaults()[key]}
        assert config.implied_defaults(given) == {}, key
        assert config.implied_defaults(given, config.TREE_STUDY_KEYS) == {"strategy": "subscription"}, key


@pytest.mark.parametrize(
    ("given", "key", "needed"),
    [
        ({}, "spray_copies", 'node.carry = "spray_and_wait"'),
        ({}, "location_margin", "node.location_tables = true"),
        ({"location_tables": True, "recovery": "push"}, "location_margin", "location tables"),
        ({"location_tables": True}, "location_margin", None),
        ({"hello_up": 1}, "hello_window", "node.hello_up above 1"),
        ({"strategy": "leased"}, "variant", 'node.forwarding = "covering" or "merging"'),
        ({"strategy": "leased", "forwarding": "covering"}, "variant", None),
        ({"strategy": "leased"}, "digest", 'node.strategy = "subscription"'),
        ({"strategy": "hierarchical"}, "digest", None),
        ({"strategy": "leased", "forwarding": "flooding"}, "backfill_window", "subscriptions that are forwarded"),
    ],
)
def test_an_unused_key_names_the_setting_that_would_use_it(given, key, needed):
    unused = {name: fix for names, fix in config.unused_keys(values(**given)) for name in names}
    assert unused.get(key) == needed


def test_nodes_must_agree_only_on_the_shared_settings_in_use():
    shared = config.shared_settings(values(strategy="leased", lease=45, hop_delay_max=0.1234567))
    expected = {"strategy": "leased", "lease": "45", "refresh": "10", "hop_delay_max": "0.1234567", "handoff": "true"}
    assert shared.items() >= expected.items()
    assert shared.keys().isdisjoint({"hello_interval", "horizon", "variant", "reconcile"})


@pytest.mark.parametrize(("generated", "count"), [(False, 0), (True, 1)])
def test_a_default_that_is_switched_off_is_noted_unless_the_user_wrote_it(generated, count):
    notes = config.overridden_defaults(values(order="fifo"), {"strategy", "order", "overhearing"}, generated)
    assert list(notes) == ['node.overhearing is off because of node.order = "fifo"'] * count


PLUGIN = """
class Mine:
    uses_tree = False
    used_services = staticmethod(lambda: {"position"})

PARAMETERS = {"copies": {"default": 4, "range": [1, 9]}, "lease": {"default": "long", "choices": ["long", "short"]}}
PARTS = {"strategy": {"mine": {"part": Mine, "doc": "", "keys": ["flood_rate"], "parameters": PARAMETERS}}}
"""


@pytest.fixture
def plugin_file(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "path", list(sys.path))
    return tmp_path / "mine.py"


def test_a_plugin_gets_its_features_from_its_class_and_its_parameters_are_checked_like_keys(plugin_file):
    plugin_file.write_text(PLUGIN)
    with loaded(plugin_file):
        choice = config.keys()["strategy"].choices["mine"]
        assert (choice.supplies, choice.needs, choice.excludes) == (("positions",), (), ("links",))
        assert choice.keys == ("flood_rate", "force_beacons")
        settings = NodeConfig(strategy="mine", parameters={"copies": 7}).settings()
        assert (settings["tree"], settings["copies"], settings["lease"]) == ("none", 7, "long")
        assert {key: plugin.name for key, plugin in config.selected_plugins(settings).items()} == {"strategy": "mine"}
        assert list(NodeConfig(parameters={"copies": 10, "lease": "short", "other": 1}).errors()) == [
            ("parameters.copies", "10", "a number from 1 to 9"),
            ("parameters.other", "an unknown parameter", '"copies" or "lease"'),
        ]


@pytest.mark.parametrize(
    ("old", "new", "error"),
    [
        ('"mine"', '"flood"', "a node.strategy has that name already"),
        ('"mine"', '"my own"', "expected a name of letters"),
        ('"strategy"', '"tree"', "found 'tree' in PARTS"),
        ('"part": Mine', '"part": Mine()', "give the class"),
        ('["flood_rate"]', '"flood_rate"', "give a list of strings"),
        ("flood_rate", "flood_rat", "found 'flood_rat', which is unknown"),
        ('"default": 4', '"default": 0', "copies default: found 0; give a number from 1 to 9"),
        ('"default": 4', '"default": None', "copies default: found None"),
        ("[1, 9]", "[1]", "copies range: found"),
    ],
)
def test_a_mistake_in_a_plugins_declaration_is_named(plugin_file, old, new, error):
    plugin_file.write_text(PLUGIN.replace(old, new))
    with pytest.raises(PluginError, match=error), loaded(plugin_file):
        config.keys()
