"""Messages <-> datagrams: the only place where bytes from the air become values of the node.

The classes of the messages are those of node/wire/messages.py, from schema/messages.toml. A datagram is the header of
schema/header.toml, one CBOR array of messages, and with a group key a tag (BLAKE2s, keyed) over both and over a
pseudo-header, as in RFC 8967, section 4.1. `verify` checks the tag, which depends on who receives; `decode` does not.

Whatever arrives is untrusted. `decode` gives messages whose every field has its type and lies within its
bounds, or raises Malformed; it never raises anything else, and memory and time stay in proportion to the
datagram. cbor2 refuses nesting beyond `max_depth`, indefinite lengths, repeated keys and, told to, every tag.
Comparing the datagram with its own re-encoding refuses the rest (leftovers, numbers longer than need be, half
floats): what was read would be sent with the same bytes.

Both take the quick way of `codec` where they can; what follows here is the rule, and what is done with the rest.

`encode` checks what it sends by the same schema and raises ValueError: a message that every receiver drops
would stall a channel for ever.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping
from functools import lru_cache
from hashlib import blake2s
from hmac import compare_digest
from types import MappingProxyType
from typing import Any, NamedTuple

import cbor2

from roamcast.node import schema
from roamcast.node.auth.keys import Key, Keyring
from roamcast.node.filters.language import Attributes, Filter, FilterError, Value, check_attributes
from roamcast.node.schema import canonical
from roamcast.node.types import NodeId, Peer
from roamcast.node.wire import fastcodec
from roamcast.node.wire.messages import *  # noqa: F403  wire.Hello and all the others
from roamcast.node.wire.messages import CLASSES, Event, Message, TaggedEvent

_HEADER = schema.header()
_LAYOUT = _HEADER.layout
MAX_DATAGRAM = _HEADER.max_datagram  # bytes, header and tag included
MAX_MESSAGE = 65536  # bytes of one encoded message, put together from fragments
MAX_STEPS = 6000  # of decoding one message (canonical.steps); a datagram is too short to take more
MAX_FILTER_STEPS = 3400  # likewise of one list of filters, which must also be entered and passed on
MAX_EVENT = 60000  # bytes of an event's payload, names and values; the rest is for whatever carries it
PORT = _HEADER.port
_AUTHENTICATED, ADDRESSED, _RESERVED = 1, 2, 0b1100  # bits of the header's flags
_KEY_SHIFT = 4  # the key's number is in the upper four
_ARRAY_OF = bytes(range(0x80, 0x98))  # first byte of an array, by its length; longer ones take more bytes

# Why a datagram or a message was dropped; every Malformed has one of these.
REASONS = (
    "oversize",  # longer than a datagram or a message may be, or of too many items
    "short",  # no room for the header, the tag, or any message
    "magic",
    "version",
    "flags",
    "epoch",  # that field of the header
    "unauthenticated",  # no tag, but this node has a secret
    "authenticated",  # a tag, but this node has no secret to check it with
    "key",  # a tag by a key of a number that this node does not have
    "forged",  # the tag is not that of our key, from this source, to this node
    "cbor",  # no CBOR, or CBOR that is not accepted here
    "noncanonical",  # not the encoding that we would make: leftovers, long forms
    "message",  # not an array that begins with the code of a known message
    "scope",  # that message does not belong there
    "field",  # a field of a message has a wrong type or lies out of bounds
)


class Malformed(Exception):
    """A datagram or message from the air that is not to be believed. `reason`: one of REASONS."""

    def __init__(self, reason: str, detail: str = "") -> None:
        super().__init__(f"{reason}: {detail}" if detail else reason)
        self.reason = reason


class TooLong(ValueError):
    """A message, a datagram or a list in a message is longer than it may be. What just fitted on arrival can grow when
    a broker passes it on, so whoever sends must expect this."""


class Datagram(NamedTuple):
    sender: Peer
    counter: int
    messages: tuple[Message, ...]


class MacContext(NamedTuple):
    """What a tag is made with, besides the datagram."""

    key: Key
    source: bytes  # where it is sent from, as the receiver's world will name that: at most 255 bytes
    to: NodeId | None = None  # None: to all in range


def encode(sender: Peer, counter: int, messages: Iterable[Message], seal: MacContext | None = None) -> bytes:
    """One datagram. ValueError if there is no message, a field is out of bounds, or it is too large."""
    messages = tuple(messages)
    if not messages:
        raise ValueError("a datagram carries at least one message")
    flags = 0
    if seal is not None:
        flags = _AUTHENTICATED | (0 if seal.to is None else ADDRESSED) | seal.key.number << _KEY_SHIFT
    datagram = _LAYOUT.pack(_HEADER.magic, _HEADER.version, flags, *sender, counter) + _body(messages)
    if seal is not None:
        datagram += _tag(datagram, seal.key, seal.source, seal.to)
    if len(datagram) > MAX_DATAGRAM:
        names = ", ".join(message.name for message in messages)
        raise TooLong(f"{len(datagram)} bytes of {names}; a datagram has at most {MAX_DATAGRAM}")
    return datagram


def _body(messages: tuple[Message, ...]) -> bytes:
    """The array of messages that a datagram carries."""
    try:
        out = bytearray((_ARRAY_OF[len(messages)],))
        for message in messages:
            _HOP_WRITERS[type(message)](out, message)
        return bytes(out)
    except fastcodec.UNUSUAL:
        return cbor2.dumps([_pack(message, "hop") for message in messages], default=_splice)


def verify(datagram: bytes, keys: Keyring, source: bytes, receiver: NodeId) -> None:
    """Malformed unless one of these keys made the tag, at this source, for all in range or for this receiver."""
    flags = _header(datagram, authenticated=True)[0]
    key = keys.get(flags >> _KEY_SHIFT)
    if key is None:
        raise Malformed("key", str(flags >> _KEY_SHIFT))
    signed, tag = datagram[: -_HEADER.tag_bytes], datagram[-_HEADER.tag_bytes :]
    if not compare_digest(tag, _tag(signed, key, source, receiver if flags & ADDRESSED else None)):
        raise Malformed("forged")


def decode(datagram: bytes, authenticated: bool = False) -> Datagram:
    """What a datagram says; Malformed if anything in it is not as the schema has it. `authenticated`: it must have a tag,
    which is not checked here: call `verify` first."""
    _, node, epoch, counter = _header(datagram, authenticated)
    messages = _messages(datagram[: -_HEADER.tag_bytes] if authenticated else datagram)
    return _make(Datagram, (_make(Peer, (node, epoch)), counter, messages))


def _header(datagram: bytes, authenticated: bool) -> tuple[int, NodeId, int, int]:
    """(flags, sender, epoch, counter) of a datagram whose size and header are right."""
    if len(datagram) > MAX_DATAGRAM:
        raise Malformed("oversize", f"{len(datagram)} bytes")
    if len(datagram) < _LAYOUT.size:
        raise Malformed("short", f"{len(datagram)} bytes")
    magic, version, flags, node, epoch, counter = _LAYOUT.unpack_from(datagram)
    if magic != _HEADER.magic:
        raise Malformed("magic")
    if version != _HEADER.version:
        raise Malformed("version", str(version))
    if flags and (not flags & _AUTHENTICATED or flags & _RESERVED):
        raise Malformed("flags", f"{flags:#04x}")
    if epoch == 0:
        raise Malformed("epoch", "is 0")
    if flags and not authenticated:
        raise Malformed("authenticated")
    if authenticated and not flags:
        raise Malformed("unauthenticated")
    if authenticated and len(datagram) < _LAYOUT.size + _HEADER.tag_bytes:
        raise Malformed("short", "no room for the tag")
    return flags, node, epoch, counter


def _messages(datagram: bytes) -> tuple[Message, ...]:
    """What the body of a datagram without its tag says."""
    try:
        found, at = [], _LAYOUT.size + 1
        for _ in range(_ARRAY_OF.index(datagram[at - 1])):
            count, code, at = fastcodec.read_code(datagram, at)
            message, at = _HOP_READERS[code](datagram, at, count)
            found.append(message)
        if found and at == len(datagram):
            return tuple(found)
    except fastcodec.UNUSUAL:
        pass
    items = _loads(datagram[_LAYOUT.size :])
    if type(items) is not list:
        raise Malformed("message", "the body is no array")
    if not items:
        raise Malformed("short", "no message")
    return tuple([_unpack(item, "hop") for item in items])


def encode_message(message: Message) -> bytes:
    """One message of the reliable channels, to be cut into fragments. TooLong beyond MAX_MESSAGE or MAX_STEPS."""
    try:
        out = bytearray()
        _INSIDE_WRITERS[type(message)](out, message)
        encoded = bytes(out)
    except fastcodec.UNUSUAL:
        encoded = cbor2.dumps(_pack(message, "inside"), default=_splice)
    if len(encoded) > MAX_MESSAGE:
        raise TooLong(f"{len(encoded)} bytes of {message.name}; a message has at most {MAX_MESSAGE}")
    if canonical.exceeds(encoded, MAX_STEPS):
        raise TooLong(f"{message.name} takes more than {MAX_STEPS} steps to decode")
    return encoded


def filter_steps(one: Filter) -> int:
    """What `canonical.steps` finds in a filter's bytes."""
    return canonical.NESTED + sum([canonical.NESTED + 2 + len(constraint.values) for constraint in one.constraints])


