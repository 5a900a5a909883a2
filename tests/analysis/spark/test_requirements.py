"""The early checks of --master and --remote."""

import socket

import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.spark import requirements
from roamcast.analysis.spark.requirements import check


@pytest.mark.parametrize("master", [None, "local", "local[*]", "local[4,2]", "yarn", "k8s://https://one:6443"])
def test_accepts_a_master(master):
    check(master)


@pytest.mark.parametrize("master", ["", "here", "local[x]", "spark://one", "http://one:7077", "sc://one"])
def test_refuses_a_malformed_master(master):
    with pytest.raises(AnalysisError, match="is not a Spark master; give spark://HOST:PORT"):
        check(master)


@pytest.mark.parametrize("remote", ["", "one:15002", "spark://one:7077", "sc://one:x/;token=secret"])
def test_refuses_a_malformed_remote(remote):
    with pytest.raises(AnalysisError, match="is not a Spark Connect URL") as error:
        check(remote=remote)
    assert "secret" not in str(error.value)


def test_at_least_one_address_must_be_listening():
    with socket.socket() as closed, socket.create_server(("127.0.0.1", 0)) as server:
        closed.bind(("127.0.0.1", 0))
        down, up = ("{}:{}".format(*bound.getsockname()) for bound in (closed, server))
        check(f"spark://{down},{up}")
        check(remote=f"sc://{up}/;user_id=me")
        with pytest.raises(AnalysisError, match=f"no Spark master answers at {down}: .*refused"):
            check(f"spark://{down}")
        with pytest.raises(AnalysisError, match=f"no Spark Connect server answers at {down}: .*refused"):
            check(remote=f"sc://{down}")


def test_a_remote_has_sparks_default_port_needs_the_client_and_excludes_a_master(monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as server:
        monkeypatch.setattr(requirements, "CONNECT_PORT", server.getsockname()[1])
        monkeypatch.setattr(requirements, "has_connect_client", lambda: False)
        with pytest.raises(AnalysisError, match="client is not installed"):
            check(remote="sc://127.0.0.1")
        with pytest.raises(AnalysisError, match="not both"):
            check("local", "sc://127.0.0.1")
