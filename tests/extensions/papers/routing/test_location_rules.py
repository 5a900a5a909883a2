"""The boxes that a broker announces for itself. Coordinates are in meters."""

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.routing.location import LocationForwarding, decode_box, encode_box
from roamcast.node.core.routing.local_clients import SESSION_PREFIX
from roamcast.node.filters import parse
from roamcast.node.filters.location.attributes import destination_attributes, restrict
from roamcast.node.filters.location.geometry import EVERYWHERE, Position, Rectangle
from roamcast.node.reconcile.timed import Timed
from tests.node.support.client_world import ClientWorld
from tests.node.support.reconcile.lone_broker import LoneBroker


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
    routing.subscribe_all(f"{SESSION_PREFIX}9", [subscription])
    assert world.box() == world.box(15) == EVERYWHERE
    routing.unsubscribe_all(f"{SESSION_PREFIX}9", [subscription.hash])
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


WEST, EAST, BOTH = Rectangle(-300, 10, -200, 40), Rectangle(500, 20, 700, 90), Rectangle(-300, 10, 700, 90)


def located_broker(**config):
    """Return a broker at 1,000 s, and its link to node 1, behind which lies WEST."""
    broker = LoneBroker(Timed, strategy=LocationForwarding, location_tables=True, backfill_window=60, **config)
    broker.wait(1000)
    link = broker.add_link(1)
    broker.core.receive(link, encode_box(WEST))
    broker.forget_output()
    return broker, link


@pytest.mark.parametrize(("box", "numbers"), [(None, None), (Rectangle(-3, 0, 1, 70), (5, 0, 2, 140))])
def test_a_box_travels_in_zigzag_encoding(box, numbers):
    assert (encode_box(box), decode_box(wire.Loc(numbers))) == (wire.Loc(numbers), box)


def test_the_margin_is_a_setting_and_a_cell_changes_at_half_of_it_from_any_border():
    broker, _ = located_broker(location_margin=20)
    steps = [
        ((105, -30), (80, -60, 140, 0)),
        ((91, -11), None),
        ((91, -9), (60, -40, 120, 20)),
        ((69, -9), (40, -40, 100, 20)),
    ]
    for position, box in steps:
        broker.core.routing.position_changed(*position)
        assert [decode_box(message) for _, _, message in broker.core.take_sent()] == ([box] if box else [])


@pytest.mark.parametrize(("wait", "since"), [(7, 700), (90, 6000)])
def test_a_growing_box_pulls_a_subscription_with_backfill_since_its_start_and_a_shrinking_one_ends_it(wait, since):
    broker, link = located_broker()
    subscription = restrict(parse("n > 0"), tuple(EAST))
    for _ in range(2):
        broker.subscribe(0, subscription)
        broker.wait(wait)
        for box in (BOTH, WEST):
            broker.core.receive(link, encode_box(box))
        sent = [message for _, _, message in broker.core.take_sent()]
        assert sent == [wire.Sub((subscription,), since), wire.Unsub((subscription.hash,))]
        broker.core.clients.unsubscribe("c", subscription)


def test_a_growing_box_is_offered_only_the_events_for_its_new_part():
    broker, link = located_broker()
    for area in (WEST, EAST, (0, 900, 10, 990)):
        broker.core.clients.publish("c", destination_attributes(tuple(area)))
    broker.wait(50)
    broker.core.receive(link, wire.Sub((parse("*"),), None))
    broker.core.receive(link, encode_box(BOTH))
    assert broker.core.take_sent() == [(1, "BackfillOffer", wire.BackfillOffer(((0, 1, 2, 1000.0),), ()))]


def test_a_devices_event_claims_the_whole_plane_and_a_new_link_learns_the_box_first():
    broker, _ = located_broker()
    broker.core.clients.locator.update(Position(5, 5))
    attributes = broker.core.clients.locator.stamp({})
    broker.core.routing.publish(wire.Event(9, 1, 1, 0.0, 0, attributes, b""))
    assert broker.core.take_sent() == [(1, "Loc", encode_box(EVERYWHERE))]
    broker.subscribe(0, "n > 0")
    broker.forget_output()
    broker.add_link(2)
    assert broker.take() == [(2, "Loc"), (2, "Sub")]
