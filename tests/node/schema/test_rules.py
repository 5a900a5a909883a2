"""A setting that another one switches off is inactive, and is reported."""

import pytest

from roamcast.experiments.studies.study import side_effects
from roamcast.node.config import NodeConfig
from roamcast.node.host import startup
from roamcast.node.schema import config
from tests.support.command import here
from tests.support.inputs.study import BASE, STUDY, write_study

NOTE = 'node.overhearing is off because of node.recovery = "push"'
WARNING = 'node.overhearing: has no effect without node.recovery = "none"'
REPORTS = [("", [NOTE]), ("overhearing = true", [WARNING]), ("overhearing = false", [])]


@pytest.mark.parametrize(
    ("chosen", "inactive"),
    [
        ({}, set()),
        ({"overhearing": False}, {"overhearing"}),
        ({"order": "fifo"}, {"overhearing"}),
        ({"recovery": "push"}, {"overhearing", "location_tables"}),
        ({"advertisements": "on"}, {"location_tables", "drain_links"}),
        ({"reconcile": "informed"}, {"location_tables"}),
        ({"reconcile": "path"}, {"location_tables", "announcement_delay"}),
        ({"make_before_break": "on"}, {"location_tables", "announcement_delay"}),
        ({"strategy": "hierarchical"}, {"overhearing", "location_tables", "announcement_delay", "drain_links"}),
    ],
)
def test_choices_switch_mechanisms_off(chosen, inactive):
    settings = NodeConfig(location_tables=True, **chosen)
    unasked = set() if "advertisements" in chosen else {"advertised_forwarding"}
    assert {name for name in config.rules() if not settings.is_active(name)} == inactive | unasked


@pytest.mark.parametrize("command", ["check", pytest.param("run --measure", marks=pytest.mark.extended)])
@pytest.mark.parametrize(("line", "expected"), REPORTS)
def test_commands_warn_about_an_explicit_key_and_mention_a_default(tmp_path, command, line, expected):
    (tmp_path / "x.toml").write_text(f'{BASE}[node]\nrecovery = "push"\n{line}')
    done = here(*command.split(), "x.toml", cwd=tmp_path)
    assert done.returncode == 0
    assert [text for text in (NOTE, WARNING) if text in done.stdout + done.stderr] == expected


@pytest.mark.parametrize(("line", "expected"), REPORTS)
def test_a_field_node_reports_the_same(tmp_path, monkeypatch, line, expected):
    printed = []
    monkeypatch.setattr(startup, "print_status", printed.append)
    (tmp_path / "node.toml").write_text(f'id = 1\ninterface = "lo"\n[node]\nrecovery = "push"\n{line}')
    startup.load_settings(tmp_path / "node.toml", {})
    printed.remove('node.strategy = "subscription", the tree alone, because node.recovery is set')
    assert printed == expected


@pytest.mark.parametrize(
    ("grid", "varies"),
    [
        ('node.recovery = ["none", "push"]', True),
        ('node.recovery = ["none", "push"]\nnode.overhearing = [false]', False),
        ('node.recovery = ["combined", "push"]', False),
        ('node.strategy = ["subscription", "flood"]', False),
    ],
)
def test_a_sweep_reports_overhearing_only_if_it_varies(tmp_path, grid, varies):
    notes = side_effects(write_study(tmp_path, STUDY.partition("node")[0] + grid))
    assert [note.partition(":")[0] for note in notes] == ["node.overhearing varies too"] * varies
