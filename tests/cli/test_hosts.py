"""`pub` and `sub` inside a host of a run reach that host's node, not the machine's."""

import socket
from types import SimpleNamespace

import pytest

from roamcast import Client, ClientError
from roamcast.cli import hosts
from roamcast.emulation.realtime import live


@pytest.mark.parametrize("name", ["run", "long" * 30])
def test_a_program_in_a_host_finds_its_node(tmp_path, monkeypatch, name):
    (tmp_path / name / "control").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / name)
    with socket.socket(socket.AF_UNIX) as node:
        node.bind(str(live.control_socket(7)))
        node.listen()
        monkeypatch.chdir(tmp_path)
        for variable, value in live.environment(tmp_path / name, 7, "wlan0", "10.0.0.8").items():
            monkeypatch.setenv(variable, value)
        with pytest.raises(ClientError, match="did not answer"):  # and not "no node listens here"
            Client(hosts.control_of(SimpleNamespace(control=None, live=None, host=None)), timeout=0.01)
