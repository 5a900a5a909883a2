"""A link table's rows under shifts, cuts, new numbers and overrides."""

from math import inf, nan

from roamcast.mobility import LinkTable

ROWS = [(9, 0, 1, 0.0, nan), (2, 2, 0, 0.25, nan), (2, 0, 1, 0.1, nan), (2, 0, 1, 0.75, nan), (5, 0, 1, 0.5, nan)]
TABLE = LinkTable(ROWS, complete=True, lines={"a": 2})


def ratios(table):
    return table.rows[["time", "sender", "receiver", "ratio"]].tolist()


def test_rows_are_sorted_and_the_last_for_one_link_and_time_counts():
    assert ratios(TABLE) == [(2, 0, 1, 0.75), (2, 2, 0, 0.25), (5, 0, 1, 0.5), (9, 0, 1, 0)]
    assert TABLE.contacts().tolist() == [(0, 1, 2, 9), (0, 2, 2, inf)]
    assert TABLE.summary() == "2 directed links with delivery ratio 0 to 0.75 in 4 rows from 2 to 9 s"


def test_a_window_begins_with_the_rows_that_hold_and_includes_its_end():
    assert ratios(TABLE.window(6, 3)) == [(0, 0, 1, 0.5), (0, 2, 0, 0.25), (3, 0, 1, 0)]
    assert ratios(TABLE.window(1, 3)) == [(1, 0, 1, 0.75), (1, 2, 0, 0.25)]
    assert TABLE.window(1, 3).complete


def test_new_numbers_drop_the_links_of_other_hosts_and_keep_the_rest():
    assert ratios(TABLE.renumbered({0: 4, 2: 3})) == [(2, 3, 4, 0.25)]
    assert ratios(TABLE.renumbered({1: 0, 2: 1})) == []
    for copy in (TABLE.renumbered({0: 0, 1: 1}), TABLE.counted_from(2)):
        assert (copy.complete, copy.lines) == (True, {"a": 2})


def test_an_override_takes_one_direction_over_from_its_first_row():
    merged = TABLE.overridden_by(LinkTable([(4, 0, 1, 0.9, nan), (7, 0, 1, 0.8, nan), (0, 0, 2, 1.0, nan)]))
    assert ratios(merged) == [(0, 0, 2, 1), (2, 0, 1, 0.75), (2, 2, 0, 0.25), (4, 0, 1, 0.9), (7, 0, 1, 0.8)]
    assert merged.complete
