"""The cursors with which a durable subscriber continues after a reconnection or a restart."""

from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.inbox import Inbox
from roamcast.node.client.received import Received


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
