"""A carrier's decisions, one at a time."""

import pytest

from roamcast.node import wire
from roamcast.node.core.routing.strategy import MAX_HOPS
from roamcast.node.filters import parse
from roamcast.node.types import LinkId, Peer
from roamcast.node.wire.events import size_of
from roamcast.node.wire.options import EventOptions
from tests.node.support.lossy_air import event
from tests.node.support.recovery.carrier_host import PEER, CarrierHost


def with_options(number, **options):
    return event(number)._replace(options=EventOptions(**options).encode())


def batch(host, peer=PEER):
    return host.carrier.next_batch(peer, 0)[0]


def test_the_age_accumulates_from_hop_to_hop_and_an_event_is_not_offered_back():
    host = CarrierHost()
    for _ in range(2):
        host.carrier.receive(PEER, wire.Carried(30_000, 0, event(1)))
    host.wait(2)
    assert (host.delivered, batch(host)) == ([(1, 70)], [])
    assert host.carrier.hand_over(batch(host, Peer(3, 1)), wire.EventRequest(1)) == [
        wire.Carried(32_000, 0, event(1)._replace(hop_count=1))
    ]


def test_only_wanted_and_unexpired_events_are_handed_over():
    far = event(3)._replace(hop_count=MAX_HOPS)
    host = CarrierHost(event(1), with_options(2, lifetime=1), far)
    offered = batch(host)
    host.wait(2)
    assert [message.event for message in host.carrier.hand_over(offered, wire.EventRequest(0b110))] == [far]


@pytest.mark.parametrize(("size", "lengths"), [(300, [32, 1]), (8192, [2, 1]), (8193, [1, 1]), (20000, [1])])
def test_a_batch_holds_32_events_or_16_kib(size, lengths):
    host = CarrierHost(*(event(n, bytes(size - size_of(event(n)))) for n in range(sum(lengths))))
    cursor = 0
    for length in (*lengths, 0):
        replicas, cursor = host.carrier.next_batch(PEER, cursor)
        assert len(replicas) == length


@pytest.mark.parametrize(
    ("carry", "leader", "offered"), [("epidemic", 1, 0), ("epidemic", 9, 1), ("spray_and_wait", 1, 1)]
)
def test_an_epidemic_skips_neighbors_of_the_same_tree_without_a_link(carry, leader, offered):
    host = CarrierHost(event(1), carry=carry)
    host.tree_links = [LinkId(1, 3, 7)]
    host.carrier.hello_received(PEER, wire.Hello(1, 500, (), 0, leader, 0, False, ()))
    assert len(host.messages(wire.Contact)) == offered


def test_a_summary_vector_has_the_latest_256_events_and_is_not_repeated():
    host = CarrierHost(*map(event, range(257)))
    summary = host.carrier.summary(PEER)
    assert [replica.hash in summary for replica in batch(host)[:2]] == [False, True]
    assert host.carrier.summary(PEER) == b""


def test_a_tree_neighbor_gets_offers_only_while_its_link_is_idle():
    host = CarrierHost(event(1))
    host.tree_links = [LinkId(1, 2, 7)]
    host.links.open(*host.tree_links)
    host.links.send(host.tree_links, event(1))
    assert not batch(host)
    host.wait()
    assert batch(host)


@pytest.mark.parametrize(("clients", "wanted"), [(["app"], 0b10110), ([], 0b00110)])
def test_a_last_copy_is_requested_only_for_a_subscriber_that_lacks_it(clients, wanted):
    host = CarrierHost(event(0))
    host.clients = clients
    host.routed = [3]
    offer = wire.CarryOffer(tuple((1, 1, n, 0.0, copies, {}) for n, copies in enumerate([2, 0, 2, 1, 1])))
    assert host.carrier.select(3, offer).wanted == wanted


def test_only_the_publisher_sprays_and_a_retained_value_goes_to_all():
    host = CarrierHost(event(1), with_options(2, retain="a"), with_options(3, retain="a"), carry="spray_and_wait")
    host.carrier.observe(event(4), None)
    assert host.carrier.offer(batch(host)).events == ((1, 1, 1, 0.0, 8, event(1).attributes), (1, 1, 3, 0.0, 0, {}))


