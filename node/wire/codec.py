"""Messages to and from canonical CBOR, validated against schema/messages.toml.

Decoding returns messages whose fields all have the right types and bounds, or raises Malformed and nothing else. Its
time and memory are proportional to the input. Encoding validates too, because a message that every receiver drops
would stall its channel. Both try fastcodec.py first; the generic code here is the reference and reports all errors.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping
from types import MappingProxyType
from typing import Any, NamedTuple

import cbor2

from roamcast.node import schema
from roamcast.node.filters.language import Attributes, Filter, FilterError, Value, check_attributes
from roamcast.node.schema import canonical
from roamcast.node.wire import fastcodec
from roamcast.node.wire.messages import CLASSES, Event, Message, TaggedEvent

__all__ = [
    "EVENTS", "MAX_EVENT", "MAX_FILTER_MESSAGE", "MAX_FILTER_STEPS", "MAX_MESSAGE", "MAX_STEPS", "REASONS",
    "AnyEvent", "Malformed",
    "TooLong", "decode_message", "encode_hop_message", "encode_message", "encoded_size", "event_bytes", "filter_steps",
]  # fmt: skip

MAX_MESSAGE = 307200  # bytes of an encoded message, after reassembly
MAX_FILTER_MESSAGE = 65536  # the same for a message with filters, which take far more memory when decoded
MAX_EVENT = 290000  # bytes of an event's payload and attributes, which leaves space for any envelope
MAX_STEPS = 6000  # decoding cost of one message (`canonical.steps`); a single datagram cannot exceed it
MAX_FILTER_STEPS = 3400  # the same for one list of filters; senders split longer lists
EVENTS: frozenset[type[Message]] = frozenset({Event, TaggedEvent})
AnyEvent = Event | TaggedEvent

REASONS = (
    "oversize",  # too many bytes or items
    "short",  # the header, the MAC or the messages are missing
    *("magic", "version", "flags", "epoch"),  # this header field is invalid
    "encrypted",  # but this node has encryption off
    "unencrypted",  # but this node has encryption on
    "unauthenticated",  # no MAC, but this node has a key
    "authenticated",  # a MAC, but this node has no key
    "key",  # unknown key number
    "forged",  # wrong MAC
    "cbor",  # invalid or unsupported CBOR
    "noncanonical",  # trailing bytes, or a longer encoding than necessary
    "message",  # not an array that starts with a known message code
    "scope",  # the message type is not allowed in this position
    "field",  # a field has the wrong type or is out of bounds
)

_MAX_DEPTH = schema.header().max_depth
_ARRAY_HEADS = bytes(range(0x80, 0x98))  # the initial byte of a CBOR array of 0 to 23 items


class Malformed(Exception):
    """A received datagram or message is invalid. `reason` is one of REASONS."""

    def __init__(self, reason: str, detail: str = "") -> None:
        super().__init__(f"{reason}: {detail}" if detail else reason)
        self.reason = reason


class TooLong(ValueError):
    """A datagram, message or list exceeds its limit. Expect this when forwarding, which can make a message grow."""


def encode_body(messages: tuple[Message, ...]) -> bytes:
    """Encode the messages of a datagram. Raises ValueError for an invalid field."""
    try:
        out = bytearray((_ARRAY_HEADS[len(messages)],))
        for message in messages:
            _HOP_WRITERS[type(message)](out, message)
        return bytes(out)
    except fastcodec.FALLBACK_ERRORS:
        return cbor2.dumps([_pack(message, "hop") for message in messages], default=_write_filter)


def decode_body(body: bytes) -> tuple[Message, ...]:
    """Decode the messages of a datagram. Raises Malformed."""
    try:
        messages, offset = [], 1
        for _ in range(_ARRAY_HEADS.index(body[0])):
            count, code, offset = fastcodec.read_code(body, offset)
            message, offset = _HOP_READERS[code](body, offset, count)
            messages.append(message)
        if messages and offset == len(body):
            return tuple(messages)
    except fastcodec.FALLBACK_ERRORS:
        pass
    items = _loads(body)
    if type(items) is not list:
        raise Malformed("message", "the body is not an array")
    if not items:
        raise Malformed("short", "no message")
    return tuple([_unpack(item, "hop") for item in items])


def encode_message(message: Message) -> bytes:
    """Encode a message that travels inside another or in fragments. Raises TooLong, or ValueError for a bad field."""
    try:
        out = bytearray()
        _INSIDE_WRITERS[type(message)](out, message)
        encoded = bytes(out)
    except fastcodec.FALLBACK_ERRORS:
        encoded = cbor2.dumps(_pack(message, "inside"), default=_write_filter)
    limit = MAX_FILTER_MESSAGE if type(message) in _WITH_FILTERS else MAX_MESSAGE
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
    return _unpack(_loads(encoded), "inside")


def encode_hop_message(message: Message) -> bytes:
    """Return a hop-scope message as it appears in a datagram."""
    return encode_body((message,))[1:]


def encoded_size(message: Message) -> int:
    """Return the bytes that a hop-scope message takes in a datagram."""
    return len(encode_body((message,))) - 1


def filter_steps(content_filter: Filter) -> int:
    """Return a filter's decoding cost, which counts against MAX_FILTER_STEPS."""
    return canonical.NESTED + sum([canonical.NESTED + 2 + len(c.values) for c in content_filter.constraints])


