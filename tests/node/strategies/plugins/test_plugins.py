"""The public interface, as a plug-in outside the checkout uses it."""

import pytest

from roamcast.node.broker import plugins
from roamcast.node.config import NodeConfig
from roamcast.node.schema.plugins import PluginError
from tests.node.support.plugins import loaded
from tests.node.support.radio_world import RadioWorld

SOURCE = """
from typing import NamedTuple
from roamcast.node.strategies.strategy import Filter, MeshStrategy, SubscriptionStrategy

class Ping(NamedTuple):
    draw: float
    padding: bytes
    unused: Filter | None = None

class Pinger(MeshStrategy):
    messages = (Ping,)

    def on_start(self):
        self.log = []

    def on_neighbor_up(self, neighbor):
        ping = Ping(self.random.random(), bytes(self.parameters.size))
        self.call_later(1.0, lambda: [self.send(neighbor, ping), self.broadcast(ping)])
        self.call_later(1.0, lambda: self.log.append("cancelled")).cancel()

    def on_neighbor_down(self, neighbor):
        self.log.append(("down", neighbor))

    def on_message(self, sender, message):
        self.log.append((sender, len(message.padding), message.draw))

    def on_event(self, event, sender, header):
        self.broadcast_event(event)

SIZE = {"default": 3, "range": [0, 9999]}
PARTS = {"strategy": {"ping": {"part": Pinger, "doc": "", "parameters": {"size": SIZE}}}}
"""


def plugin(folder, old="", new=""):
    assert old in SOURCE
    source = SOURCE.replace(old, new)
    if "(SubscriptionStrategy)" in source:  # which has no such hook
        source = source.replace("def on_event", "def unused")
    (folder / "ping.py").write_text(source)
    return loaded(folder / "ping.py")


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(("base", "tree"), [("MeshStrategy", "none"), ("SubscriptionStrategy", "maodv")])
@pytest.mark.parametrize("parameters", [{}, {"size": 5000}])
def test_parameters_messages_timers_neighbors_and_seeds(tmp_path, base, tree, parameters):
    def log(seed):
        world = RadioWorld(2, seed, strategy="ping", parameters=parameters)
        received = []
        plugins.check(world.config)
        for broker in world.brokers.values():
            broker.attach("app", received.append)
        world.brokers[0].subscribe("app", "x = 1")
        world.link(0, 1)
        world.run(6)
        world.brokers[1].publish("app", {"x": 1})
        world.run(1)
        world.unlink(0, 1)
        world.run(6)
        assert world.config.tree == tree
        assert len(received) == 1
        return world.brokers[0].routing.log

    with plugin(tmp_path, "(MeshStrategy)", f"({base})"):
        assert [entry[:2] for entry in log(1)] == [(1, parameters.get("size", 3))] * 2 + [("down", 1)]
        assert log(1) == log(1) != log(2)


@pytest.mark.parametrize(
    ("parameters", "error"),
    [
        ({"size": -1}, ("parameters.size", "-1", "a number from 0 to 9999")),
        ({"size": 1.5}, ("parameters.size", "1.5", "a whole number")),
        ({"sice": 1}, ("parameters.sice", "an unknown parameter", '"size"')),
    ],
)
def test_invalid_values(tmp_path, parameters, error):
    with plugin(tmp_path):
        assert list(NodeConfig(strategy="ping", parameters=parameters).errors()) == [error]


@pytest.mark.parametrize(
    ("old", "new", "error"),
    [
        ("def on_event", "def on_evnt", "on_evnt is never called; rename it to on_event"),
        ("def on_event", "def forward", "does not define on_event"),
        ("def on_neighbor_up", "def on_neighbour_up", "on_neighbour_up is never called; rename it to on_neighbor_up"),
        ("(self, sender, message)", "(self, message)", r"expected on_message\(sender, message\)"),
        ("self.log = []", "self.table = {}", "self.table belongs to the base class"),
        ("draw: float", "draw: complex", "cannot have a field of type"),
        ('"default": 3', '"default": -3', "size default: found -3; give a number from 0"),
        ("[0, 9999]", "9999", "size range: found 9999"),
        ('"size": SIZE', '"size": 3', 'give {NAME: {"default"'),
    ],
)
def test_mistakes_are_reported_before_a_run(tmp_path, old, new, error):
    with pytest.raises(PluginError, match=error), plugin(tmp_path, old, new):
        plugins.check(NodeConfig(strategy="ping"))
