"""The fast path of codec.py: a generated reader and writer for each message type without filters.

Generic CBOR with validation would take most of a node's CPU time. These functions know from the schema which byte must
come next. They handle only valid, canonical messages. On anything else they raise one of FALLBACK_ERRORS, and codec.py
takes over. They are compiled from source text, because a call per field would cost more than the field itself.
"""

from __future__ import annotations

import math
import struct
from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Any

import cbor2

from roamcast.node import schema
from roamcast.node.filters.language import MAX_ATTRIBUTES, Attributes, FilterError, check_attributes

# (data, position of the first field, array length) -> (message, position after it)
Reader = Callable[[bytes, int, int], tuple[Any, int]]
Writer = Callable[[bytearray, Any], None]

_ARRAY, _BYTES, _TEXT, _MAP = 0x80, 0x40, 0x60, 0xA0  # major types (RFC 8949, section 3.1)
_NULL, _DOUBLE = 0xF6, 0xFB
_BOOLS = {0xF4: False, 0xF5: True}
_ARGUMENTS = {  # additional information -> (format, smallest canonical value)
    24: (struct.Struct(">B"), 24),
    25: (struct.Struct(">H"), 2**8),
    26: (struct.Struct(">I"), 2**16),
    27: (struct.Struct(">Q"), 2**32),
}
_HEAD_8, _HEAD_16, _HEAD_32, _HEAD_64 = map(struct.Struct, (">BB", ">BH", ">BI", ">BQ"))
_FLOAT = struct.Struct(">d")
_HEAD_FLOAT = struct.Struct(">Bd")
_SMALL = [cbor2.dumps(number) for number in range(256)]


class Fallback(Exception):
    """The generic codec must handle this input."""


FALLBACK_ERRORS = (Fallback, IndexError, KeyError, ValueError, TypeError, AttributeError, struct.error, FilterError)


def reader(cls: type[tuple[Any, ...]], table: schema.MessageSchema, inside: Mapping[int, Reader]) -> Reader:
    """Compile a function that reads a message's fields. `inside` holds the readers of nested messages, by code."""
    types = [field.type for field in table.fields]
    before, after = [f"if not {table.required} < items <= {len(types) + 1}: raise Fallback"], []
    for i in range(table.required, len(types)):
        present = [*_read_lines(types[i], f"v{i}"), f"if items == {i + 2} and not v{i}: raise Fallback"]
        after += [f'if items <= {i + 1}: v{i} = b""', "else:", *_indented(present)]
    after.append(f"return make(cls, ({_names(types)})), pos")
    del types[table.required :]
    return _compile(
        "read(data, pos, items)", types, _read_lines, before, after, cls=cls, make=tuple.__new__, inside=inside
    )


def writer(table: schema.MessageSchema, inside: Mapping[type, Writer]) -> Writer:
    """Compile a function that appends a message to a buffer. `inside` holds the writers of nested messages."""
    types = [field.type for field in table.fields]
    heads = [bytes([_ARRAY + 1 + count]) + cbor2.dumps(table.code) for count in range(len(types) + 1)]
    head, after = repr(heads[table.required]), []
    for i in range(table.required, len(types)):
        head = f'{heads[i + 1]!r} if v{i} != b"" else {head}'
        needed = " or ".join(f'v{later} != b""' for later in range(i, len(types)))
        after += [f"if {needed}:", *_indented(_write_lines(types[i], f"v{i}"))]
    before = [f"{_names(types)} = message", f"out += {head}"]
    del types[table.required :]
    return _compile("write(out, message)", types, _write_lines, before, after, inside=inside)


def read_code(data: bytes, pos: int) -> tuple[int, int, int]:
    """Read the start of a message. Return its array length, its code, and the position of its first field."""
    count, code = data[pos] - _ARRAY, data[pos + 1]
    pos += 2
    if code > 23:
        code, pos = _read_argument(data, pos, code)
    return count, code, pos


