"""Replicates retained values as last-writer-wins registers (Johnson and Thomas, RFC 677). No I/O.

Each write or deletion by an MQTT client gets a version from the wall clock, above every version seen for its topic.
Nodes and bridges keep the highest. Field hosts have wrong clocks, so a bridge raises the version of a local write if
the age of a competing value proves that value older.

A client's message cannot be given a version inside the broker. The bridge therefore retains a *record* beside it, with
the version and a digest. A value that differs from its record was changed while the bridge was away. Unlike a file,
records share the values' fate if the broker loses its data or returns to an earlier save. If it loses only the
records, its values count as undated.
"""

import math
from collections.abc import Callable, Iterable, Mapping
from hashlib import blake2s
from typing import NamedTuple, Protocol

from roamcast.extensions.deployment.mqtt.message import Message
from roamcast.node.filters.language import MAX_INTEGER
from roamcast.node.wire.options import MAX_LIFETIME

RECORDS = "$roamcast/versions/"  # followed by the topic; a subscription to `#` does not match it
WRITERS = 1024  # a version is a time in ms times this number, plus the remainder of the writer's node id
DELETED = "-"  # the digest of a deletion
CLOCK_RESOLUTION = 0.002  # s, of ages


class Sides(Protocol):
    """The broker and the mesh, as the bridge offers them."""

    def is_outbound(self, topic: str) -> bool: ...
    def is_inbound(self, topic: str) -> bool: ...
    def to_broker(self, message: Message, qos: int = 1) -> None: ...
    def to_mesh(self, message: Message) -> bool:
        """Queue a message for the node. Return False if there is no room."""


class _Record(NamedTuple):
    mark: str
    digest: str
    expires_at: float


def _digest(message: Message) -> str:
    return blake2s(message.payload, digest_size=8).hexdigest() if message.payload else DELETED


def _is_same(one: Message, other: Message) -> bool:
    return one.mark == other.mark and one.payload == other.payload


