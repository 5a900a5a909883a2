"""A setting that another one switches off is inactive, and is reported."""

from __future__ import annotations

import pytest

from roamcast.node.config import NodeConfig
from roamcast.node.host import startup
from roamcast.node.schema import config
from tests.support.command import here
from tests.support.study import BASE

NOTE = 'node.strategy = "subscription", the tree alone, because node.recovery is set'
WARNING = 'node.location_tables: has no effect without node.recovery = "none"'
REPORTS = [("", [NOTE]), ('strategy = "subscription"\nlocation_tables = true', [WARNING])]


@pytest.mark.parametrize(
    ("chosen", "inactive"),
    [
        ({}, set()),
        ({"recovery": "push"}, {"location_tables"}),
        ({"advertisements": "on"}, {"location_tables"}),
        ({"reconcile": "informed"}, {"location_tables"}),
        ({"reconcile": "path"}, {"location_tables", "announcement_delay"}),
        ({"make_before_break": "on"}, {"location_tables", "announcement_delay"}),
        ({"strategy": "hierarchical"}, {"location_tables", "announcement_delay"}),
    ],
)
def test_choices_switch_mechanisms_off(chosen, inactive):
    settings = NodeConfig(location_tables=True, **chosen)
    assert {name for name in config.rules() if not settings.is_active(name)} == inactive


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
    assert printed == expected
