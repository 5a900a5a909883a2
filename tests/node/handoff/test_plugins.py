"""Handoffs and choices of a broker as plug-ins: copies of the built-in ones, and those that go their own way."""

import pytest

from roamcast.emulation.observe import observe
from roamcast.node.broker import plugins
from roamcast.node.config import NodeConfig
from roamcast.node.core.base import capacity
from roamcast.node.filters import parse
from roamcast.node.schema.plugins import PluginCrash, PluginError
from roamcast.node.types import SendFailure
from roamcast.topologies.scenario import examples
from tests.digests import cases, runs
from tests.node.support.plugins import loaded, selecting
from tests.node.support.roaming_world import World

DEVICE = 3
TEMPLATE = """from typing import NamedTuple
from roamcast.node.handoff import BrokerSelection, HandoffProtocol
from roamcast.node.handoff.beacons import BeaconSelection
from roamcast.node.handoff.jedi import Jedi
class Note(NamedTuple):
    text: str
class OnBroker({broker_base}):
    {broker}
class OnClient({client_base}):
    {client}
PARTS = {{
    "handoff_protocol": {{"on_broker": {{"part": OnBroker, "doc": ""}}}},
    "broker_selection": {{"on_client": {{"part": OnClient, "doc": ""}}}},
}}
"""
CHOSEN = {"handoff_protocol": "on_broker", "broker_selection": "on_client"}
LISTENER = """messages = [Note]
    def on_start(self): self.told = []
    def on_message(self, sender, message): self.told.append((sender, message.text))
"""
BROKER_LISTENER = LISTENER + "    def on_client_left(self, client, reason): self.told.append((client, reason))"
CLIENT_LISTENER = (
    LISTENER
    + """    def on_attached(self, broker): self.told.append(("attached", broker))
    def on_detached(self, broker, reason): self.told.append((reason, broker))
    def on_broker_suspected(self, broker): self.told.append(("suspected", broker))"""
)


def write(folder, broker="pass", client="pass", broker_base="Jedi", client_base="BeaconSelection"):
    text = TEMPLATE.format(broker=broker, client=client, broker_base=broker_base, client_base=client_base)
    (folder / "mine.py").write_text(text)
    return folder / "mine.py"


def attached(file, **config):
    """Return three brokers in a row. The client has subscribed at broker 0, and hears all of them."""
    with loaded(file):
        world = World(3, strategy="subscription", **CHOSEN, **config)
    world.subscribe(DEVICE, "x = 1")
    world.hear(DEVICE, [0])
    world.run(6)
    world.hear(DEVICE, [0, 1, 2])
    world.run(3)
    assert world.sim.brokers[DEVICE].broker == 0
    return world, world.sim.brokers[DEVICE].selection


def protocol(world, broker):
    return world.sim.brokers[broker].sessions.protocol


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.parametrize("name", ["jedi", "beacons"])
def test_a_copy_of_a_built_in_part_gives_the_same_run_and_the_same_tables(tmp_path, name):
    original = cases.scenario_of({"strategy": "subscription"})
    expected = runs.simulate(original), runs.analyse(original)
    (copy,) = examples.copy(name, tmp_path)
    with loaded(copy):
        own = selecting(original, **{examples.key_of(name): f"my_{name}"})
        assert (runs.simulate(own), runs.analyse(own)) == expected
    assert "handoff" in expected[0]


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("announce", [True, False])
@pytest.mark.parametrize(
    "arrival",
    [
        "super().on_client_arrived(move)",
        "move.serve(); move.serve(); move.fetch(); move.fetch(); self.call_later(1, move.serve)",
        "self.call_later(0.5, move.fetch); self.call_later(1, move.serve); self.call_later(5, move.fetch)",
    ],
    ids=["as the paper", "everything twice", "slowly"],
)
def test_each_event_arrives_once_whenever_the_protocol_fetches_and_serves(tmp_path, arrival, announce):
    world, selection = attached(write(tmp_path, broker=f"def on_client_arrived(self, move): {arrival}"))
    world.every(0.03, lambda: world.publish(1, x=1), until=world.clock.time + 9)
    for broker in (2, 0, 1):
        world.run(0.5)
        selection.move(broker, announce)
        world.run(2.5)
        assert selection.broker == broker
    world.run(5)
    assert sorted(world.got(DEVICE)) == sorted(world.published)
    assert [record[3]["outcome"] for record in world.kinds("handoff")] == 3 * ["fetched"]
    assert len(world.kinds("handoff_wait_ended")) == 3


