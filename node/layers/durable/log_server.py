"""Answers LOG_REQUEST from the publisher's log.

The server keeps no state for a transfer, so a request can be lost or repeated at any time. A reply holds only committed
events, in the log's order. Its entries cover every matching event between the request's position and the reply's,
either with the event or with a gap. It may omit an event from before the start of the filters that match it.
"""

import math
from contextlib import suppress
from enum import IntEnum
from typing import NamedTuple

from roamcast.node import schema, wire
from roamcast.node.core.base import stored_event
from roamcast.node.core.base.group_commit import Database
from roamcast.node.layers.durable.chain_table import ChainTable
from roamcast.node.layers.durable.cursor import LogPosition
from roamcast.node.layers.durable.links import CLOCK_DRIFT
from roamcast.node.layers.durable.log import MARKER, STUB_PREFIX, PublicationLog
from roamcast.node.layers.signatures import Signatures
from roamcast.node.storage import Row
from roamcast.node.types import Epoch, Peer
from roamcast.node.wire.events import MAX_AGE
from roamcast.node.wire.options import options_of

# One request examines about this many bytes of the log, which is twice the largest batch. The limit keeps a request
# whose filters match nothing from holding up the node.
SCAN_BYTES = 32 << 10
# One reply has at most about this many bytes of events. A larger one would save round trips, but is lost with any of
# its fragments, and holds up fresh events for longer.
MAX_BATCH_BYTES = 16 << 10
# One reply has at most this many entries, as its schema allows.
MAX_ENTRIES = schema.bound("LOG_REPLY", "entries")
# An encoded entry takes about this many bytes beside its data, for its kind, id and age.
ENTRY_BYTES = 16


class Kind(IntEnum):
    EVENT = 0  # an encoded event, or its last part
    PART = 1  # any other part of an encoded event
    HELD = 2  # an event that the subscriber has already
    # A gap from the previous entry up to this one. The names are those of `GAP_REASONS`.
    OVERFLOW = 3
    EXPIRED = 4
    LOG_LOST = 5
    RESTORED = 6  # the log has forgotten events from before the start of this epoch, whose age the entry has


# These kinds of entry stand for a span of missing events.
GAPS = Kind.OVERFLOW, Kind.EXPIRED, Kind.LOG_LOST


class Entry(NamedTuple):
    kind: int
    epoch: Epoch
    sequence: int
    age: int  # real ms, at least
    data: bytes


