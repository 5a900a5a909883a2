"""The types of message fields, each of which validates, writes and reads its values as canonical CBOR (RFC 8949).

The schema tells which item must come next, so a single pass replaces generic decoding, a check of the canonical form
and validation.
"""

import math
import struct
from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, Final

import cbor2

from roamcast.node import schema
from roamcast.node.filters.language import (
    MAX_ATTRIBUTES,
    MAX_FILTER,
    MAX_INTEGER,
    MAX_VALUE,
    Filter,
    FilterError,
    check_attributes,
)
from roamcast.node.schema import canonical

MAX_DEPTH: Final = schema.header().max_depth
# Initial bytes (RFC 8949, section 3)
UNSIGNED: Final = 0x00
BYTES: Final = 0x40
TEXT: Final = 0x60
ARRAY: Final = 0x80
MAP: Final = 0xA0
FALSE: Final = 0xF4
TRUE: Final = 0xF5
NULL: Final = 0xF6
DOUBLE: Final = 0xFB
# An initial byte holds the major type and the "additional information", which is the argument or gives its width.
MAJOR_MASK: Final = 0xE0
INFO_MASK: Final = 0x1F
INLINE_LIMIT: Final = 24  # a smaller argument is part of the initial byte
ARGUMENT_U8: Final = 24
ARGUMENT_U16: Final = 25
ARGUMENT_U32: Final = 26
ARGUMENT_U64: Final = 27
DOUBLE_SIZE: Final = 9  # bytes, including the initial byte

_BYTE: Final = [bytes((number,)) for number in range(256)]
_SMALL: Final = [cbor2.dumps(number) for number in range(256)]
_DOUBLE: Final = struct.Struct(">Bd")


class Invalid(Exception):
    """A value has the wrong type or is out of bounds. The text follows the field's name in the error message."""


class ListTooLong(Invalid):
    pass


def head(major: int, number: int) -> bytes:
    """Return the initial byte and the argument of an item."""
    if number < INLINE_LIMIT:
        return _BYTE[major + number]
    if number < 0x100:
        return ((major + ARGUMENT_U8) << 8 | number).to_bytes(2, "big")
    if number < 0x10000:
        return ((major + ARGUMENT_U16) << 16 | number).to_bytes(3, "big")
    if number < 0x100000000:
        return ((major + ARGUMENT_U32) << 32 | number).to_bytes(5, "big")
    return _BYTE[major + ARGUMENT_U64] + number.to_bytes(8, "big")


def uint_size(initial: int) -> int:
    """Return the encoded size (bytes) of the unsigned integer that starts with this byte."""
    return 1 if initial < INLINE_LIMIT else 1 + (1 << (initial - ARGUMENT_U8))


def read_head(data: bytes, pos: int, major: int) -> tuple[int, int]:
    """Return an item's argument and the next position. The argument is negative for another type or a longer form."""
    info = data[pos] - major
    if info < INLINE_LIMIT:
        return info, pos + 1
    if info == ARGUMENT_U8:
        return data[pos + 1] if data[pos + 1] >= INLINE_LIMIT else -1, pos + 2
    if info == ARGUMENT_U16:
        return data[pos + 1] * 256 + data[pos + 2] if data[pos + 1] else -1, pos + 3
    if info == ARGUMENT_U32:
        upper = data[pos + 1] * 256 + data[pos + 2]
        return upper * 65536 + (data[pos + 3] * 256 + data[pos + 4]) if upper else -1, pos + 5
    number = int.from_bytes(data[pos + 1 : pos + 8], "big") * 256 + data[pos + 8] if info == ARGUMENT_U64 else 0
    return number if number >> 32 else -1, pos + 9


class FieldType:
    """The type of a field, or of an item in a field."""

    def __init__(self, expected: str, depth: int = 0, low: int = 0, high: int = -1) -> None:
        self.expected = expected  # for error messages
        self.depth = depth  # of arrays and maps in a value, at most
        # The range of an unsigned integer, and empty for subclasses. Most items are integers, so `write_items` and
        # `read_items` handle them without a call.
        self.low = low
        self.high = high

    def write(self, value: Any, out: list[bytes]) -> bool:
        """Append the encoding, or raise Invalid. Return whether the value has the immutable form that `read` gives."""
        raise self.invalid()

    def read(self, data: bytes, pos: int, depth: int, out: list[Any]) -> int:
        """Append the value at `pos`, which lies inside `depth` arrays, and return the next position.

        Raises Invalid. Input that is not CBOR can also cause IndexError, ValueError or a position beyond the end.
        """
        raise self.invalid()

    def invalid(self) -> Invalid:
        return Invalid(f"is not {self.expected}")


