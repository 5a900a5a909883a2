"""Which copies of an event with a hop limit are passed on."""

import pytest

from roamcast.node.strategies.mesh.mpl.limited import LimitedFloods
from tests.node.support.strategies.transmitting_node import Node

MAX_HOPS = 3


class Relay(Node):
    """Also stands in for the recovery budget."""

    def __init__(self, has_room=False):
        super().__init__()
        self.has_room = has_room
        self.load = self
        self.sent_hops = []
        self.floods = LimitedFloods(self, self, self, self.transmitter)

    def has_spare_room(self):
        return self.has_room

    def count_broadcast(self, size):
        return 0.001

    def charge_speculative(self, airtime):
        pass

    def _send(self, events, is_repair):
        self.sent_hops += [event.hop_count for event in events]

    def hear(self, first, *further):
        """Receive copies of one event with these hop counts, each from another neighbor."""
        event = self.event(1)
        copies = [event._replace(message=event.message._replace(hop_count=hops)) for hops in (first, *further)]
        self.floods.first_copy(copies[0], MAX_HOPS, 1)
        for sender, copy in enumerate(copies[1:], 2):
            self.floods.further_copy(copy, MAX_HOPS, sender)
        self.run(2)


@pytest.mark.parametrize(
    ("heard", "sent"),
    [((2,), [2]), ((3,), []), ((3, 2), [2]), ((2, 1), [1]), ((1, 2, 2), []), ((1, 3, 3), [1])],
)
def test_the_copy_that_reaches_furthest_is_passed_on_unless_others_reach_as_far(heard, sent):
    node = Relay()
    node.hear(*heard)
    assert node.sent_hops == sent


@pytest.mark.parametrize(("reached", "sent"), [(range(1, 10), [1, 1, 1]), (range(1, 11), [])])
def test_with_room_a_relay_repeats_its_best_copy_if_a_neighbor_depends_on_it(reached, sent):
    node = Relay(has_room=True)
    node.reach[1] = node.reach[2] = reached
    node.hear(2, 1)
    assert node.sent_hops == sent


@pytest.mark.parametrize(("has_room", "transmissions"), [(False, 1), (True, 3)])
def test_a_publisher_repeats_its_event_only_with_room(has_room, transmissions):
    node = Relay(has_room)
    event = node.event(1)
    node.floods.first_copy(event._replace(message=event.message._replace(hop_count=0)), 1, None)
    node.run(2)
    assert node.sent_hops == [0] * transmissions


@pytest.mark.parametrize(("sender", "times"), [(None, [0.0, 0.03, 0.06]), (1, [0.015, 0.12, 0.24])])
def test_a_repeat_follows_all_turns_of_the_relays_and_is_speculation_of_each_neighbor(sender, times):
    node = Relay(has_room=True)
    start, sent, charges = node.time, [], []
    node.transmitter._broadcast = lambda events, is_repair: sent.append(node.time - start)
    node.charge_speculative = charges.append
    node.floods.first_copy(node.event(1), MAX_HOPS, sender)
    node.run(2)
    assert sent == pytest.approx(times, abs=1e-9)
    assert charges == pytest.approx([11 * 0.001] * 2)
