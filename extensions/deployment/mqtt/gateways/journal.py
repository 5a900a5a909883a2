"""The server's latest messages, which the active gateway retains there with their numbers. No I/O; times are in s.

The gateway writes an entry before it acknowledges the entry's messages, on the same connection. So the server has each
message in the session's queue or in the journal, until all known bridges have sent a receipt or the journal is full.
A gateway that takes over or relays publishes the journal in its own log.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Iterable, Sequence
from operator import attrgetter
from typing import NamedTuple

import cbor2

from roamcast.extensions.deployment.mqtt.gateways.numbering import NO_NUMBER, Number, Run
from roamcast.extensions.deployment.mqtt.message import Message, placeholder
from roamcast.node.host.control.protocol import MAX_PAYLOAD

HEAD = "$roamcast/gateways/head"
ENTRIES = "$roamcast/gateways/journal/"  # followed by the entry's first number
JOURNAL_RECORDS = (HEAD, f"{ENTRIES}+")
MAX_ENTRIES = 400  # A broker surely sends this many retained messages in one answer.
MAX_BYTES = 4 << 20
ENTRY_BYTES = 32 << 10  # An entry with more payload takes no further message.
LIFETIME = 86_400.0  # of an entry
# An entry stays for this long in any case, because programs send no receipts. A standby begins to relay sooner.
MIN_AGE = 60.0
WRITERS = 1024  # a term is a Unix time times this number, plus the remainder of the gateway's node
_FIELDS = "topic", "payload", "retain", "mark", "properties", "dropped", "is_pattern", "has_uplink"
_fields_of = attrgetter(*_FIELDS)


def next_term(known: int, node: int, unix_time: float) -> int:
    """Return a term above `known`. The clock and the node keep terms apart if the server forgets the latest one."""
    return max(known // WRITERS + 1, int(unix_time)) * WRITERS + node % WRITERS


class Head(NamedTuple):
    """The end of the journal, which outlasts its entries."""

    term: int = 0  # the latest, which may have no message yet
    last: Number = NO_NUMBER
    writer: int | None = None  # the gateway that numbered `last`
    confirmed: Number = NO_NUMBER  # all known bridges have had the messages up to this one

    @classmethod
    def decode(cls, message: Message | None) -> Head:
        if message is None:
            return cls()
        term, last, writer, confirmed = cbor2.loads(message.payload)
        return cls(term, Number(*last), writer, Number(*confirmed))

    def encode(self) -> Message:
        return Message(HEAD, cbor2.dumps(self), retain=True)


class Entry(NamedTuple):
    """Consecutive messages of one term."""

    first: Number
    after: Number  # the message before them
    writer: int  # the gateway that numbered them
    written_at: float
    messages: Sequence[Message]

    @property
    def last(self) -> Number:
        return Number(self.first.term, self.first.sequence + len(self.messages) - 1)

    @classmethod
    def decode(cls, record: Message) -> Entry:
        """Return the entry. The server counts the record's expiry down, which tells its age on any host."""
        first, after, writer, rows = cbor2.loads(record.payload)
        written_at = record.expires_at - LIFETIME
        messages = [
            Message(**dict(zip(_FIELDS, fields, strict=True)), expires_at=written_at + lifetime)
            for lifetime, *fields in rows
        ]
        return cls(Number(*first), Number(*after), writer, written_at, messages)

    def encode(self) -> Message:
        rows = [(message.expires_at - self.written_at, *_fields_of(message)) for message in self.messages]
        payload = cbor2.dumps((self.first, self.after, self.writer, rows))
        topic = f"{ENTRIES}{self.first.term}.{self.first.sequence}"
        return Message(topic, payload, retain=True, expires_at=self.written_at + LIFETIME)


class Stored(NamedTuple):
    """The journal as a gateway finds it."""

    head: Head
    entries: list[Entry]  # in their order
    records: list[Message]  # of those entries

    @classmethod
    def decode(cls, records: Iterable[Message]) -> Stored:
        by_topic = {record.topic: record for record in records if record.payload}
        head = Head.decode(by_topic.pop(HEAD, None))
        pairs = sorted(((Entry.decode(record), record) for record in by_topic.values()), key=lambda pair: pair[0].first)
        entries = [entry for entry, _ in pairs]
        if entries and entries[-1].last > head.last:  # the connection ended between an entry and its head
            head = head._replace(last=entries[-1].last, writer=entries[-1].writer)
        return cls(head, entries, [record for _, record in pairs])


class _Kept(NamedTuple):
    topic: str
    last: Number
    written_at: float
    size: int  # bytes


class Journal:
    """Continues the `stored` journal for one term. Methods that return records want them retained, in that order."""

    def __init__(self, server: int, node: int, term: int, stored: Stored) -> None:
        self.head = stored.head._replace(term=term)
        self._server = server
        self._node = node
        self._sequence = 0  # of the latest message
        self._kept: deque[_Kept] = deque()
        self._bytes = 0
        for entry, record in zip(stored.entries, stored.records, strict=True):
            self._keep(entry, record)

    def next_run(self) -> Run:
        """Number a message."""
        self._sequence += 1
        return Run(self._server, self.head.term, 1, self._sequence)

    def add(self, messages: Iterable[Message], now: float) -> list[Message]:
        """Return the records for those of these messages that this term has numbered. Marks are none."""
        parts: list[list[Message]] = []
        size = math.inf
        for message in messages:
            if message.topic and message.run is not None and message.run.term == self.head.term:
                if size >= ENTRY_BYTES:
                    parts.append([])
                    size = 0
                is_too_large = len(message.payload) > MAX_PAYLOAD
                parts[-1].append(placeholder(message, "too_large") if is_too_large else message)
                size += len(message.payload) + len(message.topic)
        records = [self._append(part, now) for part in parts]
        while len(self._kept) > MAX_ENTRIES or self._bytes > MAX_BYTES:
            records.append(self._remove_oldest())
        return [*records, self.head.encode()] if records else []

    def trim(self, confirmed: Number, now: float) -> list[Message]:
        """Return the records for a journal whose messages up to `confirmed` have reached all known bridges."""
        records = []
        confirmed = min(confirmed, self.head.last)
        if confirmed > self.head.confirmed:
            self.head = self.head._replace(confirmed=confirmed)
            records.append(self.head.encode())
        while self._kept and self._kept[0].last <= confirmed and self._kept[0].written_at <= now - MIN_AGE:
            records.append(self._remove_oldest())
        return records

    def _append(self, messages: Sequence[Message], now: float) -> Message:
        head = self.head
        first = Number(head.term, head.last.sequence + 1 if head.last.term == head.term else 1)
        entry = Entry(first, head.last, self._node, now, messages)
        record = entry.encode()
        self._keep(entry, record)
        self.head = head._replace(last=entry.last, writer=self._node)
        return record

    def _keep(self, entry: Entry, record: Message) -> None:
        self._kept.append(_Kept(record.topic, entry.last, entry.written_at, len(record.payload)))
        self._bytes += len(record.payload)

    def _remove_oldest(self) -> Message:
        kept = self._kept.popleft()
        self._bytes -= kept.size
        return Message(kept.topic, b"", retain=True)