def write_items(types: list[FieldType], values: tuple[Any, ...], out: list[bytes]) -> bool:
    """Call `FieldType.write` for each value."""
    exact = True
    index = 0
    for value in values:
        kind = types[index]
        index += 1
        if type(value) is int:
            number: int = value
            if kind.low <= number <= kind.high:
                out.append(_SMALL[number] if number < 256 else head(UNSIGNED, number))
                continue
        if not kind.write(value, out):
            exact = False
    return exact


def read_items(types: list[FieldType], data: bytes, pos: int, depth: int, out: list[Any]) -> int:
    """Call `FieldType.read` for each type."""
    if depth > MAX_DEPTH and types:
        raise Invalid("is nested too deeply")
    for kind in types:
        if kind.high < 0:
            pos = kind.read(data, pos, depth, out)
            continue
        number = data[pos]
        if number < INLINE_LIMIT and number >= kind.low:
            pos += 1
        else:
            if number == ARGUMENT_U32 and data[pos + 1]:  # epochs and link tokens
                number = ((data[pos + 1] * 256 + data[pos + 2]) * 256 + data[pos + 3]) * 256 + data[pos + 4]
                pos += 5
            else:
                number, pos = read_head(data, pos, UNSIGNED)
            if number < INLINE_LIMIT or number > kind.high:
                raise kind.invalid()
        out.append(number)
    return pos


class BoolType(FieldType):
    def write(self, value: Any, out: list[bytes]) -> bool:
        if type(value) is not bool:
            raise self.invalid()
        out.append(_BYTE[TRUE if value else FALSE])
        return True

    def read(self, data: bytes, pos: int, depth: int, out: list[Any]) -> int:
        if not FALSE <= data[pos] <= TRUE:
            raise self.invalid()
        out.append(data[pos] == TRUE)
        return pos + 1


class DoubleType(FieldType):
    def write(self, value: Any, out: list[bytes]) -> bool:
        if not (isinstance(value, float) or type(value) is int) or not math.isfinite(value):
            raise self.invalid()
        out.append(_DOUBLE.pack(DOUBLE, value))
        return type(value) is float

    def read(self, data: bytes, pos: int, depth: int, out: list[Any]) -> int:
        if (
            data[pos] != DOUBLE
            or pos + DOUBLE_SIZE > len(data)
            or not math.isfinite(value := _DOUBLE.unpack_from(data, pos)[1])
        ):
            raise self.invalid()
        out.append(value)
        return pos + DOUBLE_SIZE


class StringType(FieldType):
    def __init__(self, major: int, max_bytes: int) -> None:
        super().__init__(f"a {'text' if major == TEXT else 'byte'} string of at most {max_bytes} bytes")
        self.major = major
        self.max_bytes = max_bytes

    def write(self, value: Any, out: list[bytes]) -> bool:
        if type(value) is not (str if self.major == TEXT else bytes):
            raise self.invalid()
        data: bytes = value.encode() if isinstance(value, str) else value
        if len(data) > self.max_bytes:
            raise self.invalid()
        out.append(head(self.major, len(data)))
        out.append(data)
        return True

    def read(self, data: bytes, pos: int, depth: int, out: list[Any]) -> int:
        size, pos = read_head(data, pos, self.major)
        if not 0 <= size <= self.max_bytes:
            raise self.invalid()
        end = pos + size
        out.append(data[pos:end].decode() if self.major == TEXT else data[pos:end])
        return end


class OptionalType(FieldType):
    def __init__(self, item: FieldType) -> None:
        super().__init__(item.expected, item.depth)
        self.items = [item]

    def write(self, value: Any, out: list[bytes]) -> bool:
        if value is not None:
            return write_items(self.items, (value,), out)
        out.append(_BYTE[NULL])
        return True

    def read(self, data: bytes, pos: int, depth: int, out: list[Any]) -> int:
        if data[pos] != NULL:
            return read_items(self.items, data, pos, depth, out)
        out.append(None)
        return pos + 1


class TupleType(FieldType):
    def __init__(self, items: list[FieldType]) -> None:
        super().__init__(f"an array of {len(items)} items", 1 + max([item.depth for item in items]))
        self.items = items
        self.initial_byte = ARRAY + len(items)

    def write(self, value: Any, out: list[bytes]) -> bool:
        if type(value) is tuple and ARRAY + len(value) == self.initial_byte:
            out.append(_BYTE[self.initial_byte])
            return write_items(self.items, value, out)
        if type(value) is tuple or not isinstance(value, (list, tuple)):
            raise self.invalid()
        self.write((*value,), out)
        return False

    def read(self, data: bytes, pos: int, depth: int, out: list[Any]) -> int:
        if data[pos] != self.initial_byte:
            raise self.invalid()
        values: list[Any] = []
        pos = read_items(self.items, data, pos + 1, depth + 1, values)
        out.append(tuple(values))
        return pos


