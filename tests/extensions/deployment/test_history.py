"""Pairs of records, and unions of intervals."""

from roamcast.extensions.deployment.history import History, by_node, union
from tests.support.inputs.field_logs import record


def test_each_opening_gets_the_next_closing_with_its_key():
    history = History(0, 0.0, 0.0)
    changes = [("down", 1), ("up", 1), ("up", 2), ("up", 1), ("down", 1), ("up", 1), ("down", 2)]
    for t, (change, peer) in enumerate(changes):
        history.add(record(t, 0, f"contact_{change}", peer=peer))
    for t in (9, 8):
        history.add(record(t, 0, "traffic"))
    pairs = [(up["t"], down and down["t"]) for up, down in history.pairs("contact_up", "contact_down", "peer")]
    assert (pairs, history.end) == ([(1, 4), (2, 6), (5, None)], 9)


def test_incarnations_are_in_order_of_time():
    late, other, early = History(1, 9, 10), History(0, 5, 6), History(1, 2, 30)
    assert by_node([late, other, early]) == {0: [other], 1: [early, late]}


def test_a_union_joins_what_touches_and_leaves_out_what_is_empty():
    assert union([(7, 8), (1, 5), (2, 3), (5, 6), (9, 9), (11, 10)]) == [(1, 6), (7, 8)]
