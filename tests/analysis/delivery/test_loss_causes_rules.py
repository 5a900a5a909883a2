"""Each rule of the loss classifier on both sides of its conditions. The subscriber is host 2 of support/chain.py."""

from types import SimpleNamespace

import pytest

from roamcast.analysis.definitions.reasons import withheld_by
from roamcast.analysis.delivery.event import PublishedEvent
from roamcast.analysis.delivery.evidence import LinkProgress, Rejections
from roamcast.analysis.delivery.loss_causes import LossClassifier
from roamcast.analysis.network.routing import TableHop
from roamcast.analysis.network.table_audit import MissingRoutes, TableError
from roamcast.analysis.network.transmission import Transmission
from tests.analysis.support.chain import END, EVENT, A, B, associations, chain, congestion, delivery, forest, radio

ON_A = {"forwarded": [(10, 0, None, [A])]}
ON_B = {"forwarded": [(10, 0, None, [A]), (11, 1, A, [B])]}
ARRIVED = {**ON_B, "event_received": [(12, 2)]}
MESH_ROUTING = {"mesh_routing": True, "forest": forest()}


def cause(bound=10, due=10, source_down=False, **facts):
    """Return "reason: detail (near, far)"."""
    state, records = chain(**facts)
    classifier = LossClassifier(state, state.evidence, PublishedEvent(EVENT, records), frozenset({"all"}), due)
    return "{}: {} ({}, {})".format(*classifier.classify((2, "app"), bound, source_down))


def stops(host, at):
    return {host: [(0, at)]}


def dropped(reason, at=12):
    return {**ON_B, "event_dropped": [(at, 1, B, reason)]}


def test_without_a_path_the_network_was_partitioned_if_the_radio_is_known():
    assert "no path before the deadline" in cause(bound=None)
    assert "no path within its lifetime" in cause(bound=None, lifetime=3)
    assert "stale_route" in cause(bound=None, radio_known=False)


def test_a_path_through_a_roaming_client_is_named_as_the_partition():
    assert "partitioned: every path needed a roaming client" in cause(
        bound=None, attachments=associations(roaming_clients=[1])
    )


def test_a_later_or_one_way_path_is_no_end_to_end_path():
    assert "only carrying" in cause(bound=12)
    assert "one-way" in cause(forest=forest(A), radio=radio(two_way=False))
    assert "one-way" not in cause(radio=radio(two_way=False)) + cause(**MESH_ROUTING, radio=radio(two_way=False))


def test_a_late_delivery_says_how_it_came():
    assert "publisher's order" in cause(delivered=[delivery(16)])
    assert "by a retry, a backfill" in cause(delivered=[delivery(16, recovered=True)])
    assert "after the deadline (" in cause(delivered=[delivery(16)], middleware="mqtt")


def test_a_durable_subscribers_node_may_have_held_an_event_that_was_sent_to_it():
    assert "radio" in cause(**ON_B)
    assert "may have held it" in cause(**ON_B, catches_up=True)
    assert "may have held it" in cause(**ARRIVED, catches_up=True)
    assert "radio" in cause(**ON_A, retransmits=False, catches_up=True)


def test_a_relay_that_fetched_an_event_from_the_log_is_not_blamed_for_keeping_it():
    assert "(0, 1)" in cause(delivered=[delivery(11, host=1, recovered=True)], catches_up=True)
    assert "(0, 1)" in cause(delivered=[(11, 1, "resuming-a", 1, True, 10.0)])
    assert "(1, 2)" in cause(delivered=[delivery(11, host=1)], catches_up=True)


def test_other_middleware_gives_no_cause_on_the_path():
    assert "unknown: mqtt" in cause(middleware="mqtt")


def test_the_publishers_crash_counts_only_if_nothing_took_the_event_over():
    assert "publisher's host went down" in cause(source_down=True)
    for progress in (ON_A, {"event_received": [(11, 1)]}, MESH_ROUTING):
        assert "node_down" not in cause(source_down=True, **progress)


def test_an_event_that_reached_the_host_was_lost_to_a_slow_client_or_for_no_known_reason():
    assert "read too slowly" in cause(undelivered=[(12, 2, "app")])
    assert "why it was not delivered (None, None)" in cause(**ARRIVED)


