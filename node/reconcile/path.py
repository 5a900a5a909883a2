"""Reconfiguration path: one message, REC(rId, Padd, Pdel), moves the entries of the lost link onto the new path.

Source: cugola-frey-murphy-picco-dynamic-topology, section IV-C and figure 11. The *head* of the path leads from the
initiator (the near old end) to the near new end, and the *tail* from the far new end to the far old end.

[1] Each broker of the head adds Padd for the next broker, and removes Pdel for the previous one.
[2] The near new end announces its table on the new link,
[3] and sends REC over it.
[4] The far new end unsubscribes the filters of Padd that its side does not need.
[5] REC follows the subscriptions along the tail.
[6] The far old end processes the unsubscriptions of the lost link,
[7] and sends FLUSH behind them.
[8] On FLUSH, the far new end announces its remaining filters on the new link.

The sender of REC *assumes* that the receiver has subscribed to Padd. The receiver treats Padd as announced and then
corrects any difference, so the tables are consistent wherever REC stops. An UNSUB that crosses REC is ignored until
RECACK ([1c], [1d]; the paper's `ignore` table).

Unlike the paper, we reserve the path first (see `reservation`). If that fails, the initiator sends PATH_REFUSED to the
far old end, and both use informed link activation. If the path breaks during REC, its links exchange snapshots.
"""

from collections.abc import Sequence
from typing import NamedTuple

from roamcast.node import schema, wire
from roamcast.node.core.routing.table import FilterHash
from roamcast.node.environment import Timer
from roamcast.node.filters import Filter
from roamcast.node.reconcile import (
    MAX_RECONFIGURATIONS,
    NEW_ENDS,
    Context,
    Path,
    Reconciler,
    Replacement,
    Routing,
    head_end_index,
)
from roamcast.node.reconcile.activation import NewEnd, OldEnd
from roamcast.node.reconcile.flush import Flush
from roamcast.node.reconcile.pending import Pending
from roamcast.node.reconcile.reservation import PathState, Reservation
from roamcast.node.types import LinkId
from roamcast.node.util.containers import BoundedDict

MAX_REMOVE = schema.bound("REC", "remove")
MAX_ADD_BYTES = 40000  # of Padd, so that REC fits one channel message
MAX_HOLD = 4  # times `path_wait`, in all, until a new link is activated; each reservation restarts the normal timeout
ACK_TIMEOUT = 20.0  # s until a REC counts as acknowledged; table digests do not check its link meanwhile


class _Report(NamedTuple):
    """The tree's report of a lost link's replacement."""

    new: LinkId
    path: Path


