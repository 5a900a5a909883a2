"""Settings, variables and words that are valid and were meant otherwise get a note; their honest neighbors get none."""

from __future__ import annotations

import json
import os
import re
from dataclasses import asdict
from pathlib import Path

import pytest
import tomli_w

from roamcast import topologies
from roamcast.cli import variables
from roamcast.cli.commands import pub, sub
from roamcast.cli.main import OURS, main
from roamcast.emulation.guest import cache
from roamcast.emulation.reproduction.overlay import Parameters
from roamcast.emulation.studies import batch, engine
from roamcast.node import daemon, event
from roamcast.node.config import NodeConfig
from roamcast.node.schema import doubts, secret
from roamcast.node.shell import epoch
from roamcast.topologies import ScenarioError, study

PARK = "[run]\nduration = 9000\n[hosts]\ncount = 3\n[mobility]\narea = [300, 200]\n"


@pytest.fixture
def park(tmp_path):
    (tmp_path / "park.toml").write_text(PARK)
    return tmp_path / "park.toml"


@pytest.fixture
def field(tmp_path, monkeypatch, capsys):
    """What a node with this table [node] says before it starts."""
    monkeypatch.setattr(daemon, "run", lambda settings: None)

    def said(node, *flags):
        (tmp_path / "node.toml").write_text(tomli_w.dumps({"id": 1, "interface": "lo", "node": node}))
        assert main(["node", "--config", str(tmp_path / "node.toml"), *flags]) == 0
        return capsys.readouterr().err.splitlines()

    return said


@pytest.mark.parametrize(
    ("node", "told"),
    [
        ({"channel_give_up": 1000}, "not ms"),
        ({"unsubscription_timer": 2000}, "not ms"),
        ({"rto_max": 500}, "not ms"),
        ({"make_before_break": "on", "exchange_wait": 3000}, "not ms"),
        ({"recovery": "push", "cache_bytes": 256}, "not kB or events"),
        ({"recovery": "combined", "cache_bytes": 1500}, "not kB or events"),
        ({"gossip_interval": 1.0}, "has no effect"),  # its default
        ({"secret": "$ROAMCAST_SECRET_2"}, "this very text"),
    ],
)
def test_a_field_node_and_a_scenario_doubt_the_same_values(park, field, node, told):
    for notes in (field(node), topologies.notes(topologies.load(park, {"node": node}))):
        assert sum(f"node.{list(node)[-1]}: " in note and told in note for note in notes) == 1


def test_a_field_node_tells_a_long_time_once_and_takes_all_defaults_in_silence(field):
    assert len(field({"leader_interval": 2000})) == len(field({"gossip_interval": 1000})) == 1
    assert field(asdict(NodeConfig())) == field({"hello_interval": 0.5, "channel_give_up": 5}) == []


def test_a_small_cache_is_one_of_fewer_than_ten_events_in_the_overlay_too():
    assert doubts.SMALL_CACHE <= 10 * event.ENTRY
    [note] = Parameters.of({"recovery": "push", "publish": 1, "cache_bytes": 1500}).notes()
    assert "not kB or events" in note


@pytest.mark.parametrize(
    ("values", "told", "cured"),
    [
        ({"hosts.1.node": True}, "hosts.1: has no effect", {"hosts.1.node": False}),
        ({"run.fidelity.records_lost": 0.05}, "not a share", {"run.fidelity.records_lost": 5}),
        (
            {"faults": [{"at": 8000, "action": "corrupt", "what": ["messages"], "duration": 8100}]},
            "corrupted until 16100 s",
            {"run.duration": 20_000},
        ),
    ],
)
def test_a_value_that_does_not_do_what_it_seems_to_is_noted(park, values, told, cured):
    for given, noted in ((values, True), (values | cured, False)):
        notes = topologies.notes(topologies.load(park, given | {"run.world": "netns"}))
        assert any(told in note for note in notes) == noted


def test_a_pair_of_seeds_that_looks_like_a_range_is_refused(park):
    def seeds(text):
        park.with_name("study.toml").write_text(f'base = "park.toml"\nseeds = {text}\n[grid]\nhosts.count = [3]')
        return study.load(park.with_name("study.toml")).seeds

    with pytest.raises(ScenarioError, match='write "1-30" for the range'):
        seeds("[1, 30]")
    assert list(map(seeds, ('"1,30"', "[1, 2]", "[7, 42]", "[1, 5, 9]"))) == [(1, 30), (1, 2), (7, 42), (1, 5, 9)]


@pytest.mark.parametrize(("seeds", "notes"), [((1, 1, 1), 1), ((1, 2, 3), 0)])
def test_repetitions_of_a_batch_need_their_own_seeds(tmp_path, monkeypatch, seeds, notes):
    monkeypatch.setattr(engine, "work", lambda *_: None)
    lines = [json.dumps({"key": f"r{k}", "parameters": {"run.seed": seed}}) for k, seed in enumerate(seeds)]
    batch.batch(lines, tmp_path, "measure", (said := []).append)
    assert len(said) == notes and all(note.startswith("r1: has the same parameters as r0") for note in said)


