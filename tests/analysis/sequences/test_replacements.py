"""Finding the repairs and handoffs in a run's tables, with their hosts and times."""

from __future__ import annotations

import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.sequences.replacements import DETECTION_TIME, IN_FLIGHT, find_replacement, find_replacements
from tests.analysis.support.histories import END, HANDOFF, NEW_LINK, OLD_LINK, REPAIR, WINDOW, make_history, rows

ENDED = "t node reconfiguration_id cause outcome seconds"
REPAIRED = {
    "repair_ended": rows(ENDED, (9.0, 4, OLD_LINK, "repair", "joined", 0.5)),
    "link_replaced": rows(
        "t node reconfiguration_id new_link role",
        (8.9, 3, OLD_LINK, NEW_LINK, "new_far"),
        (9.0, 4, OLD_LINK, NEW_LINK, "new_near"),
    ),
    "tree_links": rows("link up down", (OLD_LINK, 3.0, 8.5)),
    "outages": rows("link lost outcome", (OLD_LINK, 6.0, "returned"), (OLD_LINK, 8.0, "noticed")),
}
MOVES = "device broker at moved admission_delay"
DETACHED = "t node announced"
CONTACTS = "i j up down"
MOVED = {
    "moves": rows(MOVES, (5, 1, 1.0, False, 0.25), (5, 0, 3.0, True, 0.25), (5, 2, 8.75, True, 0.25)),
    "device_detached": rows(DETACHED, (2.5, 5, True), (8.5, 5, False), (12.0, 5, True), (14.0, 5, True)),
    "contacts": rows(CONTACTS, (0, 5, 0.0, 6.0), (0, 5, 6.5, 8.0), (0, 5, 20.0, 30.0), (0, 4, 0.0, 8.25)),
}


def only(kind, folder, **tables):
    [replacement] = find_replacements(make_history(folder, **tables), kind)
    return replacement


def test_a_repair_has_both_links_and_lasts_from_the_break_to_the_join(tmp_path):
    repair = only("repair", tmp_path, **REPAIRED)
    assert repair == REPAIR._replace(since=8.0 - IN_FLIGHT)
    assert (repair.id, repair.start, repair.end) == ("repair-1", 8.0, 9.0)


@pytest.mark.parametrize(
    ("parent_down", "lost"),
    [(7.0, 7.0), (8.25, 8.0), (2.0, 8.0)],
    ids=["before the radio contact ends", "after it", "before the link opened"],
)
def test_a_link_breaks_when_its_other_end_goes_down_or_out_of_range(tmp_path, parent_down, lost):
    uptime = rows("node up down", (2, 0.0, parent_down))
    assert only("repair", tmp_path, **REPAIRED, uptime=uptime).lost == lost


def test_a_link_that_still_worked_may_have_been_failing_for_the_detection_time(tmp_path):
    outages = rows("link lost outcome", (OLD_LINK, 8.75, "noticed"))
    repair = only("repair", tmp_path, node={"time_scale": 2.0}, **REPAIRED | {"outages": outages})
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
    assert only("handoff", tmp_path, **MOVED) == HANDOFF._replace(since=8.0 - IN_FLIGHT)


def test_handoffs_count_from_the_start_of_the_window_until_before_its_end(tmp_path):
    start, end = WINDOW
    moves = rows(MOVES, (5, 0, 1.0, False, 0.0), (5, 1, start, True, 0.0), (5, 2, end, True, 0.0))
    handoff = only("handoff", tmp_path, moves=moves)
    assert (handoff.old_peer, handoff.new_link, handoff.noticed, handoff.until) == (0, (5, 1), start, END)


def test_a_handoff_ends_when_a_client_that_was_never_served_leaves(tmp_path):
    moves = rows(MOVES, (5, 0, 3.0, False, 0.25), (5, 2, 8.75, True, None))
    handoff = only("handoff", tmp_path, **MOVED | {"moves": moves})
    assert (handoff.restored, handoff.end) == (None, 12.0)


def test_a_client_may_detach_and_attach_at_the_same_instant(tmp_path):
    departures = rows(DETACHED, (3.0, 5, False), (4.0, 5, False), (8.75, 5, True), (12.0, 5, False))
    handoff = only("handoff", tmp_path, moves=MOVED["moves"], device_detached=departures)
    assert (handoff.noticed, handoff.since, handoff.until) == (8.75, 8.75 - IN_FLIGHT, 12.0)


@pytest.mark.parametrize(
    ("announced", "contact_until", "lost", "since"),
    [
        (True, END, None, 8.5 - IN_FLIGHT),
        (False, END, None, 8.5 - DETECTION_TIME),
        (False, 2.0, None, 8.5 - DETECTION_TIME),
        (True, 7.0, 7.0, 7.0 - IN_FLIGHT),
    ],
    ids=["planned", "silent broker in range", "contact from before the attachment", "announced out of range"],
)
def test_when_a_handoff_begins_to_affect_events(tmp_path, announced, contact_until, lost, since):
    departures = rows(DETACHED, (8.5, 5, announced))
    contacts = rows(CONTACTS, (0, 5, 0.0, contact_until))
    handoff = only("handoff", tmp_path, moves=MOVED["moves"], device_detached=departures, contacts=contacts)
    assert (handoff.lost, handoff.since) == (lost, since)


@pytest.mark.parametrize(("admission_delay", "since"), [(0.25, 8.25), (None, 8.0)])
def test_a_handoff_does_not_reach_back_into_the_previous_one(tmp_path, admission_delay, since):
    moves = rows(MOVES, (5, 0, 8.0, False, admission_delay), (5, 2, 8.75, True, 0.25))
    assert only("handoff", tmp_path, moves=moves).since == since


def test_a_client_of_an_access_point_loses_its_broker_when_it_last_leaves_the_access_point(tmp_path):
    changes = rows("t host access_point", (4.0, 5, None), (4.5, 5, "ap1"), (7.0, 5, None), (7.5, 5, "ap2"))
    assert only("handoff", tmp_path, **MOVED, host_association=changes).lost == 7.0
