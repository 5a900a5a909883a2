"""Checks each silence on which a subscriber relies against everything that its publisher has really logged."""

import math
from collections import defaultdict
from contextlib import contextmanager

import pytest

from roamcast.node.layers.durable.links import NO_EVENT
from roamcast.node.layers.durable.log import PublicationLog
from roamcast.node.layers.durable.reorder_buffer import ReorderBuffer
from roamcast.node.layers.durable.stream import Stream


class SilenceOracle:
    """`now` returns the true time (s).

    Attributes:
        checked: The number of silences that have passed over any event.
        excused: The matches from before their filter's start in those silences.
    """

    def __init__(self, now):
        self.checked = 0
        self.excused = 0
        self._now = now
        self._events = defaultdict(list)  # numbers, times and attributes, by publisher and epoch
        self._inherited = {}  # those of the earlier epochs, numbered as links do

    def logged(self, event):
        self._events[event.source, event.epoch].append((event.sequence, self._now(), event.attributes))

    def opened(self, publisher, log):
        """Note the events of earlier epochs that a log has once had on its disk. A restored card lacks some."""
        inherited = self._inherited.setdefault((publisher, log._epoch), [])
        if log.sequence or log.previous is None:
            return
        ends = {row.key >> 32: row.key & 0xFFFFFFFF for row in log.read(0, 1 << 30)}
        for incarnation, epoch in log._epochs.items():
            is_previous = epoch == log.previous.epoch
            end = log.previous.sequence if is_previous else ends.get(incarnation, 0)
            for sequence, *rest in self._events[publisher, epoch]:
                if sequence <= end:
                    inherited.append((sequence - end if is_previous else NO_EVENT + 1, *rest))

    def check(self, subscriber, publisher, epoch, owed, last):
        """Check the claim that no event after the number `owed` and up to `last` is due."""
        events = self._inherited.get((publisher, epoch), []) + self._events[publisher, epoch]
        passed = [event for event in events if owed < event[0] <= last]
        self.checked += bool(passed)
        lead = subscriber.uptime() - self._now()
        for sequence, time, attributes in passed:
            starts = [start for one, start in subscriber.filters.starts.items() if one.matches(attributes)]
            self.excused += bool(starts)
            is_due = min(starts, default=math.inf) < time + lead - 1e-9
            assert not is_due, f"the silence of {publisher}.{epoch} from {owed} to {last} hides the number {sequence}"


@contextmanager
def checked_silences(now):
    """Check all silences within the block, and yield the oracle."""
    oracle = SilenceOracle(now)
    append, load = PublicationLog.append, PublicationLog._load
    owed_before, owed_by = ReorderBuffer.owed_before, Stream._owed_by

    def on_append(log, event, time):
        oracle.logged(event)
        append(log, event, time)

    def on_load(log, opened):
        load(log, opened)
        oracle.opened(log._database._node, log)

    def on_event(buffer, arrival):
        owed = owed_before(buffer, arrival)
        oracle.check(buffer._sink, arrival.event.source, arrival.event.epoch, owed, arrival.event.sequence - 1)
        return owed

    def on_heartbeat(stream, heartbeat):
        owed = owed_by(stream, heartbeat)
        oracle.check(stream._sink, heartbeat.source, heartbeat.epoch, owed, heartbeat.sequence)
        return owed

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(PublicationLog, "append", on_append)
        patch.setattr(PublicationLog, "_load", on_load)
        patch.setattr(ReorderBuffer, "owed_before", on_event)
        patch.setattr(Stream, "_owed_by", on_heartbeat)
        yield oracle