def test_a_withheld_copy_explains_the_loss_at_its_own_client():
    for precedes in ("restart", "subscription"):
        found = cause(delivery_withheld=[(12, 2, "other", "never"), (12, 2, "app", precedes)])
        assert found.startswith("withheld")
        assert f"dated it before the {precedes}" in found
    assert "withheld" not in cause(delivery_withheld=[(12, 2, "other", "restart")])


@pytest.mark.parametrize(("at", "rejected"), [(9.9, False), (10, True), (12, True), (12.1, False)])
def test_an_event_was_rejected_if_others_were_within_a_second(at, rejected):
    rejections = {(2, 1): Rejections(frozenset(), [at])}
    assert ("rejected" in cause(**ON_B, rejections=rejections)) == rejected
    assert "rejected" not in cause(**dropped("overflow"), rejections=rejections)
    assert "rejected" not in cause(event_received=[(11, 1)], rejections=rejections)


@pytest.mark.parametrize("routing", [{}, MESH_ROUTING])
def test_a_recorded_rejection_counts_only_where_the_event_ended(routing):
    first, last = ({hop: Rejections(frozenset({EVENT}), [])} for hop in [(1, 0), (2, 1)])
    assert "rejected" in cause(**routing, rejections=first)
    assert "rejected" in cause(**routing, **ON_B, rejections=last)
    assert "rejected" not in cause(**routing, rejections=last) + cause(**routing, **ON_B, rejections=first)


def test_an_event_that_had_to_wait_was_replaced_evicted_or_never_handed_over():
    assert "newer value" in cause(due=20, retained_until={EVENT: 25})
    assert "it was stored" in cause(due=20, retained_until={EVENT: 26})
    assert "it was stored" in cause(bound=12, carries=True)
    assert "evicted" in cause(bound=12, carries=True, event_evicted=[(1,)])
    assert "stale_route" in cause(carries=True)


def test_a_split_tree_is_under_repair_or_separate():
    assert "separate_trees" in cause(forest=forest(A), log_ends={1: 10.1, 7: 0})
    assert "are missing" in cause(forest=forest(A), log_ends={1: 10, 7: 0})
    assert "looking for a new parent" in cause(forest=forest(A), repairing=[2])
    assert "one end of a link" in cause(forest=forest(A, half_open=True))


def test_a_recorded_drop_is_the_cause_unless_the_next_host_was_down_or_out_of_range():
    assert "while it carried the event (1, 2)" in cause(**dropped("link_lost"), radio=radio(b_until=11))
    assert "node_down" in cause(**dropped("link_lost"), up={2: [(0, 10.5), (11.5, END)]})
    assert "overflow" in cause(**dropped("overflow"), up=stops(2, 11))
    assert "overloaded" in cause(**dropped("congestion"))
    assert "radio was gone" in cause(**dropped("congestion"), radio=radio(b_until=11))


def test_a_host_that_overheard_or_recovered_an_event_is_not_blamed_for_keeping_it():
    drop = {"event_dropped": [(11, 0, A, "congestion")]}
    assert "(0, 1)" in cause(**ON_A, **drop, delivered=[delivery(11, host=1)])
    assert "(1, 2)" in cause(**ON_B, **drop)
    assert "(1, 2)" in cause(delivered=[delivery(11, host=1)])
    assert "(0, 1)" in cause(delivered=[delivery(11, host=1)], event_recovered=[(1,)])
    assert "(1, 2)" in cause(**ON_B, event_recovered=[(1,)])


def test_a_host_that_did_not_forward_lacked_the_link_or_the_route():
    assert "link_broke" in cause(closed={(0, A): 10})
    assert "no matching subscription" in cause(closed={(0, A): 10.1}, withheld={(2, B): (8, 9)})
    assert "reconciler" in cause(withheld={(1, A): (8, 9), (2, B): (10, 10)})
    assert "are missing" in cause(log_ends={1: 15})


def test_an_event_in_the_last_channel_is_lost_with_a_host_or_the_radio():
    assert "did not arrive in time" in cause(**ON_B, up=stops(2, 11.5), radio=radio(b_until=11.5))
    assert "did not arrive in time" in cause(**ON_B, progress={(2, B): LinkProgress(13, 12)})
    assert "went down with it" in cause(**ON_B, up=stops(1, 14))
    assert "next host" in cause(**ON_B, up=stops(2, 11))
    assert "radio was gone" in cause(**ON_B, radio=radio(b_until=11))
    assert "unknown" in cause(**ON_B, up=stops(2, 11), closed={(1, B): 15})


