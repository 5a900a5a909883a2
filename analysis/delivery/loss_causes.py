"""Why an event did not come: the way it should have taken through the tree, and where it ended.

The rules are in docs/concepts/delivery.md. What the radio ruled out comes first. Then the way decides: the path between
publisher and subscriber over the tree links that their near ends held when the event was published. The first host on
it that shows no sign of the event tells the cause. Without a tree there is no such path: what the radio could have
brought and did not, the radio lost. What no record tells is `unknown`.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Callable, Mapping
from typing import NamedTuple

from roamcast.analysis.delivery.event import EVENT_FIELDS, SIGNS, Event, Published
from roamcast.analysis.delivery.expected import Pair
from roamcast.analysis.delivery.pairs import Outcome
from roamcast.analysis.io.run import Rules
from roamcast.analysis.network.attachments import Attached
from roamcast.analysis.network.fragments import Hop, Pieces
from roamcast.analysis.network.reachability import ContactGraph
from roamcast.analysis.stabilization.routing import Place
from roamcast.analysis.stabilization.table_audit import Gaps
from roamcast.node.schema import messages

REASONS = {  # what each says; docs/concepts/delivery.md has the rules
    "partitioned": "no path over space and time led from publisher to subscriber before the deadline",
    "apart": "no radio path that the protocol can use connected the two at publication; delivery needed a host "
    "carrying the event, or a one-way link",
    "link_broke": "the tree looked intact, but a link on the route broke before or while the event crossed it",
    "seeking": "the tree was split, and a fragment was looking for a new parent",
    "unmerged": "a radio path connected the two, but their trees had not merged",
    "stale_route": "a node on the way did not know where to send the event",
    "corrupted": "an injected fault had removed its route from a table on the way",
    "overflow": "a queue on the way was full, or the client read too slowly",
    "radio": "sent over a link and not received",
    "node_down": "the host holding the event went down, or the next host on its route was down",
    "late": "delivered after the deadline",
    "handoff": "a roaming client had no broker, or moved too soon",
    "rejected": "a host on the way found no valid signature, and dropped it",
    "unknown": "the records do not show the cause",
}
# What these say instead where no record tells which radio links existed. Each may only mean "out of range".
WITHOUT_RADIO = {
    "seeking": "the tree was split, and a fragment was looking for a new parent, perhaps with none in range",
    "unmerged": "the two were in different trees, perhaps out of range of each other",
    "radio": "sent and not received, perhaps with no host in range",
}
# The node's word when it gives an event up on its way over a link, in `event_dropped`.
DROPS = {
    "overflow": ("overflow", "a queue on the way was full"),
    "link_lost": ("link_broke", "a link broke while it carried the event"),
    "hops": ("stale_route", "it reached the limit of hops"),
}
# Why a broker gave up what it held for a device, in `buffer_dropped`; any other reason ended the device's session.
GIVEN_UP = {
    "bytes": "a broker's buffer for the client was full",
    "age": "it waited longer for the client than client_age",
    "expired": "the client was away for longer than client_age",
}
SPREAD = 2.0  # s after which a link that opened has told what is wanted beyond it; it is given up sooner if it cannot
RETRIED = 1.0  # s by which retransmissions may delay an event before its channel gives up
REPORT = 1.0  # s between two reports of a world on its radio
AIRTIME = 1e-6  # s that a frame takes at least, and that records can tell
REJECTING = 1.0  # s between two `event_rejected` of a host that drops more events than it may record
# bytes; a longer payload travels in fragments, which are retransmitted even where events are sent once
PIECE = next(field.type.bound for field in messages()["FRAGMENT"].fields if field.name == "data")
LOOSE = ("stale_route", "radio", "unknown")  # what a fault, or a client that left its broker, explains better
MOVED = "handoff", "the client moved before the deadline"
WITHHELD = "handoff", "its broker did not deliver it"
Why = tuple[str, str]  # the reason, and in words
Span = tuple[float, float]  # s

NEXT_DOWN = "node_down", "the next host on its way was down"
WENT_DOWN = "node_down", "a host went down with it"
CLOSED = "link_broke", "a link broke before the event reached it"
NO_RADIO = "link_broke", "sent over a link whose radio was gone"
MISSING = "unknown", "records of a host on its way are missing"


class Loss(NamedTuple):
    """Why a pair was lost, and the hop where, if there is one."""

    reason: str
    detail: str
    near: int | None
    far: int | None


class Rejections(NamedTuple):
    """What one host recorded of the events that it dropped for their signatures, from one giver."""

    events: frozenset[str]
    times: list[float]  # s, ascending


class Passed(NamedTuple):
    """The events that a host passed on from one link. A channel keeps their order."""

    last: float = -math.inf  # s: when it last did
    newest: float = -math.inf  # s: the latest publication among them

    def proves(self, sent: float) -> bool:
        """Whether an event that was queued for the link at `sent` (s) had arrived: a later one did."""
        return self.newest > sent

    def behind(self, sent: float) -> bool:
        """Whether that event waited behind older ones, and no later one arrived."""
        return self.newest <= sent < self.last


class Evidence(NamedTuple):
    """What the records of a run tell beside those that name events. Times in s."""

    closed: Mapping[tuple[int, str], float]  # (host, link) -> when that end closed it
    opened: Mapping[str, float]  # link -> when both ends held it
    held_back: Mapping[tuple[int, str], Span]  # (host, link) -> from when to when it did not tell the new link all
    ended: Mapping[int, float]  # host that lived on -> when its records end; -inf for one without records
    overflowed: Mapping[int, list[float]]  # host -> reports that its radio's queue had been full
    tables: bool  # whether events go only where tables say so
    rejected: Mapping[tuple[int, int], Rejections]  # by (host, giver)
    passed: Mapping[tuple[int, str], Passed]  # (host, link) -> the events from that link that it passed on
    onward: Mapping[tuple[int, str, str], Passed]  # the same by (host, link, the link that it passed them to)


class Signs:
    """What records tell of the way of one event."""

    def __init__(self, event: Event) -> None:
        self.seen: dict[int, float] = {}  # hosts it came to, and when
        # a recovered event goes to the host's own clients and no further, so it is no sign of its way through the tree
        recovered = {(node, kind) for (node,) in event.of("event_recovered") for kind in ("delivered", "undelivered")}
        for kind in SIGNS:
            t, node = EVENT_FIELDS[kind].index("t"), EVENT_FIELDS[kind].index("node")
            for record in (one for one in event.of(kind) if (one[node], kind) not in recovered):
                self.seen[record[node]] = min(record[t], self.seen.get(record[node], math.inf))
        self.queued: dict[tuple[int, str], float] = {}  # (near, link) -> when first
        for at, near, _, to in sorted(event.of("forwarded"), key=lambda record: -record[0]):
            self.queued |= {(near, link): at for link in to}
        dropped = sorted(event.of("event_dropped"), reverse=True)
        self.dropped = {(near, link): (at, reason) for at, near, link, reason in dropped}
        self.unread = {(node, client) for _, node, client in event.of("undelivered")}
        self.refused = bool(event.of("limit_reached") or event.of("refused"))  # by the publisher's own node
        self.given_up = {device: reason for _, _, device, reason in sorted(event.of("buffer_dropped"), reverse=True)}
        self.unsent = bool(event.of("publication_dropped"))

    def broken(self, path: list[Hop] | None) -> int | None:
        """The place on the path of the first hop whose far host shows no sign of the event: where it ended."""
        return next((at for at, hop in enumerate(path or ()) if hop.far not in self.seen), None)


def blamed(loss: Loss, gaps: Gaps, filters: list[str], signs: Signs, pair: Pair, path: list[Hop]) -> Loss:
    """The loss, with the reason `corrupted` if a fault explains why the event found no route.

    `filters`: those that the event matches. A host that receives an event and has no route records nothing, so the
    whole rest of the path is searched.
    """
    if loss.reason not in LOOSE and (loss.reason, loss.detail) not in (MOVED, WITHHELD):
        return loss
    rest = path[place:] if (place := signs.broken(path)) is not None else []
    way = [
        Place(hop.near, client=f"@{hop.far}") if hop.link.startswith("@") else Place(hop.near, hop.link) for hop in rest
    ]
    way.append(Place(pair.node, client=pair.client))
    at = signs.seen.get(way[0].node, min(signs.seen.values()))
    return loss._replace(reason="corrupted", detail=REASONS["corrupted"]) if gaps.stopped(filters, way, at) else loss


class Losses:
    """Tells why pairs were lost."""

    def __init__(
        self,
        run: Rules,
        evidence: Evidence,
        lived: Callable[[int, float, float], bool],
        graph: ContactGraph,
        pieces: Pieces,
        attached: Attached | None,
    ) -> None:
        """lived: whether a host was up from one time to another; graph: the radio links.
        attached: of the clients that roam, if any do."""
        self._run, self._evidence, self._attached = run, evidence, attached
        self._lived, self._graph, self._pieces = lived, graph, pieces

    def why(self, event: Published, signs: Signs, pair: Pair, outcome: Outcome, path: list[Hop] | None) -> Loss:
        """Of a pair that was not delivered in time, though its host was up. `path`: through the tree, None if there is
        none."""
        place = None if self._run.treeless else signs.broken(path)
        way = [] if place is None or path is None else path[place:]
        why = self._anywhere(event, signs, pair, outcome)
        if why is None:
            why = self._rejected(event, signs, pair, way)
        if why is None and self._attached is not None:
            why = self._handoff(event, signs, pair, self._attached)
        if why is None and self._run.radio_known and not outcome.connected:
            why = "apart", "hosts not connected when it was published; only carrying would have helped"
        if why is None and self._run.treeless:
            why = self._without_tree(event, signs)
        if why is None and path is None and self._graph.needs_one_way_link(event.source, pair.node, event.at):
            why = "apart", "hosts connected only over a one-way link, which a tree cannot use"
        if why is None:
            why = (
                self._pieces.why(event.source, pair.node, event.at)
                if path is None
                else self._in_tree(event, signs, pair, way)
            )
            if self._attached is not None:
                why = self._moved(event, signs, pair, way, self._attached, why)
        return Loss(*why, *(way[0][:2] if way else (None, None)))

    def _anywhere(self, event: Published, signs: Signs, pair: Pair, outcome: Outcome) -> Why | None:
        """The rules that come first, with a tree or without."""
        if self._run.radio_known and outcome.bound is None:
            return "partitioned", "no path before the deadline"
        if outcome.delivered is not None:
            return "late", (
                "delivered after the deadline, by a replay, a recovery or a handoff"
                if outcome.recovered
                else "delivered after the deadline, in its publisher's order"
            )
        if (pair.node, pair.client) in signs.unread:
            return "overflow", "the client read too slowly, and its node had no room for the event"
        if outcome.source_down and not signs.queued and signs.seen.keys() == {event.source} and not self._run.treeless:
            return "node_down", "the publisher's host went down before anything took the event over"
        return None

    def _rejected(self, event: Published, signs: Signs, pair: Pair, way: list[Hop]) -> Why | None:
        """Whether the host that should have taken the event next dropped it. Its giver must have had the real one:
        anybody can forge an event of the same name."""
        rejected = self._evidence.rejected
        if not self._run.treeless:
            hops = [(hop.far, hop.near) for hop in way[:1]]
        elif signs.seen.keys() <= {event.source}:  # all of the publisher's neighbors stopped it
            hops = [hop for hop in rejected if hop[1] == event.source]
        else:
            hops = [hop for hop in rejected if hop[0] == pair.node]
        found = [(rejected[hop], signs.seen[hop[1]]) for hop in hops if hop in rejected and hop[1] in signs.seen]
        if any(event.name in one.events for one, _ in found):
            return "rejected", REASONS["rejected"]
        passed = not way or (way[0].near, way[0].link) in signs.queued.keys() - signs.dropped.keys()
        for one, at in found:
            nearest = bisect_left(one.times, at - REJECTING)
            if len(one.times) > nearest and one.times[nearest] <= at + REJECTING and passed:
                return "rejected", "the next host was dropping events from the same neighbor for their signatures"
        return None

    # ---- without a tree -----------------------------------------------------------------------------
    def _without_tree(self, event: Published, signs: Signs) -> Why:
        if signs.refused:
            return "overflow", "the event is too large for a broadcast"
        if signs.seen.keys() <= {event.source}:
            if self._radio_was_full(event.source, event.at):
                return "overflow", "the publisher's radio had a full queue"
            if not self._lived(event.source, event.at, event.at + REPORT):
                return WENT_DOWN
        return "radio", "no broadcast came through"

    def _radio_was_full(self, host: int, at: float) -> bool:
        return any(told - REPORT <= at <= told for told in self._evidence.overflowed.get(host, ()))

    # ---- clients that roam ----------------------------------------------------------------------------
    def _handoff(self, event: Published, signs: Signs, pair: Pair, devices: Attached) -> Why | None:
        """What the moves of clients explain, before the radio and the tree are asked."""
        given_up = signs.given_up.get(pair.node)
        if given_up is not None:
            return "handoff", GIVEN_UP.get(given_up, "a broker ended the client's session")
        if signs.unsent:
            return "handoff", "the publisher gave it up before a broker had it"
        if event.source in devices.ids and devices.until(event.source, event.at) is None:
            return "handoff", "the publisher was attached to no broker"
        if pair.node in devices.ids and devices.until(pair.node, event.at) is None:
            return "handoff", "the client was attached to no broker when it was published"
        return None

    def _moved(self, event: Published, signs: Signs, pair: Pair, way: list[Hop], devices: Attached, why: Why) -> Why:
        """What the tree tells, unless a client had left its broker, or the subscriber's broker had the event."""
        first_hop = bool(way) and way[0].near in devices.ids  # the publisher's broker shows no sign of the event
        if first_hop and signs.seen.keys() - {event.source} and why[0] in LOOSE:
            return "handoff", "the publisher had to hand it to another broker"
        for host in (pair.node, event.source) if first_hop else (pair.node,):
            until = devices.until(host, event.at)
            if until is not None and until < event.at + self._run.deadline and why[0] in LOOSE:
                return MOVED
        if way and way[0].link.startswith("@") and way[0].far == pair.node:
            return WITHHELD
        return why

    # ---- with a tree ------------------------------------------------------------------------------------
    def _missing(self, host: int, until: float) -> bool:
        """Whether records of the host are missing that it would have made by then (s)."""
        return self._evidence.ended.get(host, math.inf) <= until

    def _in_tree(self, event: Published, signs: Signs, pair: Pair, way: list[Hop]) -> Why:
        """`way`: the path from the hop on where the event ended; empty if it came to the subscriber's host."""
        if not way:
            return "unknown", "it reached the subscriber's host, and no record says why it was not delivered"
        near, far, link = way[0]
        dropped = signs.dropped.get((near, link))
        if dropped is not None and dropped[1] in DROPS:
            at = signs.queued.get((near, link), dropped[0])
            return (
                NEXT_DOWN if dropped[1] == "link_lost" and not self._lived(far, at, dropped[0]) else DROPS[dropped[1]]
            )
        if self._missing(near, event.at + self._run.deadline) or self._missing(far, event.at + self._run.deadline):
            return MISSING
        sent = signs.queued.get((near, link))
        if sent is None:
            return self._not_sent(way, signs.seen[near])
        reliable = self._run.retransmits or event.payload > PIECE
        return (self._sent if reliable else self._sent_once)(event, pair, way, sent)

    def _not_sent(self, way: list[Hop], at: float) -> Why:
        """`at`: when the event was at the near host (s)."""
        near, far, link = way[0]
        if self._evidence.closed.get((near, link), math.inf) <= at:
            return CLOSED
        return self._unheard(way, at) or ("stale_route", "a host on the way did not know that it was wanted")

    def _unheard(self, way: list[Hop], at: float) -> Why | None:
        """Whether on this way a new link's far end did not tell all that is wanted beyond it."""
        held = (self._evidence.held_back.get((hop.far, hop.link), (0.0, -1.0)) for hop in way)
        if any(up <= at <= down for up, down in held):
            return "stale_route", "a host on the way had not heard that it was wanted: a reconciler held that back"
        return None

    def _sent(self, event: Published, pair: Pair, way: list[Hop], sent: float) -> Why:
        """Over a channel, which names all events that it drops: so it came, or was on its way still."""
        near, far, link = way[0]
        until = event.at + self._run.deadline
        passed = self._evidence.passed.get((far, link), Passed())
        if far != pair.node and passed.proves(sent):
            return self._no_further(way, sent, until)
        if not self._lived(near, sent, until):
            return WENT_DOWN
        if (near, link) not in self._evidence.closed:  # its life or the run ended before the channel could give up
            if not self._lived(far, sent, sent + AIRTIME):
                return NEXT_DOWN
            if self._run.radio_known and not any(self._graph.joined(near, far, at) for at in (sent + AIRTIME, until)):
                return NO_RADIO
        if far != pair.node:
            if passed.behind(sent) and passed.last > until:
                return "radio", "it waited for a link that still carried older events after the deadline"
            if passed.behind(sent):
                return "unknown", "it waited behind older events, and no record shows whether it crossed the link"
            return self._no_further(way, sent, until)
        if self._evidence.closed.get((near, link), math.inf) <= until:
            return (
                "unknown",
                "it was sent over the last link and not dropped, and the subscriber's host says nothing of it",
            )
        return "radio", "sent over the last link, but did not arrive in time"

    def _no_further(self, way: list[Hop], sent: float, until: float) -> Why:
        """It crossed a link that was not the last, at an unknown time after `sent`. `until`: its deadline (s)."""
        (_, host, came), (_, _, link) = way[:2]
        closed = self._evidence.closed.get((host, link), math.inf)
        if closed <= sent:
            return CLOSED
        if held := self._unheard(way[1:], sent):
            return held
        passed = self._evidence.onward.get((host, came, link), Passed())
        if not passed.proves(sent) and closed <= min(max(sent, passed.last) + RETRIED, until):
            return "unknown", "the next link closed about when it arrived: the host lacked either the link or the route"
        return "stale_route", "a host on the way had no route onward"

    def _sent_once(self, event: Published, pair: Pair, way: list[Hop], sent: float) -> Why:
        near, far, link = way[0]
        heard = sent + AIRTIME  # a fault in the very instant of sending hits the frame
        if not self._lived(far, sent, heard):
            return NEXT_DOWN
        if self._run.radio_known and not self._graph.joined(near, far, heard):
            return NO_RADIO
        if (
            not self._run.radio_known
            and min(self._evidence.closed.get((end, link), math.inf) for end in (near, far))
            <= event.at + self._run.deadline
        ):
            return "link_broke", "a link broke while it carried the event"
        if self._radio_was_full(near, sent):
            return "overflow", "sent once, and the radio's queue was full at that time"
        if not self._lived(near, sent, sent + REPORT):
            return WENT_DOWN
        known = all(
            self._evidence.opened.get(hop.link, math.inf) <= sent - SPREAD for hop in way
        ) and not self._unheard(way, sent)
        if far == pair.node or known or not self._evidence.tables:
            return "radio", "sent once over a link, and not seen beyond it"
        return (
            "unknown",
            "sent once over a link: lost in the air, or the host there had not heard yet where it was wanted",
        )