@pytest.mark.parametrize(
    ("variable", "flags", "told"),
    [
        ("ROAMCAST_PART", (), "did you mean ROAMCAST_PARTS?"),
        ("ROAMCAST_PORT", (), "options are not read from the environment"),
        ("ROAMCAST_PORT", ("--port", "4711"), None),
        ("ROAMCAST_CONTROL", (), "give --control"),
        ("ROAMCAST_CONTROL", ("--control", "a.sock"), None),
        ("ROAMCAST_HOME", (), None),
    ],
)
def test_a_variable_that_nothing_reads_is_noted(field, monkeypatch, variable, flags, told):
    monkeypatch.setenv(variable, "4711")
    assert [told in note for note in field({}, *flags)] == ([True] if told else [])


def test_all_variables_of_the_code_are_listed():
    root = Path(topologies.__file__).parent.parent
    files = [file for room in OURS for file in (root / room).rglob("*.py")]
    found = {name for file in files for name in re.findall(r'"ROAMCAST_(\w+)"', file.read_text())}
    assert found == {*variables.READ, *variables.OURS}


def test_folders_of_xdg_do_not_follow_the_current_folder(monkeypatch, tmp_path, capsys):
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    for variable in ("XDG_STATE_HOME", "XDG_CACHE_HOME"):
        monkeypatch.setenv(variable, f"~/{tmp_path.name}")
    assert epoch.default_state(1) == Path.home() / ".local/state/roamcast/node-1.json"
    assert cache.root() == cache.root() == Path.home() / ".cache/roamcast/guest"
    assert capsys.readouterr().err.count("not an absolute path") == 2


@pytest.mark.parametrize(
    ("text", "noted"),
    [
        *((text, True) for text in ("$KIND", "room/${n}/a", "$(hostname)")),
        *((text, False) for text in ("$5", "$SYS/a")),
    ],
)
def test_a_variable_in_single_quotes_is_noted(text, noted):
    assert bool(list(sub.doubts(f'kind = "{text}"'))) == bool(list(pub._unfilled({"kind": text}))) == noted


def test_pub_says_that_it_reads_no_file(park):
    assert len(list(pub._unfilled({"kind": "", "data": f"@{park}", "to": "@ann", "value": 0}))) == 1


@pytest.mark.parametrize(
    ("command", "told"),
    [
        (["sh", "run.sh", "$ROAMCAST_HOST"], "no shell reads it"),
        (["bash", "run.sh", ">", "log"], "no shell reads it"),
        (["sh", "-c", "ping", "10.0.0.1"], 'runs only "ping"'),
        (["sh", "-c", 'exec "$0" > log', "babeld"], None),
        (["timeout", "5", "bash", "-ec", "echo $ROAMCAST_HOST"], None),
    ],
)
def test_a_shell_reads_only_the_word_after_its_c(park, command, told):
    notes = topologies.notes(topologies.load(park, {"run.world": "netns", "hosts.command": command}))
    assert [told in note for note in notes] == ([True] if told else [])


@pytest.mark.parametrize(
    ("text", "noted"),
    [
        *((text, True) for text in ("^temp", "temp$", "room[0-9]+", "(temp|door)", r"room\\d+")),
        *((text, False) for text in ("5 US$", "m^2", "a|b", "[warn]", r"C:\\data")),
    ],
)
def test_a_regular_expression_in_a_filter_is_noted(text, noted):
    assert ["no regular expression" in note for note in sub.doubts(f'kind contains "{text}"')] == [True] * noted


@pytest.mark.parametrize("name", ["\x1b[32mvalue", "\0value", "val\u200bue"])
def test_an_invisible_character_in_a_name_is_noted(name):
    [note] = pub.doubts({name: 3, "größe": 3})
    assert "invisible" in note


@pytest.mark.parametrize("other", [{"run.name": "b"}, {"run": {"capture": False}}, {"run.seed": 1}])
def test_a_name_or_a_default_makes_no_repetition(tmp_path, monkeypatch, other):
    monkeypatch.setattr(engine, "work", lambda *_: None)
    lines = [json.dumps({"key": f"r{k}", "parameters": values}) for k, values in enumerate(({}, other))]
    batch.batch(lines, tmp_path, "measure", (said := []).append)
    assert len(said) == 1 and "same numbers" in said[0]


@pytest.mark.parametrize("values", [{"node.secret": "hush hush"}, {"node": {"secret": "hush hush"}}])
def test_a_batch_refuses_a_secret_that_its_results_would_show(tmp_path, values):
    with pytest.raises(batch.OverlayError, match="found a secret") as raised:
        batch.batch([json.dumps({"key": "r", "parameters": values})], tmp_path, "measure", print)
    assert "hush" not in str(raised.value)


@pytest.mark.parametrize("text", ["roamcast-walk.keys", "/home/pi/Documents/walk.keys", "keys/park-walk.keys"])
def test_the_name_of_a_key_file_is_hardly_a_passphrase(text):
    assert "looks like a path" in secret.doubt(text)
