"""The socket buffers of a wmediumd that a script has started."""

import os
import socket
import subprocess

import pytest

from roamcast.emulation.worlds.mininet import own_wmediumd


@pytest.mark.skipif(os.geteuid() != 0, reason="only root may exceed the limit on socket buffers")
def test_only_the_netlink_socket_of_another_process_gets_a_larger_buffer():
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW) as netlink, socket.socket(socket.AF_UNIX) as other:
        with subprocess.Popen(["cat"], stdin=-1, stdout=-1, pass_fds=[netlink.fileno(), other.fileno()]) as process:
            os.write(process.stdin.fileno(), b"\n")
            process.stdout.readline()  # it has started
            own_wmediumd.enlarge_buffers(process.pid)
        wide, narrow = (one.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF) for one in (netlink, other))
    assert wide >= own_wmediumd.RECEIVE_BUFFER > narrow
