"""A restarted host relays the events from before its start that a neighbor lacks."""

import pytest

from roamcast.node import wire
from roamcast.node.strategies.mesh.mpl.requests import Listing, Summary, SummaryComparison
from tests.node.support.strategies.mesh_world import MeshWorld


def chain_without_its_middle():
    world = MeshWorld(3, range(3), strategy="mpl", subscribers=dict.fromkeys(range(3), "n exists"))
    world.crash(1)
    return world


@pytest.mark.parametrize("publisher", [0, 2])
def test_the_only_relay_fetches_the_events_of_its_downtime_but_does_not_deliver_them(publisher):
    world = chain_without_its_middle()
    world.run(5)
    for _ in range(30):
        world.publish(publisher, wait=1.0)
    world.boot(1)
    world.run(6)
    assert sorted(world.delivered[2 - publisher]) == list(range(30))
    assert not world.delivered[1]


def test_events_that_all_neighbors_have_are_not_fetched():
    world = chain_without_its_middle()
    world.link(0, 2)
    world.run(3)
    for _ in range(10):
        world.publish(0)
    world.boot(1)
    world.run(10)
    assert not world.sent(wire.MplRequest)


@pytest.mark.parametrize("order", [(2, 3), (3, 2)])
def test_an_event_is_fetched_from_its_holder_if_another_summary_covers_its_time_and_lacks_it(order):
    times = {b"old": 49.0, b"gap": 50.0, b"had": 60.0}
    skipped = {tag: Listing(time, False) for tag, time in times.items()}
    summaries = {2: Summary(40.0, frozenset(skipped), skipped), 3: Summary(50.0, frozenset([b"had"]), {})}
    comparison = SummaryComparison()
    found = [list(comparison.add(neighbor, summaries[neighbor])) for neighbor in order]
    assert found == [[], [(2, b"gap", skipped[b"gap"])]]