def encoded(message: Message) -> bytes:
    """A message of hop scope as it is in a datagram's body."""
    return _body((message,))[1:]


def encoded_size(message: Message) -> int:
    """Bytes that a message of hop scope takes in a datagram's body."""
    return len(encoded(message))


def fits(message: Message) -> bool:
    """Whether a message of hop scope can be sent, alone in a datagram with a tag."""
    try:
        return overhead(authenticated=True) + encoded_size(message) <= MAX_DATAGRAM
    except TooLong:
        return False


def decode_message(encoded: bytes) -> Message:
    """The message that was cut into fragments; Malformed as for `decode`."""
    if len(encoded) > MAX_MESSAGE:
        raise Malformed("oversize", f"{len(encoded)} bytes")
    if canonical.exceeds(encoded, MAX_STEPS):
        raise Malformed("oversize", f"more than {MAX_STEPS} steps to decode")
    return _unpack(_loads(encoded), "inside")


def event_bytes(attributes: Attributes, payload: bytes) -> int:
    """What counts against MAX_EVENT. Unlike the encoded size, it is the same on every hop."""
    texts = [*attributes, *(value for value in attributes.values() if isinstance(value, (str, bytes)))]
    return len(payload) + sum(len(text.encode() if isinstance(text, str) else text) for text in texts)


