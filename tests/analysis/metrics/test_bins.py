"""The bins of `delivery_bins`."""

import math

import pytest

from roamcast.analysis.metrics.bins import bins_table


def bins(dimension, start=0.0, end=60.0):
    rows = bins_table(start, end).to_pylist()
    return [(row["bin"], row["low"], row["high"]) for row in rows if row["dimension"] == dimension]


@pytest.mark.parametrize(
    ("end", "count", "first", "last"),
    [(160, 12, "100 to 105", "155 to 160"), (161, 7, "100 to 110", "160 to 161"), (100, 1, "100 to 100", "100 to 100")],
)
def test_the_window_has_at_most_twelve_round_bins_and_the_last_includes_its_end(end, count, first, last):
    found = bins("time", 100.0, end)
    assert (len(found), found[0][0], found[-1][0], found[-1][2]) == (count, first, last, math.inf)
    assert [high for *_, high in found[:-1]] == [low for _, low, _ in found[1:]]


def test_the_label_of_a_count_leaves_out_its_upper_edge():
    assert bins("hosts_down")[4:7] == [("4", 4, 5), ("5 to 6", 5, 7), ("7 to 9", 7, 10)]
    assert bins("distance")[-2:] == [("8 and more", 8, math.inf), ("no path", None, None)]
    assert bins("change")[-3:] == [("10 to 30", 10, 30), ("30 and more", 30, math.inf), ("none before", None, None)]
