"""The calls that a device's workload makes, and when it makes them."""

import json

import cbor2
import pytest

from roamcast.extensions.deployment.fleet.device import agent, player
from roamcast.node.client import ClientError
from roamcast.node.client.errors import CheckpointError
from tests.extensions.deployment.fleet.laptop_time import LaptopTime

ZERO = 4990.0  # The scenario's time 0 on the device's monotonic clock, which shows 5000.
CALLS = [
    (1, "subscribe", {"filter": "a"}),
    (5, "publish", {"payload": 1}),
    (9, "publish", {"payload": 2}),
    (15, "publish", {"payload": 3}),
    (20, "unsubscribe", {"filter": "a"}),
]


class PowerCut(Exception):
    pass


class Node:
    """Stands for the class `Client`. Each connection lasts until the next of `ends`, a time with an error."""

    def __init__(self):
        self.time = LaptopTime()
        self.ends = []
        self.calls = []
        self.options = []
        self.epoch = 0

    def __call__(self, path, reconnect, **options):
        self.options.append(options)
        self.connected = True
        self.epoch += 1
        return self

    def __enter__(self):
        return self

    def __exit__(self, *failure):
        pass

    def receive(self, timeout):
        assert timeout <= player.SAVE_INTERVAL
        self.time.sleep(timeout)
        if self.time.now - ZERO >= self.ends[0][0]:
            self.connected = False
            raise self.ends.pop(0)[1]

    def confirm(self):
        self.confirmed_at = self.time.now - ZERO

    def subscribe(self, filter):
        self.calls.append((self.time.now - ZERO, "subscribe"))

    def unsubscribe(self, filter):
        self.calls.append((self.time.now - ZERO, "unsubscribe"))

    def publish(self, payload, synced):
        self.calls.append((self.time.now - ZERO, len(payload), synced))
        raise ClientError("refused")


@pytest.fixture
def node(tmp_path, monkeypatch):
    node = Node()
    monkeypatch.setattr(player, "Client", node)
    monkeypatch.setattr(player, "time", node.time)
    monkeypatch.setattr(player, "WORKLOAD", tmp_path / "workload")
    monkeypatch.setattr(agent, "CURRENT_RUN", tmp_path)
    for name in ("RUN_FILE", "SCENARIO", "SCENARIO_STARTS"):
        monkeypatch.setattr(agent, name, tmp_path / name)
    player.WORKLOAD.write_bytes(b"".join(map(cbor2.dumps, CALLS)))
    agent.SCENARIO.write_text("[workload]\ncatch_up = true")
    agent.RUN_FILE.write_text(json.dumps({"monotonic": ZERO, "start": 0, "boot": agent.boot_id(), "duration": 60}))
    return node


def test_an_incarnation_makes_up_for_its_start_and_ends_before_the_calls_of_the_next(node, tmp_path, capsys):
    node.ends = [(31, ClientError("gone"))]
    player.play_between(8, 20)
    assert node.calls == [(10, "subscribe"), (10, 2, False), (15, 3, False)]
    assert (node.confirmed_at, "catch_up" in node.options[0]) == (29, True)
    assert json.loads((tmp_path / "progress.json").read_text())["time"] == 29
    assert "publish at 15.0 s: refused" in "".join(capsys.readouterr())


def test_after_each_restart_of_the_node_the_workload_subscribes_again_and_skips_what_it_missed(node):
    node.ends = [(12, CheckpointError("full")), (15, ClientError("gone")), (30, PowerCut())]
    with pytest.raises(PowerCut):
        player.main()
    assert [(round(at, 1), call) for at, call in node.calls] == [
        (10, "subscribe"),
        (12, "subscribe"),
        (15.2, "subscribe"),
        (20, "unsubscribe"),
    ]
    assert ["catch_up" in options for options in node.options] == [True, False, False]
    assert list(json.loads(agent.SCENARIO_STARTS.read_text())) == ["1", "2", "3"]
