"""OLSR's rules one at a time, at node 0. HELLO messages are valid for 6 s, and TCs for 15 s."""

import pytest

from roamcast.extensions.rivals.protocols.olsr import Hello, Packet, TopologyControl
from roamcast.node.strategies.strategy import SendFailure
from tests.node.support.strategies.baseline_node import BaselineNode

TC = TopologyControl(originator=5, epoch=1, sequence=10, ttl=9, selectors=(6,))


@pytest.fixture
def node():
    node = BaselineNode("olsr", olsr_link_reports=True)
    node.take(20)
    return node


def greet(node, sender, relays=(), symmetric=(), heard=(), lost=()):
    node.tell(sender, Packet(Hello(relays, symmetric, heard, lost), ()))


def advertise(node, sender, message=TC):
    node.tell(sender, Packet(None, (message,)))


def packets(node, wait):
    return [sent for _, sent in node.take(wait) if type(sent) is Packet]


def topology(node, wait, originator):
    return [
        message for packet in packets(node, wait) for message in packet.topology if message.originator == originator
    ]


def next_hello(node):
    node.take(0)
    return next(packet.hello for packet in packets(node, 1.75) if packet.hello)


def next_hop(node, destination):
    node.take(0)
    node.publish(to=destination)
    return next((recipient for recipient, _ in node.take(0)), None)


def test_a_hello_lists_each_link_once_by_its_state(node):
    greet(node, 4, symmetric=(0,))
    node.run(7)
    greet(node, 1, symmetric=(0, 5))
    greet(node, 2, heard=(0,))
    greet(node, 3, symmetric=(6,))
    assert next_hello(node) == Hello(relays=(1,), symmetric=(2,), heard=(3,), lost=(4,))


def test_of_two_neighbors_that_cover_equally_many_the_one_with_the_higher_degree_relays(node):
    greet(node, 1, symmetric=(0, 10, 11, 12))
    greet(node, 2, symmetric=(0, 11, 12, 13))
    greet(node, 3, symmetric=(0, 1, 2, 13))  # neighbors of node 0 add nothing to a degree
    assert next_hello(node).relays == (1, 2)


def test_a_lost_link_is_listed_for_another_hold_time_even_if_the_neighbor_is_heard_again(node):
    greet(node, 1, symmetric=(0,))
    greet(node, 1, lost=(0,))
    node.run(10)
    assert next_hello(node).lost == (1,)
    node.run(0.3)
    assert next_hello(node) == Hello((), (), (), ())


@pytest.mark.parametrize(("listing", "chosen"), [("relays", 1), ("symmetric", 1), ("heard", None), ("lost", None)])
def test_only_a_neighbors_symmetric_links_carry_routes(node, listing, chosen):
    greet(node, 1, symmetric=(0, 5))
    greet(node, 1, **{listing: (5,)})
    assert next_hop(node, 5) == chosen
    assert node.counted("no_route") == (chosen is None)


def test_a_route_follows_advertised_links_and_is_the_shortest(node):
    greet(node, 1, relays=(0,), symmetric=(5,))
    greet(node, 2, symmetric=(0, 7))
    advertise(node, 1, TC)
    advertise(node, 1, TC._replace(originator=6, selectors=(8, 9)))
    advertise(node, 2, TC._replace(originator=7, selectors=(9,)))
    assert [next_hop(node, destination) for destination in (6, 8, 9, 10)] == [1, 1, 2, None]


@pytest.mark.parametrize(("pause", "copies"), [(5.9, 1), (6.1, 0)])
def test_a_selection_expires_although_its_link_lasts(node, pause, copies):
    greet(node, 1, relays=(0,))
    node.run(3)
    greet(node, 1, symmetric=(0,))
    node.run(pause - 3)
    advertise(node, 1)
    assert len(topology(node, 1, TC.originator)) == copies


def test_a_selection_does_not_return_with_a_restored_link(node):
    greet(node, 1, relays=(0,))
    greet(node, 1, lost=(0,))
    greet(node, 1, symmetric=(0,))
    advertise(node, 1)
    assert topology(node, 1, TC.originator) == []


def test_an_advertisement_is_a_duplicate_for_thirty_seconds(node):
    for wait, copies in ((0, 1), (28, 0), (1, 1)):
        node.run(wait)
        greet(node, 1, relays=(0,))
        advertise(node, 1)
        assert topology(node, 1, TC.originator) == copies * [TC._replace(ttl=8)]


def test_a_copy_over_a_one_way_link_does_not_make_the_next_one_a_duplicate(node):
    greet(node, 1, relays=(0,))
    greet(node, 2)
    advertise(node, 2)
    advertise(node, 1)
    assert len(topology(node, 1, TC.originator)) == 1


def test_an_overtaken_advertisement_is_still_repeated(node):
    greet(node, 1, relays=(0,))
    advertise(node, 1)
    advertise(node, 1, TC._replace(sequence=9))
    assert [message.sequence for message in topology(node, 1, TC.originator)] == [10, 9]
    assert node.counted("tc_messages") >= 2


def test_a_node_does_not_repeat_its_own_advertisement(node):
    greet(node, 1, relays=(0,))
    advertise(node, 1, TC._replace(originator=0))
    assert {message.ttl for message in topology(node, 5, 0)} == {255}


@pytest.mark.parametrize("failure", SendFailure)
def test_only_a_missing_acknowledgement_ends_a_link_and_only_once(node, failure):
    greet(node, 1, symmetric=(0,))
    next_hop(node, 1)
    for _ in range(2):
        node.fail(1, failure)
    is_broken = failure is SendFailure.NO_ACK
    assert node.counted("link_breaks") == is_broken
    assert next_hello(node).lost == (1,) * is_broken


@pytest.mark.parametrize("attributes", [{}, {"to": 0}, {"to": True}])
def test_an_event_without_another_host_as_its_destination_stays(node, attributes):
    greet(node, 1, symmetric=(0,))
    node.publish(**attributes)
    assert (node.take(0), node.counted("no_route")) == ([], 0)
