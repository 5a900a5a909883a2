"""The entry point of the planned exchange: requests, the lock, and dispatch to the current `Participant`.

Source: jaeger-self-managing-thesis, section 4.4.2. Overlapping exchanges can refuse each other forever (section
4.4.4), so an initiator retries with random exponential backoff.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange import Context
from roamcast.extensions.papers.exchange.colors import CycleLinks
from roamcast.extensions.papers.exchange.interfaces import ExchangeableTree, Plan
from roamcast.extensions.papers.exchange.participant import Participant
from roamcast.node import schema
from roamcast.node.core.base.component import Component
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.core.routing_core import RoutingCore
from roamcast.node.environment import Timer
from roamcast.node.types import LinkId, NodeId, Route, route_index
from roamcast.node.util.containers import BoundedDict

MAX_CYCLE = schema.bound("LOCK", "cycle")
MAX_FINISHED = 64  # finished exchanges whose late messages are still handled
MAX_ATTEMPTS = 4
INITIAL_BACKOFF = 1 / 8  # times `exchange_wait`

HANDLERS: dict[type[wire.Message], Callable[[Participant, LinkId, Any], bool]] = {
    wire.Lock: Participant.lock_returned,
    wire.Begin: Participant.begin_received,
    wire.Relayed: Participant.relayed_received,
    wire.Separator: Participant.separator_received,
    wire.End: Participant.end_received,
    wire.Unlock: Participant.unlock_received,
    wire.Abort: Participant.abort_received,
}


@dataclass(slots=True)
class _Request:
    cycle: Route
    old: int
    done: Callable[[str], None] | None
    attempts: int = 0


class Exchange(Component):
    """Implements `interfaces.Exchanger`. The routing core offers it every channel message."""

    def __init__(self, ctx: Context) -> None:
        super().__init__()
        self._ctx = ctx
        self._endpoint = ctx.endpoint
        self._env = ctx.endpoint.env
        self._tree = ctx.tree
        self._routing = ctx.routing
        self._local = ctx.endpoint.local.node
        self._timeout = ctx.endpoint.config.exchange_wait
        self.participant: Participant | None = None  # set while this broker is locked
        self._request: _Request | None = None  # set while this broker is an initiator
        self._closing: BoundedDict[LinkId, Timer] = BoundedDict(MAX_FINISHED)  # open channels outside the tree
        self._aborted: BoundedDict[tuple[LinkId, int], Plan] = BoundedDict(MAX_FINISHED)  # by inward link and token

    # ---- the initiator ----
    @property
    def busy(self) -> bool:
        return self.participant is not None or self._request is not None

    def exchange(self, cycle: Route, old: int, done: Callable[[str], None] | None = None) -> None:
        if self._request is None:
            self._request = _Request(tuple(cycle), old, done)
            self._attempt(self._request)
        elif done is not None:
            self._env.call_later(0.0, lambda: done("busy"))

    def _attempt(self, request: _Request) -> None:
        cycle = request.cycle
        old = request.old
        request.attempts += 1
        if not _is_cycle(cycle, old) or cycle[0] != self._local:
            self._attempt_ended(request, "no_path")
            return
        new = LinkId.between(cycle[0], cycle[-1], self._env.random.randrange(1, 2**32))
        if refusal := self._lock(Plan(new, cycle, old, 0)):
            self._attempt_ended(request, refusal)
        else:
            self._env.record(
                "exchange_started", new_link=str(new), cycle=list(cycle), old_link_index=old, attempt=request.attempts
            )

    def _attempt_ended(self, request: _Request, outcome: str) -> None:
        if outcome == "busy" and request.attempts < MAX_ATTEMPTS:
            backoff = self._timeout * INITIAL_BACKOFF * 2 ** (request.attempts - 1)
            self._env.call_later(backoff * self._env.random.random(), lambda: self._attempt(request))
        else:
            self._env.call_later(0.0, lambda: self._complete(request, outcome))

    def _complete(self, request: _Request, outcome: str) -> None:
        self._request = None
        if request.done is not None:
            request.done(outcome)

    # ---- input from the broker ----
    def received(self, link: LinkId, message: wire.Message) -> bool:
        """Handle a channel message and return True, or return False to leave it to the other components."""
        if self._closing and link in self._closing:
            self._received_while_closing(message)
        elif type(message) in HANDLERS:
            self._control_received(link, message)
        elif type(message) is wire.Gray:
            self._gray_received(link, message)
        else:
            return self.participant is not None and self.participant.intercept(link, message)
        return True

    def link_lost(self, link: LinkId) -> None:
        """Abort the exchange if the lost tree link is on its cycle. The routing has been updated."""
        if self.participant and self.participant.is_on_cycle(link):
            self.participant.abort("link_lost", in_link=link)

    def claims_failed_link(self, link: LinkId) -> bool:
        """Handle a failed channel and return True, or return False if the channel belongs to the tree."""
        if self.participant and link == self.participant.links.new and not self.participant.committed:
            self.participant.abort("link_lost", in_link=link)
        if link not in self._closing:
            return False
        self._close(link)
        return True

    def _control_received(self, link: LinkId, message: Any) -> None:
        if self.participant and message.link_token == self.participant.token:
            if not HANDLERS[type(message)](self.participant, link, message):
                self._endpoint.dropped("unexpected_exchange_step")
        elif type(message) is wire.Lock:
            self._lock_received(link, message)
        elif type(message) is wire.Unlock and (link, message.link_token) in self._aborted:
            self._tree.missed(self._aborted.pop((link, message.link_token)))
        else:
            self._endpoint.dropped("unknown_exchange")

    def _gray_received(self, link: LinkId, message: wire.Gray) -> None:
        event = message.message
        participant = self.participant
        if not isinstance(event, wire.AnyEvent):
            self._endpoint.dropped("misplaced")
        elif participant and message.link_token == participant.token and participant.is_on_cycle(link):
            participant.colors.received(link, event, marked=True)
        elif not self.received(link, event):  # its exchange was aborted
            self._routing.link_handlers[type(event)](link, event)

    def _received_while_closing(self, message: wire.Message) -> None:
        if isinstance(message, wire.AnyEvent):  # already acknowledged, so it must reach its subscribers
            self._routing.publish(message)
        elif type(message) is not wire.Unlock:
            self._endpoint.dropped("exchanged")

    # ---- the lock ----
    def _lock_received(self, link: LinkId, message: wire.Lock) -> None:
        cycle = message.cycle
        token = message.link_token
        sender = link.other_end(self._local)
        index = route_index(cycle, self._local, sender)
        if not index or not _is_cycle(cycle, message.old) or self._link_to(sender) != link:
            self._endpoint.dropped("bad_cycle")
            refusal = "no_path"
        else:
            refusal = self._lock(Plan(LinkId.between(cycle[0], cycle[-1], token), cycle, message.old, index))
        if refusal:
            self._ctx.channels.send([link], wire.Abort(token, refusal, False))

    def _lock(self, plan: Plan) -> str:
        """Lock this broker, forward LOCK and return "", or return the reason for refusing."""
        if self._routing.reconfiguring:
            return "busy"
        inward = self._link_to(plan.inward)
        outward = plan.new if plan.is_new_end else self._link_to(plan.outward)
        if inward is None or outward is None or (plan.is_new_end and self._tree.link_to(plan.outward) is not None):
            return "no_path"
        if self._routing.is_reconciling(inward) or self._routing.is_reconciling(outward):
            return "busy"
        if plan.is_new_end and (plan.new in self._closing or not self._tree.may_link(plan.outward)):
            return "refused"
        if not self._tree.hold(plan):
            return "refused"
        links = CycleLinks(plan.new, inward, outward, plan.is_old_end, plan.is_new_end)
        self.participant = Participant(self._ctx, plan, links, self._unlock)
        self.participant.forward_lock()
        return ""

    def _link_to(self, node: NodeId) -> LinkId | None:
        link = self._tree.link_to(node)
        return link if link in self._routing.links else None

    def _unlock(self, participant: Participant, outcome: str) -> None:
        plan = participant.plan
        links = participant.links
        self.participant = None
        if links.is_old_end and participant.committed:
            self._close_later(links.inward)
        if links.is_new_end and not participant.committed:
            self._close_later(links.new)
        self._tree.release(plan)
        if participant.committed:
            if outcome != "done" and links.new in self._routing.links:
                self._tree.link_failed(links.new, "exchange")
        elif links.inward in participant.unlocked:
            self._tree.missed(plan)
        else:
            self._aborted.put((links.inward, participant.token), plan)
        if plan.at == 0 and self._request is not None:
            self._attempt_ended(self._request, outcome)

    def _close_later(self, link: LinkId) -> None:
        """Keep the channel open for its last retransmissions and acknowledgements."""
        if evicted := self._closing.put(link, self._env.call_later(self._timeout, lambda: self._close(link))):
            evicted[1].cancel()
            self._ctx.channels.close(evicted[0])

    def _close(self, link: LinkId) -> None:
        self._closing.pop(link).cancel()
        self._ctx.channels.close(link)


def add_exchange(core: RoutingCore, tree: ExchangeableTree, order: str) -> Exchange:
    """Let a routing core take part in planned exchanges. `order` is a choice of the setting with that name."""
    assert isinstance(core.routing, SubscriptionForwarding), "required by config.toml"
    ctx = Context(
        endpoint=core.context.endpoint,
        channels=core.interceptor.channels,
        interceptor=core.interceptor,
        tree=tree,
        routing=core.routing,
        table=core.routing.table,
        listener=core,
        order=order,
    )
    exchange = Exchange(ctx)
    core.add(exchange)
    core.link_filters.append(exchange.received)
    return exchange


def _is_cycle(cycle: Route, old: int) -> bool:
    return 3 <= len(cycle) == len(set(cycle)) <= MAX_CYCLE and 0 <= old < len(cycle) - 1
