"""Standard streams that are full, closed or without a reader."""

import itertools
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from roamcast.cli import console, main

ROOT = Path(__file__).resolve().parents[2]
SENTENCE = "roamcast: cannot write the output: No space left on device; free some space, or send it elsewhere\n"

pytestmark = pytest.mark.skipif(not Path("/dev/full").exists(), reason="this system has no /dev/full")


def run(*words: str, **streams: object) -> subprocess.CompletedProcess:
    return subprocess.run(
        [sys.executable, "-P", "-m", "roamcast.cli", *words],
        env={**os.environ, "PYTHONPATH": f"{ROOT}/src:{ROOT}"},
        timeout=120,
        text=True,
        **streams,
    )


@pytest.mark.expensive_after(3)
@pytest.mark.parametrize(
    "words",
    [
        ["--help"],
        ["--version"],
        ["run", "--help"],
        ["check", str(ROOT / "topologies" / "park-30.toml")],
        ["node", "--unit", "--config", "NODE"],
    ],
    ids=" ".join,
)
def test_output_to_a_full_disk_gives_a_one_line_error(words, tmp_path):
    (tmp_path / "node.toml").write_text('id = 1\ninterface = "lo"\n')
    words = [str(tmp_path / "node.toml") if word == "NODE" else word for word in words]
    with open("/dev/full", "w") as full:
        done = run(*words, stdout=full, stderr=subprocess.PIPE)
    assert done.returncode == 1, done.stderr
    assert done.stderr == SENTENCE, done.stderr


def test_a_broken_pipe_is_not_an_error(tmp_path):
    reading, writing = os.pipe()
    os.close(reading)
    with open(writing, "w") as nobody:
        done = run("--help", stdout=nobody, stderr=subprocess.PIPE)
    assert done.returncode == 0
    assert done.stderr == ""


def test_a_command_continues_and_keeps_its_exit_code_after_a_broken_pipe(monkeypatch):
    def command(arguments):
        for number in range(3):
            print(number, flush=True)
            done.append(number)
        console.print_lines(map(str, itertools.count()))
        return 3

    done = []
    reading, writing = os.pipe()
    os.close(reading)
    with open(writing, "w") as nobody:
        monkeypatch.setattr(sys, "stdout", nobody)
        monkeypatch.setattr(sys, "stderr", sys.stderr)  # main wraps it
        monkeypatch.setattr(main, "_dispatch", command)
        assert main.main([]) == 3
        assert done == [0, 1, 2]


def test_a_full_stderr_does_not_change_the_exit_code():
    with open("/dev/full", "w") as full:
        assert run("nonsense", stdout=subprocess.PIPE, stderr=full).returncode == 2
        assert run("--help", stdout=full, stderr=full).returncode == 1


def test_opened_files_never_reuse_a_closed_standard_descriptor():
    program = (
        "import os, sys\nfrom roamcast.cli import console\nconsole.protect_stderr()\nfile = open(os.devnull)\n"
        "os.write(1, b'fine') if file.fileno() > 2 else None"
    )
    for closed in (0, 2):
        done = subprocess.run(
            [sys.executable, "-P", "-c", program],
            env={**os.environ, "PYTHONPATH": f"{ROOT}/src:{ROOT}"},
            timeout=120,
            stdout=subprocess.PIPE,
            preexec_fn=lambda closed=closed: os.close(closed),
        )
        assert done.stdout == b"fine", closed


def test_a_closed_stdout_is_not_an_error():
    done = run("--version", stdout=None, stderr=subprocess.PIPE, preexec_fn=lambda: os.close(1))
    assert done.returncode == 0
    assert done.stderr == ""


def closed(*numbers: int):
    """Return a `preexec_fn` that closes these file descriptors."""
    return lambda: [os.close(number) for number in numbers]


@pytest.mark.expensive
@pytest.mark.parametrize("numbers", [(1,), (2,), (0, 1, 2)], ids=str)
def test_output_for_a_closed_stream_does_not_go_to_another_stream(numbers, tmp_path):
    scenario = str(ROOT / "topologies" / "chain-5.toml")
    done = run(
        "run",
        scenario,
        "--no-analysis",
        "--out",
        str(tmp_path / "run"),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        preexec_fn=closed(*numbers),
    )
    assert done.returncode == 0
    assert ("recorded in" in done.stdout, "delivered" in done.stderr) == (1 not in numbers, 2 not in numbers)
    wrong = run("nonsense", stdout=subprocess.PIPE, stderr=subprocess.PIPE, preexec_fn=closed(*numbers))
    assert wrong.returncode == 2
    assert wrong.stdout == ""
    assert ("no such command" in wrong.stderr) == (2 not in numbers)


@pytest.mark.expensive
def test_a_full_log_does_not_end_the_run(tmp_path):
    with open("/dev/full", "w") as full:
        done = run(
            "run",
            str(ROOT / "topologies" / "chain-5.toml"),
            "--no-analysis",
            "--out",
            str(tmp_path / "run"),
            stdout=subprocess.PIPE,
            stderr=full,
        )
    assert done.returncode == 0
    assert "recorded in" in done.stdout
    assert json.loads((tmp_path / "run" / "manifest.json").read_text())["outcome"] == "complete"
