"""A plug-in gets the services that it uses, and pays for no others."""

import pytest

from roamcast.node.broker import plugins
from roamcast.node.config import NodeConfig
from roamcast.node.schema.plugins import PluginError
from roamcast.node.strategies.strategy import SendFailure
from tests.node.support.plugins import loaded
from tests.node.support.strategies.baseline_world import BaselineWorld
from tests.support import runs
from tests.support.command import ENVIRONMENT, roamcast

SOURCE = """
from typing import NamedTuple
from roamcast.node.strategies.strategy import MeshStrategy

class Ping(NamedTuple):
    padding: bytes = b""

class Probe(MeshStrategy):
    messages = (Ping,)

    def on_start(self):
        self.log = []

    def on_message(self, sender, message):
        self.log.append((sender, len(message.padding)))

    def on_event(self, event, sender, header):
        pass

    {extra}

PARTS = {{"strategy": {{"probe": {{"part": Probe, "doc": ""}}}}}}
"""
POSITION_AND_SIGNAL = """uses = ["position", "signal"]
    counters = ["x", "dbm"]

    def on_event(self, event, sender, header):
        if sender is None:
            self.broadcast_event(event)
        else:
            self.count("x", self.position[0])
            self.count("dbm", self.last_signal(sender))
"""


def plugin(folder, extra=""):
    (folder / "probe.py").write_text(SOURCE.format(extra=extra))
    return loaded(folder / "probe.py")


def pair(folder, extra="", **config):
    """Return a world of two hosts, their strategies and the class of their message."""
    with plugin(folder, extra):
        world = BaselineWorld("probe", 2, (0, 1), settle=3, **config)
    first, second = (broker.routing for broker in world.brokers.values())
    return world, first, second, first.messages[0]


@pytest.mark.parametrize("extra", ["", 'uses = ["neighbors"]', "def on_neighbor_down(self, neighbor): pass"])
def test_only_a_strategy_with_a_neighbor_table_sends_beacons(tmp_path, extra):
    world, first, *_ = pair(tmp_path, extra)
    world.run(5)
    assert bool(world.datagrams) == bool(extra)
    assert not extra or first.neighbors == [1]


@pytest.mark.parametrize(
    ("read", "service"), [("neighbors", "neighbors"), ("position", "position"), ("last_signal(1)", "signal")]
)
def test_reading_an_undeclared_service_says_what_to_add(tmp_path, read, service):
    error = rf'add `uses = \["{service}"\]` to its class body'
    with plugin(tmp_path, f"def on_start(self): self.{read}"), pytest.raises(PluginError, match=error):
        plugins.check(NodeConfig(strategy="probe"))


def test_an_unknown_service_is_refused(tmp_path):
    with plugin(tmp_path, 'uses = ["neighbours"]'), pytest.raises(PluginError, match="any of 'neighbors', "):
        plugins.check(NodeConfig(strategy="probe"))


@pytest.mark.parametrize("secret", ["", "emulated"])
@pytest.mark.parametrize(("size", "retransmit"), [(0, False), (0, True), (5000, False)])
def test_a_host_that_was_heard_gets_an_answer(tmp_path, secret, size, retransmit):
    world, first, second, ping = pair(tmp_path, secret=secret, hello_up=16, hello_window=16)
    first.broadcast(ping(bytes(size)))
    world.run(0.1)
    second.send(0, ping(bytes(size)), retransmit)
    world.run(0.1)
    assert not world.brokers[1].neighbors.two_way
    assert (first.log, second.log) == ([(1, size)], [(0, size)])


def test_a_unicast_fails_after_all_tries_or_if_the_host_was_never_heard(tmp_path):
    world, first, second, ping = pair(tmp_path)
    failures = []
    first.send(1, ping(), on_failure=failures.append)
    world.run(0.01)
    assert (failures, second.log) == ([SendFailure.NO_ACK], [])
    second.broadcast(ping())
    world.run(0.01)
    for outage, count in ((0.15, 1), (1, 2)):
        world.unlink(0, 1)
        first.send(1, ping(), on_failure=failures.append)
        world.run(outage)
        world.link(0, 1)
        world.run(1)
        assert (failures, second.log) == ([SendFailure.NO_ACK] * count, [(0, 0)])


def test_a_plugin_may_replace_a_baseline_of_its_name(tmp_path):
    (tmp_path / "probe.py").write_text(SOURCE.format(extra="").replace('"probe"', '"odmrp"'))
    with loaded(tmp_path / "probe.py"):
        world = BaselineWorld("odmrp", 1)
    assert type(world.brokers[0].routing).__name__ == "Probe"


def test_the_signal_is_that_of_the_latest_frame(tmp_path):
    world, first, second, ping = pair(tmp_path, 'uses = ["signal"]')
    for signal in (None, -50, -80):
        world.signals[0, 1] = signal
        first.broadcast(ping())
        world.run(0.1)
        assert second.last_signal(0) == signal


@pytest.mark.extended
def test_a_scenario_provides_position_and_signal_and_no_beacons(tmp_path, monkeypatch):
    plugin(tmp_path, POSITION_AND_SIGNAL)
    monkeypatch.setitem(ENVIRONMENT, "ROAMCAST_ROUTING_PLUGINS", "probe.py")
    (tmp_path / "pair.toml").write_text(
        "run = { duration = 9, deadline = 2 }\n"
        "mobility.positions = [[0, 0], [20, 0]]\n"
        'radio.model = "log_distance"\n'
        'node.strategy = "probe"\n'
        "workload.flows = { pairs = [[0, 1]], at = 3, every = 60 }\n"
    )
    done = roamcast("run", "pair.toml", "--no-analysis", "--out", "run", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    counted = {record["name"]: record["amount"] for record in runs.of_kind(tmp_path / "run", "counted")}
    assert counted["x"] == 20
    assert -90 < counted["dbm"] < -40
    assert sum(record["datagrams_sent"] for record in runs.of_kind(tmp_path / "run", "traffic")) == 1
