"""Reconfiguration path: one message walks the path and moves the entries of the lost link onto it.

cugola-frey-murphy-picco-dynamic-topology, section IV-C and figure 11; numbers in brackets are the figure's.
The tree names the path RP = head + tail: the initiator (near old end), ..., near new end | far new end, ...,
far old end. REC(rId, Padd, Pdel) goes along it. On the head each dispatcher [1] enters Padd as wanted by the
next one and takes Pdel, which the previous one withdraws, out. The last of the head [2] tells the new link
its table and [3] sends REC over it. The far new end [4] unsubscribes what it does not want of Padd; [5] REC
goes on along the tail behind the subscriptions; the far old end [6] processes the unsubscriptions of the
lost link and [7] sends FLUSH behind them; when that is back at the far new end, [8] the new link is told
what else is wanted.

In the terms of wanted and told (routing/forwarding.py): the sender of REC *assumes* that its receiver has
told it Padd; the receiver, on REC, counts Padd as told and then corrects the difference as after any change.
An UNSUB that crossed the REC is older than that and is ignored until [1c] RECACK [1d] (the `ignore` table).
So a table is right wherever the walk ends: a receiver that knows nothing of the walk any more corrects
everything.

The paper's protocol does not withstand overlapping reconfigurations, so a path is reserved first (reservation.py).
Refused, it is done by informed link activation: the initiator tells the far old end so (PATH_REFUSED), and the
ACTIVATEs of both tell the new ends. Where a path breaks and REC had begun, its links exchange snapshots of all that was
told.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from roamcast.node import wire
from roamcast.node.environment import Timer
from roamcast.node.filters import Filter
from roamcast.node.interfaces import LinkHandlers, RoutedHandlers
from roamcast.node.reconcile import ANNOUNCED, NEW_ENDS, Context, Path, Replacement, Routing, crossing
from roamcast.node.reconcile.flush import Flush
from roamcast.node.reconcile.new_end import NewEnd
from roamcast.node.reconcile.old_end import OldEnd
from roamcast.node.reconcile.pending import Pending
from roamcast.node.reconcile.reservation import Course, Reservation
from roamcast.node.routing.table import FilterHash
from roamcast.node.types import LinkId
from roamcast.node.util.containers import BoundedDict

MAX_REMOVE = 1024  # hashes in a REC (schema/messages.toml)
MAX_BYTES = 40000  # of its filters, so that REC is one message of a channel
SUBSTITUTED = 64  # replacements that a far old end remembers
WAITS = 4  # times `path_wait` after which a new link is told all; each reservation would let its wait begin anew
UNANSWERED = 20.0  # s until REC counts as known without a RECACK; the digest does not heal its link meanwhile
OUTSTANDING = 64  # RECs without a RECACK; of more, the oldest counts as known at once


class Substitute(NamedTuple):
    """The link that takes the place of a lost one, and the path between that one's ends."""

    new: LinkId
    path: Path


def rec_steps(forwarding: str) -> int:
    """A REC's room for filters: 309 of one constraint. They all enter the table in one input, so with covering, where
    each takes twice as long, it is half that."""
    return wire.MAX_FILTER_STEPS // 2 if forwarding in ("covering", "merging") else wire.MAX_FILTER_STEPS


def _is_large(filters: Sequence[Filter], forwarding: str) -> bool:
    """Whether they are too much for a REC."""
    size = sum(len(wanted.key) for wanted in filters)
    return size > MAX_BYTES or sum(map(wire.filter_steps, filters)) > rec_steps(forwarding)