def overhead(authenticated: bool = False) -> int:
    """Bytes of a datagram around its messages, when it carries up to 23 of them."""
    return _LAYOUT.size + 1 + (_HEADER.tag_bytes if authenticated else 0)


# ---- bytes ----------------------------------------------------------------------------------------


@lru_cache(maxsize=16)
def _keyed(secret: bytes) -> blake2s:
    return blake2s(digest_size=_HEADER.tag_bytes, key=secret, person=b"datagram")


def _tag(datagram: bytes, key: Key, source: bytes, to: NodeId | None) -> bytes:
    """The source's length comes first and the flags say whether `to` counts, so no two inputs read alike."""
    state = _keyed(key.secret).copy()
    state.update(bytes((len(source),)) + source + (to or 0).to_bytes(4, "big") + datagram)
    return state.digest()


def _loads(encoded: bytes) -> Any:
    """The value of canonical CBOR, of Python's own types only; Malformed if it is any other CBOR."""
    try:
        return canonical.loads(encoded, _HEADER.max_depth)
    except canonical.NotCbor as error:
        raise Malformed("cbor", str(error)) from None
    except canonical.NotCanonical:
        raise Malformed("noncanonical") from None


# ---- values: for each type of the schema a check, made once at import -----------------------------------
#
# A check takes a value and returns it, or raises _Wrong. Inward it takes what cbor2 decoded and returns what
# the field shall be; outward it takes the field and returns what cbor2 shall encode. The bounds are the same.

Check = Callable[[Any], Any]


class _Wrong(Exception):
    """A value that is not of its type, or out of bounds; the text goes after the field's name."""


class _TooMany(_Wrong):
    """A list beyond its bound."""


def _check(kind: schema.Type, outward: bool) -> Check:
    if kind.kind in schema.UNSIGNED:
        return _unsigned(*_range(kind.kind))
    if kind.kind in ("text", "bytes"):
        return _text(kind.bound) if kind.kind == "text" else _bytes(kind.bound)
    if kind.kind in ("list", "tuple"):
        if kind.kind == "tuple" and all(item.kind in schema.UNSIGNED for item in kind.items):
            return _integers([_range(item.kind) for item in kind.items], outward)
        inner = [_check(item, outward) for item in kind.items]
        if kind.kind == "list" and kind.items[0].kind == "filter" and not outward:
            return _filters_in(_list(kind.bound, inner[0], outward))
        return _list(kind.bound, inner[0], outward) if kind.kind == "list" else _tuple(inner, outward)
    if kind.kind == "optional":
        some = _check(kind.items[0], outward)
        return lambda value: None if value is None else some(value)
    plain, out = {
        "f64": (_f64, _f64_out),
        "bool": (_bool, _bool),
        "attributes": (_attributes_in, _attributes_out),
        "filter": (_filter_in, _filter_out),
        "message": (lambda value: _unpack(value, "inside"), lambda value: _pack(value, "inside")),
    }[kind.kind]
    return out if outward else plain


