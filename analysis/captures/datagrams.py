"""Decode Roamcast datagrams by the message schema of their version, independently of the node's codec.

Types and bounds are checked as strictly as by a node. Authentication tags, attributes and filters are not verified.
An encrypted datagram that no given key opens counts as one message of the type ENCRYPTED, and one that a snap length
has cut as one of the type TRUNCATED.
"""

import json
import math
from collections.abc import Callable
from contextlib import suppress
from functools import cache, lru_cache
from importlib.util import find_spec
from typing import Any, NamedTuple

import cbor2

from roamcast.node import schema
from roamcast.node.schema import canonical, encryption, secret
from roamcast.node.schema.description import Wire, wires_of
from roamcast.node.schema.record_values import counted_type

HEADER = schema.header()  # all versions share its fields, the magic number and the port
PORT = HEADER.port
_HEADER_FIELDS = tuple(name for name, _, _ in HEADER.fields)
_LAYOUT = HEADER.layout
_EVENT_ID = ("source", "epoch", "sequence")  # fields whose values name an event
_NOT_AN_ENVELOPE = "RELAYED"  # holds a message, but nodes count it under its own name
ENCRYPTED = "ENCRYPTED"
TRUNCATED = "TRUNCATED"
HEADER_BYTES = _LAYOUT.size
_VERSION_OFFSET = 2
_FLAGS_OFFSET = 3
type Secrets = tuple[bytes, ...]  # group keys
type Fields = bool | frozenset[str]  # the messages that get their `fields`: all, none, or those of the given types
type Validator = Callable[[Any], bool]


class Recipient(NamedTuple):
    """An addressee of a message. The link token (`nonce`) and the sequence number belong to a reliable channel."""

    node: int
    nonce: int | None = None
    sequence: int | None = None


class Message(NamedTuple):
    """A message, unwrapped from its envelope as in the nodes' traffic records."""

    type: str
    envelope: str | None  # such as DATA
    bytes: int  # share of the datagram; the first message also counts the header, framing and tag
    to: list[Recipient]
    event: str | None  # source.epoch.sequence
    fields: str | None  # JSON


class Datagram(NamedTuple):
    """The header fields, size and messages of a datagram."""

    sender: int
    epoch: int
    counter: int
    authenticated: bool
    bytes: int
    messages: list[Message]


class Malformed(Exception):
    """A datagram violates the schema. The message has the form "keyword: details"."""


def decode_datagram(
    payload: bytes, with_fields: Fields = True, secrets: Secrets = (), size: int | None = None, wire: Wire | None = None
) -> Datagram | None:
    """Decode a UDP payload, or return None if it lacks Roamcast's magic number. Raises Malformed.

    `size` is the original size (bytes) of a payload that may have been cut. One cut within the header gives None.
    `wire` is the format of the payload's run. Those of all releases are known without it.
    """
    size = size or len(payload)
    if not payload.startswith(HEADER.magic) or len(payload) < min(size, _LAYOUT.size):
        return None
    if size < _LAYOUT.size + 1:
        raise Malformed(f"short: a datagram of {size} bytes")
    version = payload[_VERSION_OFFSET]
    candidates = wires_of(version, wire)
    if not candidates:
        raise Malformed(f"version: {version}, and this is version {HEADER.version}")
    for candidate in candidates[:-1]:
        with suppress(Malformed):
            return _datagram(candidate, payload, size, with_fields, secrets)
    return _datagram(candidates[-1], payload, size, with_fields, secrets)


