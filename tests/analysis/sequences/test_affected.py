"""The deliveries that count as delayed or lost by a repair or a handoff."""

from __future__ import annotations

import pytest

from roamcast.analysis.definitions.reasons import NO_PATH_IN_LIFETIME
from roamcast.analysis.sequences.affected import affected_pairs
from tests.analysis.support.histories import DEADLINE, END, HANDOFF, NEW_LINK, OLD_LINK, REPAIR, make_history, rows

# Host 5 lies behind host 4, whose parent is 2 at first, and then 3. Both of these are children of host 1.
TREE = rows(
    "link i j up down",
    ("0-1.00000001", 0, 1, 1.0, END),
    ("1-2.00000001", 1, 2, 1.0, END),
    ("1-3.00000001", 1, 3, 1.0, END),
    ("4-5.00000001", 4, 5, 1.0, END),
    (OLD_LINK, 2, 4, 1.0, REPAIR.noticed),
    (NEW_LINK, 3, 4, REPAIR.restored, END),
)
LOST = {"delivered": None, "reason": "link_broke"}


def pair(source=0, node=4, **columns) -> dict:
    """By default, the event is published during the outage, and delivered after it."""
    return {"event": "e", "source": source, "node": node, "published": 8.2, "delivered": 9.1} | columns


def affected_hosts(folder, replacement, outcomes, **tables) -> list[tuple[int, int]]:
    """Return the publisher and the subscriber of each affected pair."""
    history = make_history(folder, outcomes=outcomes, **{"tree_links": TREE} | tables)
    [pairs] = affected_pairs(history, [replacement])
    return sorted((one["source"], one["node"]) for one in pairs)


def test_a_pair_counts_if_it_was_published_during_the_outage_and_waited_or_was_lost(tmp_path):
    affected = [
        pair(event="in flight at the break", published=7.95),
        pair(event="delivered as the link opens", published=8.1, delivered=REPAIR.restored),
        pair(event="lost", published=8.3, **LOST),
        pair(event="recovered before the routes settled", published=9.1, delivered=9.3, recovered=True),
        pair(event="lost before the routes settled", published=9.2, **LOST),
    ]
    others = [
        pair(event="lost earlier", published=7.0, **LOST),
        pair(event="crossed before the break", published=7.95, delivered=7.96),
        pair(event="subscriber was down", node_down=True, **LOST),
        pair(event="published as the link opens", published=REPAIR.restored),
        pair(event="lost later", published=10.0, **LOST),
    ]
    history = make_history(tmp_path, tree_links=TREE, outcomes=[*others, *reversed(affected)])
    [pairs] = affected_pairs(history, [REPAIR])
    assert [one["event"] for one in pairs] == [one["event"] for one in affected]


def test_a_repair_affects_the_routes_over_its_old_link_in_both_directions(tmp_path):
    outcomes = [pair(source, node) for source in range(7) for node in range(7)]  # Host 6 is in no tree.
    downward = [(source, node) for source in (0, 1, 2, 3) for node in (4, 5)]
    upward = [(source, node) for source in (4, 5) for node in (0, 1, 2, 3)]
    assert affected_hosts(tmp_path, REPAIR, outcomes) == downward + upward


def test_the_sides_of_a_link_are_those_from_before_its_first_end_closed_it(tmp_path):
    tree = rows("link i j up down", (OLD_LINK, 2, 4, 1.0, 8.1), ("1-2.1", 1, 2, 1.0, 8.1), ("2-3.1", 2, 3, 8.3, END))
    repair = REPAIR._replace(lost=None)
    assert affected_hosts(tmp_path, repair, [pair(1), pair(3)], tree_links=tree) == [(1, 4)]


def test_a_roaming_client_is_on_the_side_of_its_broker_at_the_time_of_the_break(tmp_path):
    attachments = rows("t node broker", (0.2, 6, 1), (0.4, 6, 0), (0.6, 6, 5), (20.0, 6, 0))
    outcomes = [pair(0, 6), pair(4, 6)]
    assert affected_hosts(tmp_path, REPAIR, outcomes, roam=[6], device_attached=attachments) == [(0, 6)]


def test_a_search_without_a_lost_link_affects_nothing(tmp_path):
    search = REPAIR._replace(old_peer=None, lost=None, link_ids=(None, None))
    assert affected_hosts(tmp_path, search, [pair(0, 4), pair(4, 0)]) == []


def test_a_handoff_affects_the_events_from_and_to_its_client(tmp_path):
    outcomes = [pair(0, 5), pair(5, 6), pair(0, 4), pair(5, 5)]
    assert affected_hosts(tmp_path, HANDOFF, outcomes) == [(0, 5), (5, 6)]


@pytest.mark.parametrize("replacement", [REPAIR, HANDOFF], ids=["repair", "handoff"])
@pytest.mark.parametrize(
    ("restored", "detail", "counts"),
    [
        (9.0, "no path before the deadline", False),
        (9.0 + DEADLINE, "no path before the deadline", True),
        (9.0, NO_PATH_IN_LIFETIME, True),
    ],
    ids=["the other host is cut off", "the outage outlasts the deadline", "the event may expire during the outage"],
)
def test_a_partition_counts_only_if_the_outage_can_explain_it(tmp_path, replacement, restored, detail, counts):
    outcomes = [pair(5, 0, delivered=None, reason="partitioned", detail=detail)]
    assert affected_hosts(tmp_path, replacement._replace(restored=restored), outcomes) == [(5, 0)] * counts