def _range(kind: str) -> tuple[int, int]:
    return 1 if kind == "epoch" else 0, 2 ** schema.UNSIGNED[kind] - 1


def _unsigned(low: int, high: int) -> Check:
    def check(value: Any) -> int:
        if type(value) is not int or not low <= value <= high:
            raise _Wrong(f"is no integer from {low} to {high}")
        return value

    return check


def _text(bound: int) -> Check:
    def check(value: Any) -> str:
        if type(value) is not str or len(value) > bound or len(value.encode()) > bound:
            raise _Wrong(f"is no text of at most {bound} bytes")
        return value

    return check


def _bytes(bound: int) -> Check:
    def check(value: Any) -> bytes:
        if type(value) is not bytes or len(value) > bound:
            raise _Wrong(f"is no byte string of at most {bound} bytes")
        return value

    return check


# Arrays come from cbor2 as lists, which it also encodes faster than tuples; in messages they are tuples.


def _list(bound: int, item: Check, outward: bool) -> Check:
    make = list if outward else tuple

    def check(value: Any) -> Any:
        if not isinstance(value, (list, tuple)) or len(value) > bound:
            raise (_TooMany if isinstance(value, (list, tuple)) else _Wrong)(f"is no array of at most {bound} items")
        return make([item(one) for one in value])

    return check


def _tuple(items: list[Check], outward: bool) -> Check:
    size, make = len(items), list if outward else tuple

    def check(value: Any) -> Any:
        if not isinstance(value, (list, tuple)) or len(value) != size:
            raise _Wrong(f"is no array of {size} items")
        return make([item(one) for item, one in zip(items, value)])

    return check


def _integers(ranges: list[tuple[int, int]], outward: bool) -> Check:
    """A tuple of unsigned integers only, the most frequent one by far, without a call for each."""
    size, make = len(ranges), list if outward else tuple

    def check(value: Any) -> Any:
        if not isinstance(value, (list, tuple)) or len(value) != size:
            raise _Wrong(f"is no array of {size} items")
        for one, (low, high) in zip(value, ranges):
            if type(one) is not int or not low <= one <= high:
                raise _Wrong(f"holds no integer from {low} to {high} where it should")
        return make(value)

    return check


def _f64(value: Any) -> float:
    if type(value) is not float or not math.isfinite(value):
        raise _Wrong("is no finite double")
    return value


def _f64_out(value: Any) -> float:
    whole = type(value) is int  # a bool is none
    return _f64(float(value) if whole or isinstance(value, float) else value)


def _bool(value: Any) -> bool:
    if type(value) is not bool:
        raise _Wrong("is neither true nor false")
    return value


def _attributes_in(value: Any) -> Attributes:
    # Read-only: the simulator decodes a datagram once for all who hear it.
    return MappingProxyType(_attributes(value))


def _attributes_out(value: Any) -> dict[str, Value]:
    return _attributes(value if type(value) is dict or not isinstance(value, Mapping) else dict(value))


def _attributes(value: Any) -> dict[str, Value]:
    if type(value) is not dict:
        raise _Wrong("is no map")
    try:
        check_attributes(value)
    except FilterError as error:
        raise _Wrong(f"is not to be believed: {error}") from None
    return value


def _filter_in(value: Any) -> Filter:
    try:
        return Filter.from_wire(value)
    except FilterError as error:
        raise _Wrong(f"is not to be believed: {error}") from None


def _filters_in(each: Check) -> Check:
    """Senders keep this limit when they make the list: see `parts` in routing/table.py, REC and the zones."""

    def check(value: Any) -> Any:
        filters = each(value)
        if sum(map(filter_steps, filters)) > MAX_FILTER_STEPS:
            raise _Wrong(f"takes more than {MAX_FILTER_STEPS} steps to decode")
        return filters

    return check


def _filter_out(value: Any) -> Filter:
    if not isinstance(value, Filter):
        raise _Wrong("is no Filter")
    return value


def _splice(encoder: cbor2.CBOREncoder, value: Filter) -> None:
    """A filter's key is its CBOR already. Encoding it anew would make a snapshot take too long."""
    encoder.write(value.key)


# ---- messages ---------------------------------------------------------------------------------------


class _Kind(NamedTuple):
    """A message type with its checks, one for each field."""

    cls: type[Message]
    places: frozenset[str]  # "hop": by itself in a datagram; "inside": in another message, or in fragments
    inward: tuple[Check, ...]
    outward: tuple[Check, ...]
    may_end_early: bool  # its last field is not sent if it is empty


