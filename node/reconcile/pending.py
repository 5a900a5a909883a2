"""Deferred unsubscriptions: the `pending` table.

Source: cugola-frey-murphy-picco-dynamic-topology, section IV-A.1 and figure 7. The entries of a lost link leave the
routing table immediately, so they are never announced on a new link. Only their unsubscriptions wait.
"""

from collections.abc import Iterator
from typing import NamedTuple

from roamcast.node.environment import Timer
from roamcast.node.reconcile import MAX_RECONFIGURATIONS, Context, Routing
from roamcast.node.types import LinkId


class _Entry(NamedTuple):
    lost_at: float  # s
    timer: Timer


class Pending:
    """The lost links whose unsubscriptions are deferred. On overflow, the oldest is processed early."""

    def __init__(self, ctx: Context[Routing]) -> None:
        self._env = ctx.endpoint.env
        self._routing = ctx.routing
        self._entries: dict[LinkId, _Entry] = {}

    def __iter__(self) -> Iterator[LinkId]:
        return iter(self._entries)

    def __len__(self) -> int:
        return len(self._entries)

    def defer(self, lost: LinkId, delay: float, even_at_leaf: bool = False) -> None:
        """manageBrokenLink(n, rId): remove the link, and unsubscribe its filters after `delay` seconds."""
        is_leaf = all(link == lost for link in self._routing.links)  # no neighbor is left to send UNSUB to
        self._routing.remove_link(lost, keep=even_at_leaf or not is_leaf)
        count = len(self._routing.deferred_filters(lost))
        if not count or lost in self._entries:
            return
        if len(self._entries) >= MAX_RECONFIGURATIONS:
            oldest = next(iter(self._entries))
            self.process(oldest, "timer")
        self._env.record("unsubscriptions_deferred", reconfiguration_id=str(lost), filters=count)
        self._entries[lost] = _Entry(self._env.now(), self._start_timer(lost, delay))  # [1]

    def restart(self, lost: LinkId, delay: float) -> None:
        """Reschedule the unsubscriptions for `delay` seconds after the loss."""
        entry = self._entries.get(lost)
        if entry is None:
            return
        entry.timer.cancel()
        remaining = max(entry.lost_at + delay - self._env.now(), 0.0)
        self._entries[lost] = _Entry(entry.lost_at, self._start_timer(lost, remaining))

    def process(self, lost: LinkId, cause: str) -> None:
        """unsubTimerExpires(n, rId): run processUnsubFrom(n, p) for every <n, p> in pending[rId]."""
        if self.remove(lost, cause):
            self._routing.withdraw_deferred(lost)  # [3]

    def remove(self, lost: LinkId, cause: str) -> bool:
        """Stop the link's timer, and return whether it was pending. The caller must withdraw its filters."""
        entry = self._entries.pop(lost, None)
        if entry is None:
            return False
        entry.timer.cancel()
        self._env.record("unsubscriptions_processed", reconfiguration_id=str(lost), cause=cause)
        return True

    def _start_timer(self, lost: LinkId, delay: float) -> Timer:
        return self._env.call_later(delay, lambda: self.process(lost, "timer"))
