"""The driver's program and its error reports."""

import contextlib
import runpy
import socket
import subprocess
import sys

import pytest

from roamcast.emulation.worlds.mininet import driver, network


@pytest.mark.parametrize(
    "text", ["import json\njson.loads('x')", "\ndef (", "\nraise ValueError('a\\nb')", "\nraise SystemExit('no')"]
)
def test_a_script_error_is_reported_briefly_with_its_line(tmp_path, text):
    (path := tmp_path / "mine.py").write_text(text)
    with pytest.raises(driver.Failed, match=r"^\S+mine.py: .*line 2.*script$"), driver.script_errors(str(path)):
        runpy.run_path(str(path))


def test_a_traceback_is_logged_before_the_run_hears_of_the_failure():
    here, there = socket.socketpair()
    with here, there:
        with there.makefile("w") as log, contextlib.redirect_stderr(log), driver.reporting(there):
            log.reconfigure(line_buffering=True)
            raise SystemExit(3)
        assert b'SystemExit: 3\n{"failed"' in here.recv(1 << 16)


def test_the_drivers_program_needs_only_the_standard_library_and_reports_a_missing_mininet():
    here, there = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with here, there:
        here.send(b'{"topology": null}')
        command = [sys.executable, "-IS", "-c", network.driver_program(), str(there.fileno())]
        subprocess.run(command, pass_fds=[there.fileno()], capture_output=True, check=True)
        assert b"No module named 'mininet'" in here.recv(1 << 16)
