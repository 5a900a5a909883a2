"""The routes of a broker's requests, and their discovery. Times are in seconds."""

from functools import partial

import pytest

from roamcast.node import wire
from roamcast.node.core.link.unicast.relay import Relay
from roamcast.node.core.link.unicast.source_route import SourceRouter
from roamcast.node.layers.durable.router import MAX_ROUTE, SEARCH_DELAY, SEARCH_INTERVAL, DurableRouter
from roamcast.node.layers.durable.scheduler import request_airtime
from tests.node.support.recovery.budget_nodes import BudgetHost, Charges, saturate
from tests.node.support.recovery.lone_subscriber import heartbeat, log_reply, log_request


class Host(BudgetHost):
    """Broker 1, whose neighbors 2 and 3 acknowledge every relayed message."""

    def __init__(self, **config):
        super().__init__(**config)
        self.add_neighbors(2)
        self.next_hops = {}  # of the strategy, by publisher
        self.spare_hops = []  # each replaces a next hop that has failed
        self.gone = set()  # neighbors that acknowledge nothing
        self.delivered = []
        relay = Relay(self, self.neighbors, self.monitor)
        source_router = SourceRouter(self, relay, self)
        self.router = DurableRouter(
            self,
            self.neighbors,
            source_router,
            self.links,
            self.budget,
            self,
            lambda node: None,
            self.delivered.append,
        )
        self.handlers |= relay.hop_handlers | self.router.hop_handlers

    def neighbor_towards(self, host):
        return self.next_hops.get(host)

    def hop_failed(self, neighbor):
        for host, hop in self.next_hops.items():
            if hop == neighbor:
                self.next_hops[host] = self.spare_hops.pop(0) if self.spare_hops else None

    def unicast(self, to, *messages):
        super().unicast(to, *messages)
        for message in messages:
            if type(message) is wire.Relay and to not in self.gone:
                self.call_later(0.0, partial(self.receive, to, wire.RelayAck(message.number)))

    def routed_message(self, route, message):
        self.router.routed_handlers[type(message)](route, message)
        self.wait(0.01)

    def routed(self):
        """Return the route and the content of each routed message that was sent."""
        return [tuple(relay.message) for relay in self.messages(wire.Relay)]

    def searches(self):
        return [search.publishers for search in self.messages(wire.PublisherSearch)]


def request(publisher=7, **fields):
    return log_request(1, publisher, position=(1, 0))._replace(**fields)


@pytest.mark.parametrize(("next_hop", "route"), [(3, (1, 3)), (None, (1, 2, 7)), (9, (1, 9))])
def test_a_request_takes_the_strategys_next_hop_if_there_is_one_and_else_the_heartbeats_route(next_hop, route):
    host = Host()
    host.next_hops[7] = next_hop
    host.receive(2, heartbeat(0, route=(7, 2)))
    assert host.router.send(request())
    assert host.routed() == [(route, request())]