class RetainedValues:
    """The replica of one bridge. `now` is a monotonic clock, and `wall_clock` the Unix time, both in s."""

    def __init__(self, node: int, sides: Sides, now: Callable[[], float], wall_clock: Callable[[], float]) -> None:
        self._writer = node % WRITERS
        self._undated = WRITERS + self._writer  # this bridge's lowest version
        self._found: set[str] = set()  # the topics to which it gave that version
        self._sides = sides
        self._now = now
        self._wall_clock = wall_clock
        self._values: dict[str, Message] = {}  # the newest known, with deletions
        self._written_at: dict[str, float] = {}  # s, of the values that local clients wrote
        self._in_mesh: dict[str, int] = {}  # the highest version that the node has, or is about to get
        self._records: dict[str, _Record] = {}  # of the messages that the broker holds
        self._sent: dict[str, str | None] = {}  # the mark last published at the broker
        self._changes: dict[str, Message] | None = {}  # reported by the broker during a snapshot; None after it

    # ---- changes
    def from_broker(self, message: Message) -> None:
        """Handle a retained message that the broker has just stored, which may be one of this bridge."""
        topic = message.topic
        value = self._values.get(topic)
        if message.mark is None:
            if not self._sides.is_outbound(topic):
                return
            message = self._write(message)
        elif value is None or message.version > value.version > 0:
            self._adopt(message)
        elif self._changes is None and value.mark not in (message.mark, self._sent.get(topic)):
            self._publish(value)  # the bridge has overwritten a client's write before it saw that write
        self._record(message)
        if self._changes is not None:
            self._changes[topic] = message

    def from_mesh(self, message: Message, age: float, stored: bool, is_copy: bool = False) -> None:
        """Handle the node's value, which is at least `age` s old. Call this only after `reconcile`.

        With `is_copy`, the same write seems to have reached the broker by another path.
        """
        topic = message.topic
        self._in_mesh[topic] = max(self._in_mesh.get(topic, 0), message.version)
        value = self._values.get(topic)
        if value is not None and value.expires_at < self._now():
            value = None
        if value is not None:
            if _is_same(value, message) or value.version > message.version > 0:
                return
            is_undated = value.version == self._undated and topic in self._found
            if (is_undated or is_copy) and value.payload == message.payload:
                self._adopt(message)
                self._record(message)
                return
            is_own = message.version > 0 and message.version % WRITERS == self._writer
            is_older = self._now() - age + CLOCK_RESOLUTION < self._written_at.get(topic, -math.inf)
            if is_older or (is_undated and is_own):
                self._reissue(value)
                return
        if self._sides.is_inbound(topic):
            self._adopt(message)
            if stored and value is None and not message.payload:  # no subscriber has seen the deleted value
                self._record(message)
            else:
                self._publish(message)

    def offer_missing(self) -> None:
        """Send the mesh the values and deletions that the node lacks."""
        for topic, value in self._values.items():
            if value.version > self._in_mesh.get(topic, 0) and self._sides.is_outbound(topic):
                self._offer(value)

    # ---- snapshots of the broker
    def connected(self, records: Iterable[Message]) -> None:
        """Load the broker's records, before any other message of a new connection."""
        self._records = {}
        for record in records:
            mark, _, digest = record.payload.decode(errors="replace").rpartition(" ")
            self._records[record.topic.removeprefix(RECORDS)] = _Record(mark, digest, record.expires_at)
        self.begin_snapshot()

    def begin_snapshot(self) -> None:
        """Note that the broker's values are about to be read. Changes from now on take precedence over them."""
        self._changes = {}

    def absent(self, snapshot: Mapping[str, Message]) -> list[str]:
        """Return the topics whose values are recorded, but not in the snapshot."""
        return [topic for topic, record in self._records.items() if record.digest != DELETED and topic not in snapshot]

    def reconcile(self, snapshot: Mapping[str, Message], first_contact: bool) -> None:
        """Take over the changes that the bridge missed, and restore the values that the broker lacks.

        At `first_contact` with a broker, or with one that has lost the records, values without a record may have any
        age. They are *undated*, and yield to those of other hosts.
        """
        changes = self._changes or {}
        self._changes = None
        self._sent.clear()
        self._values = {topic: value for topic, value in self._values.items() if value.expires_at > self._now()}
        for topic in dict.fromkeys([*snapshot, *self._records, *self._values]):
            if not self._sides.is_inbound(topic) and not self._sides.is_outbound(topic):
                continue
            held = changes.get(topic) or self._identify(topic, snapshot.get(topic), first_contact)
            value = self._values.get(topic)
            if held is not None:
                self._record(held)
                if value is None or held.version > value.version > 0:
                    self._adopt(held)
                    continue
            if value is not None and value.payload == (held.payload if held else b""):
                self._record(value)
            elif value is not None and self._sides.is_inbound(topic):
                self._publish(value)

    def _identify(self, topic: str, stored: Message | None, first_contact: bool) -> Message | None:
        """Return the broker's value or deletion with its mark, which is new if the bridge had missed the write."""
        record = self._records.get(topic)
        if stored is None:
            if record is None or (record.digest != DELETED and record.expires_at < math.inf):  # it may have expired
                return None
            stored = Message(topic, b"", retain=True, expires_at=record.expires_at)
        if record is not None and record.digest == _digest(stored):
            return stored._replace(mark=record.mark)
        if stored.mark is not None:
            return stored
        if not self._sides.is_outbound(topic):
            return None
        if record is None and first_contact:
            self._found.add(topic)
            return stored._replace(mark=str(self._undated))
        return self._write(stored)

    # ---- steps
    def _write(self, message: Message) -> Message:
        self._written_at[message.topic] = self._now()
        return self._issue(message if message.payload else message._replace(expires_at=self._now() + MAX_LIFETIME))

    def _reissue(self, value: Message) -> None:
        record = self._records.get(value.topic)
        value = self._issue(value)
        if record is not None and record.digest == _digest(value):
            self._record(value)

    def _issue(self, message: Message) -> Message:
        """Make a message its topic's value with a new version, and send it to the mesh."""
        topic = message.topic
        recorded = message._replace(mark=self._records[topic].mark) if topic in self._records else message
        latest = max(self._values.get(topic, message).version, recorded.version, self._in_mesh.get(topic, 0))
        tick = max(int(self._wall_clock() * 1000), latest // WRITERS + 1)
        value = self._values[topic] = message._replace(mark=str(min(tick * WRITERS + self._writer, MAX_INTEGER)))
        self._offer(value)
        return value

    def _offer(self, value: Message) -> None:
        if self._sides.to_mesh(value):
            self._in_mesh[value.topic] = value.version

    def _adopt(self, message: Message) -> None:
        self._values[message.topic] = message
        self._written_at.pop(message.topic, None)

    def _publish(self, value: Message) -> None:
        """Publish a value at the broker. Its record follows its echo, or a refused value would look deleted."""
        self._sent[value.topic] = value.mark
        self._sides.to_broker(value)

    def _record(self, held: Message) -> None:
        record = _Record(str(held.mark), _digest(held), held.expires_at)
        old = self._records.get(held.topic)
        if old is None or old[:2] != record[:2]:
            self._records[held.topic] = record
            text = f"{record.mark} {record.digest}".encode()
            # With QoS 0, the record cannot queue behind the acknowledgement of its message.
            self._sides.to_broker(Message(RECORDS + held.topic, text, retain=True, expires_at=held.expires_at), qos=0)
