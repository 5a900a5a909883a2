"""Carrying yields to the routing on a loaded channel."""

import pytest

from roamcast.node import wire
from tests.node.support.carrier_host import PEER, CarrierHost
from tests.node.support.lossy_air import event

SLOW_RADIO = {"base_rate": 1e6, "data_rate": 2e6}


def loaded(peers=8, age=0.0, **config):
    """Return a host to which the routing has just brought 20 kB of events, published `age` seconds ago."""
    host = CarrierHost(peers=peers, **SLOW_RADIO | config)
    for number in range(20):
        host.carrier.observe(event(number, bytes(1000))._replace(source=9), host.env.now() - age)
    return host


@pytest.mark.parametrize(
    ("keys", "is_loaded"), [({}, True), ({"peers": 3}, False), ({"age": 60}, False), ({"carry": "none"}, False)]
)
def test_only_recent_events_among_many_neighbors_load_the_channel(keys, is_loaded):
    assert loaded(**keys).carrier.budget.is_loaded() == is_loaded


@pytest.mark.parametrize("peers", [3, 8])
def test_under_load_recent_events_are_left_to_the_routing(peers):
    host = loaded(peers)
    assert bool(host.carrier.next_batch(PEER, 0)[0]) == (peers == 3)
    host.wait(5)
    assert host.carrier.next_batch(PEER, 0)[0]


def test_a_transfer_under_load_pauses_carrying_until_the_load_ends():
    host = loaded()
    host.carrier.budget.transferred(16_000)
    host.wait(4)
    assert not host.carrier.budget.may_transfer()
    host.wait(2)
    assert host.carrier.budget.may_transfer()


def handshakes(peers, **config):
    """Return the number of handshakes that a host starts at once, and then in ten seconds."""
    host = CarrierHost(event(1), peers=peers, **config)
    counts = []
    for _ in range(11):
        for _ in range(100):
            host.contacts.poll(PEER)
            host.carrier.neighbor_down(PEER, "silent")
        counts.append(len(host.messages(wire.Contact)))
        host.wait(1)
    return counts[0], counts[-1] - counts[0]


def test_handshakes_are_rate_limited_and_more_so_in_a_dense_cell_or_on_a_slow_radio():
    pair, dense, slow = handshakes(1), handshakes(15), handshakes(1, **SLOW_RADIO)
    for index in range(2):
        assert dense[index] == pytest.approx(pair[index] / 8, abs=1)
        assert 0 < slow[index] < pair[index] / 2