def test_an_expired_event_is_not_requested_again_and_is_no_eviction():
    host = CarrierHost(with_options(1, lifetime=1))
    host.wait(2)
    host.carrier.observe(with_options(2, lifetime=1), 100)
    host.carrier.observe(event(3), None)
    assert host.carrier.select(3, wire.CarryOffer(tuple((1, 1, n, 0.0, 0, {}) for n in (1, 2)))).wanted == 0
    assert not host.recorded("event_evicted")


@pytest.mark.parametrize(("room", "numbers"), [(2, [2, 4]), (9, [1, 2, 4])])
def test_latest_returns_the_newest_matching_events_that_fit(room, numbers):
    host = CarrierHost(*map(event, range(1, 5)), with_options(5, retain="a"), with_options(6, lifetime=1))
    host.wait(2)
    entries = host.carrier.latest([parse("n < 3"), parse("n > 3")], room * size_of(event(1)))
    assert [entry.event.sequence for entry in entries] == numbers


def test_a_carried_message_that_is_no_event_is_dropped():
    host = CarrierHost()
    host.carrier.receive(PEER, wire.Carried(0, 0, wire.Leave(7)))
    assert host.drops == {"misplaced": 1}


def test_events_in_transit_do_not_displace_the_nodes_own():
    host = CarrierHost(event(0), cache_bytes=4000)
    for n in range(1, 5):
        host.carrier.observe(event(n, bytes(1000), source=3), None)
    assert [replica.entry.event.sequence for replica in batch(host)] == [0, 2, 3, 4]


def test_neighbors_are_contacted_in_random_order():
    host = CarrierHost(event(1), peers=10)
    host.wait(0.2)
    order = [node for _, node, _ in host.sent]
    assert order != sorted(order)


def test_a_carrier_offers_as_many_events_after_many_times_its_store():
    host = CarrierHost(cache_bytes=65536)
    offers = []
    for first in range(0, 80, 20):
        for number in range(first, first + 20):
            host.carrier.receive(PEER, wire.Carried(0, 0, event(number, bytes(8000))))
        offered = []
        cursor = 0
        while True:
            replicas, cursor = host.carrier.next_batch(Peer(3, 1), cursor)
            if not replicas:
                break
            offered += [replica.entry.event.sequence - first for replica in replicas]
        offers.append(offered)
    assert 0 < len(offers[0]) < 20
    assert offers == [offers[0]] * 4
    assert len(host.carrier._replicas) == len(offers[0])


def test_a_holder_of_an_odd_number_of_copies_keeps_the_larger_half_and_then_its_last_one():
    host = CarrierHost(carry="spray_and_wait")
    host.carrier.receive(PEER, wire.Carried(0, 5, event(1, source=7)))
    [record] = host.recorded("event_carried")
    assert (record["event"], record["received_from"], record["copies"]) == ("7.1.1", PEER.node, 5)
    offered = batch(host, Peer(3, 1))
    handed = [message.copies for _ in range(4) for message in host.carrier.hand_over(offered, wire.EventRequest(1))]
    assert handed == [2, 1, 1, 0]
    assert host.carrier.summary(Peer(3, 1)) == b""


def test_a_last_copy_that_a_subscriber_has_fetched_is_not_requested_again():
    host = CarrierHost(carry="spray_and_wait")
    host.carrier.receive(PEER, wire.Carried(0, 0, event(2)))
    offer = wire.CarryOffer(tuple((1, 1, number, 0.0, 1, {}) for number in (1, 2, 3)))
    assert (host.carrier.select(3, offer).wanted, batch(host, Peer(3, 1))) == (0b101, [])


def test_each_peer_gets_a_summary_of_the_events_since_its_own_last_one():
    host = CarrierHost(event(1))
    host.carrier.summary(PEER)
    host.carrier.observe(event(2), None)
    first, second = (replica.hash for replica in batch(host))
    assert (host.carrier.summary(PEER), host.carrier.summary(Peer(3, 1))) == (second, second + first)
    assert [replica.hash for replica in host.carrier.next_batch(PEER, 0, {first})[0]] == [second]


def test_under_load_a_batch_stops_before_the_first_recent_event_and_the_next_resumes_there():
    host = CarrierHost(peers=8, base_rate=1e6)
    host.carrier.observe(event(1, source=9), 40.0)
    host.carrier.observe(event(2, bytes(9000), source=9), None)
    cursor = 0
    for wait, numbers in [(0, [1]), (0, []), (5, [2])]:
        host.wait(wait)
        replicas, cursor = host.carrier.next_batch(PEER, cursor)
        assert [replica.entry.event.sequence for replica in replicas] == numbers
