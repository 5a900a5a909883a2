"""Reading a run directory."""

import json
import math

import pytest
import tomli_w

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.run import read, with_end

SETTINGS = {"name": "x", "duration": 60.0, "deadline": 10.0, "window": [5.0, 50.0], "seed": 7, "world": "sim"}


def write_run(folder, manifest=None, files=(), **settings):
    (folder / "nodes").mkdir(parents=True)
    (folder / "scenario.toml").write_text(tomli_w.dumps({"run": SETTINGS | settings, "hosts": {"count": 3}}))
    (folder / "manifest.json").write_text(json.dumps({"outcome": "complete", "ended": 60.0} | (manifest or {})))
    for name in files:
        (folder / name).write_text("{}\n")
    return folder


def test_lists_record_files_and_the_hosts_without_one(tmp_path):
    run = read(write_run(tmp_path, {"never_up": [2]}, ["nodes/0.jsonl", "nodes/0.jsonl~", "world.jsonl"]))
    assert run.logs == (tmp_path / "nodes/0.jsonl", tmp_path / "world.jsonl")
    assert (run.seed, run.ended, run.missing_hosts, run.radio_known) == (7, 60.0, (1,), True)
    (tmp_path / "world.jsonl").write_text("")
    assert not read(tmp_path).radio_known


def test_a_field_run_has_its_own_ids_and_clock_errors(tmp_path):
    clocks = [{"node": 11, "error": 0.2}, {"node": 11, "error": 0.1}, {"node": 12, "error": 0.1, "method": "one way"}]
    run = read(write_run(tmp_path, {"nodes": [11, 12], "clocks": clocks}, ["nodes/11.jsonl"], world="field"))
    assert (list(run.hosts), run.missing_hosts, run.clocks) == ([11, 12], (12,), {11: 0.2, 12: math.inf})


@pytest.mark.parametrize("manifest", ["", '{"outcome": "compl', '{"outcome": "killed", "ended": 60}'])
def test_a_killed_run_ends_with_its_last_record(tmp_path, manifest):
    (write_run(tmp_path) / "manifest.json").write_text(manifest)
    run = with_end(read(tmp_path), 30.0)
    assert (run.ended, run.window, run.ended_cleanly) == (30.0, (5.0, 20.0), False)


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"deadline": "10 s"}, "scenario.toml: .*run.deadline: found '10 s'"),
        ({"grace": -1}, "scenario.toml: .*run.grace: found -1"),
        ({"window": [2, 1]}, "scenario.toml: .*run.window is 2 to 1"),
        ({"world": "field"}, "manifest.json: says nothing about clocks"),
    ],
)
def test_refuses_unusable_settings(tmp_path, settings, message):
    with pytest.raises(AnalysisError, match=message):
        read(write_run(tmp_path, **settings))


@pytest.mark.parametrize("content", [b"", b"[run\n", b"\xff\xfe", b"run = 1\n"])
def test_refuses_a_damaged_scenario(tmp_path, content):
    (tmp_path / "scenario.toml").write_bytes(content)
    with pytest.raises(AnalysisError, match=r"^.*scenario.toml: .*$"):
        read(tmp_path)


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("absent", "no such folder"),
        ("run/nodes", "part of a run directory"),
        ("1.jsonl", "not a folder"),
        (".", "makes one from these records"),
    ],
)
def test_explains_why_a_path_is_not_a_run(tmp_path, name, message):
    write_run(tmp_path / "run")
    (tmp_path / "1.jsonl").touch()
    with pytest.raises(AnalysisError, match=message):
        read(tmp_path / name)


def test_a_scenario_gives_the_names_the_area_and_a_window_from_the_warm_up_to_the_last_deadline(tmp_path):
    settings = {"duration": 60, "warm_up": 7, "deadline": 4, "grace": 2}
    scenario = {"run": settings, "hosts": {"names": ["ann", "bo"]}, "mobility": {"area": [300, 200]}}
    (tmp_path / "scenario.toml").write_text(tomli_w.dumps(scenario))
    run = read(tmp_path)
    assert (run.name, run.hosts, run.area) == (tmp_path.name, {0: "ann", 1: "bo"}, (300, 200))
    assert (run.window, run.warm_up, run.grace, run.deadline) == ((7, 56), 7, 2, 4)


def test_field_nodes_have_their_given_names_and_a_run_in_progress_has_no_end(tmp_path):
    manifest = {"clocks": [{"node": 9}], "names": {"10": "ann"}, "outcome": "running"}
    run = read(write_run(tmp_path, manifest, ["nodes/10.jsonl", "nodes/9.jsonl", "nodes/08.jsonl"], world="field"))
    assert list(run.hosts.items()) == [(9, "9"), (10, "ann")]
    assert math.isnan(run.ended)
