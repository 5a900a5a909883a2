"""The messages in a run's captures, without their envelopes. The hosts' own datagrams need no validation."""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import cbor2

from roamcast.analysis.captures import datagrams
from roamcast.analysis.captures.sent import Sent, Span, find_sent
from roamcast.analysis.io.run import Run
from roamcast.analysis.io.wire import wire_of
from roamcast.node.schema.description import Wire

_FRAGMENTS = ("CHANNEL_FRAGMENT", "CHANNEL_EVENT_FRAGMENT", "ROUTED_FRAGMENT")
_CBOR_NUMBER = rb"(?:[\x00-\x17]|\x18.|\x19..|\x1a....)"


class Message(NamedTuple):
    """One transmission of a message by a node, without its envelopes. The radio's own retries do not count."""

    t: float  # s; for a fragmented message, the time of its last fragment
    sender: int
    recipients: tuple[int, ...] | None  # None: all hosts in range
    received: tuple[int, ...]  # the recipients whose captures hold the datagram
    type: str  # for a part's own message its purpose, such as "repair", if it has one
    fields: dict[str, Any]  # as in node/schema/messages.toml
    first_sent: float  # s; earlier than `t` if this is a retransmission
    size: int = 0  # bytes, with envelopes and fragments; as in `traffic` records, the first message has the header
    event: str | None = None  # the id of the event that the message carries

    @property
    def is_own(self) -> bool:
        """Whether a part has defined it. Its fields then are `kind` and `data`."""
        return self.type.islower()


class _Number(NamedTuple):
    """The number that an envelope gives a message for one recipient. A retransmission repeats it."""

    sender: int
    recipient: int | None
    counters: tuple[int, ...]


def read_messages(run: Run, types: Collection[str], spans: Sequence[Span]) -> list[Message] | None:
    """Return the messages of these types that were sent within any of the spans (s), in order of time.

    Returns None if the run has no captures, or if some have reached their size limit. Raises OSError.
    """
    # A sweep that keeps no captures has the control messages in the same format (emulation/capture/control.py).
    folder = "control" if (run.path / "control").is_dir() else "captures"
    wire = wire_of(run)
    unwrapper = Unwrapper(wire)
    wanted = {*types, *_FRAGMENTS}

    def is_wanted(payload: bytes) -> bool:
        return not wanted.isdisjoint(unwrapper.types(payload))

    found = find_sent(run, folder, is_wanted, spans, _routine_body(wire))
    if found is None:
        return None
    messages = [message for sent in found for message in unwrapper.unwrap(sent) if message.type in types]
    return sorted(messages, key=lambda message: message.t)


def _routine_body(wire: Wire) -> bytes:
    """Return a pattern for most datagrams' bodies: a lone ACK or BEAT, or a lone EVENT for one neighbor."""
    code = {name: re.escape(cbor2.dumps(spec.code)) for name, spec in wire.messages.items()}
    routine = [code[name] for name in ("ACK", "BEAT") if name in code]
    routine.append(rb"%b\x81\x83%b{3}.%b" % (code["DATA"], _CBOR_NUMBER, code["EVENT"]))
    return rb"\x81.(?:%b)" % b"|".join(routine)


