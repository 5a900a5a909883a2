"""Decode Roamcast datagrams by the message schema (node/schema/), independently of the node's codec.

Types and bounds are checked as strictly as by a node. Authentication tags, attributes and filters are not verified.
An encrypted datagram that no given key opens counts as one message of the type ENCRYPTED, and one that a snap length
has cut as one of the type TRUNCATED.
"""

from __future__ import annotations

import json
import math
from collections.abc import Callable
from functools import cache
from importlib.util import find_spec
from typing import Any, NamedTuple

import cbor2

from roamcast.node import schema
from roamcast.node.schema import canonical, encryption, secret
from roamcast.node.schema.record_values import counted_type

HEADER = schema.header()
PORT = HEADER.port
_HEADER_FIELDS = tuple(name for name, _, _ in HEADER.fields)
_LAYOUT = HEADER.layout
_AUTHENTICATED = 1  # bit of the header's flags
_RESERVED = 8  # likewise
_EVENT_ID = ("source", "epoch", "sequence")  # fields whose values name an event
_NOT_AN_ENVELOPE = "RELAYED"  # holds a message, but nodes count it under its own name
ENCRYPTED = "ENCRYPTED"
TRUNCATED = "TRUNCATED"
HEADER_BYTES = _LAYOUT.size
_FLAGS_OFFSET = 3
Secrets = tuple[bytes, ...]  # group keys
Fields = bool | frozenset[str]  # the messages that get their `fields`: all, none, or those of the given types
Validator = Callable[[Any], bool]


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
    payload: bytes, with_fields: Fields = True, secrets: Secrets = (), size: int | None = None
) -> Datagram | None:
    """Decode a UDP payload, or return None if it lacks Roamcast's magic number. Raises Malformed.

    `size` is the original size (bytes) of a payload that may have been cut. One cut within the header gives None.
    """
    size = size or len(payload)
    if not payload.startswith(HEADER.magic) or len(payload) < min(size, _LAYOUT.size):
        return None
    if size < _LAYOUT.size + 1:
        raise Malformed(f"short: a datagram of {size} bytes")
    header = dict(zip(_HEADER_FIELDS, _LAYOUT.unpack_from(payload), strict=True))
    if header["version"] != HEADER.version:
        raise Malformed(f"version: {header['version']}, and this is version {HEADER.version}")
    encrypted = is_encrypted(payload)
    flags, overhead = (header["flags"] ^ encryption.FLAG, encryption.OVERHEAD) if encrypted else (header["flags"], 0)
    if flags and (not flags & _AUTHENTICATED or flags & _RESERVED):
        raise Malformed(f"flags: {flags:#x}")
    if not header["epoch"]:
        raise Malformed("epoch: 0")
    tag = HEADER.tag_bytes if flags & _AUTHENTICATED else 0
    if size > HEADER.max_datagram + overhead:
        raise Malformed(f"oversize: {size} bytes")
    if size < _LAYOUT.size + 1 + tag + overhead:
        raise Malformed("short: no room for the tag")
    if len(payload) < size:
        messages = [Message(TRUNCATED, None, size, [], None, None)]
    elif plain := decrypt(payload, secrets) if encrypted else payload:
        messages = _messages(plain[_LAYOUT.size : len(plain) - tag], size, with_fields)
    else:
        messages = [Message(ENCRYPTED, None, size, [], None, None)]
    return Datagram(header["sender"], header["epoch"], header["counter"], bool(tag), size, messages)


def is_encrypted(payload: bytes) -> bool:
    if len(payload) < _LAYOUT.size or not payload.startswith(HEADER.magic):
        return False
    version, flags = payload[_FLAGS_OFFSET - 1 : _FLAGS_OFFSET + 1]
    return version == HEADER.version and bool(flags & _AUTHENTICATED and flags & encryption.FLAG)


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


def _messages(body: bytes, size: int, with_fields: Fields) -> list[Message]:
    try:
        values = canonical.loads(body, HEADER.max_depth)
    except canonical.NotCbor:
        raise Malformed("cbor: invalid or not allowed") from None
    except canonical.NotCanonical:
        raise Malformed("noncanonical: not in canonical form") from None
    if not isinstance(values, list) or not values:
        raise Malformed("message: none in the datagram")
    lengths = [len(cbor2.dumps(value)) for value in values[1:]]
    return [
        _message(value, length, with_fields)
        for value, length in zip(values, [size - sum(lengths), *lengths], strict=True)
    ]


