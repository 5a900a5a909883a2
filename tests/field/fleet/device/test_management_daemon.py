"""The error that a device reports over the mesh."""

import cbor2
import pytest

from roamcast.field.fleet.device import agent, executor, management_daemon
from roamcast.field.fleet.management.report import Report
from tests.field.fleet.scripted import device_state, node_status


@pytest.mark.parametrize(
    ("facts", "error"),
    [
        ({}, "the node does not answer yet"),
        ({"failure": "the node failed"}, "the node failed"),
        ({"failure": "the node failed", "node": node_status()}, None),
        ({"failure": "the node failed", "sequence": None}, None),
        ({"failure": "the node failed", "state": {"enabled": False}}, None),
        ({"failure": "the node failed", "state": {"radio": {"error": "busy"}}}, "busy"),
        ({"error": "the command failed", "state": {"radio": {"error": "busy"}}}, "the command failed"),
    ],
)
def test_a_silent_node_is_an_error_only_once_its_start_has_been_executed(tmp_path, monkeypatch, facts, error):
    monkeypatch.setattr(agent, "state", lambda: device_state(**facts.get("state", {})))
    monkeypatch.setattr(agent, "node_status", lambda: facts.get("node"))
    monkeypatch.setattr(executor, "FAILURE_FILE", tmp_path / "failure")
    if "failure" in facts:
        executor.FAILURE_FILE.write_text(facts["failure"])
    encoded = management_daemon._report(facts.get("sequence", 5), facts.get("error"))
    assert Report(*cbor2.loads(encoded)).error == error
