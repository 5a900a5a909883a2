"""`from roamcast import Client` and the other documented imports, in a checkout."""

import subprocess
import sys

import roamcast
from tests.support.command import ENVIRONMENT


def test_the_public_names_are_those_of_the_node(tmp_path):
    from roamcast.node import __version__, client, config
    from roamcast.node.client.roaming import RoamingClient

    assert (roamcast.Client, roamcast.ClientError, roamcast.Received) == (
        client.Client,
        client.ClientError,
        client.Received,
    )
    assert (roamcast.RoamingClient, roamcast.NodeConfig, roamcast.__version__) == (
        RoamingClient,
        config.NodeConfig,
        __version__,
    )
    assert all(hasattr(roamcast, name) for name in roamcast.__all__)
    assert not hasattr(roamcast, "Clint")


def test_the_client_imports_without_the_dependencies_of_the_node(tmp_path):
    program = (
        "import sys; from roamcast import Client, ClientError, Received; "
        "print({'trio', 'anyio', 'cbor2', 'tomllib', 'roamcast.api', 'roamcast.analysis'} & set(sys.modules))"
    )
    done = subprocess.run(
        [sys.executable, "-P", "-c", program], cwd=tmp_path, env=ENVIRONMENT, capture_output=True, text=True
    )
    assert done.stdout == "set()\n", done.stderr
