"""Errors have one base class, and name arguments in Python and flags on the command line."""

import ast
import re

import pytest

import roamcast
from roamcast.cli.arguments import walk
from roamcast.cli.errors import with_flags
from roamcast.cli.main import build_parser, commands
from tests.support.checkout import PACKAGES, ROOT, relative
from tests.support.command import here

# The messages of these modules reach only users of the command.
COMMAND_ONLY = (
    "analysis/captures/checks.py",
    "analysis/spark/capture_commands.py",
    "analysis/captures/text.py",
    "analysis/live/server.py",
    "cli/",
    "extensions/deployment/commands/",
    "extensions/deployment/radio/",
    "extensions/papers/commands/",
    "emulation/capture/sniffer.py",
    "emulation/worlds/mininet/sources.py",
    "extensions/deployment/collect.py",
    "extensions/deployment/fleet/",
    "extensions/papers/experiments/",
    "node/host/checks.py",
    "node/host/daemon.py",
    "node/host/recording/journal_replay.py",
    "node/host/network/wifi_setup.py",
    "node/host/startup.py",
    "extensions/deployment/systemd.py",
    "extensions/deployment/mqtt/",
)
FLAG = re.compile(r"--[a-z][a-z-]*")
# A whole shell command is valid advice for a Python user too, where the API has no equivalent.
SHELL_COMMAND = re.compile(r"`roamcast [^`]*`")


def sentences(node):
    """Yield the strings of several words below a syntax node, except docstrings. An f-string is one string."""
    if isinstance(node, ast.JoinedStr | ast.Constant):
        parts = node.values if isinstance(node, ast.JoinedStr) else [node]
        if " " in (text := "".join(str(part.value) if isinstance(part, ast.Constant) else "{}" for part in parts)):
            yield text
    elif not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)):
        for child in ast.iter_child_nodes(node):
            yield from sentences(child)


@pytest.fixture(scope="module")
def api_messages():
    paths = [
        *(ROOT / "src/roamcast").glob("*.py"),
        *(path for name in PACKAGES for path in (ROOT / name).rglob("*.py")),
    ]
    return [
        (relative(path), SHELL_COMMAND.sub("", text))
        for path in paths
        if not relative(path).startswith(COMMAND_ONLY) and re.search(r"--[a-z]|`[\w.]+=", source := path.read_text())
        for text in sentences(ast.parse(source))
        if not re.match(r"--[a-z-]+=", text)  # an argument of a subprocess
    ]


@pytest.fixture(scope="module")
def flags():
    return {
        flag for name in commands() for parser in walk(build_parser(name)) for flag in parser._option_string_actions
    }


@pytest.mark.extended
def test_no_message_of_the_api_names_a_flag(api_messages, flags):
    assert [(path, text) for path, text in api_messages if flags.intersection(FLAG.findall(text))] == []


@pytest.mark.extended
def test_every_argument_in_a_message_becomes_an_existing_flag(api_messages, flags):
    printed = {flag for _, text in api_messages for flag in FLAG.findall(with_flags(text)) if flag not in text}
    assert {"--out", "--world", "--virtual-time", "--with"} <= printed <= flags


def test_an_existing_run_directory_names_the_argument_or_the_flag(tmp_path):
    (tmp_path / "kept").touch()
    with pytest.raises(roamcast.RoamcastError, match="exists already; choose another with `out=`"):
        roamcast.record("chain-5", tmp_path)
    result = here("run", ROOT / "topologies/chain-5.toml", "--no-analysis", "--out", tmp_path, cwd=tmp_path)
    assert result.returncode == 2
    assert "exists already; choose another with --out" in result.stderr


@pytest.mark.parametrize(
    ("message", "printed"),
    [
        ('add `virtual_time=True`, or use `run.world="sim"`', "add --virtual-time, or use --world sim"),
        ("give one with `client.set_position(x, y)`", "give one with --position X,Y"),
        ('set `interface = "wlan0"` and `keys`', 'set `interface = "wlan0"` and `keys`'),
    ],
)
def test_only_python_arguments_are_rewritten(message, printed):
    assert with_flags(message) == printed


@pytest.mark.parametrize("name", [name for name in roamcast.__all__ if name.endswith("Error")])
def test_exported_errors_share_the_base(name):
    assert issubclass(getattr(roamcast, name), roamcast.RoamcastError)
