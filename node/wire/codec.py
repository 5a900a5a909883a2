"""Messages to and from canonical CBOR, validated against schema/messages.toml.

Decoding returns messages whose fields all have the right types and bounds, or raises Malformed and nothing else. Its
time and memory are proportional to the input. Encoding validates too, because a message that every receiver drops
would stall its channel.

A message that fits a datagram keeps its bytes, so it is encoded at most once however often it is measured or sent.
"""

from __future__ import annotations

from typing import Any, Final

from roamcast.node import schema
from roamcast.node.filters.language import Attributes, Filter
from roamcast.node.schema import canonical
from roamcast.node.schema.message import Message
from roamcast.node.wire import fields
from roamcast.node.wire.classes import CLASSES
from roamcast.node.wire.fields import ARRAY, INLINE_LIMIT, MAX_DEPTH, UNSIGNED, FieldType, Invalid, head, read_head
from roamcast.node.wire.messages import Event, TaggedEvent

__all__ = [
    "EVENTS", "MAX_EVENT", "MAX_FILTER_MESSAGE", "MAX_FILTER_STEPS", "MAX_MESSAGE", "MAX_STEPS",
    "AnyEvent", "Malformed", "forwarded",
    "TooLong", "decode_message", "encode_hop_message", "encode_message", "encoded_size", "event_bytes", "filter_steps",
]  # fmt: skip

MAX_MESSAGE: Final = 307200  # bytes of an encoded message, after reassembly
MAX_FILTER_MESSAGE: Final = 65536  # the same for a message with filters, which take far more memory when decoded
MAX_EVENT: Final = 290000  # bytes of an event's payload and attributes, which leaves space for any envelope
MAX_STEPS: Final = 6000  # decoding cost of one message (`canonical.steps`); a single datagram cannot exceed it
MAX_FILTER_STEPS: Final = 3400  # the same for one list of filters; senders split longer lists
EVENTS: frozenset[type[Message]] = frozenset({Event, TaggedEvent})
AnyEvent = Event | TaggedEvent


_MAX_HOP_COUNT: Final = 255  # a u8
_EVENT_FIELDS_OFFSET: Final = 2  # the array's head and EVENT's code take one byte each
_MAX_CACHED: Final = schema.header().max_datagram  # bytes; a stored event must not hold a large payload twice


class Malformed(Exception):
    """A received datagram or message is invalid. `reason` is a key of `record_values.DROPPED`."""

    def __init__(self, reason: str, detail: str = "") -> None:
        super().__init__(f"{reason}: {detail}" if detail else reason)
        self.reason = reason


class TooLong(ValueError):
    """A datagram, message or list exceeds its limit. Expect this when forwarding, which can make a message grow."""


def encode_body(messages: tuple[Message, ...]) -> bytes:
    """Encode the messages of a datagram. Raises ValueError for an invalid field."""
    body = head(ARRAY, len(messages))
    for message in messages:
        body += _encode(message, _HOP)
    return body


def decode_body(body: bytes) -> tuple[Message, ...]:
    """Decode the messages of a datagram. Raises Malformed."""
    messages: list[Message] = []
    try:
        count, pos = read_head(body, 0, ARRAY)
        if count <= 0:
            raise Malformed("message", "the body is not an array") if count else Malformed("short", "no message")
        while len(messages) < count:
            pos = _HOP.read(body, pos, 1, messages)
        if pos != len(body):
            raise Malformed("noncanonical")
    except (Malformed, IndexError, ValueError) as error:
        raise _diagnose(body, error) from None
    return tuple(messages)


def encode_message(message: Message) -> bytes:
    """Encode a message that travels inside another or in fragments. Raises TooLong, or ValueError for a bad field."""
    encoded = _encode(message, _INSIDE)
    if len(encoded) * canonical.NESTED > MAX_STEPS:
        limit = _INSIDE.by_class[type(message)].max_bytes
        if len(encoded) > limit:
            raise TooLong(f"{len(encoded)} bytes of {message.name}; a message has at most {limit}")
        if canonical.exceeds(encoded, MAX_STEPS):
            raise TooLong(f"{message.name} takes more than {MAX_STEPS} steps to decode")
    return encoded


def decode_message(encoded: bytes) -> Message:
    """Decode the result of `encode_message`. Raises Malformed."""
    if len(encoded) > MAX_MESSAGE:
        raise Malformed("oversize", f"{len(encoded)} bytes")
    if canonical.exceeds(encoded, MAX_STEPS):
        raise Malformed("oversize", f"more than {MAX_STEPS} steps to decode")
    messages: list[Message] = []
    try:
        if _INSIDE.read(encoded, 0, 0, messages) != len(encoded):
            raise Malformed("noncanonical")
    except (Malformed, IndexError, ValueError) as error:
        raise _diagnose(encoded, error) from None
    return messages[0]


