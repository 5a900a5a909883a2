"""How a device rates brokers, one rule at a time. Beacons are due every 0.5 s."""

from itertools import count

import pytest

from roamcast.node import wire
from roamcast.node.core.parts.host import PartHost
from roamcast.node.core.parts.part import NodeServices
from roamcast.node.core.roaming import broker_selection
from roamcast.node.core.roaming.broker_selection import BrokerSelector
from roamcast.node.handoff.beacons import BeaconSelection
from roamcast.node.types import Peer
from tests.node.support.roaming_peers import IdealChannels


class Listener(IdealChannels):
    keyed = False

    def __init__(self, **config):
        super().__init__(**config)
        self.selector = BrokerSelector(self)
        self.selection = PartHost(NodeServices(endpoint=self, neighbors=self.selector)).allocate(
            BeaconSelection, "handoff"
        )
        self.selection._attach_node(None, self.selector)
        self.selection.__init__()
        self._sequences = count(1)

    def hear(self, *beacons):
        """Let one interval pass for each text, whose digits name the brokers that are heard at its end."""
        for brokers in beacons:
            self.run(0.5)
            sequence = next(self._sequences)
            for broker in map(int, brokers):
                assert self.selector.accept(Peer(broker, 1), sequence, b"")
                self.selector.on_hello(Peer(broker, 1), wire.Hello(sequence, 500, (), 0, 0, 0, False, ()))

    def best(self, exclude=None):
        eligible = self.selector.eligible(exclude)
        return self.selection.choose_broker(eligible) if eligible else None


@pytest.mark.parametrize("hello_up", [2, 5])
def test_a_broker_proves_itself_anew_after_each_absence(hello_up):
    device = Listener(hello_up=hello_up)
    for _ in range(2):
        device.hear(*"1" * (hello_up - 1))
        assert device.best() is None
        device.hear("1")
        assert (device.best(), device.selector.incarnation(1)) == (1, Peer(1, 1))
        device.hear(*20 * [""])
        assert (device.best(), device.selector.incarnation(1)) == (None, None)


@pytest.mark.parametrize(("margin", "better"), [(0.45, True), (0.55, False)])
def test_each_move_needs_the_margin_for_the_whole_dwell_time(margin, better):
    device = Listener(roam_margin=margin, roam_dwell=3.0)
    device.hear(*8 * ["23", "123"])
    for _ in range(2):
        for _ in range(3):
            assert not device.selection.should_leave(1)
            device.hear("23", "123")
        assert device.selection.should_leave(1) == better


def test_the_dwell_time_starts_again_at_another_broker():
    device = Listener(roam_dwell=1.0)
    device.hear(*8 * ["2", "123"])
    assert not device.selection.should_leave(1)
    device.hear("2", "123")
    assert not device.selection.should_leave(3)


@pytest.mark.parametrize(("weak_signal", "chosen"), [(-85, 1), (-70, 2)])
def test_a_signal_counts_by_its_distance_from_the_weak_one(weak_signal, chosen):
    device = Listener(weak_signal=weak_signal)
    device.hear(*4 * ["12"])
    for broker, signal in [(1, -72), (2, -60)]:
        device.selector.on_signal(Peer(broker, 1), signal)
    assert device.best() == chosen


def test_each_broker_has_its_own_backoff_which_doubles_until_it_is_reset():
    device = Listener()
    device.hear(*4 * ["12"])
    device.selector.back_off(2)
    for intervals in (4, 8, 4):
        device.selector.back_off(1)
        device.hear(*(intervals - 1) * ["12"])
        assert device.best() != 1
        device.hear("12")
        assert device.best() == 1
        if intervals == 8:
            device.selector.reset_backoff(1)


def order_of_choice(device):
    """Return the eligible brokers in the order in which a device would try them."""
    order = []
    while (broker := device.best()) is not None:
        order.append(broker)
        device.selector.back_off(broker)
    return order


def test_brokers_rank_by_presence_then_recent_beacons_then_arrival_then_id():
    """1 has missed the last beacon, 2 one of the last four, and 4 only an older one. 6 has come into range last."""
    device = Listener(hello_up=2)
    device.hear("12345", "12345", "1235", "12345", "1345", "123456", "23456")
    device.run(0.2)
    assert order_of_choice(device) == [6, 3, 4, 5, 2, 1]


