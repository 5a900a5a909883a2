"""Help, version, and the dispatch of commands."""

import re
import subprocess
import sys

import pytest

from roamcast.cli.main import commands
from tests.support.command import ENVIRONMENT, ROOT, here, roamcast

PARK = (ROOT / "topologies" / "park-12.toml").read_text()


def test_help_lists_every_command_with_a_line(tmp_path):
    shown = roamcast("--help", cwd=tmp_path)
    assert shown.returncode == 0
    assert shown.stderr == ""
    listed = re.findall(r"^  (\w+) +\w.+$", shown.stdout, re.MULTILINE)
    assert sorted(listed) == commands()
    assert listed[0] == "run"
    assert max(map(len, shown.stdout.splitlines())) <= 110


def test_an_unknown_command_suggests_the_closest_match(tmp_path):
    shown = here("rum", cwd=tmp_path)
    assert shown.returncode == 2
    assert shown.stdout == ""
    assert shown.stderr == "roamcast: rum: no such command; did you mean run? (see `roamcast --help`)\n"


def test_the_version_equals_the_node_version(tmp_path):
    from roamcast.node import __version__

    assert roamcast("--version", cwd=tmp_path).stdout == f"roamcast {__version__}\n"


@pytest.mark.parametrize("word", ["--help", "example"])
def test_help_and_the_examples_import_nothing_heavy(word):
    program = (
        f"import sys; from roamcast.cli.main import main; main([{word!r}]); "
        "print(sorted(m for m in sys.modules if m.split('.')[0] in "
        "('numpy', 'scipy', 'pydantic', 'pyspark', 'trio', 'pandas', 'scapy', 'matplotlib', 'analysis')))"
    )
    shown = subprocess.run(
        [sys.executable, "-c", program], env=ENVIRONMENT, cwd=ROOT, capture_output=True, text=True, check=True
    )
    assert shown.stdout.splitlines()[-1] == "[]"


WORDS = [
    ["run"],
    ["run", "a.toml", "b.toml"],
    ["run", "a.toml", "--seed", "x"],
    ["run", "a.toml", "--out"],
    ["run", "walk.toml", "--seed", "-1"],
    ["run", "walk.toml", "--world", "mars"],
    ["run", "walk.toml", "--out", ""],
    ["run", "walk.toml", "--master", "spark://here"],
    pytest.param(["run", "walk.toml", "--out", "walk.toml/x"], marks=pytest.mark.extended),  # starts Spark
    ["run", "walk.toml", "--bogus"],
    ["check"],
    ["check", "."],
    ["analyse"],
    ["analyse", "gone"],
    ["analyse", "walk.toml"],
    ["analyse", ""],
    ["analyse", "gone", "--out", "means.txt"],
    ["analyse", "\x1b[31mred", "--out", "gone/means.csv"],
    ["journal"],
    ["journal", "."],
    ["journal", "walk.toml"],
    ["capture"],
    ["fleet", "collect", "."],
    ["serve", ".", "--notebook"],
    ["pub"],
    ["pub", "x:=" + "[" * 5000],
    ["sub"],
    ["node"],
    ["node", "--id", "x"],
    ["exec"],
    ["exec", "gone", "0", "ls"],
    ["reproduce", "overlay", "x"],
    ["reproduce", "x"],
    ["reproduce"],
    ["measure", "walk.toml"],
    ["overlay"],
    *(["run", "walk.toml", "--measure", *more] for more in (["--out", "run"], ["--journal"], ["--world", "netns"])),
    ["\x1b[31mred"],
    ["\u00e9\n"],
    ["--bogus"],
    ["../run"],
    ["main"],
]


@pytest.mark.parametrize("words", WORDS, ids=repr)
def test_bad_arguments_never_cause_a_traceback(tmp_path, monkeypatch, capsys, words):
    from roamcast.cli.main import main

    monkeypatch.chdir(tmp_path)
    (tmp_path / "walk.toml").write_text(PARK)
    try:
        code = main(words)
    except SystemExit as end:  # argparse
        code = end.code
    printed = capsys.readouterr()
    assert code == 2
    assert printed.out == ""
    assert printed.err.strip()
    assert "\x1b" not in printed.err
    assert [file.name for file in tmp_path.iterdir()] == ["walk.toml"]


def test_help_of_every_command_needs_only_the_standard_library():
    program = "from roamcast.cli.main import *; [build_parser(name).format_help() for name in commands()]"
    subprocess.run([sys.executable, "-S", "-c", program], env=ENVIRONMENT, check=True)
