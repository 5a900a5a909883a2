"""The refusal of more pairs in range than a run can track."""

import pytest

from roamcast import topologies
from roamcast.mobility import contacts
from roamcast.mobility.models import Model
from tests.support.command import here

CROWD = """
run.duration = 60
hosts.count = 100000
mobility = { model = "random_waypoint", area = [400, 400], speed = [1, 2] }
radio.range = 150
"""


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("command", ["check", "run"])
def test_a_crowd_is_refused_without_its_movement_and_leaves_nothing(tmp_path, monkeypatch, command):
    monkeypatch.delattr(Model, "movement")
    (tmp_path / "crowd.toml").write_text(CROWD)
    done = here(command, "crowd.toml", cwd=tmp_path)
    assert (done.returncode, done.stdout) == (2, "")
    assert "hosts.count: found 100,000 hosts, of which more than 20,000,000 pairs are within 150 m" in done.stderr
    assert [path.name for path in tmp_path.iterdir()] == ["crowd.toml"]


def in_a_row(spacing):
    return [[host * spacing, 0] for host in range(30)]


@pytest.mark.parametrize("kind", ["model", "group", "positions", "trace"])
@pytest.mark.parametrize("is_dense", [True, False])
def test_the_limit_holds_for_every_source_of_positions(tmp_path, monkeypatch, kind, is_dense):
    monkeypatch.setattr(contacts, "MAX_PAIRS", 100)  # of the 435 pairs of 30 hosts
    spacing = 5 if is_dense else 140
    model = f'{{ model = "static_random", area = [{30 * spacing}, 10] }}'
    (tmp_path / "row.movements").write_text("".join(f"0 {x} {y} 60 {x} {y}\n" for x, y in in_a_row(spacing)))
    hosts = {
        "model": f"hosts.count = 30\nmobility = {model}",
        "group": f"hosts.count = 1\nmobility.area = [9000, 9000]\ngroups.crowd = {{ count = 30, mobility = {model} }}",
        "positions": f"mobility.positions = {in_a_row(spacing)}",
        "trace": 'mobility.trace = "row.movements"',
    }
    (tmp_path / "row.toml").write_text(f"run.duration = 60\nradio.range = 150\n{hosts[kind]}")
    if is_dense:
        with pytest.raises(topologies.ScenarioError, match="more than 100 pairs are within 150 m"):
            topologies.load(tmp_path / "row.toml")
    else:
        assert len(topologies.load(tmp_path / "row.toml").movement().contacts(150)) <= 100
