"""One broker's state machine in one exchange, from LOCK to UNLOCK or the fallback.

Source: jaeger-self-managing-thesis, section 4.4.2, algorithms 2 to 7. Each side of the cycle runs these steps:

1. On BEGIN, the old end stops announcing filters on the old link. It relays that link's entries to the new end, then a
   SEPARATOR, and then any filters that still arrive over the old link (rule 4).
2. The new end adds the entries for the new link, so they propagate towards the old end. The SEPARATOR follows them and
   turns each broker gray.
3. The old end sends the SEPARATOR over the old link, withdraws that link's filters, and sends the SEPARATOR back.
4. The other side's SEPARATOR arrives over the old link. END and that SEPARATOR travel to the new end.
5. With both SEPARATORs, the old end removes the old link (rules 2 and 3). UNLOCK commits the side, broker by broker.

Differences from the thesis:

- Relayed messages use the cycle's reliable FIFO channels, since radio has no such out-of-band channel.
- Q_sub is implicit. The far end's END lists its entries for the new link (rule 5); the routing sends the difference.
- A repair elsewhere may request a backfill. Step 3 cuts off a backfill towards the old link, and a request at the new
  end misses the black events in flight. In both cases, the new end backfills over the new link when it commits.
- Gossip cannot overtake gray events: it follows filters, which the old link loses when its end turns gray, and on the
  new link it waits for the commit.
- Fallback: a broker that loses a link of the cycle or times out sends ABORT both ways. Queued events are released, the
  new link closes, and the old ends re-announce their filters and request a backfill. If an old end has committed
  already, neither link remains, and the tree repairs the break.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from enum import auto

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange import Context
from roamcast.extensions.papers.exchange.colors import Colors, CycleLinks
from roamcast.extensions.papers.exchange.interfaces import Plan
from roamcast.node import schema
from roamcast.node.core.routing.propagation import MAX_SINCE
from roamcast.node.core.routing.table import MAX_FILTERS_PER_LINK, FilterHash
from roamcast.node.types import LinkId
from roamcast.node.util.fsm import State, Transitions, transition

UNAFFECTED = wire.select(lambda table: table.exchange == "unaffected")
TABLE_UPDATES = wire.select(lambda table: table.exchange == "table_update")
REQUEST_BACKFILL = wire.Sub((), 0)  # relayed to a new end: request a backfill over the new link
SEND_BACKFILL = wire.Sub((), MAX_SINCE)  # relayed to a new end: send a backfill over the new link
FALLBACKS = ("link_lost", "timeout", "overflow")  # reasons for aborting an exchange
REFUSALS = ("busy", "no_path", "refused")  # reasons for refusing LOCK
MAX_RELAYED_BYTES = 16384  # far above a normal batch of filters
MAX_END_HASHES = schema.bound("END", "held")  # a shorter END is the last
MAX_EARLY = 64  # messages from the new link that wait for the commit


class Phase(State):
    LOCKED = auto()  # LOCK has passed
    BEGUN = auto()  # the whole cycle is known to be locked
    RELAYED = auto()  # the old end has relayed its filters, up to the first SEPARATOR
    COMMITTED = auto()  # the tree has changed here; a new end still waits for the other's UNLOCK
    FINISHED = auto()


TRANSITIONS: Transitions[Phase] = {
    Phase.LOCKED: {Phase.BEGUN, Phase.RELAYED, Phase.FINISHED},  # BEGIN passes only the left side and the old link
    Phase.BEGUN: {Phase.RELAYED, Phase.FINISHED},
    Phase.RELAYED: {Phase.COMMITTED, Phase.FINISHED},
    Phase.COMMITTED: {Phase.FINISHED},
    Phase.FINISHED: set(),
}


def _can_relay(message: wire.Message) -> bool:
    """Return whether the message is valid inside RELAYED. An invalid one would break the next link."""
    nested = isinstance(message, wire.Owned) and not isinstance(message.message, (wire.Sub, wire.Snapshot))
    try:
        return not nested and len(wire.encode_message(wire.Relayed(0, message))) <= MAX_RELAYED_BYTES
    except wire.TooLong:
        return False


def _requests_backfill(message: wire.Message) -> bool:
    inner = message.message if isinstance(message, wire.Owned) else message
    return isinstance(inner, (wire.Sub, wire.SubFlush)) and inner.since is not None


class Participant:
    """Calls `on_end(participant, outcome)` once. Message handlers return False if the message is unexpected."""

    def __init__(self, ctx: Context, plan: Plan, links: CycleLinks, on_end: Callable[[Participant, str], None]) -> None:
        self._endpoint = ctx.endpoint
        self._env = ctx.endpoint.env
        self._channels = ctx.channels
        self._ctx = ctx
        self._routing = ctx.routing
        self.plan = plan
        self.links = links
        self._on_end = on_end
        self.token = plan.new.link_token  # identifies the exchange
        self.phase = Phase.LOCKED
        self.committed = False
        self.colors = Colors(ctx, links)
        self.unlocked: set[LinkId] = set()  # links on which UNLOCK has arrived
        self._relaying_ended = False  # END has passed
        self._peer_entries: list[FilterHash] = []  # the other new end's entries for the new link
        self._peer_ended = False  # its last END has arrived
        self._must_request_backfill = self._must_send_backfill = False  # over the new link, at the commit
        self._early: list[wire.Message] = []
        self._locked_at = self._env.now()
        self._start_timer()
        self._ctx.interceptor.handler = self._send_for_routing
        self._routing.reconfiguring = True

    def is_on_cycle(self, link: LinkId) -> bool:
        return link in (self.links.inward, self.links.outward)

    def _enter(self, phase: Phase) -> None:
        self.phase = transition(TRANSITIONS, self.phase, phase)

    def _start_timer(self) -> None:
        self._timer = self._env.call_later(self._endpoint.config.exchange_wait, lambda: self.abort("timeout"))

    def _restart_timer(self) -> None:
        self._timer.cancel()
        self._start_timer()

    def _send_inward(self, message: wire.Message) -> None:
        self._channels.send([self.links.inward], message)

    def _send_outward(self, message: wire.Message) -> None:
        self._channels.send([self.links.outward], message)

    # ---- other traffic during the exchange (algorithms 7 and 8) ----
    def _is_events_only(self, link: LinkId) -> bool:
        """Return whether control messages are withheld. That includes RESYNC, since the ends disagree on purpose."""
        if link == self.links.new:
            return not self.committed  # rule 5
        return link == self.links.inward and self.links.is_old_end and self.phase is not Phase.LOCKED  # rule 4

    def _send_for_routing(self, links: Sequence[LinkId], message: wire.Message) -> None:
        if isinstance(message, wire.AnyEvent):
            self.colors.send(links, message)
            return
        allowed = [link for link in links if type(message) in UNAFFECTED or not self._is_events_only(link)]
        if len(allowed) < len(links) and _requests_backfill(message):
            self._defer_backfill_request()
        if allowed:
            self._channels.send(allowed, message)

    def _defer_backfill_request(self) -> None:
        # Notify the new end, because the request may have passed it before LOCK did, or not at all.
        if not (self._must_request_backfill or self.links.is_new_end or self.committed):
            self._send_outward(wire.Relayed(self.token, REQUEST_BACKFILL))
        self._must_request_backfill = True

    def intercept(self, link: LinkId, message: wire.Message) -> bool:
        """Handle another component's message and return True, or return False if the exchange does not affect it."""
        if not self.is_on_cycle(link) or type(message) in UNAFFECTED:
            return False
        if isinstance(message, wire.AnyEvent):
            self.colors.received(link, message, marked=False)
        elif type(message) is wire.SubFlush and self._is_events_only(link):  # T_u replaces the dropped FLUSH
            self._ctx.listener.link_message(link, wire.Sub(message.filters, message.since))
        elif link == self.links.new:
            return self._intercept_on_new_link(message)
        elif not self._is_events_only(link) or type(message) not in TABLE_UPDATES | {wire.Stop}:
            return False
        elif type(message) is wire.Stop or self._relaying_ended:
            self._endpoint.dropped("exchanging")  # a handoff's STOP would overtake the relayed filters; it is resent
        elif _can_relay(message):
            self._relay(message)  # rule 4
        else:
            self._endpoint.dropped("oversize")
        return True

    def _intercept_on_new_link(self, message: wire.Message) -> bool:
        self._must_send_backfill |= _requests_backfill(message)
        if type(message) is wire.Stop and self.links.new not in self.unlocked:
            self._endpoint.dropped("exchanging")  # the filters that a STOP must follow are still withheld
        elif self.committed or (type(message) in TABLE_UPDATES and self._relaying_ended):
            return False
        elif len(self._early) < MAX_EARLY:
            self._early.append(message)
        else:
            self.abort("overflow")
        return True

    # ---- LOCK (algorithm 2) and BEGIN (algorithm 3) ----
    def forward_lock(self) -> None:
        plan = self.plan
        links = self.links
        self._routing.reset_backfill(links.outward)
        if links.is_new_end:
            self._channels.open(plan.new)
            if not plan.left:
                self._routing.add_planned_link(plan.new)
        self._channels.send([links.inward if plan.left else links.outward], wire.Lock(self.token, plan.cycle, plan.old))

    def lock_returned(self, link: LinkId, message: wire.Lock) -> bool:
        if self.plan.at != 0 or link != self.links.new or self.phase is not Phase.LOCKED:
            return False
        self._routing.add_planned_link(link)
        self._begin()
        return True

    def begin_received(self, link: LinkId, message: wire.Begin) -> bool:
        previous = self.links.outward if self.plan.left else self.links.inward
        if link != previous or not 0 < self.plan.at <= self.plan.old + 1 or self.phase is not Phase.LOCKED:
            return False
        self._begin()
        return True

    def _begin(self) -> None:
        self._enter(Phase.BEGUN)
        self._restart_timer()
        if self.plan.left:
            self._send_inward(wire.Begin(self.token))
        if self.links.is_old_end:  # step 1
            for message in self._routing.entries_as_subs(self.links.inward):
                self._relay(message)
            self._relay(wire.Separator(self.token, self.plan.left))

    def relayed_received(self, link: LinkId, message: wire.Relayed) -> bool:
        inner = message.message
        if link != self.links.inward or self.links.is_old_end or (self.plan.left and self.phase is Phase.LOCKED):
            return False
        is_first_separator = inner == wire.Separator(self.token, self.plan.left) and self.phase is not Phase.RELAYED
        if inner == REQUEST_BACKFILL:
            self._defer_backfill_request()
        elif not self._relaying_ended and (is_first_separator or (type(inner) in TABLE_UPDATES and _can_relay(inner))):
            self._relay(inner)
        else:
            return False
        return True

    def _relay(self, message: wire.Message) -> None:
        """Forward a message towards the new end, which handles it as if it had arrived over the new link (step 2)."""
        if is_separator := type(message) is wire.Separator:
            if self._routing.is_backfilling(self.links.inward):
                self._relay(SEND_BACKFILL)
            self._enter(Phase.RELAYED)
            self._restart_timer()
        if not self.links.is_new_end:
            self._send_outward(wire.Relayed(self.token, message))
        elif is_separator:
            self._turn_gray()
        elif message == SEND_BACKFILL:
            self._must_send_backfill = True
        elif (handler := self._routing.link_handlers.get(type(message))) is not None:
            self._must_send_backfill |= _requests_backfill(message)
            handler(self.links.new, message)
        else:
            self._endpoint.dropped("misplaced")

    # ---- SEPARATOR (algorithm 4) and END (algorithm 5) ----
    def separator_received(self, link: LinkId, message: wire.Separator) -> bool:
        links = self.links
        colors = self.colors
        own_side = message.left == self.plan.left
        expects_other_side = not colors.other_side_drained and (links.is_old_end or self._relaying_ended)
        if self.phase is not Phase.RELAYED or link == links.new:
            return False
        if link == links.outward and own_side and not colors.gray:
            self._turn_gray()
        elif link == links.inward and own_side and colors.gray and not colors.own_side_drained:
            colors.own_side_drained = True
            self._forward_separator(message)
        elif link == links.inward and not own_side and expects_other_side:  # step 4
            if links.is_old_end:
                self._end_relaying()
            colors.other_side_drained = True
            self._forward_separator(message)
        else:
            return False
        return True

    def _turn_gray(self) -> None:
        separator = wire.Separator(self.token, self.plan.left)
        self.colors.turn_gray()
        self._restart_timer()
        self._send_inward(separator)
        self.colors.release()
        if self.links.is_old_end:  # step 3
            self._routing.clear_entries(self.links.inward)
            self.colors.own_side_drained = True
            self._forward_separator(separator)

    def _forward_separator(self, separator: wire.Separator) -> None:
        self._restart_timer()
        if self.links.is_new_end:
            self.colors.release()
        else:
            self._send_outward(separator)
        self._commit_when_ready()

    def end_received(self, link: LinkId, message: wire.End) -> bool:
        links = self.links
        if link == links.new and not self._peer_ended and links.new in self._routing.links:
            self._peer_entries += message.held[: MAX_FILTERS_PER_LINK - len(self._peer_entries)]
            if len(message.held) < MAX_END_HASHES:
                self._peer_ended = True
                self._restart_timer()
                self._commit_when_ready()
        elif link == links.inward and not links.is_old_end and self.phase is Phase.RELAYED and not self._relaying_ended:
            self._end_relaying()
        else:
            return False
        return True

    def _end_relaying(self) -> None:
        self._relaying_ended = True
        entries = tuple(self._ctx.table.filters_of(self.links.new))[:MAX_FILTERS_PER_LINK]  # empty except at a new end
        for start in range(0, len(entries) + 1, MAX_END_HASHES):
            self._send_outward(wire.End(self.token, entries[start : start + MAX_END_HASHES]))

    # ---- UNLOCK (algorithm 6) ----
    def unlock_received(self, link: LinkId, message: wire.Unlock) -> bool:
        links = self.links
        colors = self.colors
        if link == links.new:
            expected = self._peer_ended and self._relaying_ended
        else:
            expected = link == links.inward and (colors.other_side_drained if links.is_old_end else colors.drained)
        if not expected or link in self.unlocked:
            return False
        self.unlocked.add(link)
        self._commit_when_ready()
        return True

    def _commit_when_ready(self) -> None:
        links = self.links
        ready = self.colors.drained if links.is_old_end else links.inward in self.unlocked  # rules 2 and 3
        if ready and not self.committed and (self._peer_ended or not links.is_new_end):
            self._commit()
        if self.phase is Phase.COMMITTED and (links.new in self.unlocked or not links.is_new_end):
            self._stop()
            if links.is_new_end:
                self._routing.announce_counters(links.new)
            self._report("done")

    def _commit(self) -> None:
        links = self.links
        if not self._ctx.tree.commit(self.plan):
            self.abort("link_lost")
            return
        self._enter(Phase.COMMITTED)
        self.committed = True
        self._restart_timer()
        if links.is_old_end:  # step 5
            self._send_inward(wire.Unlock(self.token))
            self._routing.remove_link(links.inward)
            self._ctx.listener.retired(links.inward)
        self._routing.reset_backfill(links.outward)
        if self._peer_ended:
            self._routing.reannounce(links.new, frozenset(self._peer_entries), self._must_request_backfill)
        self._send_outward(wire.Unlock(self.token))
        if links.is_new_end:
            self._ctx.listener.adopted(links.new)
            if self._must_send_backfill:
                self._routing.handle_sub(links.new, list(self._ctx.table.filters_of(links.new).values()), MAX_SINCE)
            for message in self._early:
                self._ctx.listener.link_message(links.new, message)

    # ---- refusal and fallback ----
    def abort_received(self, link: LinkId, message: wire.Abort) -> bool:
        next_link = self.links.inward if self.plan.left else self.links.outward
        if message.begun:
            expected = message.reason in FALLBACKS and self.is_on_cycle(link)
        else:
            expected = message.reason in REFUSALS and link == next_link and self.phase is Phase.LOCKED
        if expected:
            self.abort(message.reason, link)
        return expected

    def abort(self, reason: str, in_link: LinkId | None = None) -> None:
        """End the exchange for a reason in FALLBACKS or REFUSALS. `in_link` delivered the ABORT, or was lost."""
        links = self.links
        routing = self._routing
        begun = reason in FALLBACKS
        if self.committed and in_link == links.inward:
            return  # the brokers in that direction have unlocked, so the tree handles their failures
        if begun:
            self.colors.abandon_order(reason)
        if not self.committed:
            # The initiator's end of the new link is not in the routing until LOCK has returned over it.
            out_links = [link for link in (links.inward, links.outward) if link != in_link and link in routing.links]
            self._channels.send(out_links, wire.Abort(self.token, reason, begun))
            routing.remove_link(links.new)
        self._stop()
        if begun and links.is_old_end and links.inward in routing.links:
            routing.reannounce(links.inward, (), missed=True)
            routing.send_snapshot(links.inward)
        self._report(reason)

    def _stop(self) -> None:
        self._enter(Phase.FINISHED)
        self._timer.cancel()
        self._ctx.interceptor.handler = self._routing.blocked_link = None
        self._routing.reconfiguring = False

    def _report(self, outcome: str) -> None:
        self._env.record(
            "exchange_ended",
            new_link=str(self.plan.new),
            initiator=self.plan.at == 0,
            outcome=outcome,
            seconds=round(self._env.now() - self._locked_at, 6),
            queued=self.colors.queued,
            queued_seconds=round(self.colors.queued_seconds, 6),
        )
        self._on_end(self, outcome)
