"""A cursor through several incarnations of its publisher."""

import pytest

from roamcast.node.layers.durable.cursor import MAX_EPOCHS, Cursor, LogPosition


def test_only_the_latest_incarnations_are_remembered_whatever_their_numbers():
    cursor = Cursor(7)
    epochs = list(range(100, 100 - 2 * MAX_EPOCHS, -1))
    for epoch in epochs:
        cursor.advance(LogPosition(epoch, 3))
    cursor = Cursor.decode(cursor.encode())
    assert [epoch for epoch in epochs if cursor.is_handled(LogPosition(epoch, 3))] == epochs[-MAX_EPOCHS:]


def test_an_event_from_the_gap_at_the_end_of_a_past_incarnation_is_late():
    cursor = Cursor(7)
    cursor.advance(LogPosition(5, 3))
    cursor.skip(LogPosition(4, 0))
    assert not cursor.is_handled(LogPosition(5, 4))
    assert [cursor.is_overtaken(LogPosition(epoch, 4)) for epoch in (5, 4, 6)] == [True, False, False]


def test_a_rewind_forgets_each_run_beyond_the_end_of_the_log():
    cursor = Cursor(7)
    cursor.advance(LogPosition(5, 3))
    for first, last in [(6, 9), (12, 14)]:
        cursor.mark(5, first, last)
    cursor.rewind(LogPosition(5, 7))
    assert (cursor.position, cursor.handled_ahead()) == ((5, 3), [(5, 6, 7)])


@pytest.mark.parametrize("text", ["[7.0, null, [], []]", "[7, [0, 1], [], []]", "[7, null, [], [[1, [[1]]]]]", "7"])
def test_other_text_is_no_cursor(text):
    with pytest.raises(ValueError, match="number|unpack"):
        Cursor.decode(text)


def test_a_stored_cursor_keeps_the_runs_beyond_its_position_and_joins_them_when_the_holes_close():
    cursor = Cursor(7)
    cursor.advance(LogPosition(5, 3))
    for run in [(5, 9, 9), (5, 6, 6), (5, 7, 7), (2, 4, 8)]:
        cursor.mark(*run)
    cursor.epochs_ahead.append(2)
    cursor = Cursor.decode(cursor.encode())
    assert (cursor.publisher, cursor.handled_ahead()) == (7, [(5, 6, 7), (5, 9, 9), (2, 4, 8)])
    assert [cursor.highest(epoch) for epoch in (5, 2, 9)] == [9, 8, -1]
    cursor.advance(LogPosition(5, 5))
    assert (cursor.position, cursor.has_hole()) == ((5, 7), True)
    cursor.advance(LogPosition(2, 3))
    assert (cursor.position, cursor.has_hole(), cursor.is_handled(LogPosition(5, 99))) == ((2, 8), False, True)
