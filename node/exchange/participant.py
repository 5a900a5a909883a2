"""One broker's part in one exchange, from LOCK to UNLOCK or the fallback.

jaeger-self-managing-thesis, section 4.4.2, algorithms 2 to 7. On each side, in this order:

1. On BEGIN, the old end stops telling filters over the old link. It relays the filters that it holds for that link to
   the new end, then a SEPARATOR, and then whatever still comes over the link (rule 4).
2. The new end enters them for the new link, so they spread towards the old end. The SEPARATOR follows them and turns
   each broker gray.
3. The old end sends the SEPARATOR over the old link. It withdraws that link's filters, and sends the SEPARATOR back
   behind the withdrawals.
4. The other side's SEPARATOR comes over the old link. END and that SEPARATOR go to the new end.
5. With both SEPARATORs, the old end gives up the old link (rules 2 and 3). UNLOCK commits the side, broker by broker.

Unlike the print, nothing goes out of band: what is relayed follows the cycle's own channels, which are reliable and
FIFO over radio too. And Q_sub is no queue. The routing keeps track of what it would tell over the new link, and none of
that is sent until the far end's END says what it holds (rule 5). The difference is then sent at once.

A repair elsewhere may ask for a replay meanwhile, which the exchange would cut short in two ways. A paced replay
towards the old link loses its remaining portions in step 3; its broker reports that with RESUME_REPLAY. And a request
that reaches the new end misses the black events still on their way there. In both cases, the new end replays its
side's recent events over the new link when it commits.

Recovery's gossip cannot overtake gray events: it follows filters, which the old link loses as its end turns gray, and
over the new link it waits for the commit.

The fallback is ours. A broker that loses a link of the cycle, or waits too long, sends ABORT both ways. Waiting events
are released, the new link is closed, and the ends of the old link tell each other all filters again and ask for a
replay. If an old end has committed already, neither link is left, and the tree repairs the break.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from enum import auto

from roamcast.node import wire
from roamcast.node.exchange import Context
from roamcast.node.exchange.colors import Colors, Place
from roamcast.node.overlay import Plan
from roamcast.node.routing.propagation import MAX_SINCE
from roamcast.node.routing.table import MAX_FILTERS_PER_LINK, FilterHash
from roamcast.node.types import LinkId
from roamcast.node.util.fsm import State, Transitions, transition

FILTERS = frozenset({wire.Sub, wire.Unsub, wire.Snapshot, wire.Owned})  # what changes the table of a link
REPLAY = wire.Sub((), 0)  # relayed to a new end: ask for a replay over the new link
RESUME_REPLAY = wire.Sub((), MAX_SINCE)  # relayed to a new end: send a replay over the new link
FALLBACKS = ("link_lost", "timeout", "overflow")
REFUSALS = ("busy", "no_path", "refused")
LONGEST_RELAYED = 16384  # bytes; brokers send filters in far smaller parts
MAX_HELD = 2048  # hashes in one END (schema/messages.toml); those of a full link would not fit one message
MAX_EARLY = 64  # messages of the tree that wait for the commit


class Phase(State):
    LOCKED = auto()  # LOCK has passed
    BEGUN = auto()  # the whole cycle is known to be locked
    RELAYED = auto()  # the old end has relayed its filters, up to the first SEPARATOR
    COMMITTED = auto()  # the tree has changed here; a new end still waits for the other's UNLOCK
    OVER = auto()


TRANSITIONS: Transitions[Phase] = {
    Phase.LOCKED: {Phase.BEGUN, Phase.RELAYED, Phase.OVER},  # BEGIN passes only the left side and the old link
    Phase.BEGUN: {Phase.RELAYED, Phase.OVER},
    Phase.RELAYED: {Phase.COMMITTED, Phase.OVER},
    Phase.COMMITTED: {Phase.OVER},
    Phase.OVER: set(),
}


def _fits_relayed(message: wire.Message) -> bool:
    """Whether the wire still takes it inside a RELAYED. Otherwise it would break the next link, not its sender's."""
    nested = isinstance(message, wire.Owned) and not isinstance(message.message, (wire.Sub, wire.Snapshot))
    try:
        return not nested and len(wire.encode_message(wire.Relayed(0, message))) <= LONGEST_RELAYED
    except wire.TooLong:
        return False


def _requests_replay(message: wire.Message) -> bool:
    inner = message.message if isinstance(message, wire.Owned) else message
    return isinstance(inner, (wire.Sub, wire.SubFlush)) and inner.since is not None


