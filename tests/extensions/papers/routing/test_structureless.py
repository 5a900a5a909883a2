"""The delays, headers and announcements of structure-less routing."""

import pytest

from roamcast.extensions.papers.routing.structureless import Filters, Header
from roamcast.node.core.parts import message_codec
from roamcast.node.filters import Filter
from tests.node.support.strategies.mesh_node import MeshNode


def having_met(*silences, **config):
    """Return a node at 100 s that has not heard the subscribers 2, 3, ... for these seconds, in falling order."""
    node = MeshNode("structureless", forward_delay=1, contact_memory=20, **config)
    for subscriber, silence in enumerate(silences, 2):
        node.run(100 - silence - node.time)
        node.receive(subscriber)
        node.strategy.on_message(subscriber, Filters((Filter(),)))
    node.run(100 - node.time)
    return node


@pytest.mark.parametrize(
    ("sender", "reached", "distance"), [(9, (), 0.25), (4, (), 0.5), (9, (3, 4), 1), (2, (3, 4), 1)]
)
def test_the_delay_follows_the_closest_subscriber_that_lacks_the_event(sender, reached, distance):
    node = having_met(50, 10, 5)
    node.receive_event(sender, header=Header(reached))
    node.run(3)
    assert [time for time, _ in node.sent] == [100 + distance + 0.125]


def test_a_header_lists_64_subscribers_with_those_in_range_first():
    node = having_met(0.75, 0.625)
    node.receive_event(9, header=Header(tuple(range(100, 164))))
    node.run(1)
    assert message_codec.decode(Header, node.sent[0][1].header).reached == (3, *range(100, 163))


@pytest.mark.parametrize(("copies", "sent"), [([(2,)], 1), ([(), ()], 1), ([(2,), ()], 0)])
def test_three_copies_cancel_a_rebroadcast_once_they_list_the_subscribers_in_range(copies, sent):
    node = having_met(0)
    for reached in [(), *copies]:
        node.receive_event(9, header=Header(reached))
    node.run(1)
    assert len(node.sent) == sent


def test_beyond_256_waiting_events_the_next_is_rebroadcast_at_once():
    node = having_met()
    for number in range(1, 258):
        node.receive_event(9, number, Header(()))
    assert [message.event.sequence for _, message in node.sent] == [257]


def test_filters_are_announced_periodically_and_after_each_change():
    node = MeshNode("structureless", announce_interval=2)

    def announced(after=0):
        node.run(after)
        return [len(message.filters) for message in node.strategy.on_beacon()]

    assert (announced(), announced()) == ([0], [])
    node.broker.subscribe("app", "*")
    assert announced() == [1]
    node.strategy.on_neighbor_up(2)
    assert (announced(), announced(1.5), announced(0.5)) == ([1], [], [1])