@pytest.mark.parametrize(
    ("last_forwarded", "newest", "expected"),
    [
        (12, 11, "no route onward"),
        (10, 9, "no route onward"),
        (15, 10, "behind older events"),
        (16, 10, "still carried"),
    ],
)
def test_other_events_show_whether_an_event_crossed_an_earlier_channel(last_forwarded, newest, expected):
    progress = {(1, A): LinkProgress(last_forwarded, newest)}
    assert expected in cause(**ON_A, progress=progress)
    assert ("node_down" in cause(**ON_A, progress=progress, up=stops(0, 13))) == (newest <= 10)


@pytest.mark.parametrize(
    ("closed", "onward", "reason"),
    [
        (10, (), "link_broke"),
        (11, (), "unknown"),
        (11.1, (), "stale_route"),
        (13, (12, 9), "unknown"),
        (13, (12, 11), "stale_route"),
        (16, (15, 9), "stale_route"),
    ],
)
def test_the_next_link_may_have_closed_while_the_event_was_in_transit(closed, onward, reason):
    assert reason in cause(**ON_A, closed={(1, B): closed}, onward_progress={(1, A, B): LinkProgress(*onward)})


@pytest.mark.parametrize(
    ("facts", "expected"),
    [
        ({"size": 900, "closed": {(1, A): 15}}, "radio: sent once"),
        ({"size": 1101}, "stale_route"),
        ({"up": stops(1, 10)}, "next host"),
        ({"radio": radio(a_until=10)}, "radio was gone"),
        ({"radio_known": False, "closed": {(1, A): 15}}, "link_broke"),
        ({"radio_overflows": {0: [5, 10]}}, "overflow"),
        ({"radio_overflows": {0: [11]}}, "overflow"),
        ({"radio_overflows": {0: [9.9, 11.1]}}, "radio:"),
        ({"up": stops(0, 10.9)}, "went down with it"),
        ({"opened": {A: 0, B: 8}}, "radio:"),
        ({"opened": {A: 0, B: 8.1}}, "unknown"),
        ({"withheld": {(2, B): (9, 11)}}, "unknown"),
        ({"opened": {}, "uses_tables": False}, "radio:"),
        ({"opened": {}, **ON_B}, "radio:"),
    ],
)
def test_an_event_sent_once_is_a_radio_loss_only_if_nothing_else_explains_it(facts, expected):
    assert expected in cause(retransmits=False, **ON_A | facts)


@pytest.mark.parametrize(
    ("facts", "last_report"),
    [
        pytest.param(ON_B, 16, id="in transit"),
        pytest.param({**ON_B, "delivered": [delivery(20)], "retransmits": False}, 16, id="late"),
        pytest.param({**ON_B, "retransmits": False}, 12, id="sent once"),
        pytest.param(dropped("link_lost"), 13, id="dropped"),
        pytest.param(dropped("link_lost", at=20), 16, id="dropped late"),
        pytest.param({}, 11, id="no route"),
        pytest.param({"forest": forest(A)}, 11, id="split tree"),
    ],
)
def test_a_full_channel_counts_only_while_the_event_was_under_way(facts, last_report):
    for report, counts in [(9.9, False), (10, True), (last_report, True), (last_report + 0.1, False)]:
        assert ("channel was full" in cause(**facts, congestion=congestion([(1, report)]))) == counts


@pytest.mark.parametrize(
    "facts",
    [
        {},
        {**ON_B, "radio": radio(b_until=14)},
        {**ON_B, "up": stops(2, 14)},
        {**ON_B, "up": stops(1, 14)},
        {**ON_B, "undelivered": [(12, 2, "app")]},
        {**ON_B, "delivered": [delivery(20)], "bound": 12},
        {**ON_B, "delivered": [delivery(20)], "up": stops(1, 14)},
    ],
    ids=["other hop", "moved", "receiver down", "sender down", "slow client", "no path", "relay down"],
)
def test_a_full_channel_does_not_override_a_better_explanation(facts):
    assert "congestion" not in cause(**facts, congestion=congestion([(2, 11)]))


def test_a_senders_backlog_explains_delays_but_no_broken_link():
    assert "backlog" in cause(**ON_B, congestion=congestion(nodes=[(1, 11)]))
    assert "link_broke" in cause(**dropped("link_lost"), congestion=congestion(nodes=[(1, 11)]))
    assert "overloaded" in cause(**dropped("congestion"), delivered=[delivery(20)])


