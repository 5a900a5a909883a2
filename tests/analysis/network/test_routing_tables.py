"""Recorded and correct tables on a chain of three brokers, as its clients and links change."""

from roamcast.analysis.disruptions.routes import EVERYTHING, filter_sets
from roamcast.analysis.network.routing import RoutingTables
from tests.analysis.support.memory_tables import frame


def test_the_correct_entries_follow_each_change_of_a_client_or_a_link():
    tables = RoutingTables({"x": 1, "y": 2, "z": 4})
    tables.toggle_link("A", 0, 1)
    tables.edit_client(0, "app", ["x"], [])
    for _ in range(2):
        assert tables.correct_entries(1) == {(0, "A"): 0, (1, "A"): 1}
        tables.toggle_link("B", 1, 2)
        assert tables.correct_entries(1) == {(0, "A"): 0, (1, "A"): 1, (1, "B"): 0, (2, "B"): 1}
        tables.edit_client(2, "app", ["y"], [])
        tables.edit_client(2, "other", ["z"], [])
        assert tables.correct_entries(0) == {(0, "A"): 6, (1, "A"): 1, (1, "B"): 6, (2, "B"): 1}
        tables.forget(2)
        assert tables.correct_entries(2) == {(0, "A"): 0, (1, "A"): 1, (1, "B"): 0, (2, "B"): 1}
        tables.edit_client(2, "other", ["y"], [])  # Its former filter is gone.
        assert tables.correct_entries(2)[0, "A"] == 2
        tables.forget(2)
        tables.correct_entries(1)
        tables.toggle_link("B", 2, 1)


def test_on_a_cycle_a_filter_lies_behind_every_link():
    tables = RoutingTables({"x": 1})
    for link in (("A", 0, 1), ("B", 1, 2), ("C", 0, 2)):
        tables.toggle_link(*link)
    tables.edit_client(1, "app", ["x"], [])
    assert list(tables.correct_entries(0).values()) == [1] * 6


def test_a_removed_entry_leaves_what_other_entries_route():
    tables = RoutingTables({"x": 1, "xy": 3})
    tables.edit((0, "A"), ["x", "xy"], ["x"])
    assert tables.routed[0, "A"] == 3
    tables.edit((0, "A"), [], ["xy"])
    assert tables.routed[0, "A"] == 1


def test_without_covering_each_filter_has_its_own_bit_and_the_wildcard_has_all():
    changed = frame("added filters", (["x", "y"], None), (["all", "x"], [{"hash": "all", "constraints": []}]))
    sets = filter_sets(changed)
    assert sets["all"] == EVERYTHING
    assert sets["x"] != sets["y"]
    assert sets["x"].bit_count() == sets["y"].bit_count() == 1
