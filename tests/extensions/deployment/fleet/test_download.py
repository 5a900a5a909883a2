"""How the local copies of a run become a run directory. ../test_collect.py covers the merge itself."""

import json
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from roamcast.extensions.deployment.fleet import FleetError, download
from roamcast.extensions.deployment.span import ScenarioStart
from roamcast.migrations.fleet import FORMAT
from tests.extensions.deployment.fleet.scripted import RUN_ID, ScriptedSession
from tests.support.inputs.fleet_file import small


@dataclass
class Collected:
    path: Path
    logs: list
    options: dict


@pytest.fixture(scope="module")
def loaded(tmp_path_factory):
    return small(tmp_path_factory.mktemp("fleet"))


@pytest.fixture
def fleet(loaded, tmp_path, monkeypatch):
    def collect(logs, path, **options):
        path.mkdir()
        return Collected(path, logs, options)

    monkeypatch.setattr(download, "collect", collect)
    return replace(loaded, path=tmp_path / "fleet.toml")


def copy(fleet, files, run=RUN_ID):
    for name, content in files.items():
        path = download.records_folder(fleet) / run / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content if isinstance(content, str) else json.dumps(content))


def merge(session, out):
    return download.merge(session, RUN_ID, out, [], 2, 7.0)


def test_the_runs_are_those_of_any_device_or_local_copy_but_no_emulated_one(fleet):
    copy(fleet, {"1/1.jsonl": "a"}, "20270102-000000")
    session = ScriptedSession(fleet, {"list_runs": ["20270103-000000", "emulated"]}, {"list_runs": ["20270101-000000"]})
    assert download.list_runs(session) == [f"2027010{day}-000000" for day in (1, 2, 3)]


def test_a_merge_has_the_scenario_and_the_times_of_the_run_and_survives_cut_off_files(fleet, tmp_path):
    run = {"id": RUN_ID, "begins": 1.8e9, "duration": 45.0, "format": FORMAT.version}
    starts = {"7": {"monotonic": 100.0, "is_resumed": False}, "8": {"monotonic": -20.0, "is_resumed": True}}
    scenario = fleet.scenario.to_toml().replace("duration = 20", "duration = 45")
    copy(fleet, {"1/1.jsonl": "a", "1/scenario.toml": scenario, "1/run.json": run, "1/starts.json": starts})
    copy(fleet, {"1/management.json": {"sent": 3}, "1/9.jsonl": "a", "2/2.jsonl": "", "2/management.json": "{"})
    session = ScriptedSession(fleet)
    session.errors[fleet.devices[1]] = "unreachable"
    result = merge(session, tmp_path / "out")
    options = result.options
    assert (result.path, [path.name for path in result.logs]) == (tmp_path / "out", ["1.jsonl"])
    assert (options["scenario"].run.duration, options["walk"], options["start"]) == (45, 2, 7.0)
    expected = {(1, 7): ScenarioStart(100.0, False), (1, 8): ScenarioStart(-20.0, True)}
    assert options["times"] == download.ScenarioTimes(1.8e9, 45.0, expected)
    assert options["notes"] == ["two (id 2) could not be collected, so its records may be missing"]
    assert json.loads((tmp_path / "out/management.json").read_text()) == {"1": {"sent": 3}}


def test_only_an_earlier_collection_of_the_same_run_is_replaced_and_even_that_is_kept(fleet, tmp_path):
    session = ScriptedSession(fleet)
    out = tmp_path / "out"
    with pytest.raises(FleetError, match="no records"):
        merge(session, out)
    copy(fleet, {"1/1.jsonl": "a"})
    assert merge(session, out).options["notes"][0].startswith("the current scenario is used")
    (out / "notes.txt").write_text("mine")
    merge(session, out)
    assert [path.read_text() for path in download.records_folder(fleet).rglob("notes.txt")] == ["mine"]
    (out / download.MARKER).write_text("20270101-000000")
    with pytest.raises(FleetError, match="does not hold run"):
        merge(session, out)


def test_a_merge_passes_on_the_tracks_and_the_names_by_which_they_are_found(fleet, tmp_path):
    copy(fleet, {"1/1.jsonl": "a"})
    options = download.merge(ScriptedSession(fleet), RUN_ID, tmp_path / "out", [Path("1.gpx")], None, None).options
    assert (options["tracks"], options["names"], options["times"]) == ([Path("1.gpx")], {0: "0", 1: "1", 2: "2"}, None)
