"""`roamcast.testing.Network`, and its page of the manual."""

import subprocess
import sys

import pytest

from roamcast.node.config import NodeConfig
from roamcast.node.parts import DropPolicy
from roamcast.node.reconcile.strawman import Strawman
from roamcast.node.repair.etx import EtxRepair
from roamcast.node.schema import config
from roamcast.node.schema.plugins import PluginError
from roamcast.node.strategies.strategy import MeshStrategy, UnicastStrategy
from roamcast.testing import Network
from tests.support import command, pages

SQUARE = [(0, 0), (120, 0), (120, 120), (0, 120)]


class Counting(EtxRepair):
    counters = ["orphaned"]

    def on_parent_lost(self, search):
        self.count("orphaned", self.parameters.weight)
        super().on_parent_lost(search)


class Flood(MeshStrategy):
    uses = ["position", "locations"]

    def on_event(self, event, sender, header):
        self.broadcast_event(event)


class Hoard(MeshStrategy):
    def on_event(self, event, sender, header):
        if "fail" in event.attributes:
            raise KeyError("mine")


class Direct(UnicastStrategy):
    def on_packet(self, packet, sender, header):
        self.send_packet(packet.destination, packet)


def declared(key, cls, **fields):
    return {key: {"mine": {"part": cls, "doc": "", **fields}}}


REPAIR = declared("parent_selection", Counting, parameters={"weight": {"default": 1}})


def test_a_repair_is_scripted_twice_with_its_parameter():
    with Network(REPAIR, SQUARE, node={"parameters": {"weight": 3}}) as network:
        network.subscribe(2, "n > 0")
        for turn in (1, 2):
            network.run(10)
            child = max(range(4), key=lambda host: network.part(host).depth)
            parent = network.part(child).parent
            before = network.counter("orphaned", child), network.counter("orphaned")
            network.cut(child, parent)
            network.publish(0, {"n": turn})
            network.run(10)
            assert network.part(child).parent not in (parent, None)
            assert (network.counter("orphaned", child), network.counter("orphaned")) == (before[0] + 3, before[1] + 3)
            assert network.records("repair_ended", child)[-1]["t"] > network.now - 10
            network.restore(child, parent)
        assert network.now == 40
        assert network.delivered(2) == [{"n": 1}, {"n": 2}]
        assert network.delivered(1) == []


def test_a_moved_host_has_its_new_position_and_range_and_a_restarted_one_subscribes_again():
    with Network(declared("strategy", Flood), [(0, 0), (900, 0)], radio_range=500) as network:
        network.subscribe(1, "n > 0")
        network.publish(0, {"n": 1})
        network.run(1)
        network.move(1, 400, 30)
        assert network.part(1).position == network.part(0).position_of(1) == (400, 30)
        network.crash(1)
        with pytest.raises(ValueError, match="host 1 is down"):
            network.part(1)
        network.start(1)
        network.run(1)
        network.publish(0, {"n": 2})
        network.run(1)
        assert [event["n"] for event in network.delivered(1)] == [2]


def test_one_name_serves_two_classes_in_turn_and_is_gone_afterwards():
    for cls, count in (Flood, 1), (Hoard, 0):
        with Network(declared("strategy", cls), SQUARE[:2]) as network:
            network.subscribe(1, "n > 0")
            network.publish(0, {"n": 1})
            network.run(1)
            assert type(network.part(0)) is cls
            assert [len(event) for event in network.delivered(1)] == [3] * count  # with the position
            assert ("positions" in NodeConfig(strategy="mine").features()) == (cls is Flood)
    assert "mine" not in config.keys()["strategy"].choices


def test_an_exception_of_a_part_reaches_the_test():
    with Network(declared("strategy", Hoard), SQUARE[:1]) as network, pytest.raises(KeyError, match="mine"):  # noqa: PT012
        network.publish(0, {"fail": True})
        network.run(1)


def test_several_parts_on_a_host_are_told_apart_by_their_keys():
    class Mine(Strawman):
        pass

    class Policy(DropPolicy):
        pass

    parts = {"reconcile": {"a": {"part": Mine, "doc": ""}}, "cache_eviction": {"b": {"part": Policy, "doc": ""}}}
    with Network(parts, SQUARE[:1]) as network:
        assert [type(network.part(0, key)) for key in parts] == [Mine, Policy]
        with pytest.raises(ValueError, match="runs 2 of these parts"):
            network.part(0)
        with pytest.raises(ValueError, match="no running part lists 'x'"):
            network.counter("x")


def test_one_to_one_routing_serves_a_roaming_client_and_the_brokers_whatever_their_ids():
    with Network(declared("strategy", Direct), [(0, 0), (50, 0), (100, 0)], roam=[0]) as network:
        network.subscribe(0, "to = 0")
        network.subscribe(2, "kind = 'news'")
        network.run(10)
        events = [{"to": 0}, {"kind": "news"}]
        for event in events:
            network.publish(1, event)
        network.run(5)
        assert network.delivered(0) + network.delivered(2) == events


@pytest.mark.parametrize("host", [-1, 4])
def test_an_id_without_a_host_is_refused(host):
    with Network(REPAIR, SQUARE) as network:
        for call in (network.crash, network.delivered, network.part, lambda host: network.cut(0, host)):
            with pytest.raises(ValueError, match=f"found host {host}; expected an id from 0 to 3"):
                call(host)


@pytest.mark.parametrize(
    ("parts", "node", "error", "message"),
    [
        (REPAIR, {"weight": 2}, ValueError, "unknown key 'weight'"),
        (REPAIR, {"hello_interval": -1.0}, ValueError, "node.hello_interval: found -1"),
        (REPAIR, {"parameters": {"wait": 1}}, ValueError, "an unknown parameter"),
        (REPAIR, {"central_broker": 4}, ValueError, r"node.central_broker: found 4; expected one of \[0, 1, 2, 3\]"),
        ({"repair": {}}, {}, PluginError, "found 'repair' in PARTS"),
    ],
)
def test_a_mistake_is_refused_and_leaves_nothing_behind(parts, node, error, message):
    with pytest.raises(error, match=message), Network(parts, SQUARE, node=node):
        pass
    assert "mine" not in config.keys()["parent_selection"].choices


@pytest.mark.extended
def test_the_manuals_example_passes_in_a_users_own_pytest(tmp_path):
    for name, text in pages.files("how-to/simulate/test-parts.md"):
        (tmp_path / name).write_text(text)
    pytest_alone = command.ENVIRONMENT | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q"], cwd=tmp_path, env=pytest_alone, capture_output=True, text=True
    )
    assert "2 passed" in done.stdout, done.stdout + done.stderr