class ReconfigurationPath:
    def __init__(self, ctx: Context[Routing]) -> None:
        self._endpoint, self._channels, self._source_router, self._routing, _ = ctx
        self._env, self._config = self._endpoint.env, self._endpoint.config
        self._local = self._endpoint.local.node
        self._announced: BoundedDict[LinkId, Replacement] = BoundedDict(ANNOUNCED)  # by the new link
        # at a far old end, by reconfiguration_id: what informed link activation would do; PATH_REFUSED that overtook the tree's notice
        self._substituted: BoundedDict[LinkId, Substitute] = BoundedDict(SUBSTITUTED)
        self._refusals: BoundedDict[LinkId, Path] = BoundedDict(SUBSTITUTED)
        self._unanswered: dict[tuple[LinkId, LinkId], Timer] = {}  # RECs, by link and reconfiguration_id
        self.pending = Pending(ctx)
        self.flush = Flush(ctx, self._flushed)
        self.old_end = OldEnd(ctx)
        self.new_end = NewEnd(ctx, self.flush)
        self.reservation = Reservation(ctx, self.new_end, self._reserved, self._refused, self._broken)
        self.link_handlers: LinkHandlers = {
            **self.flush.link_handlers,
            wire.Flush: self._flush_received,
            **self.reservation.link_handlers,
            wire.Rec: self._rec_received,
            wire.RecAck: self._rec_ack_received,
        }
        self.routed_handlers: RoutedHandlers = {
            **self.new_end.routed_handlers,
            wire.PathRefused: self._refusal_received,
        }

    # ---- the tree's notices ---------------------------------------------------------------------
    def lost(self, link: LinkId) -> None:
        """Also a leaf's entries wait, they are the first Padd; and for REC rather than T_u."""
        self.new_end.forget(link)
        self.pending.defer(link, self._config.path_wait, leaf_too=True)
        self._announced.pop(link, None)
        if link in self.flush:  # this end noticed the loss later than others had repaired it
            self._flushed(link)
        self._substituted.pop(link, None)
        self.reservation.lost(link)

    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Path | None, role: str) -> None:
        """substituteLinkTo(n, RP, rId)"""
        if role in NEW_ENDS:
            self._announced.put(new, Replacement(reconfiguration_id, path))
        elif role == "old_near" and path is not None:
            self._initiate(reconfiguration_id, new, path)
        elif role == "old_near":
            self.pending.restart(reconfiguration_id, self._config.unsubscription_timer)
        elif role == "old_far" and path is not None:
            if self._refusals.pop(reconfiguration_id, None) == path:
                self._fall_back(reconfiguration_id, new, path)
            else:
                self._substituted.put(reconfiguration_id, Substitute(new, path))

    def gained(self, link: LinkId) -> None:
        replacement = self._announced.pop(link, None)
        if replacement is None:
            self._routing.add_link(link)
        elif replacement.path is None:
            self.new_end.wait(link, replacement, self._config.activate_wait)
            self.new_end.activate(link, (), "no_path")
        else:
            self.new_end.wait(link, replacement, self._config.path_wait)
            self._env.call_later(WAITS * self._config.path_wait, lambda: self.new_end.activate(link, (), "timeout"))
            self.reservation.opened(link)
            self.new_end.listen(replacement.reconfiguration_id)

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        self.pending.process(reconfiguration_id, "abandoned")

    # ---- the path is to be had, or not: then by informed link activation ----------------------------
    def _initiate(self, reconfiguration_id: LinkId, new: LinkId, path: Path) -> None:
        filters = self._routing.deferred_filters(reconfiguration_id)
        turn = crossing(path, new)
        if turn is None or path[0] != self._local:
            self._refused(reconfiguration_id, new, path, "unknown")
        elif _is_large(filters, self._config.forwarding):
            self._refused(reconfiguration_id, new, path, "large")
        elif self._routing.reconfiguring:
            self._refused(reconfiguration_id, new, path, "busy")
        else:
            self.reservation.begin(Course(reconfiguration_id, new, path, 0, turn, None))

    def _refused(self, reconfiguration_id: LinkId, new: LinkId, path: Path, reason: str) -> None:
        """At the initiator: go on by informed link activation, and have the far old end do the same."""
        self._env.record("path_refused", rid=str(reconfiguration_id), reason=reason)
        self._source_router.send(path, wire.PathRefused(reconfiguration_id))
        self._fall_back(reconfiguration_id, new, path)

    def _refusal_received(self, route: Path, message: wire.PathRefused) -> None:
        reconfiguration_id = LinkId(*message.reconfiguration_id)
        substitute = self._substituted.get(reconfiguration_id)
        if substitute is None:
            self._refusals.put(reconfiguration_id, route)
        elif route == substitute.path:
            del self._substituted[reconfiguration_id]
            self._fall_back(reconfiguration_id, *substitute)
        else:
            self._endpoint.dropped("bad_path")

    def _fall_back(self, reconfiguration_id: LinkId, new: LinkId, path: Path) -> None:
        self.pending.restart(reconfiguration_id, self._config.unsubscription_timer)
        if new in self.new_end:
            self.new_end.activate(new, (), "refused")
        elif self._local in new[:2]:
            self.new_end.words.to_self(reconfiguration_id)  # for when the link opens
        else:
            self.old_end.inform(reconfiguration_id, new, path)

    def _broken(self, course: Course, links: list[LinkId], reason: str) -> None:
        self.pending.restart(course.reconfiguration_id, self._config.unsubscription_timer)
        if course.begun:
            self.new_end.activate(course.new, (), "broken")
            for link in links:
                self._routing.send_snapshot(link)
        elif course.prev is None:
            self._refused(
                course.reconfiguration_id, course.new, course.path, "timeout" if reason == "timeout" else "broken"
            )

    # ---- REC ----------------------------------------------------------------------------------------
    def _reserved(self, course: Course) -> None:
        """[1a] at the initiator, REC to self: Padd is what the lost link wanted."""
        self._rec_on_head(course, self._routing.deferred_filters(course.reconfiguration_id), ())

    def _rec_received(self, link: LinkId, message: wire.Rec) -> None:
        course = self.reservation.course
        if _is_large(message.add, self._config.forwarding):  # no broker sends it, and it could outgrow a message
            self._endpoint.dropped("oversize")
        elif (
            course is None
            or course.reconfiguration_id != message.reconfiguration_id
            or course.prev != link
            or course.begun
        ):
            self._rec_astray(link, message)
        elif course.next is None and not course.last():  # the path is not reserved yet
            self._rec_astray(link, message)
        elif course.at > course.turn + 1 and (message.add or message.remove):  # its sender follows another path
            self._rec_astray(link, message)
        elif course.on_head():
            self.reservation.wait_on(course)
            self._channels.send([link], wire.RecAck(course.reconfiguration_id))  # [1c]
            self._rec_on_head(course, message.add, message.remove)
        else:
            self.reservation.wait_on(course)
            course.begun = True
            if course.is_far_new_end():
                self._rec_over_new_link(course, message.add)
            if not course.last():
                self.reservation.forth(course, wire.Rec(course.reconfiguration_id, (), ()))  # [5]
            else:
                self._rec_at_last(course)

    def _rec_on_head(self, course: Course, add: Sequence[Filter], remove: Sequence[FilterHash]) -> None:
        """On a dispatcher of the head: Padd is wanted by the next one, Pdel no longer by the previous one."""
        routing, reconfiguration_id, prev, onward = self._routing, course.reconfiguration_id, course.prev, course.next
        assert onward is not None, "the head does not end the path"
        course.begun = True
        if prev is not None:
            routing.assume_announced(prev, add)
        # with "ignore": also of the new link, whose far end may have given up waiting and told already
        routing.assume_subscribed(onward, add, reconfiguration_id)
        if (onward, reconfiguration_id) not in self._unanswered:
            self._unanswered[onward, reconfiguration_id] = self._env.call_later(
                UNANSWERED, lambda: self._assured(onward, reconfiguration_id)
            )
        if len(self._unanswered) > OUTSTANDING:
            self._assured(*next(iter(self._unanswered)))
        if prev is not None:
            routing.remove_entries(prev, remove)  # subTab[n] - Pdel
            routing.prune(prev)
        else:
            routing.withdraw_deferred(reconfiguration_id, flush=False)
            self.pending.take(reconfiguration_id, "rec")
        withdrawn: tuple[FilterHash, ...] = ()
        if course.at < course.turn:
            # P'del: what only the lost link had wanted there
            withdrawn = routing.take_withdrawals(onward, MAX_REMOVE)
        routing.flush()
        if course.at == course.turn:
            self.new_end.tell_all(course.new)  # [2]
        self._channels.send([onward], wire.Rec(reconfiguration_id, tuple(add), withdrawn))  # [1b], [3]
        routing.note_sent(onward)
        if prev is not None:
            routing.note_sent(prev)

    def _rec_over_new_link(self, course: Course, add: Sequence[Filter]) -> None:
        """On the far new end: of Padd, what nobody here wants is unsubscribed [4]; the rest is storedPadd."""
        self._channels.send([course.new], wire.RecAck(course.reconfiguration_id))
        self._routing.assume_announced(course.new, add)
        self._routing.prune(course.new)
        self._routing.flush()
        self._routing.note_sent(course.new)

    def _rec_at_last(self, course: Course) -> None:
        """On the far old end: the lost link's unsubscriptions at last, and FLUSH behind them."""
        self.pending.process(course.reconfiguration_id, "rec")  # [6]
        self._substituted.pop(course.reconfiguration_id, None)
        self.flush.add_if_new(course.reconfiguration_id)
        if course.is_far_new_end():
            self._finish(course)  # [7] FLUSH to self
            return
        self.reservation.leave(course)
        if self._config.flush == "path":
            self.reservation.back(course, wire.Flush(course.reconfiguration_id, course.path))  # [7]
        else:
            self.flush.spread(course.reconfiguration_id, (), None)  # [7]

    def _rec_astray(self, link: LinkId, message: wire.Rec) -> None:
        """REC of a path that was given up here: what its sender assumes is put right at once."""
        self._channels.send([link], wire.RecAck(message.reconfiguration_id))
        self._routing.assume_announced(link, message.add)
        self._routing.remove_entries(link, message.remove)
        self._routing.prune(link)
        self._routing.flush()
        self._routing.send_snapshot(link, asked=True)
        self._routing.note_sent(link)

    def _rec_ack_received(self, link: LinkId, message: wire.RecAck) -> None:
        reconfiguration_id = LinkId(*message.reconfiguration_id)
        self._assured(link, reconfiguration_id)
        course = self.reservation.course
        if (
            course is not None
            and course.reconfiguration_id == reconfiguration_id
            and course.next == link
            and course.on_head()
        ):
            self.reservation.leave(course)

    def _assured(self, link: LinkId, reconfiguration_id: LinkId) -> None:
        if (timer := self._unanswered.pop((link, reconfiguration_id), None)) is not None:
            timer.cancel()
        self._routing.confirm_assumed(link, reconfiguration_id)  # [1d]

    # ---- FLUSH --------------------------------------------------------------------------------------
    def _flush_received(self, link: LinkId, message: wire.Flush) -> None:
        course = self.reservation.course
        if (
            course is None
            or course.reconfiguration_id != message.reconfiguration_id
            or course.next != link
            or not course.begun
        ):
            self.flush.received(link, message)
        elif course.is_far_new_end():
            self.flush.add_if_new(course.reconfiguration_id)
            self._finish(course)
        else:
            self.flush.received(link, message)
            self.reservation.leave(course)

    def _flushed(self, reconfiguration_id: LinkId) -> None:
        self.old_end.put(reconfiguration_id)
        self.pending.process(reconfiguration_id, "flush")

    def _finish(self, course: Course) -> None:
        """[8] on the far new end: tell the new link what is wanted and not in storedPadd."""
        self._env.record("path_done", rid=str(course.reconfiguration_id))
        self.new_end.tell_all(course.new)
        self.reservation.leave(course)
