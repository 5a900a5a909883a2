"""The sequence diagram of a disruption: its hosts, and their notes and messages in order of time."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from roamcast.analysis.captures.messages import Message
from roamcast.analysis.sequences.activities import Activities
from roamcast.analysis.sequences.notes import Note, format_fields, part_notes
from roamcast.analysis.sequences.replacements import History, Replacement, Row
from roamcast.util.phrases import counted

# Messages of these types often alternate on a few links, so each link's share becomes one arrow.
_BULK = ("BACKFILL_OFFER", "EVENT_REQUEST", "LATE", "HAND_OUT", "PUBLISH")


class Arrow(NamedTuple):
    """Messages of one type that have the same sender, recipients and outcome."""

    messages: list[Message]

    @property
    def t(self) -> float:
        return self.messages[0].t

    @property
    def sender(self) -> int:
        return self.messages[0].sender

    @property
    def is_broadcast(self) -> bool:
        return self.messages[0].recipients is None

    @property
    def received(self) -> tuple[int, ...]:
        return self.messages[0].received

    @property
    def missed(self) -> tuple[int, ...]:
        """The recipients that did not get the messages."""
        return tuple(host for host in self.messages[0].recipients or () if host not in self.received)

    @property
    def label(self) -> str:
        """The type, the number of messages and their content, such as "SUB ×2 (5 filters)"."""
        first = self.messages[0]
        name = first.fields["kind"] if first.is_own else first.type
        text = name if len(self.messages) == 1 else f"{name} ×{len(self.messages)}"
        details = ["broadcast"] if self.is_broadcast else []
        if first.is_own:
            details += filter(None, [f"for {first.type}", format_fields(first.fields["data"])])
        for field, noun in (("filters", "filter"), ("events", "event")):
            if isinstance(first.fields.get(field), list):
                details.append(counted(sum(len(message.fields[field]) for message in self.messages), noun))
        if all(message.first_sent < message.t for message in self.messages):
            details.append("again")
        return f"{text} ({', '.join(details)})" if details else text


class Principals(NamedTuple):
    """The hosts that a diagram is about."""

    host: int | None  # the one that lost its link; None for the start-up
    old_peer: int | None
    new_link: tuple[int, int] | None  # with the end on the host's side first

    @property
    def hosts(self) -> list[int]:
        named = dict.fromkeys([self.host, *(self.new_link or ()), self.old_peer])
        return [host for host in named if host is not None]


class Diagram(NamedTuple):
    """What the hosts recorded and sent during a disruption, or for one repair or handoff in it."""

    disruption: Row | None  # its row of `disruptions`; None for a replacement that cut nobody off
    start: float  # s
    principals: Principals
    hosts: list[int]  # from left to right
    steps: list[Note | Arrow]  # in order of time
    messages: list[Message] | None  # None if the run has no captures


def build_diagram(history: History, disruption: Row, activities: Activities) -> Diagram:
    """Return the diagram of a row of `disruptions`, given the activities of its replacements. Raises OSError."""
    notes = _distinct_notes(activities)
    times = {round(note.t, 6) for note in notes}
    milestones = [note for note in _milestones(history, disruption) if round(note.t, 6) not in times]
    if not activities:
        notes += _notes_without_steps(history, disruption)
    is_captured = disruption["control_messages"] is not None
    messages = _distinct_messages(activities) if is_captured else None
    new_link = None if disruption["new_host"] is None else (disruption["new_host"], disruption["new_peer"])
    principals = Principals(disruption["host"], disruption["peer"], new_link)
    steps = _in_order([*milestones, *notes], messages)
    return Diagram(disruption, disruption["broke"], principals, _order_hosts(principals, steps), steps, messages)


def build_part(history: History, replacement: Replacement, activities: Activities) -> Diagram:
    """Return the part of a disruption's diagram that belongs to one replacement. Raises OSError."""
    notes, messages = activities[replacement]
    disruption = next(iter(history.rows("disruptions", "id", replacement.disruption)), None)
    start = replacement.start if disruption is None else disruption["broke"]
    principals = Principals(replacement.host, replacement.old_peer, replacement.new_link)
    steps = _in_order(notes, messages)
    return Diagram(disruption, start, principals, _order_hosts(principals, steps), steps, messages)


def _distinct_notes(activities: Activities) -> list[Note]:
    """Return each note once. The repairs after a crash each note that crash."""
    notes = {}
    for activity in activities.values():
        for note in activity.notes:
            notes[note.t, note.host, note.text] = note
    return list(notes.values())


def _distinct_messages(activities: Activities) -> list[Message]:
    """Return each message once, in order of time, although replacements may share it."""
    messages = {}  # by identity, because a datagram may hold equal messages
    for activity in activities.values():
        for message in activity.messages or ():
            messages[id(message)] = message
    return sorted(messages.values(), key=lambda message: message.t)


