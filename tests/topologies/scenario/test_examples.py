"""Shipped scenarios and studies are found by name, and their copies stand alone."""

import tomllib
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.topologies.scenario import examples, loader, study
from tests.support.command import here


@pytest.fixture(autouse=True)
def empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("name", ["split-and-merge", "topologies/split-and-merge.toml"])
def test_a_scenario_is_found_with_its_trace_and_serves_as_a_base(name):
    Path("mine.toml").write_text(f'base = "{name}"')
    assert topologies.load(name).run.name == "split-and-merge"
    assert len(topologies.load("mine.toml").names) == 10


@pytest.mark.extended
def test_a_study_is_found_beside_a_folder_of_its_name(tmp_path):
    Path("park-beacons").mkdir()
    assert study.load("park-beacons").runs == 40
    assert "`roamcast sweep park-beacons`" in here("run", "park-beacons", cwd=tmp_path).stderr


def test_paths_in_overrides_are_relative_to_the_current_folder(tmp_path):
    examples.copy("minute-apart", tmp_path)
    scenario = topologies.load("split-and-merge", {"mobility.trace": "a_minute_apart.ns_movements"})
    assert Path(scenario.mobility.trace).resolve().parent == tmp_path


@pytest.mark.parametrize("name", ["park30", "park-30.toml"])
def test_a_missing_file_is_not_replaced_by_an_example(name):
    with pytest.raises(topologies.ScenarioError, match="did you mean the example park-30"):
        topologies.load(name)


@pytest.mark.parametrize("name", examples.scenarios() | examples.studies())
def test_a_copy_refers_only_to_copies(name, tmp_path):
    copies = list(examples.copy(name, tmp_path / "new"))
    assert {path for path, _ in loader.read_layers(copies[0])} <= set(copies)
    if trace := tomllib.loads(copies[0].read_text()).get("mobility", {}).get("trace"):
        assert tmp_path / "new" / trace in copies
        assert any(path.suffix.endswith("params") for path in copies)


def test_an_edited_copy_takes_precedence_and_is_never_overwritten(tmp_path):
    assert "roamcast run park-12.toml" in here("example", "park-12", cwd=tmp_path).stdout
    copy = Path("park-12.toml")
    copy.write_text(copy.read_text().replace("duration = 120", "duration = 77"))
    result = here("example", "topologies/park-12.toml", cwd=tmp_path)
    assert result.returncode == 2
    assert "park-12.toml: exists and differs" in result.stderr
    assert "Kept your edited park-12.toml" in here("example", "park-beacons", cwd=tmp_path).stdout
    assert Path("park-beacons.toml").exists()
    assert topologies.load("park-12").run.duration == 77


def test_the_command_lists_and_suggests_examples(tmp_path):
    assert " How does churn affect delivery?\n" in here("example", cwd=tmp_path).stdout
    assert 'did you mean "park-30"?' in here("example", "park30", cwd=tmp_path).stderr


def test_copying_again_keeps_an_edited_base_and_says_which_files_it_wrote(tmp_path):
    examples.copy("park-beacons", tmp_path)
    (tmp_path / "park-12.toml").write_text("# Mine, version 1.5\n# of the park. More\nrun.duration = 5\n# Not this.")
    written = examples.copy("park-beacons", tmp_path)
    assert {path.name: is_written for path, is_written in written.items()} == {
        "park-beacons.toml": True,
        "park-12.toml": False,
    }
    assert examples.describe(tmp_path / "park-12.toml") == "Mine, version 1.5 of the park."
