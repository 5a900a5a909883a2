"""AODV's rules one at a time, at node 0. Section numbers refer to RFC 3561."""

import pytest

from roamcast.extensions.rivals.protocols.aodv import UNKNOWN, RouteError, RouteReply, RouteRequest
from roamcast.node.strategies.strategy import SendFailure
from tests.node.support.strategies.baseline_node import EVERYBODY, BaselineNode

SOURCE, DESTINATION = 8, 9
UPSTREAM, DOWNSTREAM, OTHER = 1, 2, 3  # neighbors
REQUEST = RouteRequest(
    ttl=5,
    hop_count=2,
    request_id=1,
    destination=DESTINATION,
    destination_sequence=UNKNOWN,
    originator=SOURCE,
    originator_sequence=20,
)
REPLY = RouteReply(hop_count=3, destination=DESTINATION, destination_sequence=10, originator=SOURCE, lifetime=6000)
OWN_REPLY = REPLY._replace(originator=0)


@pytest.fixture
def node():
    node = BaselineNode("aodv")
    node.run(1000)
    return node


@pytest.fixture
def relay(node):
    """Has passed on REQUEST from UPSTREAM, and then REPLY from DOWNSTREAM just now."""
    node.tell(UPSTREAM, REQUEST)
    node.take()
    node.tell(DOWNSTREAM, REPLY)
    assert node.take(0) == [(UPSTREAM, REPLY._replace(hop_count=4))]
    return node


def next_hop(node, destination):
    """Publish an event, and return the neighbor that gets it, or None."""
    node.take(0)
    node.publish(to=destination)
    return next((recipient for recipient, sent in node.take(0) if type(sent) is int), None)


def search(node, destination):
    """Publish an event, and return the request that it causes."""
    node.take()
    node.publish(to=destination)
    [(_, request)] = node.take()
    return request


# ---- the routing table (6.2)
@pytest.mark.parametrize(
    ("sequence", "hop_count", "chosen"),
    [(11, 9, OTHER), (10, 2, OTHER), (10, 3, DOWNSTREAM), (10, 4, DOWNSTREAM), (9, 0, DOWNSTREAM)],
)
def test_a_route_yields_only_to_a_fresher_or_a_shorter_one(relay, sequence, hop_count, chosen):
    reply = REPLY._replace(destination_sequence=sequence, hop_count=hop_count)
    relay.tell(OTHER, reply)
    assert relay.take() == ([(UPSTREAM, reply._replace(hop_count=hop_count + 1))] if chosen == OTHER else [])
    assert next_hop(relay, DESTINATION) == chosen


@pytest.mark.parametrize(("wait", "chosen"), [(5.9, DOWNSTREAM), (6.1, None)])
def test_a_route_lasts_for_the_lifetime_in_its_reply(relay, wait, chosen):
    relay.run(wait)
    assert next_hop(relay, DESTINATION) == chosen


def test_a_second_reply_renews_a_route_and_never_shortens_it(relay):
    relay.run(4)
    relay.tell(DOWNSTREAM, REPLY)
    relay.tell(DOWNSTREAM, REPLY._replace(lifetime=1))
    relay.run(5.9)
    assert next_hop(relay, DESTINATION) == DOWNSTREAM


def test_use_never_shortens_a_route(relay):
    assert next_hop(relay, DESTINATION) == DOWNSTREAM
    relay.run(5.9)
    assert next_hop(relay, DESTINATION) == DOWNSTREAM


@pytest.mark.parametrize(("wait", "chosen"), [(5.35, UPSTREAM), (5.37, None)])
def test_a_reverse_route_lasts_until_a_reply_could_have_come(node, wait, chosen):
    node.tell(UPSTREAM, REQUEST)
    node.run(wait)  # 2 * 2.8 s, less 2 * 0.04 s for each of three hops
    assert next_hop(node, SOURCE) == chosen


def test_a_late_reply_renews_the_reverse_route(node):
    node.tell(UPSTREAM, REQUEST)
    node.run(5)
    node.tell(DOWNSTREAM, REPLY)
    node.run(2.9)
    assert next_hop(node, SOURCE) == UPSTREAM


@pytest.mark.parametrize("message", [REQUEST, REPLY])
@pytest.mark.parametrize(("wait", "chosen"), [(2.9, OTHER), (3.1, None)])
def test_each_message_gives_a_route_to_its_sender(node, message, wait, chosen):
    node.tell(OTHER, message)
    node.run(wait)
    assert next_hop(node, OTHER) == chosen


def test_a_forwarded_event_keeps_the_routes_to_both_ends_and_both_neighbors_active(relay):
    for _ in range(5):
        relay.run(2.5)
        relay.hand_over(UPSTREAM, SOURCE, to=DESTINATION)
    hops = [next_hop(relay, destination) for destination in (SOURCE, UPSTREAM, DOWNSTREAM, DESTINATION)]
    assert hops == [UPSTREAM, UPSTREAM, DOWNSTREAM, DOWNSTREAM]


