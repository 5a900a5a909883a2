"""Selects the messages that belong to one replacement of a link.

Most of them name the lost link, a request or the client. Routing updates and backfill name no cause, so they count if
they promptly follow a record or a message that belongs to it. The updates of simultaneous changes at one host may
therefore appear in both diagrams. A part's own message has its purpose as its type, and is selected by time alone.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Sequence

from roamcast.analysis.captures.messages import Message
from roamcast.analysis.sequences.notes import ADD, ANY_UPDATE, REMOVE, Note
from roamcast.analysis.sequences.replacements import History, Replacement

# A host sends the routing updates that a change causes within this many seconds.
REACTION_TIME = 0.25
# Backfill is paced, and may pause for this many seconds between two messages on a link.
BACKFILL_PAUSE = 1.0
# In real time, a frame may be captured this many seconds before the record of its cause.
CLOCK_TOLERANCE = 0.005

_UPDATE_KINDS = {
    **dict.fromkeys(("SUB", "SUB_FLUSH", "ADV", "WANT"), ADD),
    **dict.fromkeys(("UNSUB", "UNADV"), REMOVE),
    **dict.fromkeys(("SNAPSHOT", "REC", "reconcile"), ANY_UPDATE),
}
_ROUTING_UPDATES = _UPDATE_KINDS.keys() - {"WANT"}
_BACKFILL = {"BACKFILL_OFFER", "EVENT_REQUEST", "LATE", "recovery"}
_LINK_TESTS = {"STALLED", "PROBE", "LEAVE", "RESET"}
_REQUESTS = {"RREQ", "JOIN", "ACTIVATE", "ADOPT_REQUEST"}
_REPLIES = {"RREP", "GRANT", "REFUSE", "ADOPT_REPLY"}
_RECONCILIATION = {
    *("REPLACED", "FLUSH", "INFORMED_ACTIVATE"),
    *("RESERVE", "RESERVED", "REC_ACK", "BROKEN", "PATH_REFUSED"),
}
_DEPARTURE = {"STALLED", "ALIVE", "MOVE_ON", "MOVE_OUT", "MOVED_OUT", "RESET"}
_SOLICITATION = {"SOLICIT", "AVAILABLE"}
_ATTACHMENT = {"ATTACH", "ATTACHED", "WANT", "DENIED", "MOVE_IN", "READY", "SETTLED"}
_TRANSFER = {"STOP", "HANDED", "FETCH"}
_CLIENT_EVENTS = {"HAND_OUT", "PUBLISH"}
_CONSEQUENCES = _ROUTING_UPDATES | _BACKFILL
_TREE_TYPES = _CONSEQUENCES | _LINK_TESTS | _REQUESTS | _REPLIES | _RECONCILIATION | {"repair"}
_CLIENT_TYPES = _CONSEQUENCES | _DEPARTURE | _SOLICITATION | _ATTACHMENT | _TRANSFER | _CLIENT_EVENTS | {"handoff"}


def types_of(replacement: Replacement) -> set[str]:
    """Return the types of the messages that can belong to it."""
    return _CLIENT_TYPES if replacement.is_client else _TREE_TYPES


def purpose(message: Message) -> str:
    """Return a key of `definitions.reasons.PURPOSES`."""
    if message.type == "REPLACED":  # The tree reports its new link, whichever reconciler runs.
        return "control"
    if message.type in _ROUTING_UPDATES or message.type in _RECONCILIATION:
        return "reconciliation"
    if message.type in _BACKFILL or message.type in _CLIENT_EVENTS:
        return "backfill"
    return "control"


def attribute(
    history: History, replacement: Replacement, messages: Iterable[Message], notes: Sequence[Note]
) -> list[Message]:
    """Return those of the messages that belong to the replacement. They must be in order of time."""
    own = _Handoff(replacement, history) if replacement.is_client else _Repair(replacement)
    types = types_of(replacement)
    consequences = _Consequences(history, notes)
    selected = []
    originals = set()
    for message in messages:
        if message.type not in types or (message.t < replacement.since and not message.is_own):
            continue
        original = message.sender, message.type, message.first_sent
        if message.first_sent < message.t:
            belongs = original in originals
        elif message.type in ("repair", "handoff"):
            belongs = _concerns(message, replacement, consequences)
        else:
            belongs = own.names(message) or consequences.include(message)
        if belongs:
            originals.add(original)
            consequences.add(message)
            selected.append(message)
    return selected


def _concerns(own: Message, replacement: Replacement, consequences: _Consequences) -> bool:
    """Return whether the host sent or was sent a part's message, or a message of its search or move prompted it."""
    if own.t > replacement.end + CLOCK_TOLERANCE:
        return False
    if replacement.host in (own.sender, *(own.recipients or ())):
        return True
    return own.t >= replacement.noticed and consequences.follows_reception(own)


