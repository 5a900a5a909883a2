"""What flags, scenarios, studies and the files next to them say is used, noted or refused."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from roamcast import mobility, topologies
from roamcast.cli.arguments import Parser
from roamcast.cli.commands import node, radio, reproduce, run, runs
from roamcast.cli.errors import UserError
from roamcast.emulation.field.collect import collect
from roamcast.emulation.studies import backends
from roamcast.emulation.studies import study as sweep
from roamcast.topologies import ScenarioError, loader, study
from tests.support.command import here

STILL = "run.duration = 60\nmobility.positions = [[0, 0], [90, 5], [170, 40]]\n"
CARS = 'run.duration = 60\nmobility.trace = "mobility.tcl"\nmobility.unplaced = "origin"\n'
LEG, LATE = '$ns_ at 0 "$node_(0) setdest 100 0 1"\n', '$ns_ at 30 "$g(0) start"\n'


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(name, text):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(text)
    return Path(name)


def load(text):
    return topologies.load(write("x.toml", text))


def arguments(command, words):
    parser = Parser("roamcast", "")
    command.add_arguments(parser)
    return parser.parse_args(words.split())


@pytest.mark.parametrize("other", ["--seed 3", "--seeds 1-3", "--set run.seed=3"])
def test_a_value_is_not_set_again_in_a_table(other):
    with pytest.raises(UserError, match="seed: found its value twice"):
        run._overrides(arguments(run, f"x {other} --set run={{seed=4}}"))


def test_a_table_of_another_kind_keeps_what_is_set_in_it():
    given = run._overrides(arguments(run, 'x --set radio.loss=0.2 --set radio={model="log_distance"}'))
    assert topologies.load(write("x.toml", STILL), given).radio.loss == 0.2


def test_only_the_table_hosts_loses_its_count_to_names():
    found = loader.on_top({"own": {"hosts": {"count": 1}}}, {"own": {"hosts": {"names": 2}}})
    assert found == {"own": {"hosts": {"count": 1, "names": 2}}}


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


@pytest.mark.parametrize(
    "command, words", [(run, "--batch x --out y --seed 0"), (runs, "--keep 0"), (node, "--config n --unit --id 0")]
)
def test_a_flag_without_effect_is_refused(command, words):
    write("n", "id = 1")
    with pytest.raises(UserError, match="found together with"):
        command.run(arguments(command, words))


@pytest.mark.parametrize("more, name", [("", "a"), ("--ibss b", "b")])
def test_flags_of_the_radio_override_its_file_key_by_key(more, name):
    write("n", 'radio = {ibss = "a", channel = 1, country = "DE"}')
    _, network = radio._wanted(arguments(radio, f"up wlan0 --config n --channel 6 {more}"))
    assert (network.name, network.channel, network.country) == (name, 6, "DE")


def test_a_reading_that_none_of_the_figures_uses_is_refused(monkeypatch):
    monkeypatch.setattr("roamcast.emulation.reproduction.runner._reproduce", lambda *_: pytest.fail("it runs"))
    with pytest.raises(UserError, match="--replacement uniform: found together with figure radio"):
        reproduce.run(arguments(reproduce, "epidemic --figure radio --replacement uniform"))


def test_a_result_repeats_the_parameters_as_they_were_given():
    text = """{"run.duration": 1, "run.deadline": 0.1, "mobility.area": [9, 9], "hosts.names": ["1", "2"],
        "hosts.numbers": "names", "faults": [{"at": 0.5, "action": "crash", "host": 2}]}"""
    assert backends.Measure()(json.loads(text))["parameters"] == json.loads(text)


def test_files_next_to_a_linked_trace_are_read():
    Path("mobility.tcl").symlink_to(write("store/abc.tcl", LEG))
    write("activity.tcl", LATE)
    assert not load(CARS).movement().present(5).any()


def test_a_link_to_nothing_next_to_a_trace_is_refused():
    Path("activity.tcl").symlink_to("gone")
    with pytest.raises(mobility.TraceError, match="a link to nothing"):
        mobility.read(write("mobility.tcl", LEG))


def test_a_sweep_does_not_reuse_runs_of_another_activity():
    write("mobility.tcl", LEG)
    tables = sweep._tables(load(CARS))
    before = sweep._key(tables)
    write("activity.tcl", LATE)
    sweep._digest.cache_clear()
    assert sweep._key(tables) != before


def test_a_command_within_a_line_for_god_is_refused():
    with pytest.raises(mobility.TraceError):
        mobility.read(write("x.tcl", LEG + "$god_ new_node [$node_(0) set X_ 77]\n"))


def test_a_comment_among_parameters_continues_after_a_backslash():
    write("x.ns_params", "set val(nn) 1\n# old \\\nset val(duration) 900\n")
    assert mobility.read(write("x.tcl", LEG)).duration == 100


@pytest.mark.parametrize(
    "text, said", [('log = "x.csv"', "host:number"), ("publish = [{burst = 0.5, event = {a = 1}}]", "burst")]
)
def test_a_type_for_hosts_and_a_burst_of_nothing_are_refused(text, said):
    write("x.csv", "time,host:number,a\n20,1,5\n")
    with pytest.raises(ScenarioError, match=said):
        load(f"{STILL}workload.{text}")


def test_collect_names_records_deep_in_a_folder():
    for host, name in enumerate(("in/0.jsonl", "in/pi/var/1.jsonl")):
        write(name, json.dumps({"t": 0.0, "node": host, "kind": "node_started", "epoch": 1, "version": "1"}) + "\n")
    assert any("pi/var" in note for note in collect([Path("in")], Path("out")).notes)


def test_allowing_commands_is_noted_where_there_are_none():
    write("x.toml", STILL)
    done = here("run", "x.toml", "--allow-commands", "--no-analysis", "--no-capture", cwd=Path())
    assert done.returncode == 0 and "--allow-commands: has no effect" in done.stderr


@pytest.mark.parametrize(("action", "noted"), [("contacts", True), ("inspect", False)])
def test_an_origin_is_noted_where_no_degrees_are_read_or_written(action, noted):
    write("a.movements", "0 1 2 9 5 5\n0 7 7 9 8 8\n")
    done = here("trace", action, "a.movements", "--range", 50, "--origin", 50, 7, cwd=Path())
    assert done.returncode == 0 and ("--origin: has no effect" in done.stderr) == noted


def test_replay_says_who_has_no_journal():
    assert "roaming clients write none" in here("replay", "journals/4.journal", cwd=Path()).stderr