class Participant:
    """`ended(participant, outcome)` is called once. The handlers return False for a message that is out of turn."""

    def __init__(self, ctx: Context, plan: Plan, place: Place, ended: Callable[[Participant, str], None]) -> None:
        self._endpoint, self._env = ctx.endpoint, ctx.endpoint.env
        self._channels, self._interceptor, self._tree = ctx.channels, ctx.interceptor, ctx.tree
        self._routing, self._table, self._listener = ctx.routing, ctx.table, ctx.listener
        self.plan, self.place, self._ended = plan, place, ended
        self._link_token = plan.new.link_token
        self.phase = Phase.LOCKED
        self.committed = False
        self.colors = Colors(ctx, place)
        self.unlocked: set[LinkId] = set()  # links over which UNLOCK has come
        self._relaying_ended = False  # END has passed here
        self._held: frozenset[FilterHash] | None = None  # by the far end of the new link, once its END has said so
        self._listed: list[FilterHash] = []  # by its ENDs so far
        self._replay_withheld = False
        self._replay_owed = False  # to the far end of the new link
        self._early: list[wire.Message] = []
        self._locked_at = self._env.now()
        self._timer = self._env.call_later(self._endpoint.config.exchange_wait, self._timed_out)
        self._interceptor.diverted = self._send
        self._routing.reconfiguring = True

    def _enter(self, phase: Phase) -> None:
        self.phase = transition(TRANSITIONS, self.phase, phase)

    def _progress(self) -> None:
        """Each step comes once, so nobody can keep this broker locked for long."""
        self._timer.cancel()
        self._timer = self._env.call_later(self._endpoint.config.exchange_wait, self._timed_out)

    def _timed_out(self) -> None:
        self.abort("timeout", begun=True)

    def _inward(self, message: wire.Message) -> None:
        self._channels.send([self.place.inward], message)

    def _outward(self, message: wire.Message) -> None:
        self._channels.send([self.place.outward], message)

    # ---- what the routing sends and receives meanwhile (algorithms 7 and 8) -------------------------------
    def _is_shut(self, link: LinkId) -> bool:
        """Whether only events may cross it. Its ends then disagree on purpose, so a RESYNC stays here too."""
        if link == self.place.new:
            return not self.committed  # rule 5
        return link == self.place.inward and self.place.is_old_end and self.phase is not Phase.LOCKED  # rule 4

    def _send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        if isinstance(message, wire.AnyEvent):
            self.colors.send(links, message)
            return
        passable = [link for link in links if type(message) is wire.Late or not self._is_shut(link)]
        if len(passable) < len(links) and _requests_replay(message):
            self._withhold_replay()
        if passable:
            self._channels.send(passable, message)

    def _withhold_replay(self) -> None:
        """A request for replay has met a shut link, so the new end makes one when it commits. An old end must tell
        it, because the request may have passed the new end before LOCK did, or not at all."""
        if not (self._replay_withheld or self.place.is_new_end or self.committed):
            self._outward(wire.Relayed(self._link_token, REPLAY))
        self._replay_withheld = True

    def intercepts(self, link: LinkId, message: wire.Message) -> bool:
        """Whether this message, which is not one of the exchange's own, is dealt with here."""
        place = self.place
        if link != place.inward and link != place.outward or type(message) is wire.Late:
            return False
        if isinstance(message, wire.AnyEvent):
            self.colors.received(link, message, marked=False)
        elif type(message) is wire.SubFlush and self._is_shut(link):  # the reconciler's timer stands in for the FLUSH
            self._listener.link_message(link, wire.Sub(message.filters, message.since))
        elif link == place.new:
            self._replay_owed |= _requests_replay(message)
            return self._came_early(message)
        elif not self._is_shut(link) or type(message) not in FILTERS | {wire.Stop}:
            return False
        elif type(message) in FILTERS and not self._relaying_ended:
            self._pass_filters(message)
        else:  # a roaming client's STOP would overtake the relayed filters; it is sent again
            self._endpoint.dropped("exchanging")
        return True

    def _pass_filters(self, message: wire.Message) -> None:
        if _fits_relayed(message):
            self._relay(message)  # rule 4
        else:
            self._endpoint.dropped("oversize")

    def _came_early(self, message: wire.Message) -> bool:
        """What comes over the new link before both of its ends have committed."""
        if type(message) is wire.Stop and self.place.new not in self.unlocked:
            self._endpoint.dropped("exchanging")  # the filters that a STOP must follow are still withheld
        elif self.committed or type(message) in FILTERS and self._relaying_ended:
            return False
        elif len(self._early) < MAX_EARLY:
            self._early.append(message)
        else:
            self.abort("overflow", begun=True)
        return True

    # ---- LOCK (algorithm 2) and BEGIN (algorithm 3) -----------------------------------------------------
    def pass_lock(self) -> None:
        plan, place = self.plan, self.place
        self._routing.reset_backfill(place.outward)
        if place.is_new_end:
            self._channels.open(plan.new)
            if not plan.left:
                self._routing.add_planned_link(plan.new)
        (self._inward if plan.left else self._outward)(wire.Lock(self._link_token, plan.cycle, plan.old))

    def lock_returned(self, link: LinkId, message: wire.Lock) -> bool:
        if self.plan.at or link != self.place.new or self.phase is not Phase.LOCKED:
            return False
        self._routing.add_planned_link(link)
        self._begin()
        return True

    def begin(self, link: LinkId, message: wire.Begin) -> bool:
        plan, place = self.plan, self.place
        expected = place.outward if plan.left else place.inward
        if link != expected or not 0 < plan.at <= plan.old + 1 or self.phase is not Phase.LOCKED:
            return False
        self._begin()
        return True

    def _begin(self) -> None:
        self._enter(Phase.BEGUN)
        self._progress()
        if self.plan.left:
            self._inward(wire.Begin(self._link_token))
        if self.place.is_old_end:
            for message in self._routing.entries_as_subs(self.place.inward):
                self._relay(message)
            self._relay(wire.Separator(self._link_token, self.plan.left))

    def relayed(self, link: LinkId, message: wire.Relayed) -> bool:
        inner, plan = message.message, self.plan
        if link != self.place.inward or self.place.is_old_end or plan.left and self.phase is Phase.LOCKED:
            return False
        if inner == REPLAY:
            self._withhold_replay()
            return True
        if self._relaying_ended:
            return False
        first = inner == wire.Separator(self._link_token, plan.left) and self.phase is not Phase.RELAYED
        if not first and not (type(inner) in FILTERS and _fits_relayed(inner)):
            return False
        self._relay(inner)
        return True

    def _relay(self, message: wire.Message) -> None:
        """One step towards the new end, which takes it as if it had come over the new link."""
        separates = type(message) is wire.Separator
        if separates:
            if self._routing.is_backfilling(self.place.inward):
                self._relay(RESUME_REPLAY)
            self._enter(Phase.RELAYED)
            self._progress()
        if not self.place.is_new_end:
            self._outward(wire.Relayed(self._link_token, message))
        elif separates:
            self._turn_gray()
        elif message == RESUME_REPLAY:
            self._replay_owed = True
        elif (handler := self._routing.link_handlers.get(type(message))) is not None:
            self._replay_owed |= _requests_replay(message)
            handler(self.place.new, message)
        else:
            self._endpoint.dropped("misplaced")

    # ---- SEPARATOR (algorithm 4) and END (algorithm 5) --------------------------------------------------
    def separator(self, link: LinkId, message: wire.Separator) -> bool:
        place, colors = self.place, self.colors
        own = message.left == self.plan.left
        if self.phase is not Phase.RELAYED or link == place.new:
            return False
        if link == place.outward and own and not colors.gray:
            self._turn_gray()
        elif link == place.inward and own and colors.gray and not colors.returned:
            colors.returned = True
            self._pass_separator(message)
        elif link == place.inward and not own and not colors.crossed and (place.is_old_end or self._relaying_ended):
            if place.is_old_end:
                self._end_relaying()
            colors.crossed = True
            self._pass_separator(message)
        else:
            return False
        return True

    def _turn_gray(self) -> None:
        separator = wire.Separator(self._link_token, self.plan.left)
        self.colors.turn_gray()
        self._progress()
        self._inward(separator)
        self.colors.release()
        if self.place.is_old_end:
            self._routing.clear_entries(self.place.inward)
            self.colors.returned = True
            self._pass_separator(separator)

    def _pass_separator(self, separator: wire.Separator) -> None:
        self._progress()
        if self.place.is_new_end:
            self.colors.release()
        else:
            self._outward(separator)
        self._commit_when_ready()

    def end(self, link: LinkId, message: wire.End) -> bool:
        place = self.place
        if link == place.new and self._held is None and place.new in self._routing.links:
            self._listed += message.held[: MAX_FILTERS_PER_LINK - len(self._listed)]
            if len(message.held) < MAX_HELD:
                self._held = frozenset(self._listed)
                self._progress()
                self._commit_when_ready()
        elif link == place.inward and not place.is_old_end and self.phase is Phase.RELAYED and not self._relaying_ended:
            self._end_relaying()
        else:
            return False
        return True

    def _end_relaying(self) -> None:
        self._relaying_ended = True
        held = tuple(self._table.filters_of(self.place.new))[:MAX_FILTERS_PER_LINK]  # none but at a new end
        for first in range(0, len(held) + 1, MAX_HELD):
            self._outward(wire.End(self._link_token, held[first : first + MAX_HELD]))

    # ---- UNLOCK (algorithm 6) ---------------------------------------------------------------------------
    def unlock(self, link: LinkId, message: wire.Unlock) -> bool:
        place = self.place
        if link == place.new:
            in_turn = self._held is not None and self._relaying_ended
        else:
            in_turn = link == place.inward and (self.colors.cleared or place.is_old_end and self.colors.crossed)
        if not in_turn or link in self.unlocked:
            return False
        self.unlocked.add(link)
        self._commit_when_ready()
        return True

    def _commit_when_ready(self) -> None:
        place = self.place
        ready = self.colors.cleared if place.is_old_end else place.inward in self.unlocked  # rules 2 and 3
        if ready and not self.committed and (self._held is not None or not place.is_new_end):
            self._commit()
        if self.phase is Phase.COMMITTED and (place.new in self.unlocked or not place.is_new_end):
            self._leave()
            self._finish("done")

    def _commit(self) -> None:
        place = self.place
        if not self._tree.commit(self.plan):
            self.abort("link_lost", begun=True)
            return
        self._enter(Phase.COMMITTED)
        self.committed = True
        self._progress()
        if place.is_old_end:
            self._inward(wire.Unlock(self._link_token))
            self._routing.remove_link(place.inward)
            self._listener.retired(place.inward)
        self._routing.reset_backfill(place.outward)
        if self._held is not None:
            self._routing.reannounce(place.new, self._held, self._replay_withheld)
        self._outward(wire.Unlock(self._link_token))
        if place.is_new_end:
            self._listener.adopted(place.new)
            if self._replay_owed:
                self._routing.handle_sub(place.new, list(self._table.filters_of(place.new).values()), MAX_SINCE)
            for message in self._early:
                self._listener.link_message(place.new, message)

    # ---- refusal and fallback ---------------------------------------------------------------------------
    def aborted(self, link: LinkId, message: wire.Abort) -> bool:
        ahead = self.place.inward if self.plan.left else self.place.outward
        if message.begun:
            in_turn = message.reason in FALLBACKS and link in (self.place.inward, self.place.outward)
        else:
            in_turn = message.reason in REFUSALS and link == ahead and self.phase is Phase.LOCKED
        if in_turn:
            self.abort(message.reason, message.begun, link)
        return in_turn

    def abort(self, reason: str, begun: bool, told_by: LinkId | None = None) -> None:
        """End the exchange here. `told_by`: the link that brought the news, or was lost. Without `begun`, LOCK was
        refused further on."""
        place, routing = self.place, self._routing
        if self.committed and told_by == place.inward:
            return  # that part of the cycle has unlocked, and what happens there is the tree's business
        if begun:
            self.colors.give_up(reason)
        if not self.committed:
            # The initiator's end of the new link is not in the routing until LOCK has come over it.
            told = [link for link in (place.inward, place.outward) if link != told_by and link in routing.links]
            self._channels.send(told, wire.Abort(self._link_token, reason, begun))
            routing.remove_link(place.new)
        self._leave()
        if begun and place.is_old_end and place.inward in routing.links:
            routing.reannounce(place.inward, (), missed=True)
            routing.send_snapshot(place.inward)
        self._finish(reason)

    def _leave(self) -> None:
        self._enter(Phase.OVER)
        self._timer.cancel()
        self._interceptor.diverted = self._routing.blocked_link = None
        self._routing.reconfiguring = False

    def _finish(self, outcome: str) -> None:
        self._env.record(
            "exchange_ended",
            new=str(self.plan.new),
            initiator=self.plan.at == 0,
            outcome=outcome,
            seconds=round(self._env.now() - self._locked_at, 6),
            queued=self.colors.queued,
            queued_seconds=round(self.colors.queued_seconds, 6),
        )
        self._ended(self, outcome)