def encode_hop_message(message: Message) -> bytes:
    """Return a hop-scope message as it appears in a datagram."""
    return _encode(message, _HOP)


def encoded_size(message: Message) -> int:
    """Return the bytes that a hop-scope message takes in a datagram."""
    return len(message.encoded or _encode(message, _HOP))


def decodes_to_itself(message: Message) -> bool:
    """Return whether the receivers of a datagram with this encoded message are certain to decode an exact copy."""
    if not message.encoded:
        return False
    form = _HOP.by_class[type(message)]
    depth = 1
    while depth + form.depth <= MAX_DEPTH:
        if not form.inner:
            return True
        message = getattr(message, form.inner)
        form = _INSIDE.by_class[type(message)]
        depth += 1
    return False


def forwarded(event: Event | TaggedEvent) -> Event | TaggedEvent:
    """Return the event with one more hop, up to 255. Its bytes are patched, which saves encoding it on every hop."""
    hops = event.hop_count + 1
    if not isinstance(event, Event) or hops >= INLINE_LIMIT:  # the count would not fit one byte
        return event._replace(hop_count=min(hops, _MAX_HOP_COUNT))
    onward = Event(
        event.source, event.epoch, event.sequence, event.published, hops,
        event.attributes, event.payload, event.signature, event.options, event.silences, event.stamp,
    )  # fmt: skip
    if encoded := event.encoded:
        pos = _EVENT_FIELDS_OFFSET
        while (initial := encoded[pos]) != fields.DOUBLE:  # skip the integers before `published`
            pos += fields.uint_size(initial)
        pos += fields.DOUBLE_SIZE  # `hop_count` follows `published`
        onward.encoded = encoded[:pos] + head(UNSIGNED, hops) + encoded[pos + 1 :]
    return onward


def filter_steps(content_filter: Filter) -> int:
    """Return a filter's decoding cost, which counts against MAX_FILTER_STEPS."""
    return canonical.NESTED + sum([canonical.NESTED + 2 + len(c.values) for c in content_filter.constraints])


def event_bytes(attributes: Attributes, payload: bytes) -> int:
    """Return the size that counts against MAX_EVENT. Unlike the encoded size, it is the same on every hop."""
    texts = [*attributes, *(value for value in attributes.values() if isinstance(value, (str, bytes)))]
    return len(payload) + sum(len(text.encode() if isinstance(text, str) else text) for text in texts)


def _diagnose(encoded: bytes, error: Exception) -> Malformed:
    """Return the reason to reject the input. A CBOR error takes precedence over a schema violation."""
    try:
        canonical.loads(encoded, MAX_DEPTH)
    except canonical.NotCbor as cause:
        return Malformed("cbor", str(cause))
    except canonical.NotCanonical:
        return Malformed("noncanonical")
    return error if isinstance(error, Malformed) else Malformed("cbor", str(error))


def _encode(message: Any, position: _MessageType) -> bytes:
    form = position.by_class.get(type(message))
    if form is None:
        if isinstance(message, Message):
            raise ValueError(f"{message.name} does not travel {position.expected}")
        raise ValueError(f"{message!r} is not a message")
    known: Message = message
    if known.encoded:
        return known.encoded
    values = known.astuple()
    count = len(values)
    while count > form.required and values[-1] == b"":
        count -= 1
        values = values[:count]
    out = [form.heads[count]]
    try:
        exact = fields.write_items(form.types, values, out)
    except (Invalid, UnicodeEncodeError):
        raise form.encoding_error(values) from None
    encoded = b"".join(out)
    if exact and len(encoded) <= _MAX_CACHED:
        known.encoded = encoded
    return encoded


class _Format:
    """The layout of one type of message: an array of its code and its fields."""

    def __init__(self, table: schema.MessageSchema) -> None:
        self.table = table
        self.cls: Any = CLASSES[table.name]
        self.types = [_field_type(field.type) for field in table.fields]
        self.required = table.required  # further fields are left out if they are empty
        self.heads = [head(ARRAY, 1 + count) + head(UNSIGNED, table.code) for count in range(len(self.types) + 1)]
        with_filters = any(field.type.contains("filter") for field in table.fields)
        self.max_bytes = MAX_FILTER_MESSAGE if with_filters else MAX_MESSAGE
        self.inner = ""  # the field with the message that an envelope carries
        self.depth = 1  # of arrays and maps, at most, apart from `inner`
        for field, kind in zip(table.fields, self.types):
            if kind is _INSIDE and not self.inner:
                self.inner = field.name
            else:
                self.depth = max(self.depth, 1 + kind.depth)

    def describe(self, index: int, error: Exception) -> str:
        return f"{self.table.name}.{self.table.fields[index].name} {error}"

    def encoding_error(self, values: tuple[Any, ...]) -> ValueError:
        """Find the invalid field in a second pass, which keeps the first pass fast."""
        for index, value in enumerate(values):
            try:
                fields.write_items([self.types[index]], (value,), [])
            except (Invalid, UnicodeEncodeError) as error:
                text = self.describe(index, error)
                return TooLong(text) if isinstance(error, fields.ListTooLong) else ValueError(text)
        raise AssertionError("no invalid field")