class Unwrapper:
    """Takes messages out of their envelopes, reassembles fragments, and recognizes retransmissions.

    On the wire, a message is a CBOR array that starts with its code.
    """

    def __init__(self, wire: Wire) -> None:
        self._wire = wire
        self._specs = {spec.code: spec for spec in wire.messages.values()}
        self._fields = {code: [field.name for field in spec.fields] for code, spec in self._specs.items()}
        self._first_sent: dict[_Number, float] = {}
        self._fragments: defaultdict[tuple[Any, ...], list[bytes]] = defaultdict(list)  # by stream
        self._fragment_bytes: Counter[tuple[Any, ...]] = Counter()  # by stream, since its last complete message
        self._reassembled: dict[_Number, tuple[str, dict[str, Any]]] = {}  # by the numbers of the last fragment

    def types(self, payload: bytes) -> list[str]:
        """Return the types of a datagram's messages."""
        return [self._type(self._innermost(value)) for value in self._decode(payload)]

    def unwrap(self, sent: Sent) -> Iterator[Message]:
        """Yield the messages of a datagram. Each sender's datagrams must come in order of time."""
        if not (values := self._decode(sent.payload)):
            return
        t = sent.times[0]
        recipient = sent.recipient
        if self._specs[values[-1][0]].name == "ADDRESSED":  # a broadcast for one host
            recipient = self._named(values[-1])[1]["recipient"]
        sizes = [len(cbor2.dumps(value)) for value in values[1:]]
        sizes.insert(0, len(sent.payload) - sum(sizes))
        for value, size in zip(values, sizes, strict=True):
            recipients, numbers = self._addressing(value, sent.sender, recipient)
            is_repeated = False
            first_sent = t
            for number in numbers:
                is_repeated |= number in self._first_sent
                first_sent = min(first_sent, self._first_sent.setdefault(number, t))

            name, fields = self._content(value)
            if name in _FRAGMENTS and numbers:
                stream = sent.sender, numbers[0].recipient, fields.get("number")
                self._fragment_bytes[stream] += size
                if not is_repeated:
                    self._add_fragment(fields, numbers)
                if numbers[0] in self._reassembled:
                    name, fields = self._reassembled[numbers[0]]
                    size = self._fragment_bytes.pop(stream)
            received = tuple(host for host in sent.receivers if recipients is None or host in recipients)
            yield Message(t, sent.sender, recipients, received, name, fields, first_sent, size, self.event(fields))

    def event(self, fields: dict[str, Any]) -> str | None:
        """Return the id of the event that a message with these fields is or carries."""
        while "event" in fields:
            _, fields = self._named(fields["event"])
        return "{source}.{epoch}.{sequence}".format_map(fields) if "published" in fields else None

    def _decode(self, payload: bytes) -> list[Any]:
        """Return a datagram's messages, or none if it cannot be read."""
        plain = datagrams.decrypt(payload, ()) if datagrams.is_encrypted(payload, self._wire) else payload
        try:
            return list(cbor2.loads(plain[datagrams.HEADER_BYTES :])) if plain else []
        except cbor2.CBORDecodeError:
            return []

    def _content(self, message: list[Any]) -> tuple[str, dict[str, Any]]:
        """Return the `Message.type` and the fields of what the envelopes hold."""
        message = self._innermost(message)
        return self._type(message), self._named(message)[1]

    def _innermost(self, message: list[Any]) -> list[Any]:
        while "message" in (names := self._fields[message[0]]):
            message = message[1 + names.index("message")]
        return message

    def _type(self, message: list[Any]) -> str:
        name = self._specs[message[0]].name
        if name != "STRATEGY_CONTROL":
            return name
        purpose: str = self._named(message)[1]["kind"].rpartition(".")[0]
        return purpose or name

    def _named(self, message: list[Any]) -> tuple[str, dict[str, Any]]:
        """Return a message's type, and its fields by name."""
        code, *values = message
        return self._specs[code].name, dict(zip(self._fields[code], values, strict=False))

    def _addressing(
        self, value: list[Any], sender: int, recipient: int | None
    ) -> tuple[tuple[int, ...] | None, list[_Number]]:
        """Return a message's recipients, or None for all in range, and its numbers if it can be retransmitted."""
        envelope, fields = self._named(value)
        if "recipients" in fields:
            entries = [entry if isinstance(entry, list) else [entry] for entry in fields["recipients"]]
            numbers = [_Number(sender, host, tuple(counters)) for host, *counters in entries]
            return tuple(host for host, *_ in entries), [] if envelope == "ONCE" else numbers
        numbers = [_Number(sender, recipient, (fields["number"],))] if envelope == "RELAY" else []
        return None if recipient is None else (recipient,), numbers

    def _add_fragment(self, fields: dict[str, Any], numbers: list[_Number]) -> None:
        """Append a fragment to each recipient's stream, and reassemble the message after the last one."""
        is_last = fields["last"] if "last" in fields else fields["index"] + 1 == fields["count"]
        for number in numbers:
            stream = number.sender, number.recipient, fields.get("number")
            self._fragments[stream].append(fields["data"])
            if not is_last:
                continue
            with suppress(cbor2.CBORDecodeError):  # The first fragments may precede the span.
                whole = cbor2.loads(b"".join(self._fragments.pop(stream)))
                if self._is_message(whole):
                    self._reassembled[number] = self._content(whole)

    def _is_message(self, value: object) -> bool:
        match value:
            case [int(code), *values] if code in self._fields:
                return len(values) == len(self._fields[code])
        return False
