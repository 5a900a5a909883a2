"""Topology scripts and attached networks, without radios."""

import subprocess
import sys

import pytest

from roamcast import topologies
from roamcast.cli.main import main
from roamcast.emulation.worlds.mininet.tracks import Tracks
from tests.support import runs
from tests.support.checkout import copy_checkout, lose_symlinks

SCENARIO = f'base = "{runs.LIBRARY / "chain-5.toml"}"\n[run]\nworld = "mininet"\n[mininet]\ntopology = "mine.py"\n'


@pytest.fixture
def scenario(tmp_path):
    (tmp_path / "mine.py").write_text(f"open({str(tmp_path / 'ran')!r}, 'w')")
    return runs.scenario_file(tmp_path, SCENARIO)


def test_a_topology_script_needs_consent(scenario, tmp_path, capsys):
    assert main(["check", str(scenario)]) == 0
    assert main(["run", str(scenario), "--no-analysis", "--out", str(tmp_path / "run")]) == 2
    for output in capsys.readouterr():
        assert str(tmp_path / "mine.py") in output
        assert "--allow-commands" in output
    assert not (tmp_path / "ran").exists()
    assert not (tmp_path / "run").exists()


def test_the_script_of_a_base_is_found_next_to_the_base(scenario, tmp_path):
    (tmp_path / "other").mkdir()
    above = runs.scenario_file(tmp_path / "other", f'base = "{scenario}"')
    assert topologies.load(above).topology == str(tmp_path / "mine.py")


@pytest.mark.parametrize(
    ("key", "value", "fragment"),
    [
        ("run.world", "sim", 'in world "sim"'),
        ("mininet.topology", "other.py", "not a readable file"),
        ("mininet.topology", "a\0b", "not a readable file"),
        ("mininet.topolgy", "mine.py", "topology"),
        ("mininet.attached", "a.py", "in a scenario for attach"),
        ("radio.loss", 0.1, "sets up the radios itself"),
        ("netns.neighbors", "permanent", "staticArp"),
        ("hosts.2.interface", "eth1", "a real device in your own network"),
    ],
)
def test_settings_incompatible_with_a_script_are_refused(scenario, key, value, fragment):
    with pytest.raises(topologies.ScenarioError, match=fragment):
        topologies.load(scenario, {key: value})


@pytest.mark.expensive
@pytest.mark.parametrize("links", ["intact", "text files"])
def test_attach_finds_its_driver_and_launcher_with_only_the_standard_library(tmp_path, links):
    checkout = copy_checkout(tmp_path)
    if links != "intact":
        lose_symlinks(checkout, links)
    code = "from roamcast import mininet; print(mininet._load('driver').SOCKET, *mininet._command())"
    output = subprocess.check_output([sys.executable, "-SE", "-c", code], cwd=checkout / "src", text=True)
    assert output == f"ROAMCAST_MININET_SOCKET {checkout / 'roamcast'}\n"


def test_a_station_that_jumps_is_not_shown_walking():
    tracks = Tracks(1)
    for step in range(1, 100):
        tracks.add(step / 10, [[0.0 if step < 50 else 80.0, 0.0, 0.0]])
    assert [tracks.movement(10).positions(t)[0][0] for t in (0, 4.9, 5.0, 9.9)] == [0, 0, 80, 80]
    tracks.add(10, [None])
    assert tracks.movement(10) is None
