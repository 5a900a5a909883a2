"""Verdicts on stated numbers."""

from __future__ import annotations

import math

import pytest

from roamcast.emulation.reproduction import verdicts
from roamcast.emulation.reproduction.points import Point


@pytest.mark.parametrize(
    "stated, point, percent, verdict",
    [
        (3.44, Point(3.5, 3.4, 3.6, 30), False, "agrees"),
        (3.44, Point(4.2, 3.2, 5.2, 9), False, "agrees"),  # within a narrow interval
        (3.44, Point(7.2, 3.2, 11.2, 3), False, "unsure"),  # the interval is too wide
        (3.44, Point(4.2, 4.1, 4.3, 30), False, "close"),
        (3.44, Point(7.5, 7.0, 8.0, 30), False, "differs"),
        (75, Point(79, math.nan, math.nan, 1), True, "agrees"),
        (75, Point(66, math.nan, math.nan, 1), True, "close"),
        (75, Point(60, math.nan, math.nan, 1), True, "differs"),
    ],
)
def test_verdicts_on_numbers(stated, point, percent, verdict):
    assert verdicts.near(stated, point, percent) == verdict
