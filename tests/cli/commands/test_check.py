"""`roamcast check`: the summary, --set, and the stabilization time."""

import re
from pathlib import Path

import pytest

from roamcast.cli.main import main
from tests.support.command import ROOT, here
from tests.support.inputs.scenarios import SCENARIOS

PARK = (ROOT / "topologies" / "park-12.toml").read_text()


def test_check_runs_nothing(tmp_path):
    (tmp_path / "good.toml").write_text(PARK)
    shown = here("check", "good.toml", cwd=tmp_path)
    assert (shown.returncode, shown.stdout) == (0, "good.toml: OK: 12 hosts, 120 s in sim, 288 publications\n")
    assert [file.name for file in tmp_path.iterdir()] == ["good.toml"]


def test_set_applies_to_every_scenario_and_warnings_name_the_file(tmp_path):
    for name in ("a.toml", "b.toml"):
        (tmp_path / name).write_text(PARK)
    result = here(
        "check", "a.toml", "b.toml", "--set", "hosts.count=9", "--set", "node.gossip_interval=2", cwd=tmp_path
    )
    assert result.returncode == 0
    assert result.stdout.count("OK: 9 hosts") == 2
    assert re.findall(r"warning: (\S+): node.gossip_interval", result.stderr) == ["a.toml", "b.toml"]


def test_a_scenario_is_checked_for_another_world(tmp_path):
    result = here("check", "access-points", "--world", "hwsim", cwd=tmp_path)
    assert result.returncode == 2
    assert 'this table or its prompt in world "hwsim"' in result.stderr


LEASED = """
[run]
duration = 120
[mobility]
positions = [[200, 0], [100, 0], [0, 0], [300, 0], [210, 10]]
[node]
strategy = "leased"
"""


@pytest.fixture
def check(tmp_path, capsys, monkeypatch):
    def run(more, strategy="leased"):
        monkeypatch.chdir(tmp_path)
        Path("heal.toml").write_text(LEASED.replace("leased", strategy) + more)
        return main(["check", "heal.toml"]), "".join(capsys.readouterr())

    return run


@pytest.mark.parametrize(
    ("more", "code", "said"),
    [
        ("", 0, "heals within 61 s of the last fault or tree change (equation 3.5)"),
        ('forwarding = "covering"\nvariant = 2', 0, "heals within 71 s"),
        ("[workload]\nroam = [4]", 0, "at most 3 (the most that 4 brokers can have)"),
        ("diameter = 3", 0, "the tree does not enforce it, and 5 brokers can reach 4"),
        ("variant = 2", 0, "node.variant: has no effect"),
        ('digest = false\nreconcile = "strawman"', 0, "node.reconcile: has no effect"),
        ('forwarding = "flooding"\nbackfill_window = 3', 0, "node.backfill_window: has no effect"),
        ("hop_delay_min = 0.25\nlease = 10.5", 0, "only if no hop ever takes less than 0.25 s"),
        ("diameter = 100\nhop_delay_max = 3600", 2, "no lease is long enough"),
        ('[[faults]]\nat = 30\naction = "corrupt"\nwhat = ["messages"]\nduration = 50', 0, "raise run.duration"),
        ('[[faults]]\nat = 30\naction = "corrupt"\nwhat = ["table"]', 2, 'expected "tables"'),
        ('[[faults]]\nat = 30\naction = "corupt"', 2, 'expected "corrupt"'),
        ("lease = 11.001", 0, "heals within 23.002 s"),
        ("lease = 11", 2, "(equation 3.3); use at least 11.001, or set node.diameter"),
        ("lease = 0", 2, "node.lease: found 0"),
        ("refresh = 31", 2, "node.refresh: found 31; expected at most node.lease = 30"),
        ("diameter = 2", 2, "two brokers are 3 radio hops apart; use at least 3"),
        ("hop_delay_min = 1", 2, "at most node.hop_delay_max"),
    ],
)
def test_stabilization_output_and_exit_code(check, more, code, said):
    found, text = check(more)
    assert found == code
    assert said in text
    assert not code or len(text.splitlines()) == 1


@pytest.mark.parametrize(
    ("more", "code", "said"),
    [
        ("", 0, "heals within 61 s of the last fault or tree change (equation 3.10)"),
        ("", 0, "a table is rebuilt within 12 s"),
        ('advertisements = "on"', 0, "heals within 122 s of the last fault or tree change (equation 3.11)"),
        ("lease = 12", 2, "use at least 12.001"),
        ('advertisements = "on"\nhierarchical = true', 2, "node.hierarchical: found true with node.advertisements"),
    ],
)
def test_stabilization_output_for_the_wrapped_strategy(check, more, code, said):
    found, text = check(more, "wrapped")
    assert found == code
    assert said in text


@pytest.mark.parametrize(("strategy", "unused"), [("hierarchical", False), ("event", True)])
def test_the_backfill_window_is_unused_only_where_nothing_replays(check, strategy, unused):
    assert ("backfill_window: has no effect" in check("backfill_window = 5", strategy)[1]) == unused


def test_check_accepts_the_set_option(tmp_path):
    result = here("check", SCENARIOS / "textbook-waypoint.toml", "--set", "hosts.count=37", cwd=tmp_path)
    assert (result.returncode, result.stderr) == (0, "")
    assert "OK: 37 hosts" in result.stdout
