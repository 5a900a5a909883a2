"""The delivery kernel's rules for one event, in the network of support/chain.py."""

import numpy as np
import pytest

from roamcast.analysis.definitions.reasons import MAYBE_DELIVERED
from roamcast.analysis.delivery.loss_causes import SUBSCRIBER_FELL
from roamcast.analysis.delivery.outcomes import EventTotals, evaluate_grouped
from roamcast.analysis.delivery.safety import RecordedPublications
from roamcast.analysis.network.routing import TableHop
from roamcast.analysis.network.table_audit import MissingRoutes, TableError
from roamcast.analysis.network.uptime import UnknownPeriods
from roamcast.mobility import Trajectory
from tests.analysis.support.chain import END, EVENT, A, B, associations, chain, delivery, positions, radio
from tests.analysis.support.memory_tables import frame

TO_AREA = [{"name": "@area", "value": {"s": "[0, 0, 10, 10]"}}]


def evaluate(**facts):
    state, records = chain(**facts)
    return evaluate_grouped(state, {EVENT: records})


def rows(*names, **facts):
    return [tuple(row[name] for name in names) for row in evaluate(**facts).outcomes.to_pylist()]


@pytest.mark.parametrize(("at", "measured"), [(4.9, False), (5, True), (50, True), (50.1, False)])
def test_the_window_includes_both_ends(at, measured):
    outcomes, totals = evaluate(at=at, subscribed=[(2, 0, END), (1, 0, at + 1)])
    assert len(outcomes) == totals.counts["left"] == measured


@pytest.mark.parametrize(
    ("start", "end", "lifetime", "expected"), [(9, 15, None, 1), (9.1, 15, None, 0), (9, 14.9, None, 0), (9, 12, 2, 1)]
)
def test_a_subscription_must_last_from_the_grace_to_the_deadline_or_the_expiry(start, end, lifetime, expected):
    assert len(rows(subscribed=[(2, start, end)], lifetime=lifetime)) == expected


def test_a_request_that_the_node_never_saw_is_expected_only_if_the_host_was_down():
    facts = {"subscribed": [], "requested": [(2, 0, END)]}
    assert rows("node_down", "reason", up={2: [(0, 12)]}, **facts) == [(True, "stale_route")]
    assert rows(**facts) == []


@pytest.mark.parametrize(
    ("span", "facts", "due"),
    [
        ((0, END), {}, [10]),
        ((9.5, END), {}, [10]),
        ((20, 25), {}, [20]),
        ((20, 24), {}, []),
        ((20, 24), {"lifetime": 14}, [20]),
        ((20, END), {"lifetime": 10}, []),
        ((30, END), {}, []),
        ((0, 5), {}, []),
        ((20, END), {"window": (5, 19)}, []),
    ],
)
def test_a_retained_value_is_due_at_a_later_subscription_until_it_is_replaced(span, facts, due):
    assert rows("published", subscribed=[(2, *span)], retained_until={EVENT: 30}, **facts) == [(t,) for t in due]


@pytest.mark.parametrize(("fixes", "expected"), [([(9, 5)], 1), ([(9.5, 5)], 0), ([(0, 5), (15, 11)], 0)])
def test_an_event_for_an_area_is_expected_only_at_hosts_that_stay_there(fixes, expected):
    assert len(rows(attributes=TO_AREA, positions=positions(*fixes))) == expected


@pytest.mark.parametrize(
    ("at", "clocks", "expected"),
    [
        (15, {}, (True, 5)),
        (15.1, {}, (False, None)),
        (10.5, {0: 0.5, 2: 0.5}, (True, 0.5)),
        (10.5, {0: 0.5}, (True, None)),
    ],
)
def test_latency_needs_a_delivery_by_the_deadline_and_a_bounded_clock_error(at, clocks, expected):
    assert rows("in_time", "latency", delivered=[delivery(at)], clocks=clocks) == [expected]


@pytest.mark.parametrize(("contact", "expected"), [(0, (10, True)), (12, (12, False)), (16, (None, False))])
def test_the_bound_is_the_earliest_possible_arrival(contact, expected):
    assert rows("bound", "connected", radio=radio(b_from=contact)) == [expected]


