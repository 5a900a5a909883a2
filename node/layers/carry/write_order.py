"""Which of two retained writes of one key is the later, although hosts share no clock.

*Evidence* decides where there is any: the publishers' own versions, one publisher's sequence numbers, the ages, or the
dates of synchronized clocks. An age is an interval. A reboot leaves only its lower end, so a value from before a reboot
still yields to one that is younger than the host's uptime.

Without evidence, the higher *revision* wins, which is a Lamport clock: a write has one more than the value that its
writer held. One host can have evidence that another lacks. It then raises the winner's revision above the loser's, and
passes the winner on again. A host's revision of a key thus only grows, and connected hosts come to hold one value.
"""

import math

from roamcast.node import wire
from roamcast.node.types import AGE_ERROR
from roamcast.node.wire.events import MAX_AGE, AnyEvent
from roamcast.node.wire.options import MAX_REVISION, VERSION, options_of
from roamcast.node.wire.stamp import Stamp, stamp_of, with_stamp

SEQUENCE_HORIZON = 30.0  # s beyond which ages also order one publisher's events, so that a forgery does not last
DATE_ERROR = 1.0  # s by which two synchronized clocks may disagree


def new_write(event: wire.Event, replaced: AnyEvent | None, date: float | None) -> wire.Event:
    """Return a local publication with its revision, and with the Unix time if that is known."""
    if replaced is not None:
        options = options_of(event)._replace(revision=min(revision_of(replaced) + 1, MAX_REVISION))
        event = event._replace(options=options.encode())
    return event if date is None else with_stamp(event, Stamp(date=date))


def is_later(event: AnyEvent, age: float, other: AnyEvent, other_age: float) -> bool | None:
    """Return whether an event was written after another, or None without evidence. Ages are in seconds."""
    version = event.attributes.get(VERSION)
    other_version = other.attributes.get(VERSION)
    if type(version) is int and type(other_version) is int and version != other_version:
        return version > other_version
    least, most = _age_bounds(event, age)
    other_least, other_most = _age_bounds(other, other_age)
    later_by = other_least - most
    earlier_by = least - other_most
    if event[:2] == other[:2] and max(later_by, earlier_by) < SEQUENCE_HORIZON:
        return event.sequence > other.sequence
    if max(later_by, earlier_by) > AGE_ERROR:
        return later_by > earlier_by
    date = stamp_of(event).date
    other_date = stamp_of(other).date
    if date is not None and other_date is not None and abs(date - other_date) > DATE_ERROR:
        return date > other_date
    return None


def _age_bounds(event: AnyEvent, age: float) -> tuple[float, float]:
    stamp = stamp_of(event)
    least = age + stamp.waited
    is_capped = age >= MAX_AGE / 1000 - AGE_ERROR  # by a message
    return least, math.inf if is_capped else least + stamp.uncertainty


def revision_of(event: AnyEvent) -> int:
    """Return the revision that the writer gave an event, or to which it was raised."""
    return max(options_of(event).revision, stamp_of(event).revision)


def outranks(event: AnyEvent, other: AnyEvent) -> bool:
    """Return whether an event wins where there is no evidence. All nodes break a tie in the same way."""
    return (revision_of(event), event.published, event[:3]) > (revision_of(other), other.published, other[:3])


def with_revision[E: AnyEvent](event: E, revision: int) -> E:
    """Return an event with at least this revision, which is the same object if it has that already."""
    if min(revision, MAX_REVISION) <= revision_of(event):
        return event
    return with_stamp(event, stamp_of(event)._replace(revision=revision))


def raised_above[E: AnyEvent](winner: E, loser: AnyEvent) -> E:
    """Return the winner so that it outranks the loser."""
    return winner if outranks(winner, loser) else with_revision(winner, revision_of(loser) + 1)