@pytest.mark.parametrize(
    ("hop", "facts", "at", "corrupted"),
    [
        (TableHop(1, B), {}, 10, True),
        (TableHop(2, client="app"), ON_B, 11, True),
        (TableHop(0, A), ON_B, 11, False),
        (TableHop(1, B), ON_B, 10, False),
        (TableHop(1, B), dropped("overflow"), 11, False),
        (
            TableHop(1, client="@2"),
            {**ON_B, "forest": forest(A, "@2"), "attachments": associations((2, 1, 0, END))},
            11,
            True,
        ),
    ],
)
def test_a_missing_route_on_the_rest_of_the_path_overrides_a_weak_cause(hop, facts, at, corrupted):
    missing = MissingRoutes([TableError(hop, 1, True, at, at, True)], {"all": 1})
    assert ("corrupted" in cause(**facts, missing_routes=missing)) == corrupted


def test_a_roaming_subscriber_was_detached_moved_or_not_served():
    def roaming(start, end, **facts):
        return cause(forest=forest(A, "@2"), attachments=associations((2, 1, start, end)), **facts)

    assert "client was attached to no broker" in roaming(11, END)
    assert "client moved" in roaming(0, 14.9)
    assert "stale_route" in roaming(0, 15)
    assert "link_broke" in roaming(0, 14.9, closed={(0, A): 9})
    assert "broker did not deliver" in roaming(0, END, **ON_B)
    assert "buffer for the client was full" in roaming(0, END, buffer_dropped=[(11, 1, 2, "bytes")])


def test_a_roaming_publisher_was_detached_moved_or_gave_up():
    def roaming(start, end, **facts):
        return cause(forest=forest("@0", B), attachments=associations((0, 1, start, end)), **facts)

    assert "publisher was attached to no broker" in roaming(11, END)
    assert "gave it up" in roaming(0, END, publication_dropped=[(0,)])
    assert "client moved" in roaming(0, 12)
    assert "another broker" in roaming(0, END, event_received=[(11, 7)])
    assert "stale_route" in roaming(0, END)
    assert "radio:" in roaming(0, 12, **ON_B)


@pytest.mark.parametrize(("until", "holders", "expected"), [(END, [1], "did not deliver"), (12, [], "client moved")])
def test_without_a_tree_a_roaming_subscribers_event_is_followed_to_its_broker(until, holders, expected):
    facts = {"event_sent": [(10, 0, None)], "event_received": [(11, host) for host in holders]}
    assert expected in cause(
        mesh_routing=True, forest=forest(None, "@2"), attachments=associations((2, 1, 0, until)), **facts
    )


@pytest.mark.parametrize(
    ("facts", "expected"), [({"radio_overflows": {0: [11]}}, "overflow"), ({"up": stops(0, 10.9)}, "node_down")]
)
def test_without_a_tree_the_publisher_is_blamed_only_if_no_other_host_got_the_event(facts, expected):
    assert expected in cause(**MESH_ROUTING, **facts)
    assert "a host in range had the event" in cause(**MESH_ROUTING, **facts, event_received=[(11, 1)])
    assert "why it was not delivered" in cause(**MESH_ROUTING, **facts, **ARRIVED)


@pytest.mark.parametrize(
    ("sent", "facts", "expected"),
    [
        ([(15.1, 0, None)], {}, "no host sent it"),
        ([(15, 0, None)], {}, "in range of a host on the way"),
        ([(11, 0, None)], {"radio": radio(a_until=10.5)}, "no host sent it"),
        ([(11, 1, None), (11, 1, 2)], ON_B, "in range of the subscriber's host"),
        ([(10, 0, 1)], {}, "radio: sent to a host on the way"),
        ([(10, 0, 1)], {"up": stops(1, 9)}, "node_down"),
        ([(11, 0, 1)], {"radio": radio(a_until=10.5)}, "link_broke"),
        ([(10, 0, 1)], {"radio_known": False}, "unknown"),
        ([(10, 0, None)], {"radio_known": False}, "radio: every host"),
        ([(10, 0, 2)], {"radio_known": False}, "radio: sent to"),
    ],
)
def test_without_a_tree_the_first_failed_transmission_towards_the_subscriber_is_the_cause(sent, facts, expected):
    assert expected in cause(**MESH_ROUTING, **facts, event_sent=sent)


