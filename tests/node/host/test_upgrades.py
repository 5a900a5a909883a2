"""A running node outlasts a reload, and commands say so if it has outlasted an upgrade."""

import signal

import pytest

from roamcast import Client
from tests.node.support.host.field_hosts import until
from tests.node.support.host.loopback_node import node, nodes, roamcast

__all__ = ["node", "nodes"]  # fixtures

OLDER_NODE = """
import runpy
from roamcast.node.host.control import protocol, status
status.__version__ = "0.1.0"
del protocol._REQUESTS["publish"]["max_hops"], protocol._REQUESTS["resume"]["max_wait"]
runpy.run_module("roamcast.cli", run_name="__main__")
"""


@pytest.mark.extended
def test_a_node_without_keys_outlasts_a_reload(node):
    node.start()
    node.ready()
    with Client(node.socket, reconnect=False) as client:
        for reloads in (1, 2):
            node.process.send_signal(signal.SIGHUP)
            until(lambda n=reloads: node.said.read_text().count("no key file to read") == n, "no answer to SIGHUP")
            assert client.status()["node"] == 1
    assert node.end() == 0


@pytest.mark.extended
@pytest.mark.parametrize(
    "words",
    [
        ["status"],
        ["pub", "--max-hops", 1, "n:=1"],
        ["sub", "--catch-up", "progress", "--max-wait", 5, "-W", 5, "n exists"],
    ],
    ids=lambda words: words[0],
)
def test_a_command_that_an_older_node_cannot_serve_says_to_restart_it(node, tmp_path, words):
    node.bare[2:4] = ["-c", OLDER_NODE]
    node.start()
    node.ready()
    done = roamcast(*words, "--control", node.socket, cwd=tmp_path)
    [message] = done.stderr.splitlines()
    assert done.returncode == 2
    assert "restart" in message
    assert "upgrade" in message
