"""A signal ends a command even if it arrives where the exception is dropped."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

PROGRAM = """
import abc, contextlib, signal, sys, time
import roamcast.cli.__main__, roamcast.cli.main
from roamcast import cli
from roamcast.cli import signals

def arrive(*_):
    signal.raise_signal(signal.{name})

def in_a_finalizer():
    type("Finalized", (), dict(__del__=arrive))()

def in_a_bare_except():
    with contextlib.suppress(BaseException):
        arrive()

def as_a_failed_optional_import():
    with contextlib.suppress(ImportError):
        try:
            arrive()
        except BaseException:
            raise ImportError from None

def while_pandas_loads():
    "Cython's modules register their memory views, and drop whatever that raises."
    register = abc.ABCMeta.register

    def interrupted(kind, other):
        if other.__name__ == "_memoryviewslice":
            abc.ABCMeta.register = register
            arrive()
        return register(kind, other)

    abc.ABCMeta.register = interrupted
    import pandas

def twice():
    with contextlib.suppress(BaseException):
        arrive()
    with contextlib.suppress(BaseException):
        time.sleep(30)

def on_purpose():
    try:
        arrive()
    except KeyboardInterrupt:
        signals.acknowledge()
    time.sleep(0.3)
    sys.exit(0)

def command():
    {where}()
    time.sleep(30)
    return 0

signal.signal(signal.SIGINT, signal.default_int_handler)
cli.main.main = command
sys.exit(cli.__main__.main())
"""


def ends(name: str, where: str) -> tuple[int, str]:
    command = [sys.executable, "-c", PROGRAM.format(name=name, where=where)]
    ended = subprocess.run(command, cwd=Path(__file__).parents[2], capture_output=True, text=True)
    return ended.returncode, ended.stderr


@pytest.mark.parametrize("name", ["SIGINT", "SIGTERM"])
@pytest.mark.parametrize(
    "where", ["in_a_finalizer", "in_a_bare_except", "as_a_failed_optional_import", "while_pandas_loads", "twice"]
)
def test_a_dropped_interrupt_ends_the_command(name, where):
    assert ends(name, where) == (130, "roamcast: interrupted\n")


def test_a_command_may_take_an_interrupt_for_its_end():
    assert ends("SIGINT", "on_purpose") == (0, "")
