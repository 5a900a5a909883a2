"""The rule by which claims are judged."""

import math

import numpy as np
import pytest

from roamcast.extensions.papers.experiments.points import total
from roamcast.extensions.papers.experiments.verdicts import (
    NEVER,
    RULE,
    Condition,
    about,
    above,
    below,
    each,
    judge,
    within,
)
from tests.support.checkout import ROOT


def verdict(values, allowed):
    return Condition("", np.array(values, float), allowed).verdict


@pytest.mark.parametrize(
    "values, allowed, expected",
    [
        ([48, 49, 50], about(50, "%"), "agrees"),
        ([40, 50, 60], about(50, "%"), "unsure"),  # the mean is right, but the interval is too wide
        ([60, 61, 62], about(50, "%"), "unsure"),
        ([64, 65, 66], about(50, "%"), "differs"),
        ([4.1, 4.2, 4.15], about(3.44), "agrees"),
        ([4.5, 4.6, 4.55], about(3.44), "differs"),
        ([-6.1, -6, -6.2], within(5), "differs"),
        ([40, 40, 40], about(50, "%"), "agrees"),  # a range includes both ends
        ([60, 60, 60], about(50, "%"), "agrees"),
        ([38, 39, 40], about(50, "%"), "unsure"),
        ([0, 0, 0], above(0), "differs"),
        ([0, 0, 0], below(0), "differs"),
        ([50], about(50, "%"), "unsure"),
        ([math.nan, math.nan], above(0), "unmeasured"),
    ],
)
def test_the_whole_interval_decides(values, allowed, expected):
    assert verdict(values, allowed) == expected


def test_an_order_of_means_needs_the_paired_differences_to_agree():
    cheap = np.array([20.0, 80, 133])
    assert verdict(cheap + [1, 1.1, 0.9] - cheap, above(0)) == "agrees"
    assert verdict(cheap + [9, -8, 0.2] - cheap, above(0)) == "unsure"


def test_a_single_violation_refutes_a_guarantee():
    assert verdict(total(np.array([0] * 29 + [math.nan])), NEVER) == "agrees"
    assert verdict(total(np.array([0.0] * 29 + [1])), NEVER) == "differs"


def test_errors_in_opposite_directions_do_not_cancel():
    assert (
        judge(each({"low": np.full(3, 5.0), "right": np.full(3, 20.0), "high": np.full(3, 35.0)}, about(20, "%")))
        == "differs"
    )


def test_the_published_verdicts_state_this_rule():
    assert RULE in (ROOT / "docs/results/index.md").read_text(encoding="utf-8")