def _compile(
    head: str,
    types: list[schema.Type],
    body: Callable[[schema.Type, str], list[str]],
    before: list[str],
    after: list[str],
    **names: object,
) -> Callable[..., Any]:
    lines = [*before, *(line for i, kind in enumerate(types) for line in body(kind, f"v{i}")), *after]
    scope: dict[str, Any] = globals() | names
    exec("\n    ".join([f"def {head}:", *lines]), scope)
    function: Callable[..., Any] = scope[head.partition("(")[0]]
    return function


def _names(types: list[schema.Type] | tuple[schema.Type, ...], prefix: str = "v") -> str:
    return "".join(f"{prefix}{i}, " for i in range(len(types)))


def _indented(lines: list[str]) -> list[str]:
    return ["    " + line for line in lines]


# ---- reading ----------------------------------------------------------------------------------------


def _read_lines(kind: schema.Type, target: str) -> list[str]:
    """Return source lines that read a value at `pos` into the variable `target`."""
    if kind.kind in schema.UNSIGNED:
        minimum, bits = kind.kind == "epoch", schema.UNSIGNED[kind.kind]
        return [
            f"{target} = data[pos]",
            "pos += 1",
            f"if {target} > 23: {target}, pos = _read_argument(data, pos, {target}, {2**bits - 1})",
            *([f"if not {target}: raise Fallback"] if minimum else []),
        ]
    if kind.kind == "list":
        return [
            f"{target}_n = data[pos] - {_ARRAY}",
            "pos += 1",
            f"if {target}_n > 23: {target}_n, pos = _read_argument(data, pos, {target}_n)",
            f"if not 0 <= {target}_n <= {kind.bound}: raise Fallback",
            f"{target} = []",
            f"for _ in range({target}_n):",
            *_indented(_read_lines(kind.items[0], target + "_")),
            f"    {target}.append({target}_)",
            f"{target} = tuple({target})",
        ]
    if kind.kind == "tuple":
        return [
            f"if data[pos] != {_ARRAY + len(kind.items)}: raise Fallback",
            "pos += 1",
            *(line for i, item in enumerate(kind.items) for line in _read_lines(item, f"{target}{i}")),
            f"{target} = ({_names(kind.items, target)})",
        ]
    if kind.kind == "optional":
        return [
            f"if data[pos] == {_NULL}:",
            f"    {target} = None",
            "    pos += 1",
            "else:",
            *_indented(_read_lines(kind.items[0], target)),
        ]
    if kind.kind == "bool":
        return [f"{target} = _BOOLS[data[pos]]", "pos += 1"]
    if kind.kind == "message":
        return [
            "count, code, pos = read_code(data, pos)",
            f"{target}, pos = inside[code](data, pos, count)",
        ]
    bound = f", {kind.bound}" if kind.bound else ""
    return [f"{target}, pos = _read_{kind.kind}(data, pos{bound})"]


def _read_argument(data: bytes, pos: int, info: int, maximum: int = 2**64 - 1) -> tuple[int, int]:
    """Read the integer that follows an initial byte with this additional information (RFC 8949, section 3)."""
    packed, minimum = _ARGUMENTS[info]
    (number,) = packed.unpack_from(data, pos)
    if not minimum <= number <= maximum:
        raise Fallback
    return number, pos + packed.size


def _read_bytes(data: bytes, pos: int, bound: int, major: int = _BYTES) -> tuple[bytes, int]:
    size = data[pos] - major
    pos += 1
    if size > 23:
        size, pos = _read_argument(data, pos, size)
    end = pos + size
    if not 0 <= size <= bound or end > len(data):
        raise Fallback
    return data[pos:end], end


def _read_text(data: bytes, pos: int, bound: int) -> tuple[str, int]:
    text, pos = _read_bytes(data, pos, bound, _TEXT)
    return text.decode(), pos


def _read_f64(data: bytes, pos: int) -> tuple[float, int]:
    if data[pos] != _DOUBLE:
        raise Fallback
    (value,) = _FLOAT.unpack_from(data, pos + 1)
    if not math.isfinite(value):
        raise Fallback
    return value, pos + 9


