"""Finding the repairs and handoffs in a run's tables, with their hosts and times."""

import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.sequences.replacements import (
    DETECTION_TIME,
    IN_FLIGHT,
    Replacement,
    find_replacement,
    find_replacements,
    of_disruption,
)
from tests.analysis.support.histories import END, HANDOFF, NEW_LINK, OLD_LINK, REPAIR, WINDOW, make_history, rows

ENDED = "t node reconfiguration_id cause outcome seconds"
REPAIRED = {
    "repair_ended": rows(ENDED, (9.0, 4, OLD_LINK, "repair", "joined", 0.5)),
    "link_replaced": rows(
        "t node reconfiguration_id new_link role",
        (8.9, 3, OLD_LINK, NEW_LINK, "new_far"),
        (9.0, 4, OLD_LINK, NEW_LINK, "new_near"),
    ),
    "disruptions": rows(
        "id links cause outcome broke",
        ("disruption-1", [OLD_LINK], "radio", "contact", 6.0),
        ("disruption-2", [OLD_LINK], "radio", "repair", 8.0),
    ),
}
DETACHED = "t node announced"
CLIENT = "id host cause broke"


def attachments(*moves: tuple) -> dict:
    """Return the records of client 5 for each (broker, time, delay until its admission or None)."""
    numbered = list(enumerate(moves))
    attached = [(at, 5, broker, number, 0.0 if number else None) for number, (broker, at, _) in numbered]
    admitted = [(at + delay, 5, number) for number, (_, at, delay) in numbered if delay is not None]
    return {
        "device_attached": rows("t node broker attach_sequence detached_seconds", *attached),
        "device_admitted": rows("t node attach_sequence", *admitted),
    }


MOVES = attachments((1, 1.0, 0.25), (0, 3.0, 0.25), (2, 8.75, 0.25))
MOVED = MOVES | {
    "device_detached": rows(DETACHED, (2.5, 5, True), (8.5, 5, False), (12.0, 5, True), (14.0, 5, True)),
    "disruptions": rows(CLIENT, ("disruption-1", 5, "radio", 6.0), ("disruption-2", 5, "radio", 8.0)),
}


def only(kind, folder, **tables):
    [replacement] = find_replacements(make_history(folder, **tables), kind)
    return replacement


def test_a_repair_has_both_links_and_lasts_from_the_break_to_the_join(tmp_path):
    repair = only("repair", tmp_path, **REPAIRED)
    assert repair == REPAIR._replace(since=8.0 - IN_FLIGHT, disruption="disruption-2")
    assert (repair.id, repair.start, repair.end) == ("repair-1", 8.0, 9.0)


def test_an_election_its_merge_and_the_link_of_a_leaf_are_steps_of_their_disruptions(tmp_path):
    leaf_link = "0-1.00000001"
    history = make_history(
        tmp_path,
        disruptions=rows(
            "id links new_links cause broke",
            ("disruption-1", [OLD_LINK], [NEW_LINK], "radio", 8.0),
            ("disruption-2", [leaf_link], [], "crash", 9.0),
        ),
        repair_ended=rows(ENDED, (9.5, 4, OLD_LINK, "repair", "elected", 1.0), (20.0, 4, None, "merge", "joined", 0.5)),
        tree_links=rows("link i j up", (leaf_link, 0, 1, 1.0), (OLD_LINK, 2, 4, 3.0), (NEW_LINK, 3, 4, 20.01)),
        link_lost=rows("t node neighbor link", (8.5, 4, 2, OLD_LINK), (9.25, 0, 1, leaf_link)),
    )
    assert [
        (one.kind, one.outcome, (one.old_link_id, one.new_link_id), one.start)
        for one in of_disruption(history, "disruption-1")
    ] == [
        ("search", "elected", (OLD_LINK, None), 8.0),
        ("search", "joined", (None, NEW_LINK), 19.5),
    ]
    [closing] = of_disruption(history, "disruption-2")
    assert (closing.kind, closing.host, closing.lost, closing.noticed) == ("link", 0, 9.0, 9.25)


def test_a_link_that_still_worked_may_have_been_failing_for_the_detection_time(tmp_path):
    closed = rows("id links cause broke", ("disruption-1", [OLD_LINK], "closed", 8.5))
    repair = only("repair", tmp_path, node={"time_scale": 2.0}, **REPAIRED | {"disruptions": closed})
    assert (repair.lost, repair.start, repair.since) == (None, 8.5, 8.5 - 2 * DETECTION_TIME)


def test_completed_repairs_are_numbered_by_their_start(tmp_path):
    ended = rows(
        ENDED,
        (11.0, 1, None, "repair", "joined", 1.0),
        (12.0, 2, "0-2.00000001", "repair", "joined", 3.0),
        (13.0, 3, "0-3.00000001", "repair", "failed", 1.0),
    )
    history = make_history(tmp_path, repair_ended=ended)
    found = find_replacements(history, "repair")
    assert [(one.id, one.host, one.old_peer, one.new_link) for one in found] == [
        ("repair-1", 2, 0, None),
        ("repair-2", 1, None, None),
    ]
    assert find_replacement(history, "repair-2") == found[1]
    with pytest.raises(AnalysisError, match="no such repair .* from repair-1 to repair-2"):
        find_replacement(history, "repair-3")
    with pytest.raises(AnalysisError, match="no such handoff .* has none"):
        find_replacement(history, "handoff-1")


def test_a_handoff_has_both_brokers_and_lasts_from_the_break_until_the_client_is_served(tmp_path):
    assert only("handoff", tmp_path, **MOVED) == HANDOFF._replace(since=8.0 - IN_FLIGHT, disruption="disruption-2")


