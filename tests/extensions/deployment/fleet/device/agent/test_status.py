"""What a device reports about its node, its services and its records."""

import base64
import zlib

import pytest

from tests.extensions.deployment.fleet.device.card import RUNNING, answering


@pytest.mark.parametrize(
    ("reply", "status"), [(b'{"ok": true, "node": 3}\n', {"node": 3}), (b'{"ok": false}\n', None), (b'{"ok', None)]
)
def test_the_nodes_status_is_the_reply_after_its_greeting(card, reply, status):
    assert card.agent.node_status() is None
    with answering(card.agent.CONTROL, reply, greeting=b'{"ok": true}\n') as requests:
        assert card.agent.node_status() == status
    assert requests == [b'{"do":"status"}\n']


def test_a_failed_radio_is_named_before_the_services_that_depend_on_it(card):
    card.enable("roamcast.service", "roamcast-workload.service")
    assert card.agent.failed_service() is None
    card.outputs = {"systemctl show": RUNNING.replace("running", "failed"), "journalctl": "roamcast: why"}
    assert card.agent.failed_service() == "roamcast.service is down: why"
    card.agent.NODE_FILE.write_text("[radio]\n")
    assert card.agent.failed_service() == "roamcast-radio.service is down: why"


def test_the_doctor_checks_the_nodes_own_settings(card):
    assert card.agent.doctor() == []
    card.outputs["/usr/local/bin/roamcast doctor device --json --config /etc/roamcast/node.toml"] = '[{"name": "a"}]'
    assert card.agent.doctor() == [{"name": "a"}]


def test_only_runs_with_records_are_listed_and_without_the_nodes_private_files(card):
    agent = card.agent
    shared = dict.fromkeys(["3.jsonl", "3.jsonl.12", "scenario.toml", "run.json", "starts.json", "management.json"], 2)
    files = {f"b/{name}": "ab" for name in [*shared, "node.json", "checkpoint.db", "3.jsonl.part"]}
    for name, text in (files | {"a/3.jsonl": "abcdefg", "empty/3.jsonl": ""}).items():
        (agent.RUNS / name).parent.mkdir(parents=True, exist_ok=True)
        (agent.RUNS / name).write_text(text)
    assert (agent.list_runs(), agent.list_files("b")) == (["a", "b"], shared)
    agent.records.CHUNK = 3
    chunks = [agent.read(str(agent.RUNS / "a/3.jsonl"), offset) for offset in (2, 5, 7)]
    assert [zlib.decompress(base64.b64decode(chunk)) for chunk in chunks] == [b"cde", b"fg", b""]
