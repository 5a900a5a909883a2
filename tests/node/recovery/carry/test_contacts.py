"""Contacts: the handshake, batches, timeouts and limits."""

import pytest

from roamcast.node import wire
from tests.node.support.carrier_host import PEER, CarrierHost
from tests.node.support.lossy_air import event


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
    token = next(message.link_token for _, node, (message,) in host.sent if node == PEER.node)
    host.receive(2, wire.Contact(token, True))
    assert sent(host) == [wire.CarryOffer]
    host.receive(2, wire.Ack(1, token, 1, 0, 0))
    return host, token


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
    host.receive(2, data(token, wire.CarryRequest(1)))
    assert sent(host) == [wire.CarryOffer, wire.Carried]
    host.receive(2, wire.Ack(1, token, 2, 0, 0))
    assert sent(host) == [wire.CarryOffer, wire.Carried, wire.CarryOffer]


@pytest.mark.parametrize(("answered", "timeout"), [(True, 5), (False, 20)])
def test_an_outgoing_contact_closes_when_idle_or_stalled(answered, timeout):
    host, token = offering()
    if answered:
        host.receive(2, data(token, wire.CarryRequest(0)))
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


def test_sixteen_contacts_are_open_in_each_direction():
    host = CarrierHost(event(1), peers=17)
    host.wait(0.125)
    for node in range(2, 19):
        host.receive(node, wire.Contact(7, False))
    assert [contact.accepted for contact in host.messages(wire.Contact)] == [False] * 16 + [True] * 16


def test_a_finished_contact_closes_at_once_if_no_other_could_open():
    host, token = offering(peers=16)
    host.receive(2, data(token, wire.CarryRequest(0)))
    assert tokens(host) == []


@pytest.mark.parametrize(("peers", "burst", "per_second"), [(1, 40, 10), (16, 20, 5)])
def test_handshakes_are_rate_limited_and_more_so_in_a_dense_cell(peers, burst, per_second):
    host = CarrierHost(event(1), peers=peers)
    for expected in (burst, burst + per_second):
        for _ in range(50):
            host.contacts.poll(PEER)
            host.carrier.neighbor_down(PEER, "silent")
        assert len(host.sent) == expected
        host.wait(0.99)


def test_useless_offers_are_rate_limited():
    host, token = offering()
    for n in range(45):
        host.carrier.observe(event(2 + n), None)
        host.receive(2, wire.Ack(1, token, len(sent(host)), 0, 0), data(token, wire.CarryRequest(0), n))
    assert len(sent(host)) == 40


def test_a_request_on_the_wrong_channel_is_dropped_and_a_lost_neighbor_closes_both():
    host, _ = offering()
    host.receive(2, wire.Contact(7, False), data(7, wire.CarryRequest(1)))
    assert host.drops == {"misplaced": 1}
    host.carrier.neighbor_down(PEER, "silent")
    assert tokens(host) == []