def test_a_row_has_the_subscribers_speed_and_the_time_since_the_tree_changed():
    walks = [Trajectory([0, 8, 20], [(0, 0), (0, 0), (12 * speed, 0)]) for speed in (1, 2)]
    facts = {"subscribed": [(host, 0, END) for host in range(3)], "tree_changes": np.array([3, 9.9, 11])}
    assert rows("speed", "since_change", "local", trajectories=walks, **facts) == [
        (1, 0.1, True),
        (2, 0.1, False),
        (None, 0.1, False),
    ]


def test_a_loss_at_a_host_that_has_just_restarted_has_a_reason():
    facts = {"up": {2: [(0, 5), (9.5, END)]}, "requested": [(2, 0, END)]}
    [row] = evaluate(subscribed=[(2, 9.5, END)], radio=radio(b_from=16), **facts).outcomes.to_pylist()
    assert (row["node_down"], row["subscriber_up"], row["reason"]) == (True, True, "partitioned")
    [(detail,)] = rows("detail", subscribed=[(2, 10.5, END)], **facts)
    assert "not yet subscribed again" in detail


@pytest.mark.parametrize(
    ("facts", "expected"),
    [
        ({}, (10, 10, 0)),
        ({"up": {0: [(0, 2), (3, END)], 2: [(0, 5), (9.5, END)]}}, (0.5, 7, 0)),
        ({"up": {1: [(0, 4)], 2: [(0, 5), (11, END)]}}, (None, 10, 2)),
        ({"up": {1: [(0, 4)]}, "absent": [(1, 4, 20), (7, 0, END)]}, (10, 10, 0)),
    ],
)
def test_a_row_has_the_time_since_both_hosts_started_and_the_hosts_that_are_down(facts, expected):
    assert rows("since_subscriber_start", "since_publisher_start", "hosts_down", **facts) == [expected]


def test_rows_keep_the_order_of_publication_across_batches(monkeypatch):
    monkeypatch.setattr("roamcast.analysis.delivery.outcomes.BATCH_ROWS", 2)
    events = {id: chain(at=at)[1] for id, at in [("0.1.1", 12), ("0.1.3", 11), ("0.1.2", 11)]}
    assert evaluate_grouped(chain()[0], events).outcomes["event"].to_pylist() == ["0.1.2", "0.1.3", "0.1.1"]


def test_only_remote_subscribers_whose_host_stays_up_in_the_area_count_as_leaving():
    def leavers(**facts):
        counts = evaluate(subscribed=[(host, 0, 12) for host in range(3)], **facts).totals.counts
        return counts["left"], counts["left_served"]

    assert leavers(delivered=[delivery(15), delivery(16)]) == (2, 1)
    assert leavers(up={1: [(0, 12)]}) == leavers(attributes=TO_AREA, positions=positions((0, 5))) == (1, 0)


def test_the_totals_of_parts_add_up():
    part = evaluate(
        published=[(10, 0, "app", [], 0, None)] * 2,
        forwarded=[(10, 0, None, [A, "0-7.00000001"])],
        delivered=[delivery(10, host=0), delivery(11), delivery(13)],
        duplicate=[(14, 2, None)],
        up={2: [(0, 12), (12.5, END)]},
        attachments=associations((0, 1, 0, END), (2, 1, 0, END)),
        sessions=associations(),
    ).totals
    assert part.attachments == {1: (11, 1)}
    totals = EventTotals.merge([part, part])
    assert totals.counts == {"sent": 4} | dict.fromkeys(
        ["misrouted", "remote", "published_twice", "repeats_after_restart"], 2
    )
    assert totals.safety.counts == {"twice": 2, "unsubscribed": 2}
    assert (totals.attachments, totals.error_times, totals.sequences) == ({1: (11, 2)}, {10}, {(0, 1): (1, 2, 0, 2)})


def test_events_without_a_publication_record_are_counted():
    state, records = chain(publications=RecordedPublications(last={"0.1": 1}))
    totals = evaluate_grouped(state, {EVENT: records, "0.1.2": {"delivered": [delivery(11)]}, "0.1.5": {}}).totals
    assert (totals.sequences, totals.safety.counts, +totals.counts) == (
        {(0, 1): (5, 1, 1, 2)},
        {"unpublished": 1},
        {"remote": 1},
    )