def test_an_answer_makes_a_broker_an_alternative_for_a_quarter_of_a_second():
    device = Listener(hello_up=3)
    selector = device.selector
    device.hear("1", "1", "12")
    for _ in range(2):
        selector.on_available(Peer(2, 1))
        device.run(0.24)
        assert (selector.has_alternative(1), selector.has_alternative(2)) == (True, False)
        assert device.best(exclude=1) == 2
        device.run(0.02)
        assert (selector.has_alternative(1), device.best(exclude=1)) == (False, None)


def test_of_two_equal_brokers_the_one_that_has_answered_is_chosen():
    device = Listener()
    device.hear(*5 * ["12"])
    device.selector.on_available(Peer(2, 1))
    assert order_of_choice(device) == [2, 1]


def test_a_device_moves_to_the_best_of_the_better_brokers():
    device = Listener(roam_margin=0.2, roam_dwell=0.0)
    device.hear(*4 * ["234", "1234", "34", "1234"])
    assert device.selection.should_leave(1)
    assert device.best(exclude=1) == 3


def test_a_short_history_counts_against_a_newcomer_but_not_against_the_current_broker():
    device = Listener(hello_up=2, roam_margin=0.2, roam_dwell=0.0)
    device.hear(*8 * ["1", "13"], "12", "123")
    assert not device.selection.should_leave(2)
    assert device.best(exclude=1) == 2
    device.selector.back_off(1)
    assert not device.selection.should_leave(3)


def test_the_quality_is_the_share_of_beacons_times_that_of_the_smoothed_signal():
    device = Listener(weak_signal=-80)
    device.hear(*4 * ["1", "", "1", "1"])
    candidate = device.selector._candidates[1]
    assert candidate.quality(device.time) == 12 / 16
    assert candidate.quality(device.time + 1.2) == 11 / 16  # two are overdue, and one arrival has left the window
    qualities = []
    for signal in (-76, -86, -200, 200):
        device.selector.on_signal(Peer(1, 1), signal)
        qualities.append(candidate.quality(device.time) / 0.75)
    assert qualities == pytest.approx([0.7, 0.6, 0.1, 1.0])


def test_a_beacon_is_missing_shortly_after_it_is_due_unless_another_datagram_has_come_since():
    device = Listener()
    selector = device.selector
    device.hear(*4 * ["1", "", "1", "1"])
    beacon_at = device.time
    loss = selector._candidates[1].entry.loss
    unanswered = 1 - (1 - loss) * (1 - loss)
    assert selector.beacon_deadline(1) == pytest.approx(beacon_at + 0.56)
    for after, missed, is_suspected in [(0.55, 0, False), (0.57, 1, False), (0.63, 1, True), (1.07, 2, True)]:
        device.run_until(beacon_at + after)
        assert selector.silence_probability(1, 3) == pytest.approx(loss**missed * unanswered**3)
        assert selector.is_suspected(1) == is_suspected
    assert selector.accept(Peer(1, 1), 99, b"")
    assert selector.beacon_deadline(1) == pytest.approx(beacon_at + 1.56)
    assert selector.silence_probability(1, 1) == pytest.approx(unanswered)


def test_one_beacon_of_a_broker_that_has_backed_off_counts_for_its_whole_interval():
    device = Listener(hello_up=2)
    for broker, interval in [(1, 500), (2, 1000)]:
        assert device.selector.accept(Peer(broker, 1), 1, b"")
        device.selector.on_hello(Peer(broker, 1), wire.Hello(1, interval, (), 0, 0, 0, False, ()))
    assert order_of_choice(device) == [2]


def test_in_a_new_cell_the_other_brokers_must_be_heard_again():
    device = Listener()
    device.hear(*4 * ["123"])
    device.selector.on_link_up(2)
    assert [device.selector.incarnation(broker) for broker in (1, 2, 3)] == [None, Peer(2, 1), None]
    device.hear("3")
    assert sorted(order_of_choice(device)) == [2, 3]


def test_a_silent_broker_is_avoided_until_it_is_heard_and_a_deaf_one_for_its_backoff():
    device = Listener()
    device.hear(*4 * ["12"])
    probed_since = device.time
    device.hear("2")
    for broker in (1, 2):
        device.selector.give_up(broker, probed_since)
    assert device.best() is None
    device.hear("12")
    assert order_of_choice(device) == [1]


def test_a_full_table_forgets_the_broker_that_has_been_silent_longest(monkeypatch):
    monkeypatch.setattr(broker_selection, "MAX_CANDIDATES", 3)
    device = Listener()
    device.hear("123", "13", "14")
    assert [broker for broker in (1, 2, 3, 4) if device.selector.incarnation(broker)] == [1, 3, 4]
    assert not device.selector.accept(device.local, 1, b"")