@pytest.mark.parametrize(("wait", "ttl", "sequence"), [(6 + 14.9, 4 + 2, 10), (6 + 15.1, 1, UNKNOWN)])
def test_an_expired_route_guides_the_next_search_for_five_timeouts(relay, wait, ttl, sequence):
    relay.run(wait)
    request = search(relay, DESTINATION)
    assert (request.ttl, request.destination_sequence) == (ttl, sequence)


# ---- requests (6.3 to 6.5)
def test_each_request_has_a_new_id_and_sequence_number(node):
    node.publish(to=DESTINATION)
    assert node.take(0.3) == [
        (EVERYBODY, RouteRequest(ttl, 0, number, DESTINATION, UNKNOWN, 0, number)) for number, ttl in ((1, 1), (2, 3))
    ]


def test_the_latest_events_wait_for_one_search_and_leave_in_order(node):
    for _ in range(66):
        node.publish(to=DESTINATION)
    assert len(node.take()) == node.counted("route_discoveries") == 1
    node.tell(DOWNSTREAM, OWN_REPLY)
    assert node.take(30) == [(DOWNSTREAM, number) for number in range(3, 67)]


def test_the_timer_of_an_ended_search_does_not_serve_the_next_one(node):
    node.publish(to=DESTINATION)
    node.tell(DOWNSTREAM, OWN_REPLY)
    node.fail(DOWNSTREAM)
    assert search(node, DESTINATION).ttl == 6
    assert node.take(0.5) == []


def test_a_request_goes_on_with_one_more_hop_until_its_ttl_ends(node):
    node.tell(UPSTREAM, REQUEST._replace(ttl=2))
    node.tell(UPSTREAM, REQUEST._replace(ttl=1, request_id=2))
    assert node.take() == [(EVERYBODY, REQUEST._replace(ttl=1, hop_count=3))]


def test_a_request_is_a_duplicate_by_originator_and_id_for_the_time_of_a_discovery(node):
    for wait, request, copies in [
        (0, REQUEST, 1),
        (0, REQUEST._replace(originator=7), 1),
        (0, REQUEST._replace(request_id=2), 1),
        (5.4, REQUEST, 0),
        (0.2, REQUEST, 1),
    ]:
        node.run(wait)
        node.tell(UPSTREAM, request)
        assert len(node.take()) == copies


def test_a_node_does_not_repeat_its_own_request(node):
    node.tell(UPSTREAM, REQUEST._replace(originator=0))
    assert node.take() == []


@pytest.mark.parametrize(("hop_count", "messages"), [(-1, 0), (34, 1), (35, 0)])
def test_a_message_crosses_at_most_the_diameter(relay, hop_count, messages):
    relay.tell(UPSTREAM, REQUEST._replace(request_id=2, destination=7, hop_count=hop_count))
    assert len(relay.take()) == messages
    relay.tell(DOWNSTREAM, REPLY._replace(destination=7, hop_count=hop_count))
    assert len(relay.take()) == messages


@pytest.mark.parametrize(("requested", "onward"), [(UNKNOWN, 10), (12, 12)])
def test_a_repeated_request_asks_for_the_highest_known_number(relay, requested, onward):
    relay.run(7)
    relay.tell(UPSTREAM, REQUEST._replace(request_id=2, destination_sequence=requested))
    assert [request.destination_sequence for _, request in relay.take()] == [onward]


def test_an_overtaken_request_does_not_turn_an_active_reverse_route(relay):
    relay.tell(OTHER, REQUEST._replace(request_id=0, originator_sequence=19, hop_count=0, destination=7))
    assert next_hop(relay, SOURCE) == UPSTREAM


# ---- replies (6.6 and 6.7)
def test_the_destination_never_lowers_its_sequence_number(node):
    for request_id, (requested, answered) in enumerate([(UNKNOWN, 0), (7, 7), (3, 7)]):
        node.tell(UPSTREAM, REQUEST._replace(request_id=request_id, destination=0, destination_sequence=requested))
        assert node.take() == [(UPSTREAM, RouteReply(0, 0, answered, SOURCE, 6000))]


def test_a_reply_for_the_destination_states_the_remaining_lifetime(relay):
    relay.run(2.5)
    relay.tell(OTHER, REQUEST._replace(originator=7, destination_sequence=10))
    assert relay.take() == [(OTHER, RouteReply(4, DESTINATION, 10, 7, 3500))]


