"""The unpacked size of a Parquet file according to its page headers (parquet.thrift, in Thrift's compact protocol).

pyarrow allocates what each page header asks for, but only exposes the totals in the footer, which may be false.
"""

from __future__ import annotations

import io
from collections.abc import Iterator
from typing import Any

_TYPE, _UNPACKED, _PACKED = 1, 2, 3  # fields of a page header
_DETAILS = {0: 5, 2: 7, 3: 8}  # by page type: the field whose own first field counts the values
_DICTIONARY = 2
_MOST_FIELDS, _MOST_DEPTH = 16, 3


def sizes(data: bytes, metadata: Any) -> Iterator[int]:
    """The unpacked bytes of each page, given pyarrow's FileMetaData. Raises ValueError, LookupError or TypeError."""
    stream = io.BytesIO(data)
    for group in map(metadata.row_group, range(metadata.num_row_groups)):
        for chunk in map(group.column, range(group.num_columns)):
            start, left = chunk.data_page_offset, chunk.num_values
            if 0 < (chunk.dictionary_page_offset or 0) < start:
                start = chunk.dictionary_page_offset
            while left > 0:
                stream.seek(min(start, len(data)))
                page = _struct(stream, 1)
                values = page[_DETAILS[page[_TYPE]]][1]
                if min(values, page[_UNPACKED], page[_PACKED]) < 0:
                    raise ValueError("a negative size")
                yield stream.tell() - start + max(page[_UNPACKED], values)
                start = stream.tell() + page[_PACKED]
                left -= 0 if page[_TYPE] == _DICTIONARY else values


def _struct(stream: io.BytesIO, depth: int) -> dict[int, Any]:
    """The 32-bit integers and nested structs, by field number."""
    fields, field = dict[int, Any](), 0
    for _ in range(_MOST_FIELDS):
        step, kind = divmod(stream.read(1)[0], 16)
        if not kind:
            return fields
        if not step:  # writers list fields in order
            break
        field += step
        if kind == 5:  # i32, zigzag encoded
            value = _varint(stream) & 0xFFFFFFFF
            fields[field] = (value >> 1) ^ -(value & 1)
        elif kind == 6:  # i64
            _varint(stream)
        elif kind == 8:  # bytes
            stream.seek(_varint(stream) & 0xFFFFFFFF, io.SEEK_CUR)
        elif kind == 12 and depth < _MOST_DEPTH:
            fields[field] = _struct(stream, depth + 1)
        elif kind > 2:  # 1 and 2 are true and false
            break
    raise ValueError("not a page header")


def _varint(stream: io.BytesIO) -> int:
    value = 0
    for shift in range(0, 70, 7):
        byte = stream.read(1)[0]
        value |= (byte & 127) << shift
        if byte < 128:
            return value
    raise ValueError("a number of more than 64 bits")
