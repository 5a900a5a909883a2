"""Compresses a list of filters, or of changes to a set of filters, for the messages HOST_FILTERS and LOG_REQUEST.

The filters of one host mostly differ in a few characters, so DEFLATE (RFC 1951) shrinks them about tenfold. The data is
a CBOR array of rows. A row is an array of integers, followed by a filter or null. Each message defines the integers.
"""

import zlib
from collections.abc import Sequence
from functools import lru_cache
from typing import Final, NamedTuple

import cbor2

from roamcast.node.filters import Filter, FilterError
from roamcast.node.schema import canonical
from roamcast.node.wire.fields import ARRAY, NULL, head

# One message has at most this many rows, which bounds the time for decoding it.
MAX_ROWS: Final = 256
# The rows of one message take at most this many bytes before compression, for the same reason.
MAX_PLAIN_BYTES: Final = 16 << 10
# The data nests this many arrays: the rows, a row, its filter, and a constraint.
MAX_DEPTH: Final = 4
# This value selects DEFLATE without a header or a checksum, with a window that spans MAX_PLAIN_BYTES.
WINDOW_BITS: Final = -14
# Rows that do not fit are cut to this share of the number that should fit, so that one more attempt mostly suffices.
SHRINK_MARGIN: Final = 0.9


class Row(NamedTuple):
    numbers: tuple[int, ...]
    filter: Filter | None


def pack(rows: Sequence[Row], max_bytes: int) -> tuple[bytes, int]:
    """Return the data for as many of the first rows as fit `max_bytes`, and their number.

    The first row is always included. No rows give no bytes.
    """
    encoded = [_encode(row) for row in rows[:MAX_ROWS]]
    while encoded:
        plain = head(ARRAY, len(encoded)) + b"".join(encoded)
        data = zlib.compress(plain, wbits=WINDOW_BITS)
        fitting_share = min(max_bytes / len(data), MAX_PLAIN_BYTES / len(plain))
        if fitting_share >= 1 or len(encoded) == 1:
            return data, len(encoded)
        count = int(SHRINK_MARGIN * fitting_share * len(encoded))
        del encoded[max(count, 1) :]
    return b"", 0


def _encode(row: Row) -> bytes:
    numbers = b"".join([cbor2.dumps(number) for number in row.numbers])
    last = bytes([NULL]) if row.filter is None else row.filter.key
    return head(ARRAY, len(row.numbers) + 1) + numbers + last


@lru_cache(maxsize=32)  # in a simulation, the receivers of a message and of its copies share the result
def unpack(data: bytes) -> tuple[Row, ...] | None:
    """Return the rows of a result of `pack`, or None if the data is malformed."""
    if not data:
        return ()
    try:
        plain = zlib.decompressobj(WINDOW_BITS).decompress(data, MAX_PLAIN_BYTES)
        items = canonical.first_value(plain, MAX_DEPTH)
        if not isinstance(items, list) or len(items) > MAX_ROWS:
            return None
        return tuple([_decode(item) for item in items])
    except (zlib.error, canonical.NotCbor, cbor2.CBORError, FilterError):
        return None


def _decode(item: object) -> Row:
    if not isinstance(item, list) or not item or any(type(number) is not int for number in item[:-1]):
        raise FilterError("a row is an array of integers and a filter")
    return Row(tuple(item[:-1]), None if item[-1] is None else Filter.from_wire(item[-1]))
