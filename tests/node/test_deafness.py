"""Whoever answers messages while his radio acknowledges nothing must not block a node's radio with them."""

from __future__ import annotations

import pytest

from roamcast.node import deafness, relay, wire
from roamcast.node.journal import JournaledBroker, JournalError, open_journal, replay
from tests.node.deaf import FIRST, VICTIM, Chain
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld
from tests.node.roaming_world import World, broker_of

KEY = {"secret": "emulated"}
HONEST = 9


def wary(world: World) -> list[int]:
    return [host for _, host, _, fields in world.kinds("refused") if fields["what"] == deafness.WARY]


@pytest.mark.parametrize(
    ("attack", "ids", "config"),
    [(Chain.have_relayed, 2, {}), (Chain.have_relayed, 20, KEY), (Chain.attract, 1, {}), (Chain.attract, 5, KEY)],
)
def test_messages_that_the_deaf_answer_leave_the_radio_most_of_its_time(attack, ids, config, monkeypatch):
    monkeypatch.setattr("roamcast.node.passing.crowds", lambda nodes: 1)  # or too few are relayed to make the node wary
    world = Chain(**config)
    attack(world, ids, 0.01)
    world.run(2.0)  # the start may cost a link
    assert wary(world) == [VICTIM]
    world.records.clear()
    before = world.sim.medium.counts["gave_up"]
    assert world.stream(1) == (10, 0)
    assert world.sim.medium.counts["gave_up"] - before <= deafness.CHANCES[0] + 2 * deafness.CHANCES[1]
    assert not world.drops()["forged"] and not world.drops()["bad_route"]  # bystanders took nothing for their own


@pytest.mark.parametrize(("ids", "config"), [(2, {}), (20, KEY)])
def test_the_few_messages_that_a_crowd_gets_relayed_cost_no_event(ids, config):
    world = Chain(**config)
    world.have_relayed(ids, 0.01)
    world.run(2.0)
    world.records.clear()
    assert world.stream(10) == (100, 0)


@pytest.mark.parametrize("config", [{}, KEY], ids=["no key", "key"])
def test_wary_brokers_and_devices_meet_and_deliver_a_burst(config):
    world = World(3, devices=2, delay=0.002, **config)
    for node in world.sim.brokers:
        for _ in range(deafness.FAILURES[0] + 1):
            node.unicast_ended(FIRST, False)
    for device in world.devices:
        world.subscribe(device, "*")
        world.hear(device, [VICTIM])
    world.run(8.0)
    events = [world.publish(0, text="x" * 600) for _ in range(50)]
    world.run(2.0)
    assert wary(world) == [0, 1, 2, 3, 4] and not world.kinds("link_lost", "moved_out")
    assert all(broker_of(world, device) == VICTIM and world.got(device) == events for device in world.devices)


class Alone(RadioWorld):
    """One broker, to which the test reports in place of its radio."""

    def __init__(self) -> None:
        super().__init__(1)
        self.broker, self.unicasts, self.refusals = self.brokers[0], [], []
        self.envs[0].unicast = lambda to, datagram: self.unicasts.append(to)
        self.envs[0].record = lambda kind, **fields: kind == "refused" and self.refusals.append(fields["what"])

    def send(self, to: int, many: int = 1) -> int:
        """How many reach the radio as unicasts."""
        before = len(self.unicasts)
        for _ in range(many):
            self.broker.station.unicast(to, wire.Reset(1))
        return len(self.unicasts) - before

    def fail(self, to: int, many: int, answered: bool = False) -> None:
        for _ in range(many):
            self.broker.unicast_ended(to, False)
            if answered:
                self.broker.station.answered(to, [self.envs[0].now()])

    @property
    def is_wary(self) -> bool:
        return deafness.WARY in self.refusals


def test_a_neighbor_that_leaves_and_a_weak_link_make_nobody_wary():
    world = Alone()
    for name in (HONEST, FIRST):
        world.broker.unicast_ended(name, True)
    world.run(deafness.DEAF - 1)
    assert world.send(HONEST, 60) == world.send(FIRST, 60) == 60
    world.fail(HONEST, 60, answered=True)
    world.run(2.0)
    world.fail(FIRST, 60)
    assert not world.is_wary


def test_a_burst_to_a_new_neighbor_counts_only_until_its_radio_acknowledges():
    for acknowledges in (True, False):
        world = Alone()
        world.send(HONEST, 2 * deafness.WAITING)
        world.broker.unicast_ended(HONEST, acknowledges)
        world.fail(FIRST, 1)
        assert world.is_wary != acknowledges


def test_answers_alone_make_nobody_wary_because_not_every_radio_reports():
    world = Alone()
    for _ in range(200):
        assert world.send(FIRST) == 1
        world.broker.station.answered(FIRST, [world.envs[0].now()])
    assert not world.is_wary


@pytest.mark.parametrize("answer_first", [False, True])
def test_contradictions_of_all_ids_count_together_and_wariness_ends(answer_first):
    world = Alone()
    for name in range(FIRST, FIRST + deafness.CONTRADICTIONS[0] + 1):
        assert not world.is_wary
        if answer_first:
            world.broker.station.answered(name, [world.envs[0].now()])
        world.fail(name, 1, answered=not answer_first)
    assert sum(world.send(name) for name in range(1000, 1100)) == deafness.CHANCES[0]
    world.run(deafness.LASTS)
    assert world.send(FIRST, 100) == 100


def test_a_wary_node_bounds_what_waits_even_for_those_who_acknowledged():
    world = Alone()
    world.fail(FIRST, deafness.FAILURES[0] + 1)
    world.broker.unicast_ended(HONEST, True)
    assert world.send(HONEST, 100) == deafness.WAITING
    world.broker.unicast_ended(HONEST, True)
    assert world.send(HONEST, 100) == 1
    world.run(deafness.UNREPORTED + 0.01)
    assert world.send(HONEST, 100) == deafness.WAITING


def test_the_deaf_leave_chances_and_tries_to_a_neighbor_that_seemed_deaf():
    world = Alone()
    intruder = Intruder(world, 0)
    for name in (FIRST, HONEST):
        intruder.meet(name)
        for _ in range(relay.DEAF):
            world.broker.relay.send(name, wire.Leave(7))
    world.fail(FIRST, deafness.FAILURES[0] + 1)
    for _ in range(200):
        world.run(0.01)
        world.broker.relay.send(FIRST, wire.Leave(7))
    world.unicasts.clear()
    world.broker.relay.send(HONEST, wire.Leave(7))
    assert world.unicasts == [HONEST]


def test_a_replay_becomes_wary_at_the_same_moment(tmp_path):
    with open_journal(path := tmp_path / "journal") as file:
        world = RadioWorld(1, shift=0.0, make=lambda *arguments: JournaledBroker(file, *arguments))
        world.run(1.0)
        for _ in range(deafness.FAILURES[0] + 1):
            world.brokers[0].unicast_ended(FIRST, False)
        world.stop(0)
    assert [(one["t"], one["what"]) for one in replay(path, pytest.fail) if "what" in one] == [(1.0, deafness.WARY)]
    path.write_text(path.read_text().replace('"acknowledged":false', '"acknowledged":"no"'))
    with pytest.raises(JournalError, match="no report on a unicast"):
        list(replay(path))