def _read_attributes(data: bytes, pos: int) -> tuple[Attributes, int]:
    count = data[pos] - _MAP
    pos += 1
    if count > 23:
        count, pos = _read_argument(data, pos, count)
    if not 0 <= count <= MAX_ATTRIBUTES:
        raise Fallback
    attributes = {}
    for _ in range(count):
        name, pos = _read_text(data, pos, len(data))
        attributes[name], pos = _read_value(data, pos)
    if len(attributes) != count:
        raise Fallback  # duplicate name
    check_attributes(attributes)
    return MappingProxyType(attributes), pos


def _read_value(data: bytes, pos: int) -> tuple[Any, int]:
    first = data[pos]
    if first < _BYTES:  # an integer; negative from 0x20 on
        number = first & 0x1F
        pos += 1
        if number > 23:
            number, pos = _read_argument(data, pos, number)
        return number if first < 0x20 else -1 - number, pos
    if first < _TEXT:
        return _read_bytes(data, pos, len(data))
    if first < _ARRAY:
        return _read_text(data, pos, len(data))
    if first == _DOUBLE:
        return _read_f64(data, pos)
    return _BOOLS[first], pos + 1


# ---- writing ----------------------------------------------------------------------------------------


def _write_lines(kind: schema.Type, value: str) -> list[str]:
    """Return source lines that append the variable `value` to `out`."""
    if kind.kind in schema.UNSIGNED:
        minimum, bits = int(kind.kind == "epoch"), schema.UNSIGNED[kind.kind]
        return [
            f"if type({value}) is not int or not {minimum} <= {value} <= {2**bits - 1}: raise Fallback",
            f"out += _SMALL[{value}] if {value} < 256 else _head(0, {value})",
        ]
    if kind.kind == "list":
        return [
            f"if not isinstance({value}, (tuple, list)) or len({value}) > {kind.bound}: raise Fallback",
            f"out.append({_ARRAY} + len({value}))" if kind.bound < 24 else f"out += _head({_ARRAY}, len({value}))",
            f"for {value}_ in {value}:",
            *_indented(_write_lines(kind.items[0], value + "_")),
        ]
    if kind.kind == "tuple":
        return [
            f"if not isinstance({value}, (tuple, list)): raise Fallback",
            f"{_names(kind.items, value)} = {value}",
            f"out.append({_ARRAY + len(kind.items)})",
            *(line for i, item in enumerate(kind.items) for line in _write_lines(item, f"{value}{i}")),
        ]
    if kind.kind == "optional":
        return [f"if {value} is None: out.append({_NULL})", "else:", *_indented(_write_lines(kind.items[0], value))]
    if kind.kind == "bool":
        return [f"if type({value}) is not bool: raise Fallback", f"out.append({value} + {0xF4})"]
    if kind.kind == "message":
        return [f"inside[type({value})](out, {value})"]
    bound = f", {kind.bound}" if kind.bound else ""
    return [f"_write_{kind.kind}(out, {value}{bound})"]


def _head(major: int, number: int) -> bytes:
    if number < 24:
        return bytes((major + number,))
    if number < 2**16:
        return _HEAD_8.pack(major + 24, number) if number < 2**8 else _HEAD_16.pack(major + 25, number)
    return _HEAD_32.pack(major + 26, number) if number < 2**32 else _HEAD_64.pack(major + 27, number)


def _write_bytes(out: bytearray, value: Any, bound: int) -> None:
    if type(value) is not bytes or len(value) > bound:
        raise Fallback
    out += _head(_BYTES, len(value))
    out += value


def _write_text(out: bytearray, value: Any, bound: int) -> None:
    if type(value) is not str:
        raise Fallback
    encoded = value.encode()
    if len(encoded) > bound:
        raise Fallback
    out += _head(_TEXT, len(encoded))
    out += encoded


def _write_f64(out: bytearray, value: Any) -> None:
    if type(value) is not float or not math.isfinite(value):
        raise Fallback
    out += _HEAD_FLOAT.pack(_DOUBLE, value)


def _write_attributes(out: bytearray, value: Any) -> None:
    if type(value) is MappingProxyType:
        value = dict(value)
    elif type(value) is not dict:
        raise Fallback
    check_attributes(value)
    out += cbor2.dumps(value)
