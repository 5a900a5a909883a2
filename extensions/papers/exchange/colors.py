"""Event colors at one broker of the cycle, and the queue Q_not that keeps events in order.

Source: jaeger-self-managing-thesis, section 4.4.2: rules 1, 6 and 7, algorithms 7 and 8.

An event takes the color of the first broker of the cycle that it reaches. Black events may cross only the old link,
and gray events only the new link. In each channel, the SEPARATORs mark the end of the black events. Later events need
no mark, so a broker can unlock before its neighbor does. Earlier gray events travel only outward, wrapped in GRAY.

A LATE event has no color and no order: it may cross both links, and the duplicate filter stops the second copy.
"""

from collections.abc import Sequence
from typing import NamedTuple

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange import Context
from roamcast.node.types import LinkId
from roamcast.node.wire.events import AnyEvent, size_of


class CycleLinks(NamedTuple):
    """The links of the cycle at one broker."""

    new: LinkId
    inward: LinkId  # towards the old link; at an old end, that link
    outward: LinkId  # towards the new link; at a new end, that link
    is_old_end: bool
    is_new_end: bool


class Colors:
    def __init__(self, ctx: Context, links: CycleLinks) -> None:
        self._env = ctx.endpoint.env
        self._ctx = ctx
        self._routing = ctx.routing
        self._links = links
        self.gray = False  # this side's SEPARATOR has passed on its way to the old link
        self.own_side_drained = False  # that SEPARATOR has returned, behind this side's last black event
        self.other_side_drained = False  # the other side's SEPARATOR has arrived
        self._order_abandoned = False
        self._queue: list[tuple[float, AnyEvent]] = []  # Q_not, with arrival times
        self._queue_bytes = 0
        self.queued, self.queued_seconds = 0, 0.0  # totals for the record
        self._set_event_color(gray=False)

    @property
    def drained(self) -> bool:
        """Whether the last black event has passed this broker."""
        return self.own_side_drained and self.other_side_drained

    def turn_gray(self) -> None:
        self.gray = True
        self._set_event_color(gray=True)

    def _set_event_color(self, gray: bool) -> None:
        """Rule 1: block the link that events of this color may not cross."""
        self._event_is_gray = gray
        if gray:
            self._routing.blocked_link = self._links.inward if self._links.is_old_end else None
        else:
            self._routing.blocked_link = self._links.new if self._links.is_new_end else None

    def received(self, link: LinkId, event: AnyEvent, marked: bool) -> None:
        """Route or queue an event from a link of the cycle. `marked` means that it was wrapped in GRAY."""
        if link != self._links.new:
            self._route(link, event, marked or (self.gray if link == self._links.outward else self.drained))
        elif not self._must_queue():
            self._route(link, event, gray=True)
        else:
            self._queue.append((self._env.now(), event))
            self._queue_bytes += size_of(event)
            if self._queue_bytes > self._ctx.endpoint.config.channel_queue:
                self.abandon_order("queue_full")

    def _route(self, link: LinkId, event: AnyEvent, gray: bool) -> None:
        self._set_event_color(gray)
        if link in self._routing.links:
            self._routing.link_handlers[type(event)](link, event)
        else:  # the new link was lost while the event waited
            self._routing.publish(event)
        self._set_event_color(self.gray)

    def send(self, links: Sequence[LinkId], event: AnyEvent) -> None:
        """Send the event being routed, wrapped in GRAY where the receiver cannot infer its color."""
        outward = self._links.outward
        if self._event_is_gray and not self.drained and outward != self._links.new and outward in links:
            self._ctx.channels.send([outward], wire.Gray(self._links.new.link_token, event))
            links = [link for link in links if link != outward]
        if links:
            self._ctx.channels.send(links, event)

    def _must_queue(self) -> bool:
        if self._order_abandoned:
            return False
        if self._ctx.order == "none":
            # Not in the thesis. A subscription may have crossed the old link and not reached this broker yet. Its
            # subscriber would receive black events and then lose gray ones. The first SEPARATOR follows it.
            return not self.gray
        if self._ctx.order == "fifo":
            return not self.other_side_drained  # rule 6
        return not self.drained  # rule 7

    def release(self) -> None:
        """Route the queued events if the configured order allows it."""
        if self._must_queue():
            return
        queue = self._queue
        self._queue = []
        self._queue_bytes = 0
        for arrived_at, event in queue:
            self.queued += 1
            self.queued_seconds += self._env.now() - arrived_at
            self._route(self._links.new, event, gray=True)

    def abandon_order(self, reason: str) -> None:
        """Route the queued events now and queue no more, since reordering is better than loss."""
        if self._ctx.order != "none" and not self._order_abandoned:
            self._env.record(
                "ordering_abandoned", new_link=str(self._links.new), reason=reason, events=len(self._queue)
            )
        self._order_abandoned = True
        self.release()
