"""The contacts that a real host records, with brokers in virtual time. Beacons follow every 0.5 s."""

import pytest

from roamcast.node import wire
from roamcast.node.host.contacts import ContactRecorder
from roamcast.node.types import Peer
from tests.node.support.radio_world import RadioWorld


class RecordedWorld(RadioWorld):
    """Host 0 records its contacts. It gets only every `period`-th datagram of host 1."""

    def __init__(self, hosts, period=1, strategy="flood", **config):
        super().__init__(hosts, strategy=strategy, force_beacons=True, **config)
        self.recorder = ContactRecorder(self.brokers[0], self.brokers[0].neighbors, self.envs[0], self.config)
        self.period = period
        self.arrivals = []  # times of host 1's datagrams

    def arrive(self, sender, receiver, datagram):
        if sender == 1:
            self.arrivals.append(self.time)
        if receiver == 0 and (sender != 1 or len(self.arrivals) % self.period == 0):
            self.recorder.datagram_received(datagram, None, b"")

    def beacons(self, peer):
        return [(row["received"], row["sent"]) for row in self.of_kind("beacons_heard") if row["peer"] == peer]


def test_each_contact_with_one_host_has_its_own_times_and_counts_no_beacon_of_the_pause():
    world = RecordedWorld(2)
    for _ in range(2):
        world.records.clear()
        world.arrivals.clear()
        world.link(0, 1)
        world.run(4)
        world.unlink(0, 1)
        world.run(10)
        [up], [down] = world.of_kind("contact_up"), world.of_kind("contact_down")
        assert (up["peer"], down["peer"], down["seconds"]) == (1, 1, pytest.approx(2.25))
        assert up["t"] == pytest.approx(world.arrivals[0], abs=1e-5)
        assert down["t"] - down["seconds"] == pytest.approx(world.arrivals[-1], abs=1e-5)
        rest = len(world.arrivals) - 5
        assert world.beacons(1) == [(5, 5), (rest, rest)]


@pytest.mark.parametrize("time_scale", [1, 10])
def test_losses_are_counted_by_peer(time_scale):
    world = RecordedWorld(3, period=2, time_scale=time_scale)
    world.link(1, 0, 2)
    world.run(15 * time_scale)
    assert (world.beacons(1), world.beacons(2)) == ([(3, 5), (10, 20)], [(5, 5), (20, 20)])


def test_a_contact_survives_lost_beacons_that_have_backed_off():
    world = RecordedWorld(2, strategy="mpl")
    world.link(0, 1)
    world.run(20)
    world.period = 3
    world.run(30)
    assert world.of_kind("contact_down") == []
    world.unlink(0, 1)
    world.run(10)
    assert [down["seconds"] for down in world.of_kind("contact_down")] == [pytest.approx(4.5)]


def test_a_restart_within_a_contact_is_no_loss():
    world = RecordedWorld(2)
    world.link(0, 1)
    world.run(5)
    world.crash(1)
    world.boot(1)
    world.run(10)
    assert world.beacons(1) == [(5, 5), (20, 20)]


def test_a_rejected_datagram_is_no_contact():
    world = RecordedWorld(1)
    assert not world.recorder.datagram_received(b"noise", None, b"")
    assert world.of_kind("contact_up") == []


@pytest.mark.parametrize("time_scale", [1, 10])
def test_other_traffic_keeps_a_contact_up_while_its_beacons_count_as_lost(time_scale):
    world = RecordedWorld(1, time_scale=time_scale)
    for counter in range(1, 17):
        world.recorder.datagram_received(wire.encode(Peer(1, 1), counter, (wire.RelayAck(0),)), None, b"")
        world.run(0.2 * time_scale)
    assert world.beacons(1) == [(0, 5)]


def test_a_sender_without_beacons_is_sampled_more_often_for_its_clock():
    world = RecordedWorld(2)
    world.link(0, 1)
    world.run(10)
    for counter in range(27, 38):
        world.recorder.datagram_received(wire.encode(Peer(5, 1), counter, (wire.RelayAck(0),)), None, b"")
    assert [(row["peer"], row["counter"]) for row in world.of_kind("datagram_heard")] == [(5, 28), (5, 36)]


def test_a_contact_that_is_ended_early_has_its_last_datagram_and_can_begin_anew():
    world = RecordedWorld(2)
    for _ in range(2):
        world.records.clear()
        world.link(0, 1)
        world.run(4)
        world.unlink(0, 1)
        world.run(0.3)
        world.recorder.end(1)
        world.recorder.end(1)
        [_], [down] = world.of_kind("contact_up"), world.of_kind("contact_down")
        assert down["t"] - down["seconds"] == pytest.approx(world.arrivals[-1], abs=1e-5)
    world.run(10)
    assert len(world.of_kind("contact_down")) == 1
