"""The bounded table of other nodes' filters."""

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.filters import parse
from roamcast.node.strategies.strategy import Event
from tests.node.support.lossy_air import event
from tests.node.support.radio_world import RadioWorld
from tests.node.support.strategies.mesh_node import MeshNode


def test_a_node_whose_filters_do_not_fit_gets_everything_until_there_is_room(monkeypatch):
    monkeypatch.setattr(capacity, "TABLE_FILTERS", capacity.FilterLimit(4, 100, 1000))
    world = RadioWorld(1, strategy="structureless")
    table = world.brokers[0].routing.subscribers
    filters = [parse(f"x = {k}") for k in range(3)]
    wanted, other = (Event(wire.Event(9, 1, 1, 0.0, 0, {"x": x}, b""), 0.0) for x in (1, 7))
    table.update(1, filters)
    table.update(2, filters)
    assert (table.matching(wanted), table.matching(other)) == ([1, 2], [2])
    assert [record["name"] for record in world.of_kind("limit_reached")] == ["subscriber_filters"]
    table.update(1, [])
    table.update(2, filters)
    assert (table.matching(wanted), table.matching(other)) == ([2], [])


def test_a_full_table_forgets_the_node_that_was_updated_longest_ago(monkeypatch):
    monkeypatch.setattr("roamcast.node.strategies.mesh.subscribers.MAX_SUBSCRIBERS", 2)
    node = MeshNode("flood")
    for subscriber in (1, 2, 1, 3):
        node.strategy.subscribers.update(subscriber, [parse("*")])
    assert (node.strategy.subscribers.matching(event(1)), node.limits()) == ([1, 3], ["subscribers"])


def test_forgotten_and_updated_nodes_leave_their_room_to_others(monkeypatch):
    monkeypatch.setattr("roamcast.node.strategies.mesh.subscribers.MAX_SUBSCRIBERS", 2)
    monkeypatch.setattr(capacity, "TABLE_FILTERS", capacity.FilterLimit(5, 100, 1000))  # one is for the wildcard
    table = MeshNode("flood").strategy.subscribers
    for subscriber in range(10):
        for name in "xy":
            filters = (parse(f"{name} = {subscriber}"), parse(f"{name} = 99"))
            table.update(subscriber, filters)
            assert table[subscriber] == filters
