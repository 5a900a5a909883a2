"""Joined contact lists get a note even if their pairs meet only once, and one list gets none in any order."""

from __future__ import annotations

import random
from itertools import combinations

import pytest

from roamcast import mobility

ORDERS = {
    "time": lambda row: row[2],
    "end": lambda row: row[3],
    "pairs": lambda row: row,
    "pairs as text": lambda row: (str(row[0]), str(row[1])),
    "first host": lambda row: (row[0], row[2]),
    "second host": lambda row: (row[1], row[0]),
}
OTHERS = {
    "second host in any order": lambda row: (row[1] * 7 % 41, row[0]),
    "periods": lambda row: (row[2] // 100, row),
    "periods of the end": lambda row: (row[3] // 100, row),
    "kinds of peers": lambda row: (row[1] >= 30, row),
    "none": hash,
}


def _rows(count: int, seed: int) -> list[tuple[int, int, int, int]]:
    draw = random.Random(seed)
    pairs = draw.sample(list(combinations(range(40), 2)), count)
    return [(a, b, up := draw.randrange(300), up + draw.randrange(5, 60)) for a, b in pairs]


def _told(tmp_path, order, *recordings) -> bool:
    rows = (row for recording in recordings for row in sorted(recording, key=order))
    (tmp_path / "x.contacts").write_text("".join("{} {} {} {}\n".format(*row) for row in rows))
    return "were joined" in str(mobility.read(tmp_path / "x.contacts").notes)


@pytest.mark.parametrize("order", ORDERS.values(), ids=ORDERS)
def test_joined_lists_that_share_no_pair_are_told(tmp_path, order):
    rows = _rows(90, seed=1)
    assert _told(tmp_path, order, rows[:45], rows[45:])
    assert not _told(tmp_path, order, rows[:45], [(a, b, up + 400, down + 400) for a, b, up, down in rows[45:]])


@pytest.mark.parametrize("order", (ORDERS | OTHERS).values(), ids=ORDERS | OTHERS)
def test_one_list_is_not_taken_for_two(tmp_path, order):
    assert not any(_told(tmp_path, order, _rows(count, seed)) for count in (12, 90, 780) for seed in range(5))
