"""The shell completion script, for every command and argument position."""

import argparse
import contextlib
import io
import shutil
import subprocess

import pytest

from roamcast.cli.main import commands, load, main

# Completes the last of the given words, as bash does when Tab is pressed.
ASK = """
source "$1"; shift
COMP_WORDS=("$@"); COMP_CWORD=$(( $# - 1 )); COMPREPLY=()
_shtab_roamcast
printf '%s\\n' "${COMPREPLY[@]}"
"""


@pytest.fixture(scope="module")
def offered(tmp_path_factory):
    """Return a function that gives bash's completions for the last of its words, in a small folder."""
    if not shutil.which("bash"):
        pytest.skip("bash is not installed")
    folder = tmp_path_factory.mktemp("completion")
    (folder / "runs").mkdir()
    (folder / "park.toml").touch()
    script = folder / "completion.bash"
    script.write_text(printed("bash"))

    def ask(*words: str) -> set[str]:
        done = subprocess.run(
            ["bash", "--norc", "-c", ASK, "bash", script, "roamcast", *words],
            cwd=folder,
            capture_output=True,
            text=True,
            check=True,
        )
        assert done.stderr == ""
        return set(done.stdout.split())

    return ask


def printed(shell: str) -> str:
    with contextlib.redirect_stdout(io.StringIO()) as out:
        assert main(["completion", shell]) == 0
    return out.getvalue()


def test_every_command_is_offered(offered):
    assert set(commands()) <= offered("")
    assert offered("repr") == {"reproduce"}


@pytest.mark.parametrize("name", commands())
def test_every_flag_of_a_command_is_offered(offered, name):
    module = load(name)
    parser = argparse.ArgumentParser()
    module.add_arguments(parser)
    flags = {flag for action in parser._actions for flag in action.option_strings}
    assert flags <= offered(name, "-")


def test_choices_files_and_folders_are_offered(offered):
    assert offered("reproduce", "") == {
        "dynamic-topology",
        "epidemic",
        "layered",
        "all",
        "planned",
        "self-optimizing",
        "self-stabilizing",
        "overlay",
    }
    assert "--json" in offered("reproduce", "overlay", "-")
    assert "--figure" in offered("reproduce", "epidemic", "-")
    assert offered("run", "p") == {"park.toml"}
    assert offered("analyse", "") == {"runs"}
    assert offered("analyse", "--out", "p") == {"park.toml"}
    assert offered("trace", "inspect", "p") == {"park.toml"}
    assert offered("trace", "plot", "--out", "") == {"runs"}
    assert offered("trace", "convert", "--time-zero", "") == {"first", "file"}


def test_scripts_are_generated_for_other_shells():
    assert printed("zsh").startswith("#compdef roamcast\n")
    assert "complete roamcast" in printed("tcsh")
