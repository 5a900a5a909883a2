"""The flood of a durable subscriber's filters, and its repair, on whole brokers and devices."""

import pytest

from roamcast.node.layers.durable.filter_spread import FLOODS
from roamcast.node.layers.durable.participant import HEARTBEAT_INTERVAL
from tests.node.support.recovery.durable_world import READER, chain
from tests.node.support.strategies.adaptive_world import leave_tree


def hosts_with_filters(world, subscriber):
    """Return the hosts that have the latest version of a subscriber's filters."""
    own = world.brokers[subscriber].durable.subscriber(READER).filters
    key = (subscriber, own.announcement.generation)
    chains = {host: node.durable._chains.get(key) for host, node in world.brokers.items()}
    return sorted(host for host, one in chains.items() if one is not None and one.copy.filters() == own.starts.keys())


@pytest.mark.parametrize("subscriber", [0, 3])
def test_each_change_reaches_all_brokers_and_devices_at_once(subscriber):
    world = chain(4, devices=[3])
    for text in ("n = 1", "n = 2"):
        world.subscribe(subscriber, text)
        world.run(1)
        assert hosts_with_filters(world, subscriber) == [0, 1, 2, 3]


def test_a_host_that_has_missed_a_change_gets_it_from_a_neighbor_after_the_next_heartbeat():
    world = chain(3)
    program = world.subscribe(2)
    world.run(3)
    world.unlink(0, 1)
    program.subscribe("n = 0")
    world.run(3)
    assert hosts_with_filters(world, 2) == [1, 2]
    world.link(0, 1)
    world.run(HEARTBEAT_INTERVAL + 3)
    assert hosts_with_filters(world, 2) == [0, 1, 2]


def test_fast_changes_share_floods():
    world = chain(2)
    for number in range(100):
        world.subscribe(1, f"n = {number}")
        world.run(0.1)
    world.run(3)
    assert hosts_with_filters(world, 1) == [0, 1]
    assert world.sent()["DURABLE_FILTERS"] <= 4 * (FLOODS.burst + 13 * FLOODS.per_second)


@pytest.mark.parametrize("mode", ["tree", "broadcast"])
@pytest.mark.parametrize("text", ["n >= {0} and n < {0}.5", "topic prefix 'site/{0}/'"], ids=["ranges", "topics"])
def test_changing_filters_with_a_hundred_events_between_two_matches_cost_no_request(mode, text):
    world = chain(3)
    if mode == "broadcast":
        leave_tree(world.brokers[0])
    filters = [text.format(1000 + number) for number in range(43)]
    program = world.subscribe(2, *filters[:40])
    world.run(3)
    before = world.sent()
    for step in range(3):
        program.unsubscribe(filters[step])
        program.subscribe(filters[40 + step])
        for _ in range(100):
            world.brokers[0].publish("writer", {"n": 0, "topic": "other"})
            world.run(0.05)
        event = world.brokers[0].publish("writer", {"n": 1040 + step, "topic": f"site/{1040 + step}/door"})
        world.run(0.3)
        assert program.ids[step:] == [str(event)]
    assert "LOG_REQUEST" not in world.sent() - before