class LogServer:
    """Builds the replies, and takes the filters that requests bring."""

    def __init__(
        self, local: Peer, database: Database, log: PublicationLog, chains: ChainTable, signer: Signatures | None
    ) -> None:
        self._local = local
        self._database = database
        self._log = log
        self._chains = chains
        self._signer = signer

    def reveals_restore(self, request: wire.LogRequest) -> bool:
        """Return whether the subscriber knows an epoch that the log has forgotten."""
        epochs = [run[0] for run in request.held] + ([] if request.position is None else [request.position[0]])
        return any(self._log.offset_of(LogPosition(epoch, 0)) is None for epoch in epochs)

    def reply(self, request: wire.LogRequest, committed: int) -> wire.LogReply:
        """Return the next batch. The log is on disk up to the offset `committed`. Raises StorageError."""
        log = self._log
        end = log.position_of(log.end)
        reply = wire.LogReply(
            subscriber=request.subscriber,
            publisher=self._local.node,
            request=request.request,
            lacks_after=self._take_filters(request),
            entries=(),
            position=end,
            is_last=True,
            end=end,
            needs_deadline=False,
            hop_count=0,
        )
        if reply.lacks_after is not None:
            return reply
        now = self._database.now()
        offset, entries = self._find_start(request, now)
        offset, has_omitted = self._scan(request, offset, entries, now)
        if is_last := not log.read(offset, 1):
            offset = max(offset, committed)
        position = log.position_of(offset)
        return reply._replace(entries=tuple(entries), position=position, is_last=is_last, needs_deadline=has_omitted)

    def _take_filters(self, request: wire.LogRequest) -> int | None:
        """Apply a request's changes. Return None if the filters are then complete, or else the version to follow."""
        key = (request.subscriber, request.generation)
        chain = self._chains.get(key)
        if request.filters and (chain is None or chain.tag != request.tag):
            if chain is not None and chain.copy.version >= request.version:  # the copy is wrong, which takes a forgery
                self._chains.drop(key)
            with suppress(wire.Malformed):
                changes = wire.decode_message(request.filters)
                if isinstance(changes, wire.DurableFilters) and (changes.host, changes.generation) == key:
                    self._chains.apply(changes, self._database.uptime(), may_evict=True)
        if (chain := self._chains.get(key)) is None:
            return 0
        if chain.tag == request.tag:
            chain.heard_at = self._database.uptime()
            return None
        return chain.copy.version if chain.copy.version < request.version else 0

    def _find_start(self, request: wire.LogRequest, now: float) -> tuple[int, list[Entry]]:
        """Return the offset after which to read, and the gap before that offset, if there is one."""
        log = self._log
        truncation = log.truncation
        if request.position is None:
            subscribed_at = now - request.age / 1000 / (1 - CLOCK_DRIFT)
            if truncation is None or (request.age < MAX_AGE and truncation.time < subscribed_at):
                return log.start if request.age == MAX_AGE else log.offset_at(subscribed_at), []
        elif (offset := log.offset_of(LogPosition(*request.position))) is None:
            return log.start, [self._entry(Kind.LOG_LOST, Row(log.start, now, b""), now)]
        elif truncation is None or offset >= log.start:
            return min(offset, log.end), []
        kind = Kind.OVERFLOW if truncation.data == b"overflow" else Kind.LOG_LOST
        return log.start, [self._entry(kind, truncation, now)]

    def _scan(self, request: wire.LogRequest, offset: int, entries: list[Entry], now: float) -> tuple[int, bool]:
        """Append the entries after an offset. Return the offset that they reach, and whether a match was too old."""
        room = max_bytes = min(request.max_bytes, MAX_BATCH_BYTES)
        has_omitted = False
        for row in self._log.read(offset, SCAN_BYTES):
            event = stored_event.decode(row.data.removeprefix(STUB_PREFIX))
            start = -math.inf if event is None else self._start_for(request, event)
            if start > request.deadline / 1000 - (now - row.time) * (1 - CLOCK_DRIFT):
                has_omitted |= start < math.inf
            else:
                entry = self._entry_for(request, event, row, now)
                if entries and entry.kind in GAPS and entries[-1].kind == entry.kind:
                    entries[-1] = entry
                elif entries and (len(entry.data) > room or len(entries) == MAX_ENTRIES):
                    break
                elif len(entry.data) > max_bytes:
                    entries.append(entry._replace(kind=Kind.PART.value, data=entry.data[:max_bytes]))
                    return row.key - 1, has_omitted
                else:
                    entries.append(entry)
                    room -= len(entry.data) + ENTRY_BYTES
            offset = row.key
        return offset, has_omitted

    def _start_for(self, request: wire.LogRequest, event: wire.Event) -> float:
        """Return the earliest start of a filter that matches, in s of the subscriber's uptime, or infinity."""
        starts = self._chains.matching_starts((request.subscriber, request.generation), event.attributes)
        return min(starts.values(), default=math.inf)

    def _entry_for(self, request: wire.LogRequest, event: wire.Event | None, row: Row, now: float) -> Entry:
        """Return the entry for a row that the subscriber is owed."""
        if row.data == MARKER:
            return self._entry(Kind.RESTORED, row._replace(time=self._log.started_at(row.key)), now)
        if event is None:
            return self._entry(Kind.LOG_LOST, row, now)
        if any(epoch == event.epoch and first <= event.sequence <= last for epoch, first, last in request.held):
            return self._entry(Kind.HELD, row, now)
        lifetime = options_of(event).lifetime
        if row.data.startswith(STUB_PREFIX) or (lifetime and row.time + lifetime < now):
            return self._entry(Kind.EXPIRED, row, now)
        # The log holds no signatures, because a change of the group key would invalidate them.
        data = wire.encode_message(event if self._signer is None else self._signer.published(event))
        if request.position == (event.epoch, event.sequence - 1):
            data = data[request.received_bytes :]
        return self._entry(Kind.EVENT, row, now, data)

    def _entry(self, kind: Kind, row: Row, now: float, data: bytes = b"") -> Entry:
        age = min(max(int((now - row.time) * (1 - CLOCK_DRIFT) * 1000), 0), MAX_AGE)
        return Entry(kind.value, *self._log.position_of(row.key), age, data)