def test_both_sides_are_told_of_each_move_and_exchange_their_own_messages(tmp_path):
    world, selection = attached(write(tmp_path, BROKER_LISTENER, CLIENT_LISTENER), delay=0.002)
    note = selection.messages[0]
    selection.send(2, note("hello"))
    world.run(0.1)
    protocol(world, 2).send(DEVICE, note("welcome"))
    protocol(world, 1).send(0, note("to a broker"))
    world.run(1)
    selection.move(2)
    world.run(3)
    world.hear(DEVICE, [1])
    world.run(5)
    assert selection.told == [
        *[("attached", 0), (2, "welcome"), ("better_broker", 0)],
        *[("attached", 2), ("suspected", 2), ("unanswered", 2), ("attached", 1)],
    ]
    assert protocol(world, 0).told == [(1, "to a broker"), (DEVICE, "device_detached")]
    assert protocol(world, 2).told[0] == (DEVICE, "hello")
    assert (protocol(world, 1).clients, protocol(world, 1).session_of(DEVICE)) == ([3], ((parse("x = 1"),), True, 0))


def test_subscriptions_ahead_draw_events_until_the_client_arrives_or_they_expire(tmp_path):
    world, selection = attached(write(tmp_path))

    def routes():
        return sorted(world.sim.brokers[2].routing.table.match({"x": 1})[1])

    for _ in range(2):
        assert protocol(world, 2).subscribe_ahead(DEVICE, selection.subscriptions, 1.0)
        world.run(0.9)
        assert protocol(world, 2).subscribe_ahead(DEVICE, selection.subscriptions, 1.0)
        world.run(0.9)
        world.publish(1, x=1)
        assert routes() == ["@3-ahead"]
        world.run(0.2)
        assert routes() == []
    assert not protocol(world, 0).subscribe_ahead(DEVICE, selection.subscriptions, 60)
    protocol(world, 2).subscribe_ahead(DEVICE, selection.subscriptions, 60)
    selection.move(2)
    world.run(2)
    assert (routes(), world.got(DEVICE)) == (["@3"], list(world.published))


def test_subscriptions_ahead_are_bounded_and_give_their_room_back(tmp_path):
    world, _ = attached(write(tmp_path), max_devices=2)
    few = [parse("x = 2")]
    too_many = [parse(f"x = {number}") for number in range(capacity.FILTERS_PER_CLIENT + 1)]
    for _ in range(2):
        assert not protocol(world, 2).subscribe_ahead(10, too_many, 1)
        assert [protocol(world, 2).subscribe_ahead(client, few, 1) for client in (10, 11, 12)] == [True, True, False]
        world.run(2)


def test_only_the_session_of_an_absent_client_can_be_released(tmp_path):
    world, _ = attached(write(tmp_path, broker="def on_client_left(self, client, reason): self.release(client)"))
    protocol(world, 0).release(DEVICE)
    assert protocol(world, 0).clients == [DEVICE]
    world.hear(DEVICE, [])
    world.run(10)
    assert [record[3]["reason"] for record in world.kinds("session_closed")] == ["released"]


@pytest.mark.parametrize(
    ("parts", "error"),
    [
        ({"broker": "def on_client_arrived(self, move): 1 / 0"}, r'"on_broker" failed on host \d+ .*mine\.py:8$'),
        ({"client": "def on_attached(self, broker): 1 / 0"}, r'"on_client" failed on host (9|10) .*mine\.py:10$'),
        ({"client": "def choose_broker(self, brokers): return 99"}, "OnClient.choose_broker returned 99"),
    ],
)
def test_an_error_names_the_part_among_those_of_one_file(tmp_path, parts, error):
    scenario = selecting(cases.scenario_of({"strategy": "subscription"}), **CHOSEN)
    with loaded(write(tmp_path, **parts)), pytest.raises(PluginCrash, match=error):
        observe(scenario, lambda *record: None)


@pytest.mark.parametrize(
    ("parts", "error"),
    [
        ({"broker_base": "HandoffProtocol"}, "does not define on_client_arrived"),
        ({"client_base": "BrokerSelection"}, "does not define choose_broker"),
        ({"client_base": "Jedi"}, "must derive from roamcast.node.handoff.BrokerSelection"),
        ({"broker": "def on_client_arrive(self, move): pass"}, "rename it to on_client_arrived"),
        ({"client": "def on_attached(self, broker): self.broker = broker"}, "self.broker belongs to the base class"),
        ({"client": "def on_start(self): self.count('moves')"}, "not in OnClient.counters"),
    ],
)
def test_a_mistake_is_refused_before_the_run(tmp_path, parts, error):
    with loaded(write(tmp_path, **parts)), pytest.raises(PluginError, match=error):
        plugins.check(NodeConfig(**CHOSEN))


def test_a_client_learns_that_it_cannot_send_to_an_unheard_node(tmp_path):
    world, selection = attached(write(tmp_path, BROKER_LISTENER, CLIENT_LISTENER))
    failures = []
    for broker in (77, 0):
        selection.send(broker, selection.messages[0]("hi"), on_failure=failures.append)
    world.run(1)
    assert failures == [SendFailure.NO_ACK]
