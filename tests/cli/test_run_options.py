"""The options for seeds and quiet output."""

from __future__ import annotations

import argparse

import pytest

from roamcast.cli import progress
from roamcast.cli.commands import run as run_command
from roamcast.cli.errors import UserError
from roamcast.cli.main import main

PARK = "run.duration = 60\nhosts.count = 3\nmobility.area = [300, 200]\n"


@pytest.fixture
def park(tmp_path):
    (tmp_path / "park.toml").write_text(PARK)
    return tmp_path / "park.toml"


def parsed(command, *words):
    command.add_arguments(parser := argparse.ArgumentParser())
    return parser.parse_args(map(str, words))


def test_q_keeps_a_note_that_ends_in_a_shortened_text(capsys):
    with progress.talking(argparse.Namespace(quiet=True)):
        run_command.note('found "abc...')
    assert capsys.readouterr().err == 'roamcast: note: found "abc...\n'


def test_a_thousands_comma_makes_no_seed(park):
    with pytest.raises(UserError, match="with a leading zero"):
        run_command._seeds(parsed(run_command, park, "--seeds", "1-1,000"))
    assert run_command._seeds(parsed(run_command, park, "--seeds", "0,10-11,100")) == (0, 10, 11, 100)


def test_generate_passes_over_no_seed_and_no_origin(tmp_path, capsys):
    words = ["--hosts", "2", "--duration", "9", "--set", "area=[90,90]", "--seed", "4"]
    for model in ("static_grid", "static_random"):
        assert main(["trace", "generate", model, str(tmp_path / f"{model}.movements"), *words]) == 0
        assert ("--seed: has no effect" in capsys.readouterr().out) == (model == "static_grid")
    words += ["--to", "contacts", "--range", "50", "--origin", "50", "8"]
    assert main(["trace", "generate", "static_random", str(tmp_path / "met"), *words]) == 2
    assert "--origin: found together with --range" in capsys.readouterr().err
