"""How much commands say while they work: -q leaves out what is only under way, -v adds the stages and their seconds."""

from __future__ import annotations

import argparse
import importlib
import re

import pytest

from roamcast.cli import main
from roamcast.cli.arguments import Parser
from tests.support.command import here

TALKING = ("run", "analyse", "sweep", "reproduce", "ingest", "frames", "collect")
SCENARIO = """
[run]
duration = 20
deadline = 2
[mobility]
model = "static"
positions = [[0, 0], [100, 0], [200, 0]]
[workload]
publish_interval = 2.0
[node]
gossip_interval = 2.0  # a note: it has no effect
"""
STUDY = 'base = "small.toml"\nseeds = "1-2"\n[grid]\nnode.hello_interval = [0.5]\n'
STAGE = re.compile(r"^roamcast: (.+): \d+\.\d\d s$", re.MULTILINE)


def test_the_commands_that_talk_while_they_work_have_both_options_and_no_other_has():
    for name in main.commands():
        parser = Parser(name, "")
        importlib.import_module(f"roamcast.cli.commands.{name}").add_arguments(parser)
        found = [
            parser,
            *(
                one
                for action in parser._actions
                if isinstance(action, argparse._SubParsersAction)
                for one in action.choices.values()
            ),
        ]
        have = {one.prog.split()[-1] for one in found if {"-q", "-v"} <= one._option_string_actions.keys()}
        assert have == (
            {"dynamic-topology", "epidemic", "layered", "mobile", "planned", "self-optimizing", "self-stabilizing"}
            if name == "reproduce"
            else {name}
            if name in TALKING
            else set()
        )


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("talk")
    (folder / "small.toml").write_text(SCENARIO)
    assert here("run", "small.toml", "--out", "kept", "--no-analysis", "-q", cwd=folder).returncode == 0
    return folder


COMMANDS = {
    "run": (
        ["run", "small.toml"],
        "of 20 s, ",
        {"compute the movement", "run", "read the records", "write the report"},
    ),
    "analyse": (
        ["analyse", "kept"],
        "Analysing (Spark) ...",
        {"start Spark", "read the records", "judge events, follow the tree", "write the report"},
    ),
    "ingest": (["ingest", "kept"], "Ingesting (Spark) ...", {"start Spark", "ingest kept"}),
    "frames": (
        ["frames", "kept/captures/1.pcap"],
        "Reading frames (Spark) ...",
        {"start Spark", "read and count frames"},
    ),
    "sweep": (["sweep", "study.toml"], "2 of 2 runs", {"runs up to 2 seeds", "write the table"}),
    "collect": (
        ["collect", "kept/nodes"],
        "",
        {"survey the records", "align the clocks", "write the records in the run's time"},
    ),
}


@pytest.mark.parametrize("name", COMMANDS)
def test_q_leaves_the_work_out_and_v_tells_its_stages(name, folder):
    words, under_way, stages = COMMANDS[name]
    (folder / "study.toml").write_text(STUDY)
    said = {}
    for how in ("", "-q", "-v"):
        if name == "ingest":
            (folder / "kept" / "tables").exists() and [
                one.unlink() for one in (folder / "kept" / "tables").rglob("*") if one.is_file()
            ]
        out = ["--out", f"{name}{how}"] if name in ("run", "sweep", "collect") else []
        done = here(*words, *out, *([how] if how else []), cwd=folder)
        assert done.returncode == 0, done.stderr
        said[how] = done
    assert under_way in said[""].stderr and not STAGE.search(said[""].stderr)
    assert under_way in said["-v"].stderr and stages <= set(STAGE.findall(said["-v"].stderr)), said["-v"].stderr
    assert not STAGE.search(said["-q"].stderr)
    notes = [line for line in said[""].stderr.splitlines() if line.startswith(("roamcast: note: ", "note: "))]
    # notes stay, and nothing else
    assert said["-q"].stderr.splitlines() == notes and (notes or name not in ("run", "sweep"))
    hints = ("Draw it: ", "roamcast analyse ")  # what to type next
    timed = re.compile(r" in \d+\.\d s|-[qv]\b")
    assert [timed.sub("", line) for line in said["-q"].stdout.splitlines()] == [
        timed.sub("", line) for line in said[""].stdout.splitlines() if not line.startswith(hints)
    ]


@pytest.mark.parametrize(
    ("words", "told"),
    [
        (["run", "small.toml", "-q", "-v"], "-v/--verbose: found together with -q/--quiet"),
        (["run", "small.toml", "--measure", "-q"], "-q: found together with --measure"),
        (["run", "--batch", "-", "--out", "x", "-v"], "-v: found together with --batch"),
        (["run", "small.toml", "--watch", "-q"], "--watch: found together with -q"),
        (["check", "small.toml", "-q"], 'found "-q", an unknown option'),
        (["compare", "kept", "kept", "-v"], 'found "-v", an unknown option'),
    ],
)
def test_an_option_without_effect_is_refused(words, told, folder):
    done = here(*words, cwd=folder)
    assert done.returncode == 2 and told in done.stderr and done.stderr.count("\n") == 1, done.stderr
