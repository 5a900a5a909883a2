"""Location tables reduce traffic and follow moving brokers. filters/location/test_oracle.py checks deliveries."""

import pytest

from roamcast.extensions.papers import wire
from roamcast.node.filters import Filter, parse
from roamcast.node.filters.location.attributes import destination_attributes, restrict
from roamcast.node.filters.location.geometry import Position
from roamcast.node.wire.options import EventOptions
from tests.node.support.radio_world import send_on_link, tree_of

WEST = (-1010, -10, -990, 10)


def row(**config):
    """Four brokers in a row, a kilometer apart. Broker 0 is in WEST."""
    world = tree_of((0, 1), (1, 2), (2, 3), location_tables=True, **config)
    for host, broker in world.brokers.items():
        broker.attach("app", lambda event: None)
        broker.set_position(Position(1000 * (host - 1), 0))
    world.run(1)
    return world


@pytest.fixture
def world():
    return row(backfill_window=10.0)


def holders(world):
    world.run(1)
    return [host for host, broker in world.brokers.items() if len(broker.routing.table)]


def hosts_with(world, kind):
    return [record["node"] for record in world.of_kind(kind)]


def test_a_subscription_goes_only_towards_its_area_and_follows_the_brokers(world):
    world.brokers[1].subscribe("app", restrict(Filter(), WEST))
    assert holders(world) == [0, 1]
    world.brokers[0].set_position(Position(0, 500))
    world.brokers[3].set_position(Position(-1000, 0))
    assert holders(world) == [1, 2, 3]
    world.crash(3)
    world.run(10)
    assert holders(world) == [1]


def test_an_event_goes_only_towards_its_area(world):
    for broker in world.brokers.values():
        broker.subscribe("app", "*")
    world.run(1)
    world.brokers[1].publish("app", destination_attributes(WEST))
    world.run(3)
    assert hosts_with(world, "delivered") == [0]
    assert [len(record["to"]) for record in world.of_kind("forwarded")] == [1]
    world.brokers[3].set_position(Position(-1000, 0))
    world.run(3)
    assert hosts_with(world, "delivered") == [0], "broker 3 was elsewhere at the time"


def test_a_publisher_that_has_left_the_area_is_still_found(world):
    world.brokers[1].subscribe("app", restrict(Filter(), WEST))
    world.run(1)
    world.brokers[3].set_position(Position(-1000, 0))
    world.brokers[3].publish("app", {"a": 1})
    world.brokers[3].set_position(Position(2000, 0))
    world.run(20)
    assert hosts_with(world, "delivered") == [1]
    assert holders(world) == [0, 1]


def test_gps_jitter_across_a_grid_line_sends_nothing(world):
    broker = world.brokers[1]
    before = [broker.links.sent_position(link) for link in broker.routing.links]
    for offset in (-10, 10, -10):
        broker.set_position(Position(offset, offset))
    assert [broker.links.sent_position(link) for link in broker.routing.links] == before


def test_a_forged_box_is_repaired_within_a_minute(world):
    world.brokers[1].subscribe("app", restrict(Filter(), WEST))
    send_on_link(world, 0, 1, wire.Loc(None))
    assert holders(world) == [1]
    world.run(55)
    assert holders(world) == [0, 1]


@pytest.mark.extended
def test_a_publisher_may_leave_the_area_while_it_is_out_of_range():
    world = row()
    world.brokers[3].subscribe("app", restrict(Filter(), WEST))
    world.run(10)
    world.unlink(0, 1)
    world.run(15)
    world.brokers[0].publish("app", {"a": 1})
    world.brokers[0].set_position(Position(0, 0))
    world.run(45)
    world.link(0, 1)
    world.run(10)
    assert hosts_with(world, "delivered") == [3]


@pytest.mark.extended
def test_events_with_areas_are_backfilled_after_a_minute_of_partition():
    world = row()
    world.brokers[3].subscribe("app", restrict(parse("a = 1"), WEST))
    for broker in world.brokers.values():
        broker.subscribe("app", "a = 2")
    world.run(10)
    world.unlink(1, 2)
    world.run(15)
    world.brokers[0].publish("app", {"a": 1})
    world.brokers[3].publish("app", {"a": 2, **destination_attributes(WEST)})
    world.run(45)
    world.link(1, 2)
    world.run(10)
    assert sorted(hosts_with(world, "delivered")) == [0, 3]


def test_a_retained_event_reaches_only_later_subscribers_in_its_area(world):
    world.brokers[3].publish("app", destination_attributes(WEST), options=EventOptions(retain="key"))
    world.run(15)
    for broker in world.brokers.values():
        broker.subscribe("app", "*")
    world.run(5)
    assert hosts_with(world, "delivered") == [0]


def test_a_box_covers_only_the_brokers_behind_its_link(world):
    boxes = {link.other_end(1): box for link, box in world.brokers[1].routing.locations.items()}
    assert boxes == {0: (-1050, -50, -950, 50), 2: (950, -50, 2050, 50)}
