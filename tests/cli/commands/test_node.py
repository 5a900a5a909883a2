"""`roamcast node`: its settings and their warnings."""

import os
from dataclasses import asdict
from pathlib import Path

import pytest
import tomli_w

from roamcast import topologies
from roamcast.cli.main import main
from roamcast.emulation import runner
from roamcast.emulation.guest import cache
from roamcast.node.config import NodeConfig
from roamcast.node.host import daemon, identity, startup

PARK = "[run]\nduration = 9000\n[hosts]\ncount = 3\n[mobility]\narea = [300, 200]\n"


@pytest.fixture
def park(tmp_path):
    (tmp_path / "park.toml").write_text(PARK)
    return tmp_path / "park.toml"


@pytest.fixture
def field(tmp_path, monkeypatch, capsys):
    """Return a function that gives a node's start-up warnings for a [node] table."""
    monkeypatch.setattr(daemon, "run", lambda settings: None)

    def wording(node, *flags):
        (tmp_path / "node.toml").write_text(tomli_w.dumps({"id": 1, "interface": "lo", "node": node}))
        assert main(["node", "--config", str(tmp_path / "node.toml"), *flags]) == 0
        return capsys.readouterr().err.splitlines()

    return wording


@pytest.mark.parametrize(
    ("node", "message"),
    [
        ({"gossip_interval": 1.0}, "has no effect"),  # its default
        ({"secret": "$ROAMCAST_SECRET_2"}, "used literally"),
    ],
)
def test_a_field_node_and_a_scenario_warn_about_the_same_values(park, field, node, message):
    for notes in (field(node), map(str, runner.warnings(topologies.load(park, {"node": node})))):
        assert sum(f"node.{list(node)[-1]}: " in note and message in note for note in notes) == 1


def test_a_field_node_accepts_slow_timers_and_all_defaults_without_warning(field):
    assert field({"leader_interval": 60, "hello_interval": 60, "data_rate": 50_000}) == []
    assert field(asdict(NodeConfig())) == field({"hello_interval": 0.5, "channel_give_up": 5}) == []


def test_relative_xdg_paths_are_ignored(monkeypatch, tmp_path, capsys):
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    for variable in ("XDG_STATE_HOME", "XDG_CACHE_HOME"):
        monkeypatch.setenv(variable, f"~/{tmp_path.name}")
    assert identity.default_state(1) == Path.home() / ".local/state/roamcast/node-1.json"
    assert cache.root() == cache.root() == Path.home() / ".cache/roamcast/guest"


def test_client_age_is_unused_with_advertisements():
    for advertisements in ("on", "off"):
        doubts = dict(NodeConfig(advertisements=advertisements, client_age=9.0).warnings())
        assert ("client_age" in doubts) == (advertisements == "on")


COLORED = '[node]\ntree = "colored"\nstrategy = "colored"\ndiameter = 2\n'


def test_a_node_reports_how_it_resolved_a_relative_path(tmp_path, capsys):
    (tmp_path / "node.toml").write_text('id = 1\ninterface = "lo"\nstate = "epoch.json"\n')
    startup.load_settings(tmp_path / "node.toml", {})
    assert "state: relative to the current folder" in capsys.readouterr().err


@pytest.mark.parametrize(("own", "root", "warned"), [(1, "", True), (0, "", False), (1, "root = 0", False)])
def test_a_field_node_warns_if_the_colored_tree_has_no_configured_root(tmp_path, capsys, own, root, warned):
    (tmp_path / "node.toml").write_text(f'id = {own}\ninterface = "lo"\n{COLORED}{root}')
    startup.load_settings(tmp_path / "node.toml", {})
    assert ("node.root: " in capsys.readouterr().err) == warned
