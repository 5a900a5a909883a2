"""Contacts: the handshake, batches, timeouts and limits."""

import pytest

from roamcast.node import wire
from roamcast.node.layers.carry.contacts import NEGOTIATION_BYTES
from roamcast.node.types import Peer
from tests.node.support.lossy_air import event
from tests.node.support.recovery.budget_nodes import Charges
from tests.node.support.recovery.carrier_host import PEER, CarrierHost


def tokens(host):
    return [channel.link_token for channel in host.links.channels()]


def data(token, message, sequence=0):
    return wire.Data(((1, token, sequence),), message)


def sent(host):
    host.wait()
    return [type(data.message) for data in host.messages(wire.Data)]


def offering(**config):
    """Return a host whose offer of one event PEER has acknowledged, and the link token."""
    host = CarrierHost(event(1), **config)
    host.wait(0.125)
    return host, accept(host)


def accept(host):
    """Let PEER accept the contact and acknowledge the first offer. Return the link token."""
    token = next(message.link_token for _, node, (message,) in host.sent if node == PEER.node)
    host.receive(2, wire.Contact(token, True))
    assert sent(host) == [wire.CarryOffer]
    host.receive(2, wire.Ack(1, token, 1, 0, 0))
    return token


def assert_closes_after(host, seconds, token):
    for wait, remaining in [(seconds, [token]), (0.125, [])]:
        host.wait(wait)
        host.contacts.poll(PEER)
        assert tokens(host) == remaining
    assert host.messages(wire.Reset) == [wire.Reset(token)]


def test_a_new_event_starts_a_handshake_which_is_repeated_at_intervals():
    host = CarrierHost(event(1))
    for _ in range(6):
        host.wait(0.15)
        host.contacts.poll(PEER)
    assert host.times(wire.Contact) == [100.1, 100.6]
    assert len(set(host.messages(wire.Contact))) == 1


def test_only_an_acceptance_opens_an_outgoing_contact():
    host = CarrierHost(event(1))
    host.wait(0.125)
    [request] = host.messages(wire.Contact)
    host.receive(2, wire.Contact(request.link_token, False))
    assert not tokens(host)
    host.receive(2, wire.Contact(request.link_token, True))
    assert tokens(host) == [request.link_token]


def test_the_next_offer_waits_until_the_batch_is_acknowledged():
    host, token = offering()
    host.carrier.observe(event(2), None)
    host.receive(2, data(token, wire.EventRequest(1)))
    assert sent(host) == [wire.CarryOffer, wire.Carried]
    host.receive(2, wire.Ack(1, token, 2, 0, 0))
    assert sent(host) == [wire.CarryOffer, wire.Carried, wire.CarryOffer]


@pytest.mark.parametrize(("answered", "timeout"), [(True, 5), (False, 20)])
def test_an_outgoing_contact_closes_when_idle_or_stalled(answered, timeout):
    host, token = offering()
    if answered:
        host.receive(2, data(token, wire.EventRequest(0)))
    assert_closes_after(host, timeout, token)
    host.contacts.poll(PEER)
    assert len(set(host.messages(wire.Contact))) == (1 if answered else 2)


@pytest.mark.parametrize("active", [False, True])
def test_an_incoming_contact_closes_after_twenty_seconds_without_progress(active):
    host = CarrierHost()
    host.receive(2, wire.Contact(7, False))
    if active:
        host.wait(15)
        host.receive(2, data(7, wire.Carried(0, 0, event(1))))
        host.contacts.poll(PEER)
    assert_closes_after(host, 20, 7)


def test_a_repeated_handshake_is_answered_again_and_a_new_one_replaces_the_contact():
    host = CarrierHost()
    host.receive(2, wire.Contact(7, False), wire.Contact(7, False), wire.Contact(8, False), wire.Contact(9, True))
    host.receive(99, wire.Contact(5, False))  # no neighbor
    assert host.messages(wire.Contact, wire.Reset) == [
        *[wire.Contact(7, True)] * 2,
        wire.Reset(7),
        wire.Contact(8, True),
    ]
    assert tokens(host) == [8]