_KINDS: dict[int, _Kind] = {}
# The quick ways, by code and by class, of messages by themselves and inside others; not of those inside that may
# hold others themselves, which so keeps nesting in bounds.
_HOP_READERS: dict[int, fastcodec.Reader] = {}
_INSIDE_READERS: dict[int, fastcodec.Reader] = {}
_HOP_WRITERS: dict[type, fastcodec.Writer] = {}
_INSIDE_WRITERS: dict[type, fastcodec.Writer] = {}
_make = tuple.__new__  # what a NamedTuple's own _make does, once the number of fields is known to be right


def _register(cls: type[Message], table: schema.MessageSchema) -> None:
    places = {"hop"} & {table.scope} | ({"inside"} if table.inside else set())
    _KINDS[table.code] = _Kind(
        cls,
        frozenset(places),
        tuple(_check(field.type, outward=False) for field in table.fields),
        tuple(_check(field.type, outward=True) for field in table.fields),
        table.may_end_early,
    )
    _quicken(cls, table, places)


def _quicken(cls: type[Message], table: schema.MessageSchema, places: set[str]) -> None:
    types = [field.type for field in table.fields]
    read, write = fastcodec.reader(cls, table, _INSIDE_READERS), fastcodec.writer(table, _INSIDE_WRITERS)
    if read is None or write is None:
        return
    if "hop" in places:
        _HOP_READERS[table.code], _HOP_WRITERS[cls] = read, write
    if "inside" in places and not any(kind.contains("message") for kind in types):
        _INSIDE_READERS[table.code], _INSIDE_WRITERS[cls] = read, write


def _pack(message: Message, place: str) -> list[Any]:
    """What CBOR carries for a message; ValueError if it is not as the schema has it."""
    kind = _KINDS.get(getattr(message, "code", -1))
    if kind is None or type(message) is not kind.cls:
        raise ValueError(f"{message!r} is no message")
    if place not in kind.places:
        how = "by itself" if place == "hop" else "inside others"
        raise ValueError(f"{message.name} does not travel {how}")
    try:
        items = [kind.cls.code, *[check(value) for check, value in zip(kind.outward, message)]]
    except _TooMany:
        raise TooLong(_first_fault(kind.cls, kind.outward, message)) from None
    except (_Wrong, TypeError, UnicodeEncodeError):
        raise ValueError(_first_fault(kind.cls, kind.outward, message)) from None
    return items[:-1] if kind.may_end_early and not items[-1] else items


def _unpack(item: Any, place: str) -> Message:
    """The message in a decoded CBOR value; Malformed if it is not as the schema has it."""
    if type(item) is not list or not item or type(item[0]) is not int:  # True is no 1 here
        raise Malformed("message", "no array that begins with a code")
    kind = _KINDS.get(item[0])
    if kind is None:
        raise Malformed("message", f"code {item[0]} is unknown")
    if place not in kind.places:
        raise Malformed("scope", kind.cls.name)
    if kind.may_end_early and len(item) == len(kind.inward):
        item = [*item, b""]
    elif kind.may_end_early and len(item) == len(kind.inward) + 1 and item[-1] == b"":
        raise Malformed("noncanonical", f"{kind.cls.name} ends with an empty field")
    if len(item) != len(kind.inward) + 1:
        raise Malformed("field", f"{kind.cls.name} has {len(kind.inward)} fields, not {len(item) - 1}")
    try:
        message = _make(kind.cls, [check(value) for check, value in zip(kind.inward, item[1:])])
    except _Wrong:
        raise Malformed("field", _first_fault(kind.cls, kind.inward, item[1:])) from None
    if isinstance(message, (Event, TaggedEvent)) and event_bytes(message.attributes, message.payload) > MAX_EVENT:
        raise Malformed("oversize", f"an event of more than {MAX_EVENT} bytes")
    return message


def _first_fault(cls: Any, checks: tuple[Check, ...], values: Iterable[Any]) -> str:
    for field, check, value in zip(cls._fields, checks, values):
        try:
            check(value)
        except (_Wrong, TypeError, UnicodeEncodeError) as error:
            return f"{cls.name}.{field} {error}"
    raise AssertionError("every field is right now")


for _table in schema.messages().values():
    _register(CLASSES[_table.name], _table)
EVENTS: frozenset[type[Message]] = frozenset({Event, TaggedEvent})  # both have the fields of Event
AnyEvent = Event | TaggedEvent