def event_bytes(attributes: Attributes, payload: bytes) -> int:
    """Return the size that counts against MAX_EVENT. Unlike the encoded size, it is the same on every hop."""
    texts = [*attributes, *(value for value in attributes.values() if isinstance(value, (str, bytes)))]
    return len(payload) + sum(len(text.encode() if isinstance(text, str) else text) for text in texts)


def _loads(encoded: bytes) -> Any:
    try:
        return canonical.loads(encoded, _MAX_DEPTH)
    except canonical.NotCbor as error:
        raise Malformed("cbor", str(error)) from None
    except canonical.NotCanonical:
        raise Malformed("noncanonical") from None


def _write_filter(encoder: cbor2.CBOREncoder, value: Filter) -> None:
    encoder.write(value.key)  # already CBOR


# ---- fields -----------------------------------------------------------------------------------------

# Validates a value and converts it between its form in a message and its form for cbor2. Raises _Invalid.
Converter = Callable[[Any], Any]


class _Invalid(Exception):
    """A value has the wrong type or is out of bounds. The text follows the field's name in the error message."""


class _ListTooLong(_Invalid):
    pass


def _converter(spec: schema.Type, encoding: bool) -> Converter:
    items = [_converter(item, encoding) for item in spec.items]
    array = list if encoding else tuple  # cbor2 encodes lists faster
    match spec.kind:
        case "text" | "bytes":
            return _string(str if spec.kind == "text" else bytes, spec.bound)
        case "list":
            convert = _list(spec.bound, items[0], array)
            if spec.items[0].kind == "filter" and not encoding:
                return lambda value: _check_filter_steps(convert(value))
            return convert
        case "tuple":
            return _tuple(items, array)
        case "optional":
            return lambda value: None if value is None else items[0](value)
        case "f64":
            return _number if encoding else _double
        case "bool":
            return _instance_of(bool)
        case "attributes":  # decoded read-only, because the simulator shares a datagram among its receivers
            return _attributes if encoding else lambda value: MappingProxyType(_attributes(value))
        case "filter":
            return _instance_of(Filter) if encoding else _decode_filter
        case "message":
            return lambda value: _pack(value, "inside") if encoding else _unpack(value, "inside")
    return _unsigned(1 if spec.kind == "epoch" else 0, 2 ** schema.UNSIGNED[spec.kind] - 1)


def _unsigned(low: int, high: int) -> Converter:
    def convert(value: Any) -> int:
        if type(value) is not int or not low <= value <= high:
            raise _Invalid(f"is not an integer from {low} to {high}")
        return value

    return convert


def _string(cls: type, max_bytes: int) -> Converter:
    def convert(value: Any) -> Any:
        data = value.encode() if type(value) is str else value
        if type(value) is not cls or len(data) > max_bytes:
            raise _Invalid(f"is not a {'text' if cls is str else 'byte'} string of at most {max_bytes} bytes")
        return value

    return convert


def _instance_of(cls: type) -> Converter:
    def convert(value: Any) -> Any:
        if not isinstance(value, cls):
            raise _Invalid(f"is not a {cls.__name__}")
        return value

    return convert


def _list(max_items: int, convert_item: Converter, array: type) -> Converter:
    def convert(value: Any) -> Any:
        if not isinstance(value, (list, tuple)):
            raise _Invalid("is not an array")
        if len(value) > max_items:
            raise _ListTooLong(f"is not an array of at most {max_items} items")
        return array([convert_item(item) for item in value])

    return convert


def _tuple(converters: list[Converter], array: type) -> Converter:
    def convert(value: Any) -> Any:
        if not isinstance(value, (list, tuple)) or len(value) != len(converters):
            raise _Invalid(f"is not an array of {len(converters)} items")
        return array([convert_item(item) for convert_item, item in zip(converters, value)])

    return convert


def _double(value: Any) -> float:
    if type(value) is not float or not math.isfinite(value):
        raise _Invalid("is not a finite double")
    return value


def _number(value: Any) -> float:
    return _double(float(value) if type(value) is int or isinstance(value, float) else value)


def _attributes(value: Any) -> dict[str, Value]:
    if not isinstance(value, (dict, Mapping)):
        raise _Invalid("is not a map")
    attributes = dict(value)
    try:
        check_attributes(attributes)
    except FilterError as error:
        raise _Invalid(f"is invalid: {error}") from None
    return attributes


def _decode_filter(value: Any) -> Filter:
    try:
        return Filter.from_wire(value)
    except FilterError as error:
        raise _Invalid(f"is invalid: {error}") from None


def _check_filter_steps(filters: tuple[Filter, ...]) -> tuple[Filter, ...]:
    if sum(map(filter_steps, filters)) > MAX_FILTER_STEPS:
        raise _Invalid(f"takes more than {MAX_FILTER_STEPS} steps to decode")
    if sum([len(one.key) for one in filters]) > MAX_FILTER_MESSAGE:
        raise _Invalid(f"takes more than {MAX_FILTER_MESSAGE} bytes")
    return filters