def _notes_without_steps(history: History, disruption: Row) -> Iterator[Note]:
    """Yield what is known if no repair or handoff followed: a strategy's own phases, and what the subscribers saw."""
    broke = disruption["broke"]
    if disruption["host"] is not None:
        yield from part_notes(history, disruption["host"], broke, broke + disruption["seconds"])
    for row in history.rows("interruptions", "disruption", disruption["id"]):
        source = history.name(row["source"])
        yield Note(row["began"], row["node"], f"begins to wait for events from {source}")
        yield Note(row["ended"], row["node"], f"stops waiting for events from {source}")


def _milestones(history: History, disruption: Row) -> Iterator[Note]:
    """Yield the notes that follow from the row itself, because no protocol may have acted."""
    host = disruption["host"]
    peer = disruption["peer"]
    broke = disruption["broke"]
    if disruption["kind"] == "host":
        yield Note(broke, host, "goes down")
        starts = [life["up"] for life in history.rows("uptime", "node", host) if life["up"] >= broke]
        if starts and min(starts) <= broke + disruption["seconds"]:
            yield Note(min(starts), host, "starts again")
    elif disruption["cause"] == "broker_down":
        yield Note(broke, peer, "goes down")
    elif disruption["cause"] == "radio":
        yield Note(broke, host, f"loses radio contact with {history.name(peer)}")
    elif disruption["kind"] == "startup" and host is not None:
        yield Note(broke, host, "starts")

    near = disruption["new_host"]
    far = disruption["new_peer"]
    joined = disruption["joined"]
    if joined is None or near is None:
        return
    if disruption["no_path_seconds"] and disruption["kind"] != "host":
        low, high = sorted((near, far))
        contacts = history.rows("contacts", "i", low)
        returns = [one["up"] for one in contacts if one["j"] == high and broke < one["up"] < joined]
        if returns:
            yield Note(max(returns), near, f"gains radio contact with {history.name(far)}")
    yield Note(joined, near, f"is connected to {history.name(far)}")


def _in_order(notes: Sequence[Note], messages: Sequence[Message] | None) -> list[Note | Arrow]:
    # Records have microseconds. Within one, a note is the cause of the messages.
    return _merge(sorted([*notes, *(messages or ())], key=lambda step: round(step.t, 6)))


def _merge(items: Sequence[Note | Message]) -> list[Note | Arrow]:
    """Return the steps, with one arrow for equal messages in a row, or within an unbroken sequence of _BULK."""
    steps: list[Note | Arrow] = []
    extendable: dict[tuple[object, ...], Arrow] = {}
    previous_type = None
    for item in items:
        if isinstance(item, Note):
            steps.append(item)
            extendable = {}
            continue
        key = item.type, item.sender, item.recipients, item.received, item.is_own and repr(item.fields)
        if key not in extendable:
            continues_bulk = item.type in _BULK and previous_type in _BULK
            if not continues_bulk:
                extendable = {}
            extendable[key] = Arrow([])
            steps.append(extendable[key])
        extendable[key].messages.append(item)
        previous_type = item.type
    return steps


def _order_hosts(principals: Principals, steps: Sequence[Note | Arrow]) -> list[int]:
    """Return the hosts that act or are addressed: `_path`, with each other host on the side of its first partner."""
    arrows = [step for step in steps if isinstance(step, Arrow)]
    path = _path(principals, arrows)
    hosts = list(path)
    active = {step.host if isinstance(step, Note) else step.sender for step in steps}
    for step in steps:
        ends = _ends(step, active)
        partners = [host for host in ends if host in hosts]
        is_left = False
        if partners and path:
            middle = path[len(path) // 2]
            is_left = hosts.index(partners[0]) < hosts.index(middle)
        for host in ends:
            if host not in hosts:
                hosts.insert(0 if is_left else len(hosts), host)
    return hosts


def _ends(step: Note | Arrow, active: set[int]) -> list[int]:
    """Return the hosts of a step. Of those that merely hear a broadcast, only the `active` ones count."""
    if isinstance(step, Note):
        return [step.host]
    receivers = list(step.received)
    if step.is_broadcast:
        receivers = [host for host in receivers if host in active]
    return [step.sender, *step.missed, *receivers]


def _path(principals: Principals, arrows: Sequence[Arrow]) -> list[int]:
    """Return the hosts from the old peer over the new link to the host, as far as the messages name them."""
    between: list[int] = []
    for arrow in arrows:
        message = arrow.messages[0]
        if message.type == "ACTIVATE":
            between = message.fields["path"][::-1] or message.fields["route"][::-1]
        elif message.type == "HANDED" and message.fields["route"][0] == principals.old_peer:
            between = message.fields["route"]
    others = dict.fromkeys([principals.old_peer, *between, *reversed(principals.new_link or ())])
    others.pop(principals.host, None)
    return [host for host in (*others, principals.host) if host is not None]
