"""The capacity and the credit of an inbox, and the cursors with which a durable subscriber continues."""

import itertools

import pytest

from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.inbox import MAX_QUEUED_EVENTS, Inbox
from roamcast.node.client.received import Received
from roamcast.node.layers.durable.program import UPDATE_COST, WINDOW, Gap


def inbox_with(checkpoint: Checkpoint, *events: str) -> Inbox:
    """Return an inbox that has received these events. Each id also serves as its cursor."""
    inbox = Inbox(checkpoint, None)
    for event in events:
        inbox.put_update(Received(event, {}, b"", 1, 0.0), int(event.partition(".")[0]), event)
    return inbox


def test_a_reconnection_continues_after_the_unconfirmed_and_the_queued_events():
    checkpoint = Checkpoint()
    for publisher in (1, 2, 3):
        checkpoint.confirm(publisher, f"{publisher}.1.1")
    inbox = inbox_with(checkpoint, "1.1.2", "2.1.2", "2.1.3")
    assert [inbox.take().id for _ in range(2)] == ["1.1.2", "2.1.2"]
    assert sorted(inbox.resume()) == ["1.1.2", "2.1.3", "3.1.1"]
    assert inbox.take().id == "2.1.3"


def test_the_next_client_continues_after_the_confirmed_events_only():
    checkpoint = Checkpoint()
    inbox = inbox_with(checkpoint, "1.1.1", "1.1.2", "1.1.3")
    first, _ = inbox.take(), inbox.take()
    inbox.confirm(first)
    inbox.close()
    assert inbox_with(checkpoint).resume() == ["1.1.1"]


def event(size=0, **fields):
    return Received("1.1.1", {}, bytes(size), 1, 0.0, **fields)


def fill(inbox, event):
    """Put an event until the inbox refuses it, and return how often the inbox has accepted it."""
    for count in itertools.count():
        if not inbox.put(event):
            return count


@pytest.mark.parametrize("is_durable", [False, True])
@pytest.mark.parametrize(("size", "capacity"), [(0, MAX_QUEUED_EVENTS), (1 << 18, 256)], ids=["events", "64 MB"])
def test_an_emptied_inbox_accepts_as_much_as_a_new_one(size, capacity, is_durable):
    inbox = Inbox(Checkpoint() if is_durable else None, None)
    for _ in range(3):
        assert fill(inbox, event(size)) == capacity
        inbox.put_update(event(size), 1, "cursor")  # limited by the credit instead
        assert len(list(iter(inbox.take, None))) == capacity + 1
        inbox.confirm()


def test_each_event_that_is_taken_from_a_full_inbox_makes_room_for_one():
    inbox = Inbox(None, None)
    large = event(1 << 18)
    for _ in range(3 * fill(inbox, large)):
        inbox.take()
        assert fill(inbox, large) == 1


def test_retained_values_have_their_larger_limit_each_time(monkeypatch):
    monkeypatch.setattr("roamcast.node.client.inbox.MAX_QUEUED_EVENTS", 2)
    monkeypatch.setattr("roamcast.node.client.inbox.MAX_QUEUED_VALUES", 5)
    inbox = Inbox(None, None)
    for _ in range(3):
        assert (fill(inbox, event()), fill(inbox, event(retain="key"))) == (2, 3)
        assert len(list(iter(inbox.take, None))) == 5


def test_each_connection_gets_a_whole_window_and_then_the_credit_for_its_own_updates():
    inbox = Inbox(Checkpoint(), None)
    half_window = event(WINDOW // 2 - UPDATE_COST)
    for _ in range(2):
        inbox.resume()
        assert inbox.window.take_grant() == WINDOW
        inbox.take()  # of the previous connection
        assert inbox.window.take_grant() == 0
        for _ in range(6):
            inbox.put_update(half_window, 1, "cursor")
            inbox.take()
            assert inbox.window.take_grant() == WINDOW // 2
        inbox.put_update(half_window, 1, "cursor")


def test_each_confirmation_covers_its_event_and_the_cursors_that_follow_it():
    checkpoint = Checkpoint()
    inbox = Inbox(checkpoint, None)
    for batch in "ab":
        for content, cursor in ((event(), "1"), (None, "2"), (event(), "3")):
            inbox.put_update(content, 1, batch + cursor)
        first, second = inbox.take(), inbox.take()
        inbox.confirm(first)
        assert checkpoint.cursors == {1: batch + "2"}
        inbox.confirm(first)
        assert checkpoint.cursors == {1: batch + "2"}
        inbox.confirm(second)
        assert checkpoint.cursors == {1: batch + "3"}


@pytest.mark.parametrize(("confirm_gaps", "cursors"), [(True, {1: "gap"}), (False, {1: "skipped"})])
def test_a_gap_waits_for_a_program_that_confirms_by_itself_but_a_bare_cursor_does_not(confirm_gaps, cursors):
    checkpoint = Checkpoint()
    inbox = Inbox(checkpoint, print)
    inbox.put_update(None, 1, "skipped")
    inbox.put_update(Gap(1, None, "1.1.5", "expired"), 1, "gap")
    assert (inbox.take(confirm_gaps), checkpoint.cursors) == (None, cursors)
