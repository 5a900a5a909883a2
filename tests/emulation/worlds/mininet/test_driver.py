"""The driver's error reports and socket buffers."""

import contextlib
import os
import runpy
import socket
import subprocess

import pytest

from roamcast.emulation.worlds.mininet import driver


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


@pytest.mark.skipif(os.geteuid() != 0, reason="only root may exceed the limit on socket buffers")
def test_only_the_netlink_socket_of_another_process_gets_a_larger_buffer():
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW) as netlink, socket.socket(socket.AF_UNIX) as other:
        with subprocess.Popen(["cat"], stdin=-1, stdout=-1, pass_fds=[netlink.fileno(), other.fileno()]) as process:
            os.write(process.stdin.fileno(), b"\n")
            process.stdout.readline()  # it has started
            driver.enlarge_buffers(process.pid)
        wide, narrow = (one.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF) for one in (netlink, other))
    assert wide >= driver.RECEIVE_BUFFER > narrow