# ---- messages ---------------------------------------------------------------------------------------


class _Format(NamedTuple):
    """A message type, with a converter for each field."""

    cls: type[Message]
    positions: set[str]  # "hop": directly in a datagram; "inside": in another message or in fragments
    decoders: list[Converter]
    encoders: list[Converter]
    required: int  # further fields are left out if they are empty


_WITH_FILTERS: set[type[Message]] = set()
_FORMATS: dict[int, _Format] = {}
_HOP_READERS: dict[int, fastcodec.Reader] = {}
_INSIDE_READERS: dict[int, fastcodec.Reader] = {}
_HOP_WRITERS: dict[type, fastcodec.Writer] = {}
_INSIDE_WRITERS: dict[type, fastcodec.Writer] = {}


def _register(table: schema.MessageSchema) -> None:
    cls, specs = CLASSES[table.name], [field.type for field in table.fields]
    positions = {table.scope, "inside"} if table.inside else {table.scope}
    decoders, encoders = ([_converter(spec, encoding) for spec in specs] for encoding in (False, True))
    _FORMATS[table.code] = _Format(cls, positions, decoders, encoders, table.required)
    if any(spec.contains("filter") for spec in specs):
        _WITH_FILTERS.add(cls)
    if not specs or cls in _WITH_FILTERS:
        return

    # Compile on first use: a node needs few of the message types, and the code for all of them takes megabytes.
    def read(data: bytes, pos: int, items: int) -> tuple[Any, int]:
        return _compile(table)[0](data, pos, items)

    def write(out: bytearray, message: Any) -> None:
        _compile(table)[1](out, message)

    _set_fast_path(table, read, write)


def _compile(table: schema.MessageSchema) -> tuple[fastcodec.Reader, fastcodec.Writer]:
    functions = fastcodec.reader(CLASSES[table.name], table, _INSIDE_READERS), fastcodec.writer(table, _INSIDE_WRITERS)
    _set_fast_path(table, *functions)
    return functions


def _set_fast_path(table: schema.MessageSchema, read: fastcodec.Reader, write: fastcodec.Writer) -> None:
    cls, specs = CLASSES[table.name], [field.type for field in table.fields]
    if table.scope == "hop":
        _HOP_READERS[table.code], _HOP_WRITERS[cls] = read, write
    if table.inside and not any(spec.contains("message") for spec in specs):  # the fast path has no depth check
        _INSIDE_READERS[table.code], _INSIDE_WRITERS[cls] = read, write


def _pack(message: Message, position: str) -> list[Any]:
    """Return the array that cbor2 should encode for a message."""
    if not isinstance(message, Message):
        raise ValueError(f"{message!r} is not a message")
    cls, positions, _, encoders, required = _FORMATS[message.code]
    if position not in positions:
        raise ValueError(f"{cls.name} does not travel {'by itself' if position == 'hop' else 'inside others'}")
    try:
        items = [cls.code, *[convert(value) for convert, value in zip(encoders, message)]]
    except _ListTooLong:
        raise TooLong(_describe_error(cls, encoders, message)) from None
    except (_Invalid, TypeError, UnicodeEncodeError):
        raise ValueError(_describe_error(cls, encoders, message)) from None
    while len(items) > 1 + required and not items[-1]:
        items.pop()
    return items


def _unpack(items: Any, position: str) -> Message:
    """Return the message in an array that cbor2 has decoded."""
    if type(items) is not list or not items or type(items[0]) is not int:
        raise Malformed("message", "not an array that starts with a code")
    code, *values = items
    if code not in _FORMATS:
        raise Malformed("message", f"code {code} is unknown")
    cls, positions, decoders, _, required = _FORMATS[code]
    if position not in positions:
        raise Malformed("scope", cls.name)
    if not required <= len(values) <= len(decoders):
        raise Malformed("field", f"{cls.name} has {len(decoders)} fields, not {len(values)}")
    if len(values) > required and values[-1] == b"":
        raise Malformed("noncanonical", f"{cls.name} ends with an empty field")
    values += [b""] * (len(decoders) - len(values))
    try:
        message = tuple.__new__(cls, [convert(value) for convert, value in zip(decoders, values)])
    except _Invalid:
        raise Malformed("field", _describe_error(cls, decoders, values)) from None
    if isinstance(message, (Event, TaggedEvent)) and event_bytes(message.attributes, message.payload) > MAX_EVENT:
        raise Malformed("oversize", f"an event of more than {MAX_EVENT} bytes")
    return message


def _describe_error(cls: Any, converters: list[Converter], values: Iterable[Any]) -> str:
    """Find the invalid field in a second pass, which keeps the first pass fast."""
    for field, convert, value in zip(cls._fields, converters, values):
        try:
            convert(value)
        except (_Invalid, TypeError, UnicodeEncodeError) as error:
            return f"{cls.name}.{field} {error}"
    raise AssertionError("no invalid field")


for _table in schema.messages().values():
    _register(_table)
