"""A study's dotted keys, and the cache keys of its runs."""

import json
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.cli import scenarios
from roamcast.experiments.studies import backends
from roamcast.experiments.studies import study as sweep
from roamcast.topologies import ScenarioError
from roamcast.topologies.scenario import study

STILL = "run.duration = 60\nmobility.positions = [[0, 0], [90, 5], [170, 40]]\n"
CARS = 'run.duration = 60\nmobility.trace = "mobility.tcl"\nmobility.unplaced = "origin"\n'
LEG = '$ns_ at 0 "$node_(0) setdest 100 0 1"\n'
LATE = '$ns_ at 30 "$g(0) start"\n'


def write(name, text):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(text)
    return Path(name)


def load(text):
    return topologies.load(write("x.toml", text))


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write("x.toml", STILL)


def settings(text):
    found = study.load(write("study.toml", f'base = "x.toml"\nseeds = "1-3"\n{text}'))
    return found.keys, [sweep._tables(setting.scenario) for setting in found.settings]


@pytest.mark.parametrize("quoted, name", [('"a.zipf"', "a.zipf"), ("'a.b'", "a.b"), ('"a"', "a"), (r'"a\"b"', 'a"b')])
def test_a_name_in_quotes_is_one_name(quoted, name):
    key = f"workload.event.{quoted}"
    for text in (f"[grid]\n{key} = [3]", f"[[settings]]\n{key} = 3"):
        assert settings(text)[1][0]["workload"]["event"] == {name: 3}
    assert scenarios.load(Path("x.toml"), [f"{key}=3"]).workload.event == {name: 3}
    assert backends.tables_of({key: 3}) == {"workload": {"event": {name: 3}}}


@pytest.mark.parametrize(
    "text, value",
    [("grid.workload.event.a = [{exponential = 3}]", {"exponential": 3}), ("grid.hosts.count = [1]", 1)],
)
def test_the_table_of_a_study_has_the_value_of_each_key(text, value):
    write("x.tcl", LEG.replace("(0)", "(7)"))
    write("x.toml", 'run.duration = 60\nmobility.trace = "x.tcl"\nmobility.unplaced = "origin"')
    given = study.load(write("study.toml", f'base = "x.toml"\nseeds = [1]\n{text}'))
    assert sweep._values(given.settings[0].scenario, given.keys) == {given.keys[0]: value}


def test_the_cache_key_depends_on_the_order_of_random_attributes():
    _, (one, other) = settings("grid.workload.event = [{a.zipf = 3, b.zipf = 9}, {b.zipf = 9, a.zipf = 3}]")
    assert sweep._key(one) != sweep._key(other)


@pytest.mark.parametrize(
    "text, said",
    [
        ('[grid]\n"radio.range" = [100]\nradio.range = [120]', "twice"),
        ('[grid]\n"radio.range" = [100]\nradio = [{range = 120}]', "twice"),
        ('[[settings]]\n"radio.range" = 100\nradio.range = 120', "twice"),
        ("[grid]\nrun = [{seed = 5}, {seed = 6}]", "the same seeds"),
    ],
)
def test_a_study_refuses_values_that_would_be_replaced(text, said):
    write("x.toml", STILL)
    with pytest.raises(ScenarioError, match=said):
        study.load(write("study.toml", f'base = "x.toml"\nseeds = "1-3"\n{text}'))


def test_a_result_repeats_the_parameters_as_they_were_given():
    text = """{"run.duration": 1, "run.deadline": 0.1, "mobility.area": [9, 9], "hosts.names": ["1", "2"],
        "hosts.numbers": "names", "faults": [{"at": 0.5, "action": "crash", "host": 2}]}"""
    assert backends.measure_keys(json.loads(text))["parameters"] == json.loads(text)


def test_the_cache_key_depends_on_the_activity_file():
    write("mobility.tcl", LEG)
    tables = sweep._tables(load(CARS))
    before = sweep._key(tables)
    write("activity.tcl", LATE)
    sweep._digest.cache_clear()
    assert sweep._key(tables) != before
