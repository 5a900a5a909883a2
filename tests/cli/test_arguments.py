"""The argument parser and its value types, across all commands."""

import argparse
import typing

import pytest

from roamcast.cli.arguments import walk
from roamcast.cli.main import build_parser, commands, load
from tests.support.command import here

# Validated later, together with the file that they override.
VALIDATED_BY_COMMAND = [
    "run x.toml --measure --seed",
    "key sign x.key --roster x.roster --id",
    "node --interface lo --id",
    *(f"node --interface lo --id 1 --{name}" for name in ("port", "disk", "began")),
    "journal x.journal --until",
    "reproduce epidemic --seeds",
    *(f"trace inspect x.movements --{name}" for name in ("dimensions", "step", "max-gap", "max-speed")),
]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("run x.toml --seed x", "--seed: invalid int value: 'x'"),
        ("run x.toml --out=", "--out: invalid Path value: ''"),
        ("run x.toml --sed 3", "unrecognized arguments: --sed 3; did you mean --seed?"),
        ("run x.toml --allow", "unrecognized arguments: --allow"),
        ("run x.toml -q -v", "-v/--verbose: not allowed with"),
        ("analyse", "the following arguments are required: RUN"),
        ("radio up --wait 0", '--wait: found "0"; seconds, from 0.1 to 3600'),
        ("serve --port 65536", '--port: found "65536"; a port, from 0 to 65535'),
    ],
)
def test_a_usage_error_is_one_line(tmp_path, arguments, message):
    result = here(*arguments.split(), cwd=tmp_path)
    [line] = result.stderr.splitlines()
    assert (result.returncode, result.stdout) == (2, "")
    assert line.startswith(f"roamcast: {message}")
    assert f"`roamcast {arguments.split()[0]} --help`" in line


@pytest.mark.parametrize("name", commands())
def test_arguments_class_declares_every_option(name):
    actions = [action for parser in walk(build_parser(name)) for action in parser._actions]
    declared = typing.get_type_hints(load(name).Arguments)
    assert {action.dest for action in actions if action.default != argparse.SUPPRESS} == declared.keys() - {"others"}


def test_numeric_options_refuse_non_numbers_and_values_out_of_range():
    options = [
        (parser, action)
        for name in commands()
        for parser in walk(build_parser(name))
        for action in parser._actions
        if getattr(action.type, "__name__", "") in ("int", "float")
    ]
    assert len(options) > 20
    for parser, action in options:
        out_of_range = [] if action.type in (int, float) else ["-1000", "1" + "0" * 20]
        for text in ["nan", "inf", "-inf", "1e400", "", "5s", *out_of_range]:
            with pytest.raises(argparse.ArgumentError):
                parser._get_value(action, text)


@pytest.mark.parametrize("arguments", VALIDATED_BY_COMMAND)
def test_a_negative_value_is_refused_by_the_command(tmp_path, arguments):
    (tmp_path / "x.toml").write_text("run.duration = 20\nhosts.count = 2\nmobility.area = [100, 100]\n")
    (tmp_path / "x.movements").write_text("0 1 1 9 2 2\n")
    result = here(*f"{arguments}=-5".split(), cwd=tmp_path)
    assert result.returncode == 2
    assert "-5" in result.stderr


@pytest.mark.parametrize(
    "arguments",
    [
        "run x --measure --out y",
        "fleet collect f.toml --config n",
        "fleet collect f.toml cards",
        "fleet collect cards --run 1",
        "node --config n --unit --id 0",
    ],
)
def test_an_option_that_cannot_be_honored_is_refused(tmp_path, arguments):
    (tmp_path / "n").write_text("id = 1")
    result = here(*arguments.split(), cwd=tmp_path)
    assert result.returncode == 2
    assert "found together with" in result.stderr
