"""Finds and names the messages of one wire format in a run's captures, without the cost of validating them."""

import re
from collections.abc import Collection
from functools import lru_cache
from typing import Any, NamedTuple

import cbor2

from roamcast.analysis.captures import datagrams
from roamcast.node.schema.description import Wire

_CBOR_NUMBER = rb"(?:[\x00-\x17]|\x18.|\x19..|\x1a....)"


class _Type(NamedTuple):
    name: str
    fields: tuple[str, ...]
    enclosed: int  # the position of the enclosed message in the array, or 0


class Layout:
    """The patterns and message types of a wire format. A message is a CBOR array that starts with its code."""

    def __init__(self, wire: Wire) -> None:
        self._wire = wire
        self._types: dict[int, _Type] = {}  # by code
        for spec in wire.messages.values():
            names = tuple(field.name for field in spec.fields)
            enclosed = 1 + names.index("message") if "message" in names else 0
            self._types[spec.code] = _Type(spec.name, names, enclosed)
        start = wire.header.magic + bytes([wire.header.version])
        self.prefix = re.escape(start)
        self.any_header = re.compile(self.prefix + b".{%d}" % (datagrams.HEADER_BYTES - len(start)), re.DOTALL)
        # Most datagrams hold a lone ACK or BEAT, or a lone EVENT for one neighbor.
        code = {name: re.escape(cbor2.dumps(spec.code)) for name, spec in wire.messages.items()}
        routine = [code[name] for name in ("ACK", "BEAT") if name in code]
        routine.append(rb"%b\x81\x83%b{3}.%b" % (code["DATA"], _CBOR_NUMBER, code["EVENT"]))
        self.routine_body = rb"\x81.(?:%b)" % b"|".join(routine)

    def codes(self, names: Collection[str]) -> set[int]:
        """Return the codes of those types that the format has."""
        return {code for code, kind in self._types.items() if kind.name in names}

    def decode(self, payload: bytes) -> list[Any]:
        """Return a datagram's messages, or none if it cannot be read."""
        plain = datagrams.decrypt(payload, ()) if datagrams.is_encrypted(payload, self._wire) else payload
        try:
            return list(cbor2.loads(plain[datagrams.HEADER_BYTES :])) if plain else []
        except cbor2.CBORDecodeError:
            return []

    def is_message(self, value: object) -> bool:
        if not isinstance(value, list) or not value or not isinstance(value[0], int) or value[0] not in self._types:
            return False
        return len(value) == 1 + len(self._types[value[0]].fields)

    def innermost(self, message: list[Any]) -> list[Any]:
        """Return a message without its envelopes."""
        while position := self._types[message[0]].enclosed:
            message = message[position]
        return message

    def named(self, message: list[Any]) -> tuple[str, dict[str, Any]]:
        """Return a message's type, and its fields by name."""
        kind = self._types[message[0]]
        return kind.name, dict(zip(kind.fields, message[1:], strict=False))

    def event(self, fields: dict[str, Any]) -> str | None:
        """Return the id of the event that a message with these fields is or carries."""
        while "event" in fields:
            fields = self.named(fields["event"])[1]
        return "{source}.{epoch}.{sequence}".format_map(fields) if "published" in fields else None


@lru_cache(maxsize=16)
def layout_of(wire: Wire) -> Layout:
    return Layout(wire)