@pytest.mark.parametrize(
    ("sender", "fields"),
    [(OTHER, {"destination_sequence": 11}), (DOWNSTREAM, {}), (OTHER, {"destination": DOWNSTREAM})],
    ids=["older", "through the sender", "without a number"],
)
def test_an_unfit_route_gives_no_reply(relay, sender, fields):
    relay.tell(sender, REQUEST._replace(originator=7, **fields))
    assert [type(message) for _, message in relay.take()] == [RouteRequest]


@pytest.mark.parametrize("failure", SendFailure)
def test_only_an_unacknowledged_reply_blacklists_a_neighbor_and_ends_its_routes(relay, failure):
    relay.fail(UPSTREAM, failure)
    is_one_way = failure is SendFailure.NO_ACK
    assert relay.take() == [(DOWNSTREAM, RouteError({SOURCE: 21}))] * is_one_way
    relay.tell(UPSTREAM, REQUEST._replace(request_id=2, destination=7))
    assert bool(relay.take()) != is_one_way


# ---- errors (6.11)
def test_a_broken_link_is_reported_once_with_each_used_route_over_it(relay):
    relay.tell(DOWNSTREAM, REPLY._replace(destination=6, destination_sequence=30))
    relay.tell(DOWNSTREAM, OWN_REPLY._replace(destination=7))  # nobody else uses this route
    relay.tell(OTHER, REPLY._replace(destination=5))
    next_hop(relay, DESTINATION)
    for _ in range(2):
        relay.fail(DOWNSTREAM)
    assert relay.take() == [(UPSTREAM, RouteError({DESTINATION: 11, 6: 31, DOWNSTREAM: UNKNOWN}))]
    assert relay.counted("link_breaks") == 1
    assert [next_hop(relay, destination) for destination in (5, 6, 7)] == [OTHER, None, None]


def test_an_error_for_several_precursors_is_broadcast(relay):
    relay.hand_over(OTHER, 7, to=DESTINATION)
    relay.take()
    relay.tell(DOWNSTREAM, RouteError({DESTINATION: 12}))
    assert relay.take() == [(EVERYBODY, RouteError({DESTINATION: 12}))]


def test_a_better_route_keeps_the_precursors(relay):
    relay.tell(OTHER, OWN_REPLY._replace(destination_sequence=11))
    relay.tell(OTHER, RouteError({DESTINATION: 12}))
    assert relay.take() == [(UPSTREAM, RouteError({DESTINATION: 12}))]


def test_only_the_next_hop_can_end_a_route(relay):
    relay.tell(OTHER, RouteError({DESTINATION: 12}))
    assert relay.take() == []
    assert next_hop(relay, DESTINATION) == DOWNSTREAM


@pytest.mark.parametrize(("reported", "kept"), [(UNKNOWN, 10), (12, 12)])
def test_an_error_never_lowers_the_number_and_later_events_do_not_raise_it(relay, reported, kept):
    relay.tell(DOWNSTREAM, RouteError({DESTINATION: reported}))
    relay.hand_over(UPSTREAM, SOURCE, to=DESTINATION)
    assert relay.take() == 2 * [(UPSTREAM, RouteError({DESTINATION: kept}))]


def test_events_for_an_expired_route_raise_its_number_once(relay):
    relay.run(7)
    for _ in range(2):
        relay.hand_over(OTHER, SOURCE, to=DESTINATION)
    assert relay.take() == 2 * [(OTHER, RouteError({DESTINATION: 11}))]


def test_each_break_of_a_restored_route_raises_its_number(node):
    for sequence in (10, 11):
        node.tell(DOWNSTREAM, OWN_REPLY._replace(destination_sequence=sequence))
        next_hop(node, DESTINATION)
        node.fail(DOWNSTREAM)
        assert search(node, DESTINATION).destination_sequence == sequence + 1


def test_errors_have_their_own_limit_of_ten_per_second(node):
    for _ in range(2):
        for _ in range(12):
            node.hand_over(UPSTREAM, SOURCE, to=DESTINATION)
        assert len(node.take()) == 10
        node.run(1)
    for _ in range(10):
        node.hand_over(UPSTREAM, SOURCE, to=DESTINATION)
    assert search(node, 7).destination == 7


# ---- events
@pytest.mark.parametrize("attributes", [{}, {"to": 0}, {"to": "9"}, {"to": True}])
def test_an_event_without_another_host_as_its_destination_stays(node, attributes):
    node.publish(**attributes)
    assert node.take() == []


def test_the_route_timeout_is_a_setting():
    node = BaselineNode("aodv", aodv_route_timeout=10.0)
    node.tell(UPSTREAM, REQUEST._replace(destination=0))
    assert [reply.lifetime for _, reply in node.take(9.9)] == [20_000]
    assert next_hop(node, UPSTREAM) == UPSTREAM
    node.run(10.1)
    assert next_hop(node, UPSTREAM) is None