def test_handoffs_count_from_the_start_of_the_window_until_before_its_end(tmp_path):
    start, end = WINDOW
    handoff = only("handoff", tmp_path, **attachments((0, 1.0, 0.0), (1, start, 0.0), (2, end, 0.0)))
    assert (handoff.old_peer, handoff.new_link, handoff.noticed, handoff.until) == (0, (5, 1), start, END)


def test_a_handoff_ends_when_a_client_that_was_never_served_leaves(tmp_path):
    handoff = only("handoff", tmp_path, **MOVED | attachments((0, 3.0, 0.25), (2, 8.75, None)))
    assert (handoff.restored, handoff.end) == (None, 12.0)


def test_a_client_may_detach_and_attach_at_the_same_instant(tmp_path):
    departures = rows(DETACHED, (3.0, 5, False), (4.0, 5, False), (8.75, 5, True), (12.0, 5, False))
    handoff = only("handoff", tmp_path, **MOVES, device_detached=departures)
    assert (handoff.noticed, handoff.since, handoff.until) == (8.75, 8.75 - IN_FLIGHT, 12.0)


@pytest.mark.parametrize(
    ("announced", "cause", "broke", "lost", "since"),
    [
        (True, "closed", 8.5, None, 8.5 - IN_FLIGHT),
        (False, "closed", 8.5, None, 8.5 - DETECTION_TIME),
        (True, "radio", 7.0, 7.0, 7.0 - IN_FLIGHT),
        (False, "broker_down", 7.0, 7.0, 7.0 - IN_FLIGHT),
    ],
    ids=["planned", "silent broker in range", "announced out of range", "broker down"],
)
def test_when_a_handoff_begins_to_affect_events(tmp_path, announced, cause, broke, lost, since):
    departures = rows(DETACHED, (8.5, 5, announced))
    disruptions = rows(CLIENT, ("disruption-1", 5, cause, broke))
    handoff = only("handoff", tmp_path, **MOVES, device_detached=departures, disruptions=disruptions)
    assert (handoff.lost, handoff.since) == (lost, since)


@pytest.mark.parametrize(("admission_delay", "since"), [(0.25, 8.25), (None, 8.0)])
def test_a_handoff_does_not_reach_back_into_the_previous_one(tmp_path, admission_delay, since):
    assert only("handoff", tmp_path, **attachments((0, 8.0, admission_delay), (2, 8.75, 0.25))).since == since


def test_a_link_that_opened_without_a_search_and_a_client_that_found_no_broker_are_steps(tmp_path):
    history = make_history(
        tmp_path,
        disruptions=rows(
            "id kind host peer links new_links cause broke noticed joined seconds",
            ("disruption-1", "host", 4, None, [], [NEW_LINK], "crash", 6.0, None, 9.0, 3.0),
            ("disruption-2", "client", 5, 0, [], [], "radio", 20.0, 21.0, None, 15.0),
            ("disruption-3", "client", 6, 0, [], [], "radio", 22.0, 23.0, 24.0, 2.0),
            ("disruption-4", "client", 6, 0, [], [], "radio", 59.0, None, None, 1.0),
        ),
        tree_links=rows("link i j up", (NEW_LINK, 3, 4, 9.0)),
    )
    link = {"new_link": (3, 4), "new_link_id": NEW_LINK, "outcome": None}
    assert history.replacements == [
        Replacement("link", 3, 9.0, 9.0 - IN_FLIGHT, restored=9.0, disruption="disruption-1", **link),
        Replacement("return", 5, 21.0, 20.0 - IN_FLIGHT, old_peer=0, lost=20.0, until=35.0, disruption="disruption-2"),
    ]


def test_a_search_without_a_lost_link_has_the_nearest_new_one_or_else_what_cut_its_host_off(tmp_path):
    searches = [(20.0, 4, "joined"), (26.0, 1, "joined"), (27.0, 1, "elected"), (31.0, 1, "elected")]
    history = make_history(
        tmp_path,
        node={"time_scale": 2.0},
        disruptions=rows(
            "id links new_links cut_off cause broke seconds",
            ("disruption-1", [NEW_LINK], [NEW_LINK], [], "radio", 8.0, 12.0),
            ("disruption-2", [], [], [1], "radio", 24.0, 6.0),
        ),
        repair_ended=rows(ENDED, *[(t, host, None, "merge", outcome, 0.5) for t, host, outcome in searches]),
        tree_links=rows("link i j up", (OLD_LINK, 2, 4, 20.9), (NEW_LINK, 3, 4, 19.25), ("0-1.00000001", 0, 1, 27.1)),
    )
    assert [(one.new_link, one.disruption) for one in history.replacements] == [
        ((4, 3), "disruption-1"),
        (None, "disruption-2"),
        (None, "disruption-2"),
        (None, None),
    ]


def test_a_return_to_the_same_broker_or_after_a_restart_is_no_handoff(tmp_path):
    tables = attachments((0, 6.0, 0.25), (0, 10.0, 0.25), (2, 20.0, 0.25))
    tables["device_attached"][2]["detached_seconds"] = None
    steps = make_history(tmp_path, **tables).replacements
    assert [(one.kind, one.old_peer, one.restored) for one in steps] == [
        ("return", None, 6.25),
        ("return", 0, 10.25),
        ("return", None, 20.25),
    ]


@pytest.mark.parametrize(("cause", "outcome"), [("exchange", "exchange"), ("start", "formed"), ("radio", "contact")])
def test_a_link_that_was_given_up_while_it_worked_has_no_break(tmp_path, cause, outcome):
    disruptions = rows("id links cause outcome broke", ("disruption-1", [OLD_LINK], cause, outcome, 8.0))
    assert only("repair", tmp_path, **REPAIRED | {"disruptions": disruptions}).lost is None
