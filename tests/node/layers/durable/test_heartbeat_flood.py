"""When a broker repeats a heartbeat, and with which age. Times are in seconds of the node's clock."""

from types import SimpleNamespace

import pytest

from roamcast.node.layers.durable.heartbeat_flood import HEARTBEAT_INTERVAL, MAX_HEARTBEAT_AGE, HeartbeatFlood
from tests.node.support.recovery.budget_nodes import BudgetNode, saturate
from tests.node.support.recovery.lone_subscriber import PUBLISHER, heartbeat


class Relay(BudgetNode):
    def __init__(self, neighbors=5, **config):
        super().__init__(**config)
        self.flood = HeartbeatFlood(self, SimpleNamespace(two_way=range(neighbors)), self.budget.load)

    def beacons(self, count):
        """Return the heartbeats of beacons that follow every half second."""
        messages = []
        for _ in range(count):
            self.run(0.5)
            messages += self.flood.beacon_messages()
        return messages


@pytest.mark.parametrize(("time_scale", "ages"), [(1, [800, 2800, 4800]), (20, [10_300, 50_300, MAX_HEARTBEAT_AGE])])
def test_each_transmission_adds_its_own_wait_to_the_age_in_real_ms(time_scale, ages):
    relay = Relay(time_scale=time_scale)
    for nonce in (1, 2):
        assert [relay.flood.add_if_new(heartbeat(1, nonce=nonce, age=300)) for _ in range(2)] == [True, False]
        assert relay.beacons(20) == [heartbeat(1, nonce=nonce, age=age, route=(PUBLISHER, 0)) for age in ages]


@pytest.mark.parametrize(
    ("neighbors", "copies", "is_busy", "transmissions"),
    [(5, 2, False, 3), (5, 3, False, 1), (2, 2, False, 1), (5, 2, True, 0), (1, 1, True, 1)],
)
def test_the_neighbors_copies_end_the_repetitions_and_on_a_busy_channel_the_first_transmission(
    neighbors, copies, is_busy, transmissions
):
    relay = Relay(neighbors)
    relay.flood.add_if_new(heartbeat(1, nonce=2))
    relay.flood.heard(9, heartbeat(1, nonce=1))
    for neighbor in 2 * list(range(copies)):
        relay.flood.heard(neighbor, heartbeat(1, nonce=2))
    if is_busy:
        saturate(relay.budget.load)
    assert len(relay.beacons(20)) == transmissions


def test_only_the_latest_heartbeat_of_each_source_waits_and_only_until_the_next_is_due():
    relay = Relay()
    for source, nonce in [(1, 1), (2, 1), (1, 2)]:
        relay.flood.add_if_new(heartbeat(1, source=source, nonce=nonce))
    assert sorted((message.source, message.nonce) for message in relay.beacons(1)) == [(1, 2), (2, 1)]
    relay.run(HEARTBEAT_INTERVAL)
    assert relay.beacons(1) == []


def test_heartbeats_that_do_not_fit_a_beacon_go_first_in_the_next():
    relay = Relay(base_rate=1e6)
    for source in range(30):
        relay.flood.add_if_new(heartbeat(1, source=source))
    first = relay.beacons(1)
    relay.run(2)
    assert 1 < len(first) < 30
    assert [message.source for message in first + relay.beacons(3)][:30] == list(range(30))
