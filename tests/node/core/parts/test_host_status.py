"""A part reads its host's battery and queues."""

import json
import subprocess
import sys
from typing import NamedTuple

import pytest

from roamcast.node.strategies.strategy import MeshStrategy, SubscriptionStrategy
from roamcast.testing import Network
from tests.support import command, runs
from tests.support.netns import needs_netns

METER = """
from typing import NamedTuple
from roamcast.node.strategies.strategy import MeshStrategy

class Noise(NamedTuple):
    filling: bytes

class Reading(NamedTuple):
    battery: object
    frames: object

class Meter(MeshStrategy):
    messages = [Noise]
    records = [Reading]

    def on_start(self):
        for time in (1, 3):
            self.call_later(time, self.burst)

    def burst(self):
        for _ in range(40):
            self.broadcast(Noise(bytes(1000)))
        self.call_later(0.12, self.read)

    def read(self):
        self.record(Reading(self.battery_status(), self.queue_status().frames))

    def on_event(self, event, sender, header):
        pass

PARTS = {"strategy": {"meter": {"part": Meter, "doc": ""}}}
"""
SCENARIO = """
run = { duration = 4, deadline = 1, journal = true, capture = false }
mobility.positions = [[0, 0], [900, 0]]
radio = { standard = "802.11b", base_rate = 1e6, tx_consumption = 2.0, rx_consumption = 2.0, idle_consumption = 2.0 }
hosts.0.battery = 50
workload.kinds = 0
node.strategy = "meter"
"""


class Bulk(NamedTuple):
    filling: bytes


class Sender(MeshStrategy):
    uses = ["neighbors"]
    messages = [Bulk]


class OnTree(SubscriptionStrategy):
    pass


def network_of(cls):
    return Network({"strategy": {"mine": {"part": cls, "doc": ""}}}, [(0, 0), (100, 0)])


def test_the_queues_fill_and_drain():
    with network_of(Sender) as network:
        part = network.part(0)
        for _ in range(2):
            network.run(5)
            assert part.queue_status() == (0, 0)
            for _ in range(5):
                part.send(1, Bulk(bytes(900)))
            part.broadcast(Bulk(b""))
            assert part.queue_status() == (4, 2)
            assert network.part(1).queue_status() == (0, 0)


def test_the_events_that_wait_for_a_tree_link_count():
    with network_of(OnTree) as network:
        network.subscribe(1, "n >= 0")
        network.run(8)
        for number in range(60):
            network.publish(0, {"n": number}, bytes(900))
        assert 30 < network.part(0).queue_status().messages <= 60
        network.run(3)
        assert network.part(0).queue_status().messages == 0


@pytest.mark.parametrize(
    "world",
    [
        pytest.param("sim", marks=pytest.mark.extended),
        pytest.param("netns", marks=[pytest.mark.expensive, pytest.mark.real_time, needs_netns]),
    ],
)
def test_a_run_gives_the_readings_and_its_journal_repeats_them(tmp_path, world):
    (tmp_path / "meter.py").write_text(METER)
    (tmp_path / "meter.toml").write_text(SCENARIO)

    def roamcast(*arguments):
        environment = command.ENVIRONMENT | {"ROAMCAST_ROUTING_PLUGINS": "meter.py"}
        line = [sys.executable, "-P", "-m", "roamcast.cli", *arguments]
        done = subprocess.run(line, cwd=tmp_path, env=environment, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr

    roamcast("run", "meter.toml", "--world", world, "--out", "run", "--no-analysis")
    records = runs.of_kind(tmp_path / "run", "part_record")
    assert len(records) == 4
    for record in records:
        reading = json.loads(record["data"])
        assert 15 < reading["frames"] < 35  # each frame takes 9 ms
        left = 50 - 2 * record["t"]
        assert reading["battery"] == (None if record["node"] else pytest.approx([left, left / 50], rel=0.005))
    roamcast("journal", "run/journals/0.journal", "--check", "run/nodes/0.jsonl")