def _datagram(wire: Wire, payload: bytes, size: int, with_fields: Fields, secrets: Secrets) -> Datagram:
    header = dict(zip(_HEADER_FIELDS, _LAYOUT.unpack_from(payload), strict=True))
    flags = header["flags"]
    is_authenticated = bool(flags & wire.flags["authenticated"])
    encrypted = is_authenticated and flags & wire.flags["encrypted"]
    overhead = 0
    if encrypted:
        flags ^= encrypted
        overhead = encryption.OVERHEAD
    if flags and (not is_authenticated or flags & wire.flags["reserved"]):
        raise Malformed(f"flags: {flags:#x}")
    if not header["epoch"]:
        raise Malformed("epoch: 0")
    tag = wire.header.tag_bytes if is_authenticated else 0
    if size > wire.header.max_datagram + overhead:
        raise Malformed(f"oversize: {size} bytes")
    if size < _LAYOUT.size + 1 + tag + overhead:
        raise Malformed("short: no room for the tag")
    if len(payload) < size:
        messages = [Message(TRUNCATED, None, size, [], None, None)]
    elif plain := decrypt(payload, secrets) if encrypted else payload:
        messages = _messages(wire, plain[_LAYOUT.size : len(plain) - tag], size, with_fields)
    else:
        messages = [Message(ENCRYPTED, None, size, [], None, None)]
    return Datagram(header["sender"], header["epoch"], header["counter"], is_authenticated, size, messages)


def claimed_version(payload: bytes) -> int | None:
    """Return the header's version field without validating the datagram, or None if it has no header."""
    return payload[_VERSION_OFFSET] if len(payload) >= _LAYOUT.size and payload.startswith(HEADER.magic) else None


def is_encrypted(payload: bytes, wire: Wire | None = None) -> bool:
    """`wire` is as for `decode_datagram`."""
    version = claimed_version(payload)
    if version is None or not (flags := payload[_FLAGS_OFFSET]):
        return False
    return any(flags & one.flags["authenticated"] and flags & one.flags["encrypted"] for one in wires_of(version, wire))


def decrypt(payload: bytes, secrets: Secrets) -> bytes | None:
    """Return an encrypted datagram in its plain form, or None. Without `secrets`, try the public key of emulations."""
    header = payload[: _LAYOUT.size]
    body = payload[_LAYOUT.size : -HEADER.tag_bytes]
    tag = payload[-HEADER.tag_bytes :]
    for key in secrets or _emulation_secrets():
        if plain := encryption.decrypt(key, header, body):
            flags = bytes([header[_FLAGS_OFFSET] ^ encryption.FLAG])
            return header[:_FLAGS_OFFSET] + flags + header[_FLAGS_OFFSET + 1 :] + plain + tag
    return None


@cache
def _emulation_secrets() -> Secrets:
    return (secret.derive_key(secret.PLACEHOLDER),) if find_spec("cryptography") else ()


def claimed_sender(payload: bytes) -> int | None:
    """Return the header's sender field without validating the datagram."""
    return _LAYOUT.unpack_from(payload)[_HEADER_FIELDS.index("sender")] if len(payload) >= _LAYOUT.size else None


class _Type(NamedTuple):
    """A message's schema, prepared for decoding."""

    spec: schema.MessageSchema
    names: tuple[str, ...]  # of the fields
    checks: list[Validator]  # likewise
    nested: int | None  # the index of the field that holds a message


type _Types = dict[int, _Type]  # by code


@lru_cache(maxsize=16)
def _types(wire: Wire) -> _Types:
    types = {}
    for spec in wire.messages.values():
        names = tuple(field.name for field in spec.fields)
        checks = [_validator(field.type) for field in spec.fields]
        nested = next((index for index, field in enumerate(spec.fields) if field.type.kind == "message"), None)
        types[spec.code] = _Type(spec, names, checks, nested)
    return types


def _messages(wire: Wire, body: bytes, size: int, with_fields: Fields) -> list[Message]:
    try:
        values = canonical.loads(body, wire.header.max_depth)
    except canonical.NotCbor:
        raise Malformed("cbor: invalid or not allowed") from None
    except canonical.NotCanonical:
        raise Malformed("noncanonical: not in canonical form") from None
    if not isinstance(values, list) or not values:
        raise Malformed("message: none in the datagram")
    types = _types(wire)
    lengths = [len(cbor2.dumps(value)) for value in values[1:]]
    lengths.insert(0, size - sum(lengths))
    return [_message(types, value, length, with_fields) for value, length in zip(values, lengths, strict=True)]


