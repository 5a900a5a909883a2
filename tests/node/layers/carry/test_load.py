"""Carrying yields to the routing on a loaded channel, and keeps to the recovery budget."""

import pytest

from roamcast.node import wire
from roamcast.node.types import Peer
from tests.node.support.client_world import ClientWorld
from tests.node.support.lossy_air import event
from tests.node.support.recovery.budget_nodes import saturate
from tests.node.support.recovery.carrier_host import PEER, CarrierHost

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
    assert loaded(**keys).carrier.is_loaded() == is_loaded


@pytest.mark.parametrize("peers", [3, 8])
def test_under_load_recent_events_are_left_to_the_routing(peers):
    host = loaded(peers)
    assert bool(host.carrier.next_batch(PEER, 0)[0]) == (peers == 3)
    host.wait(5)
    assert host.carrier.next_batch(PEER, 0)[0]


def handshakes(peers, **config):
    """Return the number of handshakes that a host starts at once, and then in ten seconds."""
    host = CarrierHost(event(1), peers=peers, **config)
    counts = []
    for _ in range(11):
        for _ in range(100):
            host.contacts.poll(PEER)
            host.carrier.neighbor_down(PEER)
        counts.append(len(host.messages(wire.Contact)))
        host.wait(1)
    return counts[0], counts[-1] - counts[0]


def test_handshakes_are_rate_limited_and_more_so_in_a_dense_cell_or_on_a_slow_radio():
    pair, dense, slow = handshakes(1), handshakes(15), handshakes(1, **SLOW_RADIO)
    for index in range(2):
        assert dense[index] == pytest.approx(pair[index] / 8, abs=1)
        assert 0 < slow[index] < pair[index] / 2


def test_contacts_wait_for_the_budget_and_then_start_unless_the_neighbor_is_gone():
    host = CarrierHost(event(1), peers=3)
    host.budget.charge(1.0)
    host.wait(1)
    assert not host.sent
    host.carrier.neighbor_down(host.neighbors.two_way.pop(PEER.node))
    host.wait(10)
    assert sorted(node for _, node, _ in host.sent) == [3, 4]


def test_a_contact_resumes_when_the_budget_has_credit_again():
    world = ClientWorld(2, carry="epidemic", backfill_window=0, **SLOW_RADIO)
    world.subscribe(1)
    world.run(1)
    for number in range(6):
        world.publish(0, number, bytes(6000))
    world.link(0, 1)
    while not world.numbers(1) and world.time < 10:
        world.run(0.002)
    world.brokers[0].budget.charge(4.0)
    world.run(3)
    assert world.numbers(1) == [0, 1]
    world.run(10)
    assert world.numbers(1) == list(range(6))


@pytest.mark.parametrize(("age", "offers"), [(0, 1), (60, 2)], ids=["loaded", "idle"])
def test_a_transfer_under_load_is_speculative_and_delays_the_next_offer(age, offers):
    host = CarrierHost(peers=4, base_rate=1e6, data_rate=1e6)
    host.carrier.observe(event(1, bytes(1000), source=9), 40.0)
    host.contacts.poll(PEER)
    token = host.messages(wire.Contact)[0].link_token
    host.receive(2, wire.Contact(token, True))
    host.wait()
    host.carrier.observe(event(2, source=9), 40.0)
    host.carrier.observe(event(3, bytes(9000), source=9), host.env.now() - age)
    host.budget.charge_speculative(0.1)  # leaves less than the transfer takes
    host.receive(2, wire.Data(((1, token, 0),), wire.EventRequest(1)))
    host.wait()
    host.receive(2, wire.Ack(1, token, 2, 0, 0))
    assert host.budget.may_speculate() == bool(age)
    for seconds, expected in [(0.01, offers), (3, 2)]:
        host.wait(seconds)
        host.contacts.poll(PEER)
        host.wait()
        sent = [data.message for data in host.messages(wire.Data) if type(data.message) is wire.CarryOffer]
        assert len({offer.events[0][:3] for offer in sent}) == expected  # without retransmissions


def offering_on_a_full_channel():
    """Return a host that has offered thirty events to PEER, and the link token."""
    host = CarrierHost(*[event(number, bytes(200)) for number in range(30)], **SLOW_RADIO)
    host.wait(0.2)
    token = host.messages(wire.Contact)[0].link_token
    host.receive(2, wire.Contact(token, True))
    host.wait(0.3)
    saturate(host.budget.load)
    return host, token


def sent_in_order(host, kind):
    """Return the channel's messages of one type, without retransmissions."""
    messages = {data.recipients: data.message for data in host.messages(wire.Data)}
    return [message for message in messages.values() if type(message) is kind]


def test_a_batch_in_a_crowd_does_not_keep_other_recovery_waiting_for_seconds():
    host, token = offering_on_a_full_channel()
    host.neighbors.two_way |= {node: Peer(node, 1) for node in range(3, 10)}  # silent, so they count as senders
    host.receive(2, wire.Data(((1, token, 0),), wire.EventRequest(2**30 - 1)))
    turns = []
    host.budget.request(lambda: turns.append(host.now()))
    for _ in range(8):
        saturate(host.budget.load)
        host.wait(0.25)
    assert turns


@pytest.mark.parametrize("debt", [0, 0.2])
def test_the_rest_of_a_shortened_batch_is_offered_again(debt):
    host, token = offering_on_a_full_channel()
    host.budget.charge(debt)
    host.receive(2, wire.Data(((1, token, 0),), wire.EventRequest(2**30 - 2)))  # all but the first
    for _ in range(100):
        host.wait(0.05)
        carried = [message.event.sequence for message in sent_in_order(host, wire.Carried)]
        host.receive(2, wire.Ack(1, token, 1 + len(carried), 0, 0))
    _, second = sent_in_order(host, wire.CarryOffer)
    assert (carried == [1]) if debt else (len(carried) > 1)
    assert carried + [sequence for _, _, sequence, *_ in second.events] == list(range(1, 30))
