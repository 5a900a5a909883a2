"""The events that a node published under a shared id follow it to its corrected id."""

import stat

import pytest

from roamcast import Client
from roamcast.migrations import node_state
from roamcast.node import wire
from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.host import identity
from roamcast.node.host.adoption import adopt_log
from roamcast.node.host.control.status import Totals
from roamcast.node.host.files import file_lock
from roamcast.node.layers.durable.sink import Arrival
from tests.migrations.databases import query
from tests.node.support.host.field_hosts import PATIENCE
from tests.node.support.host.loopback_node import nodes
from tests.node.support.recovery.durable_world import chain

__all__ = ["nodes"]  # a fixture


def run_and_publish(node, state, *values):
    node.start("--state", str(state))
    node.ready()
    with Client(node.socket) as client:
        for value in values:
            client.publish({"n": value}, b"payload")
    node.end()


def logged_events(node, state):
    """Return the events in a node's log, as a subscriber gets them that is older than all of them."""
    checkpoint = Checkpoint()
    checkpoint.subscribed("n exists", 0.0)
    node.start("--state", str(state))
    node.ready()
    events = []
    with Client(node.socket, catch_up=checkpoint, on_gap=events.append) as client:
        last = client.publish({"n": -1})
        while (event := client.receive(PATIENCE)).id != last:
            events.append(event)
    node.end()
    return events


@pytest.mark.extended
def test_a_mistyped_id_adds_its_events_to_the_log_of_the_right_one(nodes, tmp_path):
    state = tmp_path / "state.json"
    right, wrong = nodes("right", 3), nodes("wrong", 1)
    run_and_publish(right, state, 1)
    run_and_publish(wrong, state, 2)
    run_and_publish(wrong, state, 3, 4)
    identity.note_shared_id(state, 1)
    events = logged_events(right, state)
    assert [event.attributes for event in events] == [{"n": 1}] + [{"n": n, "former_node": 1} for n in (2, 3, 4)]
    assert {(event.id.split(".")[0], event.payload) for event in events} == {("3", b"payload")}
    ages = [event.age for event in events]
    assert ages == sorted(ages, reverse=True)
    assert 0 < ages[-1] < PATIENCE
    assert not node_state.has_shared_id(state)
    assert adopt_log(tmp_path / "state.events.db.foreign.2", tmp_path / "state.events.db", 3) == 0


@pytest.mark.extended
def test_default_state_files_are_searched_for_a_stopped_node_with_a_shared_id(nodes, tmp_path, monkeypatch):
    monkeypatch.setattr(identity, "default_state", lambda node: tmp_path / f"node-{node}.json")
    adopted = tmp_path / "node-3.events.db"
    run_and_publish(nodes("wrong", 1), tmp_path / "node-1.json", 1, 2)
    identity.adopt_default_logs(3)
    identity.note_shared_id(tmp_path / "node-1.json", 1)
    with file_lock(tmp_path / "node-1.json"):
        identity.adopt_default_logs(3)
    assert not adopted.exists()
    identity.adopt_default_logs(3)
    identity.adopt_default_logs(4)
    assert query(adopted, "SELECT count(*) FROM log") == [(2,)]
    assert not adopted.stat().st_mode & stat.S_IRWXO
    assert not (tmp_path / "node-4.events.db").exists()


@pytest.mark.parametrize("is_twin", [True, False])
def test_a_heartbeat_with_the_own_id_shows_a_distant_twin_unless_it_may_precede_the_start(is_twin):
    world = chain(2)
    world.run(60)
    age = 0 if is_twin else 60_000
    foreign = wire.Heartbeat(0, 77, 1, (), 5, None, age, (0, 9, 1))
    world.brokers[1].endpoint.broadcast(foreign)
    world.run(1)
    assert [record["peer"] for record in world.of_kind("identity_conflict")] == [0] * is_twin


def test_a_shared_id_stays_in_the_status_until_its_records_cease():
    totals = Totals(1)
    for now, peer in [(10.0, 7), (20.0, 1), (80.0, 1)]:
        totals.add(now, "identity_conflict", {"peer": peer, "epochs": [1, 2]})
    assert [totals.shared_ids(now) for now in (99.0, 169.0, 171.0)] == [[1, 7], [1], []]


def test_a_subscriber_skips_only_the_adopted_events_that_it_has_had_under_the_former_id():
    world = chain(3)
    program = world.subscribe(1, "n exists")
    world.run(2)
    _, epoch, _ = map(int, world.publish(0).split("."))
    world.run(4)
    subscriber = world.brokers[1].durable.subscriber("reader")
    for sequence in (1, 2):
        event = wire.Event(2, epoch, sequence, 0.0, 1, {"n": 2, "former_node": 0}, b"")
        subscriber.deliver(subscriber.stream(2).cursor, Arrival(event, subscriber.uptime(), True), False)
    world.run(1)
    assert program.ids == [f"0.{epoch}.1", f"2.{epoch}.2"]