class _MessageType(FieldType):
    """Any message that is allowed in one position: directly in a datagram, or in another message or in fragments."""

    def __init__(self, position: str) -> None:
        super().__init__(position, MAX_DEPTH)
        self.by_class: dict[type, _Format] = {}
        self.by_code: dict[int, _Format] = {}

    def write(self, value: Any, out: list[bytes]) -> bool:
        encoded = _encode(value, self)
        out.append(encoded)
        return value.encoded is encoded

    def read(self, data: bytes, pos: int, depth: int, out: list[Any]) -> int:
        start = pos
        if ARRAY < data[pos] < ARRAY + INLINE_LIMIT and data[pos + 1] < INLINE_LIMIT:  # the frequent messages
            items = data[pos] - ARRAY
            code = data[pos + 1]
            pos += 2
        else:
            items, pos = read_head(data, pos, ARRAY)
            code, pos = read_head(data, pos, UNSIGNED) if items > 0 else (-1, pos)
        form = self.by_code.get(code)
        if form is None:
            if other := _HOP.by_code.get(code) or _INSIDE.by_code.get(code):
                raise Malformed("scope", other.table.name)
            raise Malformed("message", "not an array that starts with a known code")
        types = form.types
        count = items - 1
        if count != len(types):
            if not form.required <= count < len(types):
                raise Malformed("field", f"{form.table.name} has {len(types)} fields, not {count}")
            types = types[:count]
        if depth >= MAX_DEPTH:
            raise Malformed("cbor", "nested too deeply")
        values: list[Any] = []
        try:
            pos = fields.read_items(types, data, pos, depth + 1, values)
        except Invalid as error:
            raise Malformed("field", form.describe(len(values), error)) from None
        if count > form.required and not values[-1]:
            raise Malformed("noncanonical", f"{form.table.name} ends with an empty field")
        message: Message = form.cls(*values)
        if pos - start <= _MAX_CACHED:
            message.encoded = data[start:pos]
        elif isinstance(message, (Event, TaggedEvent)) and event_bytes(message.attributes, message.payload) > MAX_EVENT:
            raise Malformed("oversize", f"an event of more than {MAX_EVENT} bytes")
        out.append(message)
        return pos


class _FilterListType(fields.ListType):
    """A list of filters whose decoding cost is checked only by receivers."""

    def write(self, value: Any, out: list[bytes]) -> bool:
        return super().write(value, out) and sum([filter_steps(one) for one in value]) <= MAX_FILTER_STEPS

    def read(self, data: bytes, pos: int, depth: int, out: list[Any]) -> int:
        end = super().read(data, pos, depth, out)
        filters: tuple[Filter, ...] = out.pop()
        if sum([filter_steps(one) for one in filters]) > MAX_FILTER_STEPS:
            raise Invalid(f"takes more than {MAX_FILTER_STEPS} steps to decode")
        if sum([len(one.key) for one in filters]) > MAX_FILTER_MESSAGE:
            raise Invalid(f"takes more than {MAX_FILTER_MESSAGE} bytes")
        out.append(filters)
        return end


def _field_type(spec: schema.Type) -> FieldType:
    items = [_field_type(item) for item in spec.items]
    match spec.kind:
        case "text" | "bytes":
            return fields.StringType(fields.TEXT if spec.kind == "text" else fields.BYTES, spec.bound)
        case "list" if spec.items[0].kind == "filter":
            return _FilterListType(items[0], spec.bound)
        case "list":
            return fields.ListType(items[0], spec.bound)
        case "tuple":
            return fields.TupleType(items)
        case "optional":
            return fields.OptionalType(items[0])
        case "f64":
            return fields.DoubleType("a finite double")
        case "bool":
            return fields.BoolType("a bool")
        case "attributes":
            return fields.AttributesType("a map", depth=1)
        case "filter":
            return fields.FilterType("a Filter", depth=2)
        case "message":
            return _INSIDE
    low, high = int(spec.kind == "epoch"), 2 ** schema.UNSIGNED[spec.kind] - 1
    return FieldType(f"an integer from {low} to {high}", low=low, high=high)


_HOP: Final = _MessageType("by itself")
_INSIDE: Final = _MessageType("inside others")
for _table in schema.messages().values():
    _format = _Format(_table)
    if _table.scope == "hop":
        _HOP.by_class[_format.cls] = _HOP.by_code[_table.code] = _format
    if _table.inside:
        _INSIDE.by_class[_format.cls] = _INSIDE.by_code[_table.code] = _format
