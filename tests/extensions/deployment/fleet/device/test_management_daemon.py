"""The error that a device reports over the mesh."""

import json
from types import SimpleNamespace

import cbor2
import pytest
import trio
import trio.testing

from roamcast.extensions.deployment.fleet.device import agent, executor, management_daemon
from roamcast.extensions.deployment.fleet.management.collection import Answer
from roamcast.extensions.deployment.fleet.management.report import Report
from tests.extensions.deployment.fleet.scripted import device_state, node_status
from tests.support.trio_tests import trio_test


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


@trio_test(virtual_time=True)
async def test_the_laptop_gets_the_age_and_the_hops_of_each_report():
    urgencies = []
    answers = {4: Answer(98.5, 2, b"\xab"), 5: Answer(60.0, 3, b"\xcd")}
    protocol = SimpleNamespace(collection=SimpleNamespace(watch=urgencies.append, answers=answers))
    await trio.sleep(100)
    for is_urgent in (True, False):
        laptop, stream = trio.testing.memory_stream_pair()
        await laptop.send_all(json.dumps({"do": "watch", "is_urgent": is_urgent}).encode())
        await laptop.send_eof()
        await management_daemon.Manager._answer(SimpleNamespace(_protocol=protocol), stream)
        assert json.loads(await laptop.receive_some()) == [[4, 1.5, 2, "ab"], [5, 40, 3, "cd"]]
    assert urgencies == [True, False]
