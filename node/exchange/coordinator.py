"""Advanced coordinated reconfiguration: a link is exchanged while it works, and no event is lost or doubled.

jaeger-self-managing-thesis, section 4.4.2. This is the part that a core builds. It grants or refuses locks and hands
each message to the `Participant` of the exchange that holds the lock. A core offers it every message from a channel
(`received`), and tells it of lost and failed links.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from roamcast.node import wire
from roamcast.node.environment import Timer
from roamcast.node.exchange import Context
from roamcast.node.exchange.attempts import Attempts
from roamcast.node.exchange.colors import Place
from roamcast.node.exchange.participant import Participant
from roamcast.node.overlay import Plan
from roamcast.node.types import LinkId, NodeId, Route, route_index
from roamcast.node.util.containers import BoundedDict

LONGEST = 128  # brokers in a cycle (schema/messages.toml)
REMEMBERED = 64  # channels that run out, and exchanges that fell back

STEPS: dict[type[wire.Message], Callable[[Participant, LinkId, Any], bool]] = {
    wire.Lock: Participant.lock_returned,
    wire.Begin: Participant.begin,
    wire.Relayed: Participant.relayed,
    wire.Separator: Participant.separator,
    wire.End: Participant.end,
    wire.Unlock: Participant.unlock,
    wire.Abort: Participant.aborted,
}
OWN = frozenset({*STEPS, wire.Gray})


class Exchange:
    """Implements `seams.Exchanger`."""

    def __init__(self, ctx: Context) -> None:
        self._ctx = ctx
        self._endpoint, self._env = ctx.endpoint, ctx.endpoint.env
        self._channels, self._tree, self._routing = ctx.channels, ctx.tree, ctx.routing
        self._local = ctx.endpoint.local.node
        self._wait = ctx.endpoint.config.exchange_wait
        self.participant: Participant | None = None  # of the exchange that holds the lock
        self._request: Attempts | None = None  # this node's own
        self._running_out: BoundedDict[LinkId, Timer] = BoundedDict(REMEMBERED)  # channels that are no tree links
        self._fallen: BoundedDict[tuple[LinkId, int], Plan] = BoundedDict(REMEMBERED)  # by inward link and link_token

    # ---- what others ask ---------------------------------------------------------------------------
    @property
    def busy(self) -> bool:
        return self.participant is not None or self._request is not None

    def exchange(self, cycle: Route, old: int, done: Callable[[str], None] | None = None) -> None:
        def ended(outcome: str) -> None:
            self._request = None
            if done is not None:
                done(outcome)

        if self._request is None:
            self._request = Attempts(self._env, self._wait, lambda one: self._attempt(one, tuple(cycle), old), ended)
            self._request.make()
        elif done is not None:
            self._env.call_later(0.0, lambda: done("busy"))

    def _attempt(self, request: Attempts, cycle: Route, old: int) -> None:
        if not is_cycle(cycle, old) or cycle[0] != self._local:
            request.ended("no_path")
            return
        plan = Plan(LinkId.between(cycle[0], cycle[-1], self._env.random.randrange(1, 2**32)), cycle, old, 0)
        if refusal := self._lock(plan):
            request.ended(refusal)
        else:
            self._env.record("exchange_started", new=str(plan.new), cycle=list(cycle), old=old, attempt=request.count)

    # ---- what a core reports -----------------------------------------------------------------------
    def received(self, link: LinkId, message: wire.Message) -> bool:
        """Whether the message is dealt with; if not, the core hands it to the part that it is for."""
        if self._running_out and link in self._running_out:
            self._straggler(link, message)
        elif type(message) not in OWN:
            return self.participant is not None and self.participant.intercepts(link, message)
        elif isinstance(message, wire.Gray):
            self._gray(link, message)
        else:
            self._step(link, message)
        return True

    def lost(self, link: LinkId) -> None:
        """The tree has lost a link, and the routing knows it."""
        participant = self.participant
        if participant is not None and link in (participant.place.inward, participant.place.outward):
            participant.abort("link_lost", begun=True, told_by=link)

    def link_failed(self, link: LinkId) -> bool:
        """A channel has failed. Returns whether it was no tree link, so that the tree need not hear of it."""
        participant = self.participant
        if participant is not None and link == participant.place.new and not participant.committed:
            participant.abort("link_lost", begun=True, told_by=link)
        if link not in self._running_out:
            return False
        self._close(link)
        return True

    # ---- messages ----------------------------------------------------------------------------------
    def _step(self, link: LinkId, message: Any) -> None:
        participant = self.participant
        if participant is not None and message.link_token == participant.plan.new.link_token:
            if not STEPS[type(message)](participant, link, message):
                self._endpoint.dropped("out_of_turn")
        elif type(message) is wire.Lock:
            self._lock_received(link, message)
        elif type(message) is wire.Unlock and (link, message.link_token) in self._fallen:
            self._tree.missed(self._fallen.pop((link, message.link_token)))
        else:
            self._endpoint.dropped("unknown_exchange")

    def _gray(self, link: LinkId, message: wire.Gray) -> None:
        event, participant = message.message, self.participant
        if not isinstance(event, wire.AnyEvent):
            self._endpoint.dropped("misplaced")
        elif (
            participant
            and message.link_token == participant.plan.new.link_token
            and link in (participant.place.inward, participant.place.outward)
        ):
            participant.colors.received(link, event, marked=True)
        elif not self.received(link, event):  # its exchange has fallen back
            self._routing.link_handlers[type(event)](link, event)

    def _straggler(self, link: LinkId, message: wire.Message) -> None:
        """The channel has acknowledged it, so an event must still reach its subscribers."""
        if isinstance(message, wire.AnyEvent):
            self._routing.publish(message)
        elif type(message) is not wire.Unlock:
            self._endpoint.dropped("exchanged")  # such as a beacon of the tree that was under way

    # ---- the lock ----------------------------------------------------------------------------------
    def _lock_received(self, link: LinkId, message: wire.Lock) -> None:
        cycle, sender = message.cycle, link.other_end(self._local)
        at = route_index(cycle, self._local, sender)
        if not at or not is_cycle(cycle, message.old) or self._link_to(sender) != link:
            self._endpoint.dropped("bad_cycle")
            refusal = "no_path"
        else:
            refusal = self._lock(Plan(LinkId.between(cycle[0], cycle[-1], message.link_token), cycle, message.old, at))
        if refusal:
            self._channels.send([link], wire.Abort(message.link_token, refusal, False))

    def _lock(self, plan: Plan) -> str:
        """Lock this broker and pass LOCK on; or return why not."""
        if self._routing.reconfiguring:
            return "busy"
        inward = self._link_to(plan.inward)
        outward = plan.new if plan.is_new_end else self._link_to(plan.outward)
        if inward is None or outward is None or plan.is_new_end and self._tree.link_to(plan.outward) is not None:
            return "no_path"
        if self._routing.is_reconciling(inward) or self._routing.is_reconciling(outward):
            return "busy"
        if plan.is_new_end and (plan.new in self._running_out or not self._tree.may_link(plan.outward)):
            return "refused"
        if not self._tree.hold(plan):
            return "refused"
        links = Place(plan.new, inward, outward, plan.is_old_end, plan.is_new_end)
        self.participant = Participant(self._ctx, plan, links, self._ended)
        self.participant.pass_lock()
        return ""

    def _link_to(self, node: NodeId) -> LinkId | None:
        link = self._tree.link_to(node)
        return link if link in self._routing.links else None

    def _ended(self, participant: Participant, outcome: str) -> None:
        plan, links = participant.plan, participant.place
        self.participant = None
        if links.is_old_end and participant.committed:
            self._run_out(links.inward)
        if links.is_new_end and not participant.committed:
            self._run_out(links.new)
        self._tree.release(plan)
        if participant.committed:
            if outcome != "done" and links.new in self._routing.links:
                self._tree.link_failed(links.new, "exchange")
        elif links.inward in participant.unlocked:
            self._tree.missed(plan)
        else:
            self._fallen.put((links.inward, plan.new.link_token), plan)
        if plan.at == 0 and self._request is not None:
            self._request.ended(outcome)

    def _run_out(self, link: LinkId) -> None:
        """Close the channel later: its last messages may still need to be sent again, or acknowledged."""
        oldest = self._running_out.put(link, self._env.call_later(self._wait, lambda: self._close(link)))
        if oldest is not None:
            oldest[1].cancel()
            self._channels.close(oldest[0])

    def _close(self, link: LinkId) -> None:
        self._running_out.pop(link).cancel()
        self._channels.close(link)


def is_cycle(cycle: Route, old: int) -> bool:
    """Whether these can be the brokers of a cycle, and the place of its old link."""
    return 3 <= len(cycle) == len(set(cycle)) <= LONGEST and 0 <= old < len(cycle) - 1