def test_only_a_loss_to_corruption_is_an_error():
    missing = MissingRoutes([TableError(TableHop(1, B), 1, True, 0, END, True)], {"all": 1})
    assert [evaluate(missing_routes=routes).totals.error_times for routes in (missing, None)] == [{10}, set()]


@pytest.mark.parametrize(
    ("times", "facts", "violations"),
    [
        ([10], {}, {}),
        ([9.9], {}, {"unpublished": 1}),
        ([11], {"attributes": TO_AREA, "positions": positions((0, 5))}, {}),
        ([11], {"attributes": TO_AREA}, {"unsubscribed": 1}),
        ([11, 13, 14], {"retained_until": {EVENT: END}, "up": {2: [(0, 12), (12.5, END)]}}, {"twice": 1}),
    ],
)
def test_a_delivery_is_safe_after_its_publication_in_its_area_and_once_per_incarnation_if_retained(
    times, facts, violations
):
    totals = evaluate(delivered=[delivery(t) for t in times], **facts).totals
    assert (totals.safety.counts, totals.counts["repeats_after_restart"]) == (violations, 0)


def test_a_violation_names_its_five_earliest_deliveries_or_the_last_repeat():
    twice, unpublished, _ = evaluate(delivered=[delivery(t) for t in range(7)]).totals.safety.violations()
    assert unpublished.examples + twice.examples == [
        f"event 0.1.1 at client app of host 2, t = {t}.000 s" for t in (0, 1, 2, 3, 4, 6)
    ]


@pytest.mark.parametrize(("arrival", "count"), [(15, 1), (15.1, 0)])
def test_costs_are_divided_only_among_the_deliveries_in_time(arrival, count):
    assert evaluate(delivered=[delivery(arrival)]).totals.counts["remote"] == count


def unknown(host, start, end):
    return UnknownPeriods(frame("node t unknown_until", (host, start, end)))


def test_a_row_has_the_events_size_its_first_delivery_and_the_distance_in_space():
    places = [Trajectory.fixed(point) for point in ((1, 2, 3), (0, 0, 0), (3, 5, 9))]
    facts = {"delivered": [delivery(13), delivery(11, recovered=True)], "clocks": {0: 0.25, 2: 0.5}, "size": 40}
    names = "payload", "delivered", "recovered", "times", "meters", "distance", "clocks_apart", "source_down"
    assert rows(*names, trajectories=places, up={0: [(0, 14)]}, **facts) == [(40, 11, True, 2, 7, 2, 0.75, True)]


@pytest.mark.parametrize(
    ("facts", "reason"),
    [
        ({"radio": radio(b_from=12.5)}, MAYBE_DELIVERED),
        ({"radio": radio(b_from=14)}, SUBSCRIBER_FELL),
        ({"radio": radio(b_from=16), "radio_known": False}, MAYBE_DELIVERED),
    ],
)
def test_an_event_may_have_been_delivered_if_it_could_arrive_while_records_were_lost(facts, reason):
    assert rows("reason", "detail", up={2: [(0, 11)]}, unknown_periods=unknown(2, 11, 13), **facts) == [reason]


@pytest.mark.parametrize(("host", "start", "due"), [(0, 15, []), (0, 21, [(20,)]), (1, 15, [(20,)])])
def test_a_retained_value_is_not_due_if_its_publisher_may_have_replaced_it_unrecorded(host, start, due):
    facts = {"subscribed": [(2, 20, END)], "retained_until": {EVENT: END}}
    assert rows("published", unknown_periods=unknown(host, start, start + 2), **facts) == due


@pytest.mark.parametrize(("limit", "hosts"), [(1, [1]), (2, [1, 2])])
def test_a_host_beyond_the_hop_limit_neither_expects_the_event_nor_leaves_it(limit, hosts):
    attributes = [{"name": "@max_hops", "value": {"n": limit}}]
    assert rows("node", attributes=attributes, subscribed=[(1, 0, END), (2, 0, END)]) == [(host,) for host in hosts]
    assert evaluate(attributes=attributes, subscribed=[(1, 0, 12), (2, 0, 12)]).totals.counts["left"] == len(hosts)


def test_a_retained_value_is_a_delivery_whenever_it_comes_within_the_window():
    retained = [evaluate(delivered=[delivery(t)], retained_until={EVENT: END}) for t in (40, 50)]
    assert [result.totals.counts["remote"] for result in retained] == [1, 0]
