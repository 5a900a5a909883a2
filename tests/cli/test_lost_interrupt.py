"""A signal ends a command even if it arrives where Python drops exceptions."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

PROGRAM = """
import signal, sys, time
import cli.__main__, cli.main

class Finalized:
    def __del__(self):
        signal.raise_signal(signal.{name})

def command():
    Finalized()
    time.sleep(30)
    return 0

signal.signal(signal.SIGINT, signal.default_int_handler)
cli.main.main = command
sys.exit(cli.__main__.main())
"""


@pytest.mark.parametrize("name", ["SIGINT", "SIGTERM"])
def test_a_signal_during_a_finalizer_ends_the_command(name):
    command = [sys.executable, "-c", PROGRAM.format(name=name)]
    ended = subprocess.run(command, cwd=Path(__file__).parents[2], capture_output=True, text=True)
    assert (ended.returncode, ended.stderr) == (130, "roamcast: interrupted\n")