class ListType(FieldType):
    def __init__(self, item: FieldType, max_items: int) -> None:
        super().__init__(f"an array of at most {max_items} items", 1 + item.depth)
        self.item = item
        self.max_items = max_items

    def write(self, value: Any, out: list[bytes]) -> bool:
        exact = type(value) is tuple
        if not (exact or isinstance(value, (list, tuple))):
            raise self.invalid()
        count = len(value)
        if count > self.max_items:
            raise ListTooLong(f"is not {self.expected}")
        out.append(head(ARRAY, count))
        kind = self.item
        if kind.high >= 0:
            return write_items([kind] * count, tuple(value), out) and exact
        for item in value:
            if not kind.write(item, out):
                exact = False
        return exact

    def read(self, data: bytes, pos: int, depth: int, out: list[Any]) -> int:
        count, pos = read_head(data, pos, ARRAY)
        if not 0 <= count <= self.max_items:
            raise self.invalid()
        values: list[Any] = []
        pos = read_items([self.item] * count, data, pos, depth + 1, values)
        out.append(tuple(values))
        return pos


class FilterType(FieldType):
    def write(self, value: Any, out: list[bytes]) -> bool:
        if not isinstance(value, Filter):
            raise self.invalid()
        out.append(value.key)
        return type(value) is Filter

    def read(self, data: bytes, pos: int, depth: int, out: list[Any]) -> int:
        try:
            value = Filter.from_wire(canonical.first_value(data[pos : pos + MAX_FILTER], MAX_DEPTH - depth))
        except (FilterError, canonical.NotCbor, cbor2.CBORError) as error:
            raise Invalid(f"is invalid: {error}") from None
        if not data.startswith(value.key, pos):
            raise self.invalid()
        out.append(value)
        return pos + len(value.key)


class AttributesType(FieldType):
    """Attributes are decoded read-only. A sender that passes a read-only view must not change the dict behind it."""

    def write(self, value: Any, out: list[bytes]) -> bool:
        exact = type(value) is MappingProxyType
        if not (exact or isinstance(value, Mapping)):
            raise self.invalid()
        attributes = dict(value.items())
        _check(attributes)
        out.append(cbor2.dumps(attributes))
        return exact

    def read(self, data: bytes, pos: int, depth: int, out: list[Any]) -> int:
        count, pos = read_head(data, pos, MAP)
        if not 0 <= count <= MAX_ATTRIBUTES or (depth >= MAX_DEPTH and count):
            raise self.invalid()
        attributes: dict[Any, Any] = {}
        start = pos
        short_names = True
        for _ in range(count):
            size = data[pos] - TEXT
            name: object
            if 0 < size < INLINE_LIMIT:
                pos += 1 + size
                name = data[pos - size : pos].decode()
            else:
                name, pos = _read_scalar(data, pos)
                short_names = False
            attributes[name], pos = _read_scalar(data, pos)
        if len(attributes) != count:
            raise Invalid("has a duplicate name")
        if not short_names or pos - start > MAX_VALUE:  # otherwise no name or string can be out of bounds
            _check(attributes)
        out.append(MappingProxyType(attributes))
        return pos


def _check(attributes: dict[Any, Any]) -> None:
    try:
        check_attributes(attributes)
    except FilterError as error:
        raise Invalid(f"is invalid: {error}") from None


def _read_scalar(data: bytes, pos: int) -> tuple[Any, int]:
    """Return an attribute's name or value, and the next position. Only the length of strings remains unchecked."""
    initial = data[pos]
    if initial < ARRAY:
        major = initial & MAJOR_MASK
        number = initial & INFO_MASK
        end = pos + 1
        if number >= INLINE_LIMIT:
            number, end = read_head(data, pos, major)
        if 0 <= number <= MAX_INTEGER:
            if major == TEXT:
                return data[end : end + number].decode(), end + number
            if major == UNSIGNED:
                return number, end
            if major == BYTES:
                return data[end : end + number], end + number
            if number < MAX_INTEGER:
                return -1 - number, end
    elif FALSE <= initial <= TRUE:
        return initial == TRUE, pos + 1
    elif (
        initial == DOUBLE
        and pos + DOUBLE_SIZE <= len(data)
        and math.isfinite(value := _DOUBLE.unpack_from(data, pos)[1])
    ):
        return value, pos + DOUBLE_SIZE
    raise Invalid("has a value that is not text, a number within bounds, a bool or bytes")
