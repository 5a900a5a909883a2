"""The boxes that a broker announces for itself. Coordinates are in meters."""

from roamcast.node.filters import parse
from roamcast.node.filters.location.geometry import EVERYWHERE, Position
from roamcast.node.routing.local_clients import DEVICE_PREFIX
from tests.node.support.client_world import ClientWorld


class Pair(ClientWorld):
    def __init__(self):
        super().__init__(2, (0, 1), strategy="subscription", location_tables=True, backfill_window=8.0)
        self.brokers[1].set_position(Position(120, -30))
        self.run(4)

    def box(self, wait=0.1):
        """Return the box of host 1, as host 0 knows it."""
        self.run(wait)
        [box] = self.brokers[0].routing.locations.values()
        return box


def test_a_cell_changes_only_near_its_border_and_stays_claimed_while_its_events_can_be_backfilled():
    world = Pair()
    for x in (76, 174):
        world.brokers[1].set_position(Position(x, -30))
        assert world.box() == (50, -100, 200, 50)
    world.publish(1, 1)
    world.brokers[1].set_position(Position(1010, -30))
    assert world.box(7.5) == (50, -100, 1100, 50)
    assert world.box(6) == (950, -100, 1100, 50)


def test_a_broker_claims_the_whole_plane_while_it_serves_a_device():
    world = Pair()
    routing, subscription = world.brokers[1].routing, parse("n > 0")
    routing.subscribe_all(f"{DEVICE_PREFIX}9", [subscription])
    assert world.box() == world.box(15) == EVERYWHERE
    routing.unsubscribe_all(f"{DEVICE_PREFIX}9", [subscription.hash])
    assert world.box(15) == (50, -100, 200, 50)


def test_a_lost_links_box_is_forgotten_at_once_while_its_unsubscriptions_may_wait():
    world = Pair()
    subscription = parse("n > 7")
    world.brokers[1].routing.subscribe_all("other", [subscription])
    world.run(0.1)
    routing = world.brokers[0].routing
    [link] = routing.links
    routing.remove_link(link, keep=True)
    assert not routing.locations
    assert subscription in routing.deferred_filters(link)
