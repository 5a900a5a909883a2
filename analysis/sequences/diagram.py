"""The sequence diagram of a repair or a handoff: its hosts, and their notes and messages in order of time."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from roamcast.analysis.sequences.activities import Activities, find_activities
from roamcast.analysis.sequences.affected import Pair, affected_pairs
from roamcast.analysis.sequences.messages import Message
from roamcast.analysis.sequences.notes import Note, counted
from roamcast.analysis.sequences.replacements import History, Replacement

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
        text = first.type if len(self.messages) == 1 else f"{first.type} ×{len(self.messages)}"
        details = ["broadcast"] if self.is_broadcast else []
        for field, noun in (("filters", "filter"), ("events", "event")):
            if isinstance(first.fields.get(field), list):
                details.append(counted(sum(len(message.fields[field]) for message in self.messages), noun))
        if all(message.first_sent < message.t for message in self.messages):
            details.append("again")
        return f"{text} ({', '.join(details)})" if details else text


class Diagram(NamedTuple):
    """Everything that is known about one repair or handoff."""

    replacement: Replacement
    hosts: list[int]  # from left to right
    steps: list[Note | Arrow]  # in order of time
    messages: list[Message] | None  # None if the run has no captures
    pairs: list[Pair]  # delayed or lost


def build_diagrams(
    history: History, replacements: Sequence[Replacement], activities: Activities | None = None
) -> list[Diagram]:
    """Return a diagram for each replacement. Given `activities`, the captures are not read again. Raises OSError."""
    if activities is None:
        activities = find_activities(history, replacements)
    diagrams = []
    for one, pairs in zip(replacements, affected_pairs(history, replacements), strict=True):
        notes, messages = activities[one]
        # Records have microseconds. Within one, a note is the cause of the messages.
        steps = _merge(sorted([*notes, *(messages or ())], key=lambda step: round(step.t, 6)))
        diagrams.append(Diagram(one, _order_hosts(one, steps), steps, messages, pairs))
    return diagrams


def _merge(items: Sequence[Note | Message]) -> list[Note | Arrow]:
    """Return the steps, with one arrow for equal messages in a row, or within an unbroken sequence of _BULK."""
    steps: list[Note | Arrow] = []
    extendable: dict[tuple[object, ...], Arrow] = {}
    for item in items:
        if isinstance(item, Note):
            steps.append(item)
            extendable = {}
            continue
        key = item.type, item.sender, item.recipients, item.received
        if key not in extendable:
            extendable = {
                other: arrow for other, arrow in extendable.items() if item.type in _BULK and other[0] in _BULK
            }
            steps.append(extendable.setdefault(key, Arrow([])))
        extendable[key].messages.append(item)
    return steps


def _order_hosts(replacement: Replacement, steps: Sequence[Note | Arrow]) -> list[int]:
    """Return the hosts that act or are addressed: `_path`, with each other host on the side of its first partner."""
    arrows = [step for step in steps if isinstance(step, Arrow)]
    path = _path(replacement, arrows)
    hosts = list(path)
    active = {step.host if isinstance(step, Note) else step.sender for step in steps}
    for step in steps:
        if isinstance(step, Note):
            ends = [step.host]
        else:
            ends = [step.sender, *step.missed, *(h for h in step.received if h in active or not step.is_broadcast)]
        partner = next((host for host in ends if host in hosts), replacement.host)
        for host in ends:
            if host not in hosts:
                is_left = hosts.index(partner) < hosts.index(path[len(path) // 2])
                hosts.insert(0 if is_left else len(hosts), host)
    return hosts


def _path(replacement: Replacement, arrows: Sequence[Arrow]) -> list[int]:
    """Return the hosts from the old peer over the new link to the host, as far as the messages name them."""
    between: list[int] = []
    for message in (arrow.messages[0] for arrow in arrows):
        if message.type == "ACTIVATE":
            between = message.fields["path"][::-1] or message.fields["route"][::-1]
        elif message.type == "HANDED" and message.fields["route"][0] == replacement.old_peer:
            between = message.fields["route"]
    hosts = dict.fromkeys([replacement.old_peer, *between, *reversed(replacement.new_link or ())])
    return [*(host for host in hosts if host is not None and host != replacement.host), replacement.host]
