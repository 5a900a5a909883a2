"""`pub` and `sub` inside a host of a run reach that host's node, not the machine's."""

from __future__ import annotations

import socket
from types import SimpleNamespace

import pytest

from roamcast.cli import hosts
from roamcast.emulation.realtime import live


@pytest.mark.parametrize("name", ["run", "long" * 30])
def test_a_program_in_a_host_finds_its_node(tmp_path, monkeypatch, name):
    (tmp_path / name / "control").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / name)
    with socket.socket(socket.AF_UNIX) as node, socket.socket(socket.AF_UNIX) as program:
        node.bind(str(live.control_socket(7)))
        node.listen()
        monkeypatch.chdir(tmp_path)
        for variable, value in live.environment(tmp_path / name, 7, "wlan0", "10.0.0.8").items():
            monkeypatch.setenv(variable, value)
        program.connect(str(hosts.control_of(SimpleNamespace(control=None, live=None, host=None))))
