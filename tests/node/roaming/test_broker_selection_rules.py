"""How a device rates brokers, one rule at a time. Beacons are due every 0.5 s."""

from itertools import count

import pytest

from roamcast.node import wire
from roamcast.node.roaming.broker_selection import BrokerSelector
from roamcast.node.types import Peer
from tests.node.support.roaming_peers import IdealChannels


class Listener(IdealChannels):
    keyed = False

    def __init__(self, **config):
        super().__init__(**config)
        self.selector = BrokerSelector(self)
        self._sequences = count(1)

    def hear(self, *beacons):
        """Let one interval pass for each text, whose digits name the brokers that are heard at its end."""
        for brokers in beacons:
            self.run(0.5)
            sequence = next(self._sequences)
            for broker in map(int, brokers):
                assert self.selector.accept(Peer(broker, 1), sequence, b"")
                self.selector.on_hello(Peer(broker, 1), wire.Hello(sequence, 500, (), 0, 0, 0, False, ()))

    def best(self):
        peer = self.selector.best()
        return None if peer is None else peer.node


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


@pytest.mark.parametrize(("margin", "better"), [(0.45, Peer(2, 1)), (0.55, None)])
def test_each_move_needs_the_margin_for_the_whole_dwell_time(margin, better):
    device = Listener(roam_margin=margin, roam_dwell=3.0)
    device.hear(*8 * ["23", "123"])
    for _ in range(2):
        for _ in range(3):
            assert device.selector.better(1) is None
            device.hear("23", "123")
        assert device.selector.better(1) == better


def test_the_dwell_time_starts_again_at_another_broker():
    device = Listener(roam_dwell=1.0)
    device.hear(*8 * ["2", "123"])
    assert device.selector.better(1) is None
    device.hear("2", "123")
    assert device.selector.better(3) is None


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