class _Repair:
    """Recognizes the messages that name a repair."""

    def __init__(self, repair: Replacement) -> None:
        self._repair = repair
        self._token = None  # of the old link
        self._link = None  # its id as on the wire
        if repair.old_link_id is not None:
            ends, _, token = repair.old_link_id.partition(".")
            low, high = ends.split("-")
            self._token = int(token, 16)
            self._link = [int(low), int(high), self._token]
        self._requests: set[int] = set()

    def names(self, message: Message) -> bool:
        repair = self._repair
        fields = message.fields
        if message.type in _LINK_TESTS:
            return self._token is not None and fields["link_token"] == self._token
        if message.type in _REPLIES:
            return fields["request"] in self._requests
        if link := fields.get("reconfiguration_id"):
            is_named = bool(link == self._link)
        else:
            origin = fields["route"][0] if fields.get("route") else message.sender
            is_during = repair.noticed - CLOCK_TOLERANCE <= message.t <= repair.end + CLOCK_TOLERANCE
            is_named = message.type in _REQUESTS and origin == repair.host and is_during
        if is_named and "request" in fields:
            self._requests.add(fields["request"])
        return is_named


class _Handoff:
    """Recognizes the messages that name a handoff's client, or that it exchanges with its two brokers."""

    def __init__(self, handoff: Replacement, history: History) -> None:
        self._handoff = handoff
        self._history = history
        self._requests: set[int] = set()

    def names(self, message: Message) -> bool:
        handoff = self._handoff
        is_current = handoff.noticed - CLOCK_TOLERANCE <= message.t < handoff.until
        if message.type in _TRANSFER:
            if message.fields["device"] != handoff.host:
                return False
            if message.type == "STOP" and is_current and (handoff.host, message.sender) == handoff.new_link:
                self._requests.add(message.fields["request"])
            return message.fields["request"] in self._requests
        if message.type in _SOLICITATION:  # of the client, and of the broker that it then chose
            is_during = handoff.start - CLOCK_TOLERANCE <= message.t <= handoff.end
            return is_during and message.sender in (handoff.new_link or ())
        if message.type == "STALLED":  # a broadcast, which other hosts repeat
            ends = {message.fields["origin"], message.fields["node"]}
        else:
            ends = {message.sender, *(message.recipients or ())}
        if handoff.host not in ends:
            return False
        if message.type in _DEPARTURE:
            return handoff.old_peer in ends and handoff.start - CLOCK_TOLERANCE <= message.t <= handoff.end
        if message.type in _ATTACHMENT:
            return is_current and (message.t <= handoff.end or message.type == "SETTLED")
        is_replay = message.type in _CLIENT_EVENTS and is_current and ends == set(handoff.new_link or ())
        return is_replay and self._history.publication_times.get(message.event, math.inf) < handoff.end


class _Consequences:
    """Follows routing updates from host to host, and the backfill that they cause."""

    def __init__(self, history: History, notes: Sequence[Note]) -> None:
        self._reaction_time = REACTION_TIME * history.time_scale
        self._backfill_pause = BACKFILL_PAUSE * history.time_scale
        # With these, a new filter can displace announced ones, and a withdrawal can uncover others.
        self._mixes_updates = history.run.scenario.get("node", {}).get("forwarding") in ("covering", "merging")
        self._causes: defaultdict[tuple[int, str], list[float]] = defaultdict(list)  # by host and kind of update
        self._link_activity: dict[frozenset[int], float] = {}  # the time of each link's last SUB, offer or request
        self._backfilled: dict[tuple[int, str | None], float] = {}  # the time of each arrival, by host and event
        self._receptions: dict[int, float] = {}  # the time of each host's last message
        for note in notes:
            self._add_cause(note.host, note.t, note.causes)

    def include(self, message: Message) -> bool:
        if message.type in _ROUTING_UPDATES:
            if "reconfiguration_id" in message.fields:  # of another repair
                return False
            return self._follows_cause(message)
        return message.type in _BACKFILL and self._continues_backfill(message)

    def follows_reception(self, message: Message) -> bool:
        return message.t - self._receptions.get(message.sender, -math.inf) <= self._reaction_time

    def _follows_cause(self, update: Message) -> bool:
        for kind in _UPDATE_KINDS[update.type]:
            for t in self._causes[update.sender, kind]:
                if -CLOCK_TOLERANCE <= update.t - t <= self._reaction_time:
                    return True
        return False

    def _continues_backfill(self, message: Message) -> bool:
        """Return whether the message uses a link that was just active, or passes on what has just come."""
        since = message.t - self._backfill_pause
        for host in message.recipients or ():
            link = frozenset((message.sender, host))
            if self._link_activity.get(link, -math.inf) >= since:
                return True
        return self._backfilled.get((message.sender, message.event), -math.inf) >= since

    def add(self, message: Message) -> None:
        """Note the effects of a message that belongs to the replacement."""
        for host in message.received:
            self._receptions[host] = message.t
            self._add_cause(host, message.t, _UPDATE_KINDS.get(message.type, ()))
            if message.type in ("SUB", "SUB_FLUSH", "REC", "BACKFILL_OFFER", "EVENT_REQUEST", "reconcile", "recovery"):
                self._link_activity[frozenset((message.sender, host))] = message.t
            if message.type in ("LATE", "BACKFILL_OFFER"):  # an offer has no event
                self._backfilled[host, message.event] = message.t

    def _add_cause(self, host: int, t: float, kinds: tuple[str, ...]) -> None:
        if kinds and self._mixes_updates:
            kinds = ANY_UPDATE
        for kind in kinds:
            self._causes[host, kind].append(t)
