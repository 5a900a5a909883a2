"""The unpacked size of a Parquet file according to its page headers (parquet.thrift, in Thrift's compact protocol).

pyarrow allocates what each page header asks for, but only exposes the totals in the footer, which may be false.
We read the footer's list of chunks ourselves too: asked for a damaged one, pyarrow aborts the process.
"""

from __future__ import annotations

import io
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

_TYPE, _UNPACKED, _PACKED = 1, 2, 3  # fields of a page header
_DETAILS = {0: 5, 2: 7, 3: 8}  # by page type: the field whose own first field counts the values
_DICTIONARY = 2
_GROUPS, _CHUNKS, _ABOUT = 4, 1, 3  # the fields that lead from the footer to what it says of a chunk
_ENCODINGS, _VALUES, _FIRST_DATA, _FIRST_DICTIONARY = 2, 5, 9, 11  # fields of that
_INDEXES = (4, 5), (6, 7)  # fields of a chunk: offset and length of each index of its pages
_DELTA_TEXT = {6, 7}  # DELTA_LENGTH_BYTE_ARRAY and DELTA_BYTE_ARRAY
_TRUTH, _I16, _BYTES, _LIST, _STRUCT = (1, 2), 4, 8, 9, 12  # Thrift's types
_BITS = {_I16: 16, 5: 32, 6: 64}  # of its integers
_FIXED = {1: 1, 2: 1, 3: 1, 7: 8}  # bytes of a truth value in a list, a byte and a double
_MOST_FIELDS, _MOST_DEPTH = 32, 12


class Chunk(NamedTuple):
    """One column of one row group."""

    start: int  # of its first page, in bytes
    values: int
    delta_text: bool


def footer_size(data: bytes) -> int:
    return int.from_bytes(data[-8:-4], "little")


def _body_size(data: bytes) -> int:
    """Bytes before the footer."""
    return len(data) - 8 - footer_size(data)


def chunks(data: bytes) -> list[Chunk]:
    """All that the footer lists. Raises ValueError, LookupError or TypeError."""
    footer = _value(io.BytesIO(data[-8 - footer_size(data) : -8]), _STRUCT, 1)
    found = []
    for chunk in (chunk for group in footer[_GROUPS] for chunk in group[_CHUNKS]):
        if any(chunk.get(offset, 0) + chunk.get(length, 0) > _body_size(data) for offset, length in _INDEXES):
            raise ValueError("an index reaches into the footer")  # so bytes before it are lost
        about = chunk[_ABOUT]
        start = about[_FIRST_DATA]
        if 0 < about.get(_FIRST_DICTIONARY, 0) < start:
            start = about[_FIRST_DICTIONARY]
        found.append(Chunk(start, about[_VALUES], not _DELTA_TEXT.isdisjoint(about[_ENCODINGS])))
    return found


def sizes(data: bytes, listed: Iterable[Chunk]) -> Iterator[int]:
    """The unpacked bytes of each page. Raises ValueError, LookupError or TypeError."""
    stream = io.BytesIO(data)
    for start, left, _ in listed:
        while left > 0:
            stream.seek(min(start, len(data)))
            page = _value(stream, _STRUCT, 1)
            values = page[_DETAILS[page[_TYPE]]][1]
            if min(values, page[_UNPACKED], page[_PACKED]) < 0:
                raise ValueError("a negative size")
            yield stream.tell() - start + max(page[_UNPACKED], values)
            start = stream.tell() + page[_PACKED]
            if start > _body_size(data):
                raise ValueError("a page reaches into the footer")
            left -= 0 if page[_TYPE] == _DICTIONARY else values


def _value(stream: io.BytesIO, kind: int, depth: int) -> Any:
    """An integer, a list, or a struct by field number; None for what else Parquet has."""
    if depth > _MOST_DEPTH:
        raise ValueError("nested too deeply")
    if kind in _BITS:
        value = _varint(stream) & ((1 << _BITS[kind]) - 1)
        return (value >> 1) ^ -(value & 1)  # zigzag
    if kind == _STRUCT:
        return _struct(stream, depth)
    if kind == _LIST:
        count, kind = divmod(stream.read(1)[0], 16)
        return [_value(stream, kind, depth + 1) for _ in range(count if count < 15 else _varint(stream))]
    stream.seek((_varint(stream) & 0xFFFFFFFF if kind == _BYTES else _FIXED[kind]) - 1, io.SEEK_CUR)
    if not stream.read(1):
        raise ValueError("cut short")
    return None


def _struct(stream: io.BytesIO, depth: int) -> dict[int, Any]:
    fields, field = dict[int, Any](), 0
    for _ in range(_MOST_FIELDS):
        step, kind = divmod(stream.read(1)[0], 16)
        if not kind:
            return fields
        field = field + step if step else _value(stream, _I16, depth)
        if field in fields:  # pyarrow might take another of its values
            break
        fields[field] = None if kind in _TRUTH else _value(stream, kind, depth + 1)
    raise ValueError("not a struct of Parquet")


def _varint(stream: io.BytesIO) -> int:
    value = 0
    for shift in range(0, 70, 7):
        byte = stream.read(1)[0]
        value |= (byte & 127) << shift
        if byte < 128:
            return value
    raise ValueError("a number of more than 64 bits")
