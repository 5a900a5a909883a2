"""The colors of events at one broker of the cycle, and the gray events that wait for their order.

jaeger-self-managing-thesis, section 4.4.2: rules 1, 6 and 7, algorithms 7 and 8.

An event takes the color of the first broker of the cycle that it meets. Black ones may cross the old link only, and
gray ones the new link only. The SEPARATORs mark where the black events end in each channel of the cycle. Behind that
place every event is gray and needs no mark, so a broker that has unlocked can forget all about colors while its
neighbor is still locked. Ahead of it, gray events travel only outward, and in a GRAY.

A LATE event has no color and no order: it may cross both links, and the duplicate filter stops the second copy.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from roamcast.node import wire
from roamcast.node.exchange import Context
from roamcast.node.types import LinkId
from roamcast.node.wire.events import AnyEvent, size_of


class Place(NamedTuple):
    """The links of the cycle at one broker."""

    new: LinkId
    inward: LinkId  # towards the old link; at an old end, that link
    outward: LinkId  # towards the new link; at a new end, that link
    is_old_end: bool
    is_new_end: bool


class Colors:
    def __init__(self, ctx: Context, place: Place) -> None:
        self._env, self._config = ctx.endpoint.env, ctx.endpoint.config
        self._channels, self._routing = ctx.channels, ctx.routing
        self._place = place
        self.gray = False  # this side's SEPARATOR has passed on its way to the old link
        self.returned = False  # it has come back from there, behind this side's last black event
        self.crossed = False  # the other side's SEPARATOR has come, behind that side's last black event
        self._event_is_gray = False  # of the event that is being routed
        self._given_up = False
        self._queue: list[tuple[float, AnyEvent]] = []  # Q_not, with the times of arrival
        self._bytes = 0
        self.queued, self.queued_seconds = 0, 0.0
        self._paint(False)

    @property
    def cleared(self) -> bool:
        """Whether no black event will come here any more."""
        return self.returned and self.crossed

    def turn_gray(self) -> None:
        self.gray = True
        self._paint(True)

    def _paint(self, gray: bool) -> None:
        """Rule 1: route events in this color from now on."""
        place = self._place
        self._event_is_gray = gray
        if gray:
            self._routing.blocked_link = place.inward if place.is_old_end else None
        else:
            self._routing.blocked_link = place.new if place.is_new_end else None

    def received(self, link: LinkId, event: AnyEvent, marked: bool) -> None:
        """An event came over a link of the cycle; `marked`: in a GRAY."""
        place = self._place
        if link != place.new:
            self._route(link, event, marked or (self.gray if link == place.outward else self.cleared))
        elif not self._must_wait():
            self._route(link, event, True)
        else:
            self._queue.append((self._env.now(), event))
            self._bytes += size_of(event)
            if self._bytes > self._config.channel_queue:
                self.give_up("queue_full")

    def _route(self, link: LinkId, event: AnyEvent, gray: bool) -> None:
        self._paint(gray)
        if link in self._routing.links:
            self._routing.link_handlers[type(event)](link, event)
        else:  # the new link was lost while the event waited
            self._routing.publish(event)
        self._paint(self.gray)

    def send(self, links: Sequence[LinkId], event: AnyEvent) -> None:
        """Send the event that is being routed, marked where its color is not evident."""
        outward = self._place.outward
        if self._event_is_gray and not self.cleared and outward != self._place.new and outward in links:
            self._channels.send([outward], wire.Gray(self._place.new.link_token, event))
            links = [link for link in links if link != outward]
        if links:
            self._channels.send(links, event)

    # ---- Q_not, at the ends of the new link ---------------------------------------------------------
    def _must_wait(self) -> bool:
        if self._given_up:
            return False
        if self._config.order == "none":
            # Not in the print. A subscription may have crossed the old link and not reached this broker yet, and its
            # subscriber would lose gray events after it has had black ones. The first SEPARATOR follows it.
            return not self.gray
        if self._config.order == "fifo":
            return not self.crossed  # rule 6
        return not self.cleared  # rule 7

    def release(self) -> None:
        """Route the events that need not wait any longer."""
        if self._must_wait():
            return
        queue, self._queue, self._bytes = self._queue, [], 0
        for arrived, event in queue:
            self.queued += 1
            self.queued_seconds += self._env.now() - arrived
            self._route(self._place.new, event, True)

    def give_up(self, reason: str) -> None:
        """Rather out of order than lost."""
        if self._config.order != "none" and not self._given_up:
            self._env.record("order_given_up", new=str(self._place.new), reason=reason, events=len(self._queue))
        self._given_up = True
        self.release()