@pytest.mark.parametrize(
    ("route", "is_passed_on"),
    [
        pytest.param((5, 2, 1), True, id="short"),
        pytest.param((3, 2, 1), False, id="loop"),
        pytest.param((*range(100, 100 + MAX_ROUTE // 2), 2, 1), True, id="long"),
        pytest.param((*range(100, 100 + MAX_ROUTE - 2), 2, 1), False, id="full"),
    ],
)
def test_a_relay_extends_the_route_of_a_request_unless_it_would_loop_or_overflow(route, is_passed_on):
    host = Host()
    host.next_hops[7] = 3
    message = request(subscriber=route[0])
    host.routed_message(route, message)
    assert host.routed() == [((*route, 3), message)] * is_passed_on


@pytest.mark.parametrize(("gone", "tried"), [({8}, [8, 9]), ({8, 9, 10}, [8, 9, 10])])
def test_a_request_tries_up_to_three_next_hops(gone, tried):
    host = Host()
    host.gone = gone
    host.next_hops[7] = 8
    host.spare_hops = [9, 10, 3]
    host.routed_message((5, 2, 1), request(subscriber=5))
    host.run(3)
    assert [route for route, _ in host.routed()] == [(5, 2, 1, hop) for hop in tried]


def test_a_request_that_comes_by_two_paths_is_handled_once():
    host = Host()
    for neighbor, number in ((2, 1), (3, 1), (3, 2)):
        host.routed_message((5, neighbor, 1), request(publisher=1, subscriber=5, request=number))
    assert [message.request for message in host.delivered] == [1, 2]


def test_a_request_for_a_device_follows_the_strategys_path_to_its_latest_broker():
    host = Host()
    host.next_hops |= {5: 3, 6: 9}
    for nonce, broker in enumerate((5, 6)):
        host.receive(2, heartbeat(0, route=(broker, 2))._replace(nonce=nonce))
        host.router.send(request())
        host.wait(0.01)
    assert [route for route, _ in host.routed()] == [(1, 3), (1, 9)]


def test_a_reply_returns_over_a_hop_that_beacons_have_yet_to_confirm():
    host = Host()
    host.routed_message((5, 9, 1), request(publisher=1, subscriber=5))
    host.router.send(log_reply(log_request(5, 1), (1, 0), hop_count=0))
    assert [route for route, _ in host.routed()] == [(1, 9, 5)]


def test_a_request_for_this_broker_ends_here_and_its_reply_takes_the_reverse_route():
    host = Host()
    host.next_hops[1] = 3
    message = request(publisher=1, subscriber=5)
    host.routed_message((5, 2, 1), message)
    reply = log_reply(log_request(5, 1), (1, 0), hop_count=0)
    host.router.send(reply)
    assert (host.delivered, host.routed()) == ([message], [((1, 2, 5), reply)])


@pytest.mark.parametrize(
    ("is_retry", "draw", "is_searched"),
    [(True, 0.0, True), (True, 0.5, False), (False, 0.0, False)],
)
def test_only_some_retries_discover_a_route_although_the_strategy_has_one(is_retry, draw, is_searched):
    host = Host()
    host.next_hops[7] = 3
    host.receive(2, heartbeat(0, route=(7, 2)))
    host.random.random = lambda: draw
    host.router.send(request(is_retry=is_retry))
    host.wait(SEARCH_DELAY)
    assert (host.searches(), len(host.routed())) == (([(7,)], 0) if is_searched else ([], 1))


def test_the_requests_without_a_route_share_one_search_and_the_latest_for_each_publisher_leaves_once():
    host = Host()
    for message in (request(7), request(8), request(7, request=1)):
        assert not host.router.send(message)
    host.wait(SEARCH_DELAY)
    assert [sorted(publishers) for publishers in host.searches()] == [[7, 8]]
    for _ in range(2):
        host.routed_message((9, 2, 1), wire.PublisherFound((7, 8)))
    assert host.routed() == [((1, 2, 9), request(7, request=1)), ((1, 2, 9), request(8))]


def test_requests_whose_routes_are_found_leave_in_order_as_the_budget_pays_for_them():
    host = Host(base_rate=1e5, data_rate=1e5)  # so that one request uses up the credit
    for publisher in (7, 8, 9):
        host.router.send(request(publisher))
    host.budget.charge(0.5)
    charges = Charges(host.budget)
    host.routed_message((5, 2, 1), wire.PublisherFound((7, 8, 9)))
    assert not host.routed()
    while not host.routed():
        assert host.air.advance(10)
    assert charges.recovery == pytest.approx(request_airtime(host.load, request()))
    host.run(5)
    assert [message.publisher for _, message in host.routed()] == [7, 8, 9]


@pytest.mark.parametrize("is_found", [False, True])
def test_a_request_that_is_sent_replaces_the_one_that_waits(is_found):
    host = Host()
    host.router.send(request())
    host.budget.charge(1.0)
    if is_found:
        host.routed_message((7, 2, 1), wire.PublisherFound((7,)))
    host.next_hops[7] = 3
    host.router.send(request(request=1))
    host.run(1)
    host.routed_message((7, 2, 1), wire.PublisherFound((7,)))
    host.run(5)
    assert (host.routed(), host.searches()) == ([((1, 3), request(request=1))], [])


def test_a_search_counts_as_speculation_of_this_broker_and_each_neighbor():
    host = Host()
    charges = Charges(host.budget)
    host.router.send(request())
    host.wait(SEARCH_DELAY)
    [search] = host.messages(wire.PublisherSearch)
    assert charges.speculation == pytest.approx(3 * host.load.broadcast_airtime(wire.encoded_size(search)))


def test_no_search_starts_without_room_for_speculation():
    host = Host()
    host.budget.charge_speculative(1.0)
    host.router.send(request())
    host.run(1)
    assert not host.searches()


def test_a_broker_answers_a_search_for_itself_and_passes_the_rest_on_once():
    host = Host()
    for neighbor in (2, 3):
        host.receive(neighbor, wire.PublisherSearch(42, (1, 7), (5, neighbor)))
        host.wait(0.2)
    assert host.routed() == [((1, 2, 5), wire.PublisherFound((1,)))]
    assert host.messages(wire.PublisherSearch) == [wire.PublisherSearch(42, (7,), (5, 2, 1))]


@pytest.mark.parametrize(("is_busy", "senders", "copies"), [(False, [2, 3], 1), (True, [2], 1), (True, [2, 3], 0)])
def test_the_copies_of_neighbors_cancel_a_heartbeat_only_on_a_busy_channel(is_busy, senders, copies):
    host = Host()
    if is_busy:
        saturate(host.budget.load)
    for nonce in (1, 2):
        for sender in senders:
            host.receive(sender, heartbeat(0, nonce=nonce, route=(7, sender)))
        assert len(host.router.heartbeats.beacon_messages()) == copies


def test_a_reply_arrives_with_the_hops_of_its_route():
    host = Host()
    reply = log_reply(request(), (1, 4), hop_count=0)
    host.routed_message((7, 5, 2, 1), reply)
    assert host.delivered == [reply._replace(hop_count=3)]


@pytest.mark.parametrize(
    ("sender", "route", "is_taken"), [(2, (7, 2), True), (9, (7, 9), False), (2, (7, 3), False), (2, (7, 1, 2), False)]
)
def test_a_heartbeat_counts_once_and_only_if_its_route_leads_back_over_a_neighbor(sender, route, is_taken):
    host = Host()
    for _ in range(2):
        host.receive(sender, heartbeat(4, route=route))
    assert host.delivered == [heartbeat(4, route=route)] * is_taken
    assert host.router.send(request()) == is_taken


def test_a_second_search_waits_for_the_interval_and_names_only_the_publishers_that_still_lack_a_route():
    host = Host()
    host.router.send(request(7))
    host.wait(SEARCH_DELAY)
    for publisher in (8, 9):
        host.router.send(request(publisher))
    host.routed_message((8, 2, 1), wire.PublisherFound((8,)))
    host.wait(SEARCH_INTERVAL - 0.1)
    assert host.searches() == [(7,)]
    host.wait(0.1)
    assert host.searches() == [(7,), (9,)]


@pytest.mark.parametrize("flaw", ["lossy", "fading"])
def test_a_later_copy_of_a_search_wins_if_its_link_is_better(flaw):
    host = Host()
    if flaw == "lossy":
        host.neighbors.etx = {2: 2.0, 3: 1.0}.get
    else:
        host.neighbors.is_fading = lambda node: node == 2
    for neighbor in (2, 3):
        host.receive(neighbor, wire.PublisherSearch(42, (7,), (5, neighbor)))
        host.wait(0.015)
    host.wait(0.2)
    assert host.messages(wire.PublisherSearch) == [wire.PublisherSearch(42, (7,), (5, 3, 1))]
    host.router.send(request(5))
    assert host.routed() == [((1, 3, 5), request(5))]
