"""A durable subscriber's progress, from which it continues after a restart (docs/concepts/guarantees.md)."""

import math
import os
from collections import deque
from collections.abc import Collection

from roamcast.node.layers.durable.program import MAX_CLAIMS, Claim

MAX_CURSORS = 1024  # Publishers that a checkpoint remembers, as many as a node does for one subscriber.


class Checkpoint:
    """A checkpoint in memory. Only the node interprets the values.

    Attributes:
        name: Identifies the subscriber in the records of all its nodes.
        subscriptions: The start of each subscription, by its filter's normal form.
        claims: The filters and claims of the latest subscriptions that have ended, the most recent last.
        cursors: The confirmed cursors by publisher, the most recent last.
        notes: The program's own state, by name.
    """

    def __init__(self) -> None:
        self.name = os.urandom(4).hex()
        self.subscriptions: dict[str, float] = {}
        self.claims: deque[tuple[str, Claim]] = deque(maxlen=MAX_CLAIMS)
        self.notes: dict[str, str] = {}
        self.cursors: dict[int, str] = {}
        self._changes = 0  # of the cursors, in this run of the program

    def subscribed(self, filter: str, start: float) -> None:
        """Note that the node has accepted a subscription."""
        self.subscriptions[filter] = start

    def unsubscribed(self, filter: str) -> None:
        """Forget a subscription, so that a later one does not reach back."""
        self.subscriptions.pop(filter, None)

    def claimed(self, filter: str, claim: Claim) -> None:
        """Note that an ended subscription is still owed its events."""
        self.claims.append((filter, claim))

    def note(self, name: str, text: str, is_synced: bool = False) -> None:
        """Keep a text, which a power cut takes only along with the cursors that are confirmed after it."""
        self.notes[name] = text

    def replace_subscriptions(self, filters: Collection[str]) -> list[str]:
        """Before connecting, end and return all subscriptions but those with these normal forms.

        The others take over their backlog, so that a changed filter loses no event that matches both forms.
        """
        ended = {filter: start for filter, start in self.subscriptions.items() if filter not in filters}
        if not ended:
            return []
        for filter in filters:
            self.subscribed(filter, min(self.subscriptions.get(filter, math.inf), *ended.values()))
        for filter in ended:
            self.unsubscribed(filter)
        return list(ended)

    def confirm(self, publisher: int, cursor: str) -> None:
        """Note that the program has handled everything up to a cursor.

        The first, second, fourth, eighth ... change is synced. A power cut thus takes at most half of the progress of a
        run, however short that is, and a long run hardly wears the card.
        """
        has_changed = self.cursors.pop(publisher, None) != cursor
        self.cursors[publisher] = cursor
        if len(self.cursors) > MAX_CURSORS:
            self._forget(next(iter(self.cursors)))
        if has_changed:
            self._changes += 1
            if self._changes.bit_count() == 1:
                self._sync()

    def _sync(self) -> None:
        """Make the changes so far outlast a power cut."""

    def _forget(self, publisher: int) -> None:
        del self.cursors[publisher]

    def close(self) -> None:
        """Release the checkpoint's file, if it has one."""
