"""Which copies and marks a gateway publishes, so that its log continues the journal. No I/O; times are in s."""

import math

from roamcast.extensions.deployment.mqtt.gateways.journal import Entry, Stored
from roamcast.extensions.deployment.mqtt.gateways.numbering import NO_NUMBER, Number, Run
from roamcast.extensions.deployment.mqtt.message import Message

MARK_INTERVAL = 5.0  # between two marks of one run


class Runs:
    """Turns the journal and new messages into the runs of one gateway's log. Methods return messages for the mesh.

    That log already has the terms after `since` that `node` has numbered. The programs in this part of the mesh
    have had the messages up to `heard`, so only bridges get their copies.
    """

    def __init__(self, server: int, node: int, since: int, heard: Number) -> None:
        self._server = server
        self._node = node
        self._since = since
        self._heard = heard
        self._last = NO_NUMBER  # up to which the log has the messages, or has said that it lacks them
        self._run: Run | None = None
        self._is_marked = True
        self._marked_at = -math.inf

    def replay(self, stored: Stored, with_values: bool) -> list[Message]:
        """Continue the log up to the journal's head. An active gateway has the retained values from its snapshot."""
        needless = min(stored.head.confirmed, self._heard)
        messages = []
        for entry in stored.entries:
            if entry.last > needless:
                messages += self.copy(entry, with_values)
        head = stored.head
        if self._is_own(head.writer, head.last):
            return messages + self._vouch_for(head.last) + self._mark()
        return messages + self._skip_to(head.last) + self._mark()

    def copy(self, entry: Entry, with_values: bool) -> list[Message]:
        """Continue the log with an entry."""
        if entry.last <= self._last:
            return []
        if self._is_own(entry.writer, entry.last):
            return self._vouch_for(entry.last)
        messages = self._skip_to(entry.after)
        term, first = entry.first
        if self._run is not None and self._run.term == term:
            first = self._run.first
        else:
            messages += self._mark()
        for sequence, message in enumerate(entry.messages, entry.first.sequence):
            run = Run(self._server, term, first, sequence)
            self.add(run)
            is_heard = run.end <= self._heard
            if not message.retain or (with_values and not is_heard):
                messages.append(message._replace(run=run, numbered_at=entry.written_at, is_hidden=is_heard))
        return messages

    def add(self, run: Run) -> None:
        """Note that the log gets the last message of a run."""
        self._run = run
        self._last = run.end
        self._is_marked = False

    def take_mark(self, now: float) -> list[Message]:
        """Return a mark for the latest messages, if one is due."""
        if self._is_marked or now < self._marked_at + MARK_INTERVAL:
            return []
        self._marked_at = now
        return self._mark()

    def _is_own(self, writer: int | None, number: Number) -> bool:
        return writer == self._node and number.term > self._since

    def _vouch_for(self, last: Number) -> list[Message]:
        """Note that this gateway has numbered a term up to `last`."""
        messages = self._mark() if self._run is not None and self._run.term != last.term else []
        self.add(Run(self._server, last.term, 1, last.sequence))
        return messages

    def _skip_to(self, last: Number) -> list[Message]:
        if last <= self._last:
            return []
        messages = [*self._mark(), _mark_of(Run(self._server, last.term, last.sequence + 1, last.sequence))]
        self._run = None
        self._last = last
        return messages

    def _mark(self) -> list[Message]:
        if self._is_marked or self._run is None:
            return []
        self._is_marked = True
        return [_mark_of(self._run)]


def _mark_of(run: Run) -> Message:
    return Message("", b"", retain=False, run=run)