def contact_all(host):
    """Poll each neighbor, slowly enough for the airtime budget."""
    for peer in host.neighbors.two_way.values():
        host.wait(1)
        host.contacts.poll(peer)


def test_sixteen_contacts_are_open_in_each_direction():
    host = CarrierHost(event(1), peers=17)
    contact_all(host)
    assert len(set(host.messages(wire.Contact))) == 16
    for node in range(2, 19):
        host.receive(node, wire.Contact(7, False))
    assert sum(contact.accepted for contact in host.messages(wire.Contact)) == 16


def test_a_finished_contact_closes_at_once_if_no_other_could_open():
    host = CarrierHost(event(1), peers=16)
    contact_all(host)
    host.wait(1)
    token = accept(host)
    host.receive(2, data(token, wire.EventRequest(0)))
    assert tokens(host) == []


@pytest.mark.parametrize("wanted", [0, 1])
def test_only_useless_offers_are_limited_as_speculation(wanted):
    host, token = offering(base_rate=1e6, data_rate=1e6)
    for n in range(45):
        host.wait(0.01)  # longer than the airtime of a round
        host.carrier.observe(event(2 + n), None)
        host.receive(2, data(token, wire.EventRequest(wanted), n))
        host.receive(2, wire.Ack(1, token, len(sent(host)), 0, 0))
    offers = sent(host).count(wire.CarryOffer)
    assert offers == 46 if wanted else offers < 20


def test_a_request_on_the_wrong_channel_is_dropped_and_a_lost_neighbor_closes_both():
    host, _ = offering()
    host.receive(2, wire.Contact(7, False), data(7, wire.EventRequest(1)))
    assert host.drops == {"misplaced": 1}
    host.carrier.neighbor_down(PEER)
    assert tokens(host) == []


def test_neighbors_wait_in_line_for_the_budget_and_a_lost_one_leaves_the_line():
    host = CarrierHost(event(1), peers=4, base_rate=1e5, data_rate=1e5)  # so that one handshake uses up the credit
    host.budget.may_speculate = lambda: True
    host.budget.charge(1.0)
    host.wait(0.125)
    host.carrier.neighbor_down(Peer(3, 1))
    contacted = []
    for _ in range(3):
        count = len(host.sent)
        while len(host.sent) == count:
            assert host.air.advance(host.now() + 10)
        contacted.append([node for _, node, _ in host.sent[count:]])
    assert contacted == [[2], [4], [5]]


def test_a_handshake_is_speculation_of_this_node_and_each_neighbor():
    host = CarrierHost(event(1), peers=2)
    charges = Charges(host.budget)
    host.wait(0.125)
    handshake = 2 * host.budget.load.unicast_airtime(NEGOTIATION_BYTES)
    assert len(host.messages(wire.Contact)) == 2
    assert (charges.recovery, charges.speculation) == pytest.approx((2 * handshake, 2 * 3 * handshake))


@pytest.mark.parametrize("is_loaded", [False, True])
def test_a_batch_pays_for_its_events_and_is_speculation_only_while_the_routing_is_busy(is_loaded):
    host, token = offering()
    host.carrier.is_loaded = lambda: is_loaded
    charges = Charges(host.budget)
    host.receive(2, data(token, wire.EventRequest(1)))
    assert sent(host) == [wire.CarryOffer, wire.Carried]
    size = len(wire.encode_message(host.messages(wire.Data)[-1].message))
    airtime = sum(map(host.budget.load.unicast_airtime, [NEGOTIATION_BYTES + size, NEGOTIATION_BYTES]))
    assert (charges.recovery, charges.speculation) == pytest.approx((airtime, 2 * airtime * is_loaded))


@pytest.mark.parametrize(("is_loaded", "offers"), [(False, 2), (True, 1)])
def test_a_peer_that_wants_events_gets_more_without_room_for_speculation_unless_the_routing_is_busy(is_loaded, offers):
    host, token = offering()
    host.carrier.is_loaded = lambda: is_loaded
    host.carrier.observe(event(2), None)
    host.budget.charge_speculative(1.0)
    host.receive(2, data(token, wire.EventRequest(1)))
    host.receive(2, wire.Ack(1, token, len(sent(host)), 0, 0))
    assert sent(host).count(wire.CarryOffer) == offers
