"""Which links, repairs and elections count. The window is from 10 to 20 s."""

from roamcast.analysis.network import tree
from tests.analysis.support.memory_tables import frame

WINDOW = (10.0, 20.0)
TABLES = {
    "link_gained": frame("t line link", (10.5, 0, "a"), (9.5, 0, "a"), (10, 1, "b"), (11, 1, "b"), (20, 2, "c")),
    "link_lost": frame(
        "t line link reason",
        (13, 3, "a", "closed"),
        (12, 3, "a", "silent"),
        (14, 4, "b", "exchanged"),
        (15, 5, "d", "suspended"),
        (19, 6, "e", "silent"),
        (21, 6, "e", "closed"),
        (25, 7, "c", "silent"),
    ),
    "repair_started": frame("t cause", *[(t, "repair") for t in (9, 10, 12, 15, 19, 19.5)], (13, "merge")),
    "repair_ended": frame(
        "t seconds cause outcome",
        (11.0, 2.0, "repair", "elected"),
        (10.6, 0.6, "repair", "joined"),
        (13.0, 1.0, "repair", "joined"),
        (13.25, 0.25, "merge", "joined"),
        (18.0, 3.0, "repair", "elected"),
        (24.0, 5.0, "repair", "joined"),
    ),
}


def test_a_link_changes_once_with_its_first_end_and_a_planned_closing_is_no_break():
    changes = tree.link_changes(TABLES, WINDOW)
    assert changes == (1, {"silent": 2, "exchanged": 1, "suspended": 1}, 1)
    assert changes.broken == 2


def test_a_repair_counts_by_its_start_and_also_if_it_never_ends():
    repairs = tree.repairs(TABLES, WINDOW)
    assert repairs.fillna(0)[["cause", "outcome", "count", "median", "max"]].to_numpy().tolist() == [
        ["merge", "joined", 1, 0.25, 0.25],
        ["repair", "joined", 3, 1.0, 5.0],
        ["repair", "elected", 1, 3.0, 3.0],
        ["repair", "open", 1, 0, 0],
    ]
    assert [len(tree.joins(TABLES, cause, WINDOW)) for cause in ("repair", "merge")] == [3, 1]


def test_only_a_repair_that_joined_a_tree_has_a_seeking_time():
    assert tree.seeking_times(TABLES, WINDOW)[[0, 50, 100]].tolist() == [0.6, 1.0, 5.0]


def test_an_exchange_counts_once_at_its_initiator_if_it_began_in_the_window_and_all_hosts_queues_count():
    ended = frame(
        "t seconds initiator outcome queued queued_seconds",
        (11.0, 2.0, True, "done", 100, 100.0),
        (21.0, 2.0, True, "done", 1, 0.5),
        (21.0, 1.5, False, "done", 2, 0.25),
        (13.0, 1.0, True, "busy", 0, 0.0),
        (14.0, 1.0, True, "no_path", 0, 0.0),
        (19.0, 4.0, True, "timeout", 4, 1.0),
    )
    tables = {"exchange_started": frame("t", *[(t,) for t in (9, 12, 13, 15, 16, 17, 19)]), "exchange_ended": ended}
    assert tree.exchange_facts(tables, (10.0, 20.0), enabled=False) == (1, 2, 1, 2, 7, 1.75, 2)
    assert [tree.exchange_facts(tables, (30.0, 40.0), enabled) for enabled in (False, True)] == [None, (0,) * 7]