def _message(value: Any, size: int, with_fields: Fields) -> Message:
    spec, fields = _validate(value)
    to = _recipients(spec, fields)
    inner = fields
    envelope = None
    while (
        (index := _nested_field(spec.name)) is not None
        and "event" not in _field_names(spec.name)
        and spec.name != _NOT_AN_ENVELOPE
    ):
        envelope = envelope or spec.name
        spec, inner = _validate(inner[index])
    has_fields = with_fields if isinstance(with_fields, bool) else spec.name in with_fields
    as_json = _to_json(dict(zip(_field_names(spec.name), inner))) if has_fields else None
    name = counted_type(inner[0]) if spec.name == "STRATEGY_CONTROL" else spec.name
    return Message(name, envelope, size, to, _event(spec, inner), as_json)


def _validate(value: Any) -> tuple[schema.MessageSchema, list[Any]]:
    if not isinstance(value, list) or not value or type(value[0]) is not int or value[0] not in _codes():
        raise Malformed("message: not in the schema")
    spec, checks = _codes()[value[0]]
    if not spec.required < len(value) <= len(checks) + 1:
        raise Malformed(f"message: {spec.name} has {len(checks)} fields, found {len(value) - 1}")
    fields = value[1:]
    for item, check, field in zip(fields, checks, spec.fields):
        if not check(item) or (field.omissible and not fields[-1]):
            raise Malformed(f"field: {spec.name}.{field.name}")
    return spec, fields


@cache
def _codes() -> dict[int, tuple[schema.MessageSchema, list[Validator]]]:
    return {spec.code: (spec, [_validator(field.type) for field in spec.fields]) for spec in schema.messages().values()}


@cache
def _field_names(message: str) -> tuple[str, ...]:
    return tuple(field.name for field in schema.messages()[message].fields)


@cache
def _nested_field(message: str) -> int | None:
    """Return the index of the field that holds a nested message, if any."""
    return next(
        (index for index, field in enumerate(schema.messages()[message].fields) if field.type.kind == "message"), None
    )


def _recipients(spec: schema.MessageSchema, fields: list[Any]) -> list[Recipient]:
    """Return the addressees in the field `recipients` or `recipient`."""
    names = _field_names(spec.name)
    if "recipients" in names:
        entries = fields[names.index("recipients")]
        return [Recipient(*entry[:3]) if isinstance(entry, list) else Recipient(entry) for entry in entries]
    if "recipient" in names and spec.fields[names.index("recipient")].type.kind == "node":
        nonce = fields[names.index("link_token")] if "link_token" in names else None
        return [Recipient(fields[names.index("recipient")], nonce)]
    return []


def _event(spec: schema.MessageSchema, fields: list[Any]) -> str | None:
    """Return the id of the event that a message is or holds."""
    names = _field_names(spec.name)
    if all(name in names for name in (*_EVENT_ID, "published")):
        return ".".join(str(fields[names.index(name)]) for name in _EVENT_ID)
    index = _nested_field(spec.name)
    return None if index is None else _event(*_validate(fields[index]))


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


_SIMPLE_VALIDATORS: dict[str, Callable[[int], Validator]] = {
    "f64": lambda bound: lambda value: isinstance(value, float) and math.isfinite(value),
    "bool": lambda bound: lambda value: isinstance(value, bool),
    "text": lambda bound: lambda value: isinstance(value, str) and len(value.encode(errors="replace")) <= bound,
    "bytes": lambda bound: lambda value: isinstance(value, bytes) and len(value) <= bound,
    "attributes": lambda bound: (
        lambda value: (
            isinstance(value, dict)
            and all(
                isinstance(name, str) and isinstance(item, str | int | float | bool | bytes)
                for name, item in value.items()
            )
        )
    ),
    "filter": lambda bound: lambda value: isinstance(value, list),
    "message": lambda bound: lambda value: isinstance(value, list),
}
