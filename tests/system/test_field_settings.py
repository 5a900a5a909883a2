"""`collect --config` notices settings that the nodes did not have, by the records of real brokers."""

from __future__ import annotations

import tomllib
from argparse import Namespace
from dataclasses import replace

import pytest

from roamcast import topologies
from roamcast.cli.commands import collect
from roamcast.emulation import runner
from roamcast.emulation.field import logs
from roamcast.emulation.field.fieldsettings import SIGNS, contradictions
from roamcast.node import schema
from roamcast.node.config import NodeConfig
from tests.analysis.injections import FORK, burst, flips, scenario
from tests.system.test_collect import a_life, reports, write

# Each differs from the defaults, and the records show that in its first key.
SETTINGS = [
    {"hello_interval": 0.25},
    {"hello_interval": 0.8},
    {"tree": "colored", "strategy": "colored", "diameter": 4, "lease": 10, "refresh": 2},
    {"strategy": "flood", "tree": "none"},
    {"strategy": "wrapped", "diameter": 4, "lease": 10, "refresh": 2},
    {"reconcile": "notified"},
    {"reconcile": "informed"},
    {"reconcile": "path"},
    {"advertisements": "on", "replay_window": 2},
    {"recovery": "push"},
    {"recovery": "combined"},
    {"optimize": "ci"},
    {"optimize": "associativity"},
    {"secret": "emulated"},
]


def lives_of(node, out, **workload):
    tables = scenario(1, FORK, [burst(10, 20, host=4, every=1)], [1, 2, 3], flips(1, -3), node=node, workload=workload)
    tables["run"] |= {"duration": 25, "window": [1, 20]}
    given = topologies.build(tables)
    path = runner.run(given, out)
    lives = {host: logs.survey(path / "nodes" / f"{host}.jsonl", host).lives for host in range(len(FORK))}
    return lives, NodeConfig(**given.node.model_dump())


@pytest.mark.parametrize("node", SETTINGS, ids=str)
def test_the_right_settings_pass_and_a_wrong_key_is_named(tmp_path, node):
    lives, config = lives_of(node, tmp_path / "run")
    assert not list(contradictions(lives, config))
    key = next(iter(node))
    [(_, why)] = contradictions(lives, replace(config, **{key: getattr(NodeConfig(), key)}))
    assert why.startswith(f"node.{key} = ")


@pytest.mark.parametrize("strategy", ["subscription", "hierarchical", "leased", "event"])
def test_other_strategies_pass_too(tmp_path, strategy):
    assert not list(contradictions(*lives_of({"strategy": strategy}, tmp_path / "run")))


def test_a_roaming_publisher_passes_with_pulls(tmp_path):
    assert not list(contradictions(*lives_of({"recovery": "combined"}, tmp_path / "run", roam=[4])))


def test_every_sign_exists():
    assert {sign for signs in SIGNS.values() for sign in signs} <= {*schema.messages(), *schema.records()}


@pytest.mark.parametrize(
    ("text", "secret"), [("", ""), ('keys = "walk.keys"', "emulated"), ('[node]\nsecret = "pass phrase"', "emulated")]
)
def test_the_run_says_whether_the_nodes_had_a_group_key(tmp_path, text, secret):
    (config := tmp_path / "node.toml").write_text(text)
    cards = write(tmp_path / "in", n0=reports(a_life(0, 1)), n1=reports(a_life(1, 0)))
    collect.run(Namespace(source=[cards], out=tmp_path / "run", config=config, walk=None))
    assert tomllib.loads((tmp_path / "run" / "scenario.toml").read_text())["node"]["secret"] == secret


@pytest.mark.parametrize(("root", "noted"), [(0, True), (2, False)])
def test_a_walk_without_the_root_of_its_colored_tree_is_noted(tmp_path, capsys, root, noted):
    lives = {f"n{node}": reports(a_life(node, 3 - node)) for node in (1, 2)}
    for node, life in enumerate(lives.values(), 1):
        shared = [{"key": "tree", "value": "colored"}, {"key": "root", "value": str(root)}]
        life.insert(1, {"t": 0, "node": node, "kind": "settings", "shared": shared})
    collect.run(Namespace(source=[write(tmp_path / "in", **lives)], out=tmp_path / "run", config=None, walk=None))
    assert ("node.root was 0, but" in capsys.readouterr().out) == noted