def test_between_broadcasting_hosts_a_loss_is_not_blamed_on_the_tree():
    sent = {"event_received": [(10, 1)], "event_sent": [(10, 0, None), (10, 1, None)]}
    assert "separate_trees" in cause(forest=forest(), **sent)
    for tree in (forest(), forest(A, B)):
        assert "radio: broadcast in range" in cause(forest=tree, broadcasting=range(3), **sent)


def test_among_the_hosts_that_have_yet_to_leave_it_the_event_is_followed_through_the_tree():
    mixed = {"forest": forest(None, B), "broadcasting": (0, 1), "event_sent": [(10, 0, None)]}
    assert "radio: broadcast in range of a host on the way" in cause(**mixed)
    assert "stale_route: a host on the way had no matching subscription (1, 2)" in cause(
        **mixed, event_received=[(10, 1)]
    )


def test_an_event_that_was_dropped_before_the_tree_was_left_is_lost_to_congestion():
    assert cause(**MESH_ROUTING, **dropped("link_lost")).startswith("not_forwarded")
    assert cause(**MESH_ROUTING, **dropped("congestion")).startswith("congestion")


def on_the_air(*frames, **facts):
    """Return the cause of a loss on link B, where each frame of host 1 has its start and its outcome at host 2."""
    state, records = chain(**ON_B, retransmits=False, **facts)
    sent = [Transmission(t, t, 1, [2], 1, "EVENT", {outcome: [2]}, {2: 7}) for t, outcome in frames]
    event = PublishedEvent(EVENT, records)
    classifier = LossClassifier(
        state, state.evidence, event, frozenset({"all"}), 10, SimpleNamespace(of=lambda _: sent)
    )
    return classifier.classify((2, "app"), 10, False)[1]


def test_the_last_frame_before_the_deadline_tells_how_a_hop_failed():
    assert "collided at host 2 with a frame of host 7" in on_the_air((11, "faded"), (12, "collided"), (16, "faded"))
    assert "faded before host 2" in on_the_air((11, "collided"), (12, "faded"))


@pytest.mark.parametrize(
    ("host", "recipients", "is_cause"), [(1, None, True), (1, [2], True), (1, [0], False), (0, None, False)]
)
def test_a_full_radio_is_the_cause_only_on_the_failed_hop(host, recipients, is_cause):
    assert ("queue" in on_the_air((12, "faded"), radio_dropped=[(host, recipients, "overflow")])) == is_cause


def test_a_selfish_holder_is_blamed_on_the_trees_path_or_if_no_radio_path_avoids_it():
    blamed = "{}: {}".format(*withheld_by([1]))
    held = {**ON_A, "event_received": [(11, 1)], "selfish_hosts": frozenset({0, 1})}
    assert cause(**held, radio_known=False).startswith(blamed)
    assert cause(**held, forest=forest(A)).startswith(blamed)
    assert cause(**held, forest=forest(A), radio_known=False).startswith("separate_trees")
    assert cause(**held | ON_B).startswith("radio")
    assert cause(**held | {"event_received": [(11, 1), (12, 2)]}).startswith("unknown")


def test_a_weak_link_explains_a_loss_unless_the_event_reached_a_slow_client():
    assert cause(strong_radio=radio(b_from=16)).startswith("weak_link")
    assert cause(strong_radio=radio(b_from=14)).startswith("stale_route")
    assert "read too slowly" in cause(strong_radio=radio(b_from=16), undelivered=[(12, 2, "app")])


def test_a_flood_with_a_hop_limit_is_not_followed_through_the_tree():
    limited = {"attributes": [{"name": "@max_hops", "value": {"n": 2}}], "event_sent": [(10, 0, None)]}
    assert cause(**limited) == "radio: broadcast in range of a host on the way, and not received (0, 1)"


@pytest.mark.parametrize(
    ("reason", "detail"),
    [("age", "waited longer"), ("expired", "was away for longer"), ("stopped", "ended the client")],
)
def test_a_broker_says_why_it_dropped_an_event_for_its_client(reason, detail):
    assert detail in cause(attachments=associations((2, 1, 0, END)), buffer_dropped=[(11, 1, 2, reason)])


def test_a_frame_may_go_down_with_its_sender_and_a_later_reception_hides_an_earlier_loss():
    assert on_the_air(radio_dropped=[(1, [2], "host_down")]) == "a host went down with it"
    assert on_the_air((11, "faded"), (12, "received")) == "sent once over a link, and not seen beyond it"