def _message(types: _Types, value: Any, size: int, with_fields: Fields) -> Message:
    kind, fields = _validate(types, value)
    to = _recipients(kind, fields)
    envelope = None
    while kind.nested is not None and "event" not in kind.names and kind.spec.name != _NOT_AN_ENVELOPE:
        envelope = envelope or kind.spec.name
        kind, fields = _validate(types, fields[kind.nested])
    name = kind.spec.name
    has_fields = with_fields if isinstance(with_fields, bool) else name in with_fields
    as_json = _to_json(dict(zip(kind.names, fields))) if has_fields else None
    if name == "STRATEGY_CONTROL":
        name = counted_type(fields[0])
    return Message(name, envelope, size, to, _event(types, kind, fields), as_json)


def _validate(types: _Types, value: Any) -> tuple[_Type, list[Any]]:
    if not isinstance(value, list) or not value or type(value[0]) is not int or value[0] not in types:
        raise Malformed("message: not in the schema")
    kind = types[value[0]]
    spec = kind.spec
    if not spec.required < len(value) <= len(kind.checks) + 1:
        raise Malformed(f"message: {spec.name} has {len(kind.checks)} fields, found {len(value) - 1}")
    fields = value[1:]
    for item, check, field in zip(fields, kind.checks, spec.fields):
        if not check(item) or (field.omissible and not fields[-1]):
            raise Malformed(f"field: {spec.name}.{field.name}")
    return kind, fields


def _recipients(kind: _Type, fields: list[Any]) -> list[Recipient]:
    """Return the addressees in the field `recipients` or `recipient`."""
    names = kind.names
    if "recipients" in names:
        entries = fields[names.index("recipients")]
        return [Recipient(*entry[:3]) if isinstance(entry, list) else Recipient(entry) for entry in entries]
    if "recipient" in names and kind.spec.fields[names.index("recipient")].type.kind == "node":
        nonce = fields[names.index("link_token")] if "link_token" in names else None
        return [Recipient(fields[names.index("recipient")], nonce)]
    return []


def _event(types: _Types, kind: _Type, fields: list[Any]) -> str | None:
    """Return the id of the event that a message is or holds."""
    if all(name in kind.names for name in (*_EVENT_ID, "published")):
        return ".".join(str(fields[kind.names.index(name)]) for name in _EVENT_ID)
    return None if kind.nested is None else _event(types, *_validate(types, fields[kind.nested]))


_to_json = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False, check_circular=False, default=bytes.hex).encode


def _validator(kind: schema.Type) -> Validator:
    """Return a predicate for the values of a schema type."""
    name = kind.kind
    bound = kind.bound
    inner = [_validator(item) for item in kind.items]
    if name in schema.UNSIGNED:
        low, high = int(name == "epoch"), 2 ** schema.UNSIGNED[name]
        return lambda value: type(value) is int and low <= value < high
    if name == "optional":
        return lambda value: value is None or inner[0](value)
    if name == "list":
        return lambda value: isinstance(value, list) and len(value) <= bound and all(map(inner[0], value))
    if name == "tuple":
        return lambda value: (
            isinstance(value, list)
            and len(value) == len(inner)
            and all(check(item) for check, item in zip(inner, value, strict=True))
        )
    return _SIMPLE_VALIDATORS[name](bound)


def _are_attributes(value: object) -> bool:
    if not isinstance(value, dict):
        return False
    return all(isinstance(name, str) and isinstance(item, str | int | float | bytes) for name, item in value.items())


_SIMPLE_VALIDATORS: dict[str, Callable[[int], Validator]] = {
    "f64": lambda bound: lambda value: isinstance(value, float) and math.isfinite(value),
    "bool": lambda bound: lambda value: isinstance(value, bool),
    "text": lambda bound: lambda value: isinstance(value, str) and len(value.encode(errors="replace")) <= bound,
    "bytes": lambda bound: lambda value: isinstance(value, bytes) and len(value) <= bound,
    "attributes": lambda bound: _are_attributes,
    "filter": lambda bound: lambda value: isinstance(value, list),
    "message": lambda bound: lambda value: isinstance(value, list),
}
