"""Compressed lists of filters."""

import random
import tracemalloc
import zlib

import cbor2
import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.node.filters import parse
from roamcast.node.wire.filter_rows import MAX_PLAIN_BYTES, MAX_ROWS, WINDOW_BITS, Row, pack, unpack
from tests.node.support.filter_strategies import filters

ROWS = st.builds(Row, st.lists(st.integers(-(2**32), 2**32), max_size=3).map(tuple), st.none() | filters())


def rows_of(values):
    return [Row((1,), parse(f"topic = '{value}'")) for value in values]


def compressed(value):
    return zlib.compress(cbor2.dumps(value), wbits=WINDOW_BITS)


@given(st.lists(ROWS, max_size=20), st.integers(1, 200))
def test_the_first_rows_that_fit_are_restored(rows, max_bytes):
    data, count = pack(rows, max_bytes)
    assert unpack(data) == tuple(rows[:count])
    assert bool(count) == bool(rows)
    assert len(data) <= max_bytes or count == 1


def test_similar_topics_shrink_severalfold():
    rows = rows_of(f"site/hall/sensor/{number}" for number in range(200))
    data, count = pack(rows, 1100)
    assert count == 200
    assert 5 * len(data) < sum(len(row.filter.key) for row in rows)


def test_incompressible_rows_fill_most_of_the_room():
    rng = random.Random(1)
    data, _ = pack(rows_of(rng.randbytes(20).hex() for _ in range(200)), 1100)
    assert 800 < len(data) <= 1100


@pytest.mark.parametrize("length", [1, 1000], ids=["many rows", "long rows"])
def test_rows_that_compress_well_stay_within_the_limits_of_the_receiver(length):
    rows = rows_of(["a" * length]) * 2 * MAX_ROWS
    data, count = pack(rows, 1100)
    assert 1 < count <= MAX_ROWS
    assert unpack(data) == tuple(rows[:count])


@pytest.mark.parametrize(
    "value",
    [
        7,
        {},
        [7],
        [[]],
        [[1]],
        [[True, None]],
        [[1.0, None]],
        [[2**70, None]],
        [[None, None]],
        [[1, [["x", "~", 1]]]],
        [[1, [["x", "=", [1]]]]],
        [[1, [["x", "=", 1.0]]]],
        [[1, [["y", "=", 1], ["x", "=", 1]]]],
        pytest.param([[None]] * (MAX_ROWS + 1), id="too many rows"),
        pytest.param([[[["x", "=", "a" * 1000]]]] * (MAX_PLAIN_BYTES // 1000 + 1), id="too long"),
    ],
    ids=str,
)
def test_malformed_rows_are_refused(value):
    assert unpack(compressed([[1, [["x", "=", 1]]]])) == (Row((1,), parse("x = 1")),)
    assert unpack(compressed(value)) is None


def test_a_compression_bomb_is_not_expanded():
    bomb = compressed(bytes(4_000_000))
    tracemalloc.start()
    rows = unpack(bomb)
    _, peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert rows is None
    assert peak < 20 * MAX_PLAIN_BYTES


def test_damaged_data_raises_no_error():
    rng = random.Random(1)
    data, _ = pack(rows_of(range(5)), 1100)
    plain = zlib.decompress(data, WINDOW_BITS)

    def damaged(original):
        index = rng.randrange(len(original))
        return original[:index] + rng.randbytes(rng.randrange(3)) + original[index + 1 :]

    for _ in range(500):
        for forged in (damaged(data), zlib.compress(damaged(plain), wbits=WINDOW_BITS)):
            assert all(type(row) is Row for row in unpack(forged) or ())
