"""node.preset changes defaults in the same way wherever a node is configured."""

from dataclasses import asdict
from pathlib import Path

import pytest
import tomli_w

from roamcast import topologies
from roamcast.experiments.studies.study import check
from roamcast.node.config import NodeConfig
from roamcast.node.host import settings
from roamcast.node.schema import config
from roamcast.node.schema.key import quote
from roamcast.topologies.scenario.lint import unused
from tests.node.support.radio_world import RadioWorld
from tests.support.command import here
from tests.support.inputs.study import BASE, STUDY, write_study

PRESET = {"preset": "published"}
PUBLISHED = {
    "backfill_window": 0,
    "overhearing": False,
    "parent_selection": "nearest",
    "multicast": False,
    "digest": False,
}
USUAL = {name: config.defaults()[name] for name in PUBLISHED}


def additions(node):
    return {name: getattr(node, name) for name in PUBLISHED}


def write_scenario(folder, node):
    (folder / "x.toml").write_text(BASE + tomli_w.dumps({"node": node}))
    return folder / "x.toml"


@pytest.mark.parametrize(
    ("given", "changed", "warned"),
    [
        ({}, {}, []),
        (USUAL, USUAL, []),
        ({"advertisements": "on"}, {"backfill_window": 1}, []),
        ({"strategy": "flood"}, {}, []),
        ({"strategy": "flood", "digest": False}, {}, ["digest"]),
    ],
)
def test_scenarios_node_files_and_python_agree_on_values_and_warnings(tmp_path, given, changed, warned):
    table = PRESET | given
    scenario = topologies.load(write_scenario(tmp_path, table))
    file = settings.parse(tmp_path / "node.toml", {"node": table})
    for node in (scenario.node, file.config, NodeConfig(**table)):
        assert additions(node) == PUBLISHED | changed
    assert [str(warning).partition(":")[0] for warning in unused.check(scenario)] == [f"node.{key}" for key in warned]
    assert [key for key, _ in file.config.warnings(file.given)] == warned
    assert NodeConfig(**asdict(file.config)) == file.config


@pytest.mark.parametrize(
    ("first", "overrides", "expected"),
    [
        (PRESET | {"digest": True}, {}, PUBLISHED | {"digest": True}),
        (PRESET, {"node.preset": "none"}, USUAL),
        (PRESET, {"node.strategy": "flood"}, PUBLISHED),
        ({"backfill_window": 5}, {"node.preset": "published"}, PUBLISHED | {"backfill_window": 5}),
        ({}, {"node.preset": "published", "node.digest": True}, PUBLISHED | {"digest": True}),
    ],
)
def test_overrides_act_on_a_repeated_run_as_on_its_scenario(tmp_path, first, overrides, expected):
    original = write_scenario(tmp_path, first)
    saved = tmp_path / "scenario.toml"
    saved.write_text(topologies.load(original).to_toml())
    for path in (original, saved):
        scenario = topologies.load(path, overrides)
        assert additions(scenario.node) == expected
        assert not list(unused.check(scenario))


@pytest.mark.parametrize(
    ("first", "changes", "strategy"),
    [
        ({}, {}, "adaptive"),
        ({}, {"backfill_window": 60.0}, "adaptive"),
        ({}, PRESET, "subscription"),
        (PRESET, {"preset": "none"}, "adaptive"),
        ({}, {"reconcile": "timed"}, "subscription"),
        ({"reconcile": "timed"}, {}, "subscription"),
        ({}, {"recovery": "push"}, "subscription"),
        ({}, {"order": "fifo"}, "subscription"),
        ({}, {"optimize": "mst"}, "subscription"),
        ({"strategy": "adaptive", "forwarding": "covering"}, {}, "adaptive"),
    ],
)
def test_choosing_a_protocol_never_brings_switching(tmp_path, first, changes, strategy):
    original = write_scenario(tmp_path, first)
    saved = tmp_path / "scenario.toml"
    saved.write_text(topologies.load(original).to_toml())
    overrides = {f"node.{name}": value for name, value in changes.items()}
    nodes = [topologies.load(path, overrides).node for path in (original, saved)]
    nodes.append(settings.parse(tmp_path / "node.toml", {"node": first | changes}).config)
    assert [node.strategy for node in nodes] == [strategy] * 3


@pytest.mark.parametrize(("baseline", "warnings"), [("", 1), ('node.strategy = "subscription"', 0)])
def test_a_sweep_warns_if_only_its_baseline_would_switch(tmp_path, baseline, warnings):
    tables = f'[[settings]]\nlabel = "a"\n{baseline}\n[[settings]]\nlabel = "b"\nnode.reconcile = "informed"'
    study = write_study(tmp_path, STUDY.partition("[grid]")[0] + tables, BASE)
    assert sum("also broadcasts" in warning for warning in check(study, "tables")) == warnings


def test_a_sweep_varies_the_preset_and_keeps_the_keys_of_its_base(tmp_path):
    text = STUDY.partition("node")[0] + 'node.preset = ["none", "published"]'
    study = write_study(tmp_path, text, BASE + "[node]\ndigest = true")
    assert [additions(setting.scenario.node) for setting in study.settings] == [USUAL, PUBLISHED | {"digest": True}]


@pytest.mark.parametrize("command", ["check", pytest.param("run --measure", marks=pytest.mark.extended)])
def test_commands_show_the_preset_and_its_overrides(tmp_path, command):
    write_scenario(tmp_path, {"digest": True})
    done = here(*command.split(), "x.toml", "--set", "node.preset=published", cwd=tmp_path)
    assert done.returncode == 0
    assert 'node.preset = "published": backfill_window = 0, ' in done.stdout + done.stderr
    assert "digest = true (overridden)" in done.stdout + done.stderr


def test_the_reference_lists_every_default_of_the_preset():
    page = (Path(__file__).parents[3] / "docs/reference/node-settings.md").read_text()
    for name, value in config.presets()["published"].items():
        assert f"| `{name} = {quote(value) if isinstance(value, str) else config.as_text(value)}` |" in page


@pytest.mark.parametrize("preset", ["none", "published"])
def test_the_published_protocols_heal_a_partition_without_backfill(preset):
    world = RadioWorld(3, preset=preset)
    world.link(0, 1, 2)
    for broker in world.brokers.values():
        broker.attach("c", lambda event: None)
    world.brokers[2].subscribe("c", "x = 1")
    world.run(10)
    for change in (world.unlink, world.link):
        change(1, 2)
        world.run(10)
        world.brokers[0].publish("c", {"x": 1})
    world.run(2)
    sent = {row["type"] for record in world.of_kind("traffic") for row in record["sent"]}
    ours = {"BACKFILL_OFFER", "EVENT_REQUEST", "LATE"}
    assert sent & ours == (ours if preset == "none" else set())
    assert len(world.of_kind("delivered")) == (2 if preset == "none" else 1)