class ReconfigurationPath(Reconciler):
    def __init__(self, ctx: Context[Routing]) -> None:
        super().__init__()
        self._ctx = ctx
        self._channels = ctx.channels
        self._routing = ctx.routing
        self._env = ctx.endpoint.env
        self._config = ctx.endpoint.config
        self._opening: BoundedDict[LinkId, Replacement] = BoundedDict(MAX_RECONFIGURATIONS)  # by new link
        # At the far old end, by lost link. The tree's report of the new link and PATH_REFUSED arrive in any order.
        self._reported: BoundedDict[LinkId, _Report] = BoundedDict(MAX_RECONFIGURATIONS)
        self._refusals: BoundedDict[LinkId, Path] = BoundedDict(MAX_RECONFIGURATIONS)
        self._ack_timers: dict[tuple[LinkId, LinkId], Timer] = {}  # by next link and lost link
        # Padd of each REC whose timer has expired, by the same key.
        self._overdue: BoundedDict[tuple[LinkId, LinkId], Sequence[Filter]] = BoundedDict(MAX_RECONFIGURATIONS)
        self.pending = Pending(ctx)
        self.flush = Flush(ctx, self._on_flush)
        self.old_end = OldEnd(ctx)
        self.new_end = NewEnd(ctx, self.flush)
        self.reservation = Reservation(ctx, self.new_end, self._on_reserved, self._on_refused, self._on_broken)
        self.link_handlers = {
            **self.flush.link_handlers,
            **self.reservation.link_handlers,
            wire.Flush: self._flush_received,
            wire.Rec: self._rec_received,
            wire.RecAck: self._rec_ack_received,
        }
        self.routed_handlers = {wire.PathRefused: self._refusal_received}
        self.routed_handlers |= self.new_end.routed_handlers

    def lost(self, link: LinkId) -> None:
        """Defer the link's unsubscriptions until REC. A leaf does so too, because its entries become Padd."""
        self.new_end.link_lost(link)
        self.pending.defer(link, self._config.path_wait, even_at_leaf=True)
        self._opening.pop(link, None)
        if link in self.flush.seen:  # the repair finished before this end detected the loss
            self._on_flush(link)
        self._reported.pop(link, None)
        self.reservation.link_lost(link)

    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Path | None, role: str) -> None:
        """substituteLinkTo(n, RP, rId)"""
        if role in NEW_ENDS:
            self._opening.put(new, Replacement(reconfiguration_id, path))
        elif role == "old_near" and path is not None:
            self._initiate(reconfiguration_id, new, path)
        elif role == "old_near":
            self.pending.restart(reconfiguration_id, self._config.unsubscription_timer)
        elif role == "old_far" and path is not None:
            if self._refusals.pop(reconfiguration_id, None) == path:
                self._fall_back(reconfiguration_id, new, path)
            else:
                self._reported.put(reconfiguration_id, _Report(new, path))

    def gained(self, link: LinkId) -> None:
        replacement = self._opening.pop(link, None)
        if replacement is None:
            self._routing.add_link(link)
        elif replacement.path is None:
            self.new_end.wait(link, replacement, self._config.activate_wait)
            self.new_end.activate(link, (), "no_path")
        else:
            self.new_end.wait(link, replacement, self._config.path_wait)
            self._env.call_later(MAX_HOLD * self._config.path_wait, lambda: self.new_end.activate(link, (), "timeout"))
            self.reservation.link_opened(link)
            self.new_end.activate_if_informed(replacement.lost)

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        self.pending.process(reconfiguration_id, "abandoned")

    # ---- reservation and fallback ----
    def _initiate(self, lost: LinkId, new: LinkId, path: Path) -> None:
        head_end = head_end_index(path, new)
        if head_end is None or path[0] != self._ctx.endpoint.local.node:
            self._on_refused(lost, new, path, "unknown")
        elif not self._fits_rec(self._routing.deferred_filters(lost)):
            self._on_refused(lost, new, path, "large")
        elif self._routing.reconfiguring:
            self._on_refused(lost, new, path, "busy")
        else:
            state = PathState(lost, new, path, 0, head_end, None)
            self.reservation.acquire(state)
            self.reservation.reserve_next(state)

    def _fits_rec(self, add: Sequence[Filter]) -> bool:
        # All of Padd enters the table at once, which takes twice as long with covering.
        max_steps = wire.MAX_FILTER_STEPS
        if self._config.forwarding == "covering":
            max_steps //= 2
        size = sum(len(entry.key) for entry in add)
        if size > MAX_ADD_BYTES:
            return False
        steps = sum(map(wire.filter_steps, add))
        return steps <= max_steps

    def _on_refused(self, lost: LinkId, new: LinkId, path: Path, reason: str) -> None:
        self._env.record("path_refused", reconfiguration_id=str(lost), reason=reason)
        self._ctx.source_router.send(path, wire.PathRefused(lost))
        self._fall_back(lost, new, path)

    def _refusal_received(self, route: Path, message: wire.PathRefused) -> None:
        lost = LinkId(*message.reconfiguration_id)
        report = self._reported.get(lost)
        if report is None:
            self._refusals.put(lost, route)
        elif route == report.path:
            del self._reported[lost]
            self._fall_back(lost, report.new, report.path)
        else:
            self._ctx.endpoint.dropped("bad_path")

    def _fall_back(self, lost: LinkId, new: LinkId, path: Path) -> None:
        """Continue as an old end of informed link activation."""
        self.pending.restart(lost, self._config.unsubscription_timer)
        if self.new_end.is_waiting(new):
            self.new_end.activate(new, (), "refused")
        elif new.has_end(self._ctx.endpoint.local.node):
            self.new_end.inform_self(lost)
        else:
            self.old_end.send_activate(lost, new, path)

    def _on_broken(self, state: PathState, links: list[LinkId], reason: str) -> None:
        self.pending.restart(state.lost, self._config.unsubscription_timer)
        if state.begun:
            self.new_end.activate(state.new, (), "broken")
            for link in links:
                self._routing.send_snapshot(link)
        elif state.prev is None:
            self._on_refused(state.lost, state.new, state.path, "timeout" if reason == "timeout" else "broken")

    # ---- REC ----
    def _on_reserved(self, state: PathState) -> None:
        self._rec_on_head(state, self._routing.deferred_filters(state.lost), ())  # [1a] REC to self

    def _rec_received(self, link: LinkId, message: wire.Rec) -> None:
        state = self.reservation.state_of(message.reconfiguration_id)
        if not self._fits_rec(message.add):  # it could not be forwarded
            self._ctx.endpoint.dropped("oversize")
        elif state is None or not _expects_rec(state, link, message):
            self._unexpected_rec(link, message)
        elif state.is_on_head():
            self.reservation.restart_timer(state)
            self._channels.send([link], wire.RecAck(state.lost))  # [1c]
            self._rec_on_head(state, message.add, message.remove)
        else:
            self.reservation.restart_timer(state)
            self._rec_on_tail(state, link, message.add)

    def _rec_on_head(self, state: PathState, add: Sequence[Filter], remove: Sequence[FilterHash]) -> None:
        routing = self._routing
        lost = state.lost
        in_link = state.prev
        out_link = state.next
        assert out_link is not None, "the head does not end the path"
        state.begun = True
        if in_link is not None:
            routing.assume_announced(in_link, add)
        # The new link needs `ignore` too: its far end may have timed out and announced its filters already.
        routing.assume_subscribed(out_link, add, lost)
        self._await_ack(out_link, lost, add)
        if in_link is not None:
            routing.remove_entries(in_link, remove)  # subTab[n] - Pdel
            routing.prune(in_link)
        else:
            routing.withdraw_deferred(lost, flush=False)
            self.pending.remove(lost, "rec")
        withdrawn: tuple[FilterHash, ...] = ()  # P'del
        if not state.is_near_new_end():
            withdrawn = routing.take_withdrawals(out_link, MAX_REMOVE)
        routing.flush()
        if state.is_near_new_end():
            self.new_end.announce_all(state.new)  # [2]
        self._channels.send([out_link], wire.Rec(lost, tuple(add), withdrawn))  # [1b], [3]
        routing.note_sent(out_link)
        if in_link is not None:
            routing.note_sent(in_link)

    def _rec_on_tail(self, state: PathState, in_link: LinkId, add: Sequence[Filter]) -> None:
        state.begun = True
        if state.is_far_new_end():
            self._channels.send([state.new], wire.RecAck(state.lost))
            self._routing.assume_announced(state.new, add)  # storedPadd
            self._routing.prune(state.new)  # [4]
            self._routing.flush()
            self._routing.note_sent(state.new)
        if state.next is not None:
            self._channels.send([state.next], wire.Rec(state.lost, (), ()))  # [5]
            return
        self.pending.process(state.lost, "rec")  # [6]
        self._reported.pop(state.lost, None)
        self.flush.seen.add_if_new(state.lost)
        if state.is_far_new_end():
            self._finish(state)  # [7] FLUSH to self
            return
        self.reservation.release(state)
        if self._config.flush == "path":
            self._channels.send([in_link], wire.Flush(state.lost, state.path))  # [7]
        else:
            self.flush.forward(state.lost, (), None)  # [7]

    def _unexpected_rec(self, link: LinkId, message: wire.Rec) -> None:
        """Correct the sender's assumptions, because this broker has abandoned the path."""
        self._channels.send([link], wire.RecAck(message.reconfiguration_id))
        self._routing.assume_announced(link, message.add)
        self._routing.remove_entries(link, message.remove)
        self._routing.prune(link)
        self._routing.flush()
        self._routing.send_snapshot(link, asked=True)
        self._routing.note_sent(link)

    def _await_ack(self, link: LinkId, lost: LinkId, add: Sequence[Filter]) -> None:
        def on_timeout() -> None:
            self._overdue.put((link, lost), add)
            self._confirm(link, lost)

        if (link, lost) not in self._ack_timers:
            self._ack_timers[link, lost] = self._env.call_later(ACK_TIMEOUT, on_timeout)
        if len(self._ack_timers) > MAX_RECONFIGURATIONS:
            oldest_link, oldest_lost = next(iter(self._ack_timers))
            self._confirm(oldest_link, oldest_lost)

    def _rec_ack_received(self, link: LinkId, message: wire.RecAck) -> None:
        lost = LinkId(*message.reconfiguration_id)
        add = self._overdue.pop((link, lost), None)
        if add:
            # The peer counts Padd as announced from here on, but its earlier UNSUBs and snapshots were not ignored.
            self._routing.assume_subscribed(link, add, lost)
            self._routing.flush()
        self._confirm(link, lost)
        state = self.reservation.state_of(message.reconfiguration_id)
        if state and state.next == link and state.is_on_head():
            self.reservation.release(state)

    def _confirm(self, link: LinkId, lost: LinkId) -> None:
        timer = self._ack_timers.pop((link, lost), None)
        if timer is not None:
            timer.cancel()
        self._routing.confirm_assumed(link, lost)  # [1d]

    # ---- FLUSH ----
    def _flush_received(self, link: LinkId, message: wire.Flush) -> None:
        state = self.reservation.state_of(message.reconfiguration_id)
        if state is None or state.next != link or not state.begun:
            self.flush.received(link, message)
        elif state.is_far_new_end():
            self.flush.seen.add_if_new(state.lost)
            self._finish(state)
        else:
            self.flush.received(link, message)
            self.reservation.release(state)

    def _on_flush(self, lost: LinkId) -> None:
        self.old_end.save_filters(lost)
        self.pending.process(lost, "flush")

    def _finish(self, state: PathState) -> None:
        self._env.record("path_done", reconfiguration_id=str(state.lost))
        self.new_end.announce_all(state.new)  # [8]
        self.reservation.release(state)


def _expects_rec(state: PathState, in_link: LinkId, message: wire.Rec) -> bool:
    is_reserved = state.next is not None or state.is_last()
    follows_other_path = state.index > state.head_end + 1 and bool(message.add or message.remove)
    return state.prev == in_link and not state.begun and is_reserved and not follows_other_path
