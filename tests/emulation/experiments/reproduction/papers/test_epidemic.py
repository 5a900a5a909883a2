"""The quantities of the evaluation of recovery."""

from __future__ import annotations

from pytest import approx

from roamcast.emulation.experiments.reproduction.papers import epidemic
from roamcast.emulation.experiments.reproduction.points import mean
from roamcast.emulation.experiments.reproduction.runs import Runs

RESULT = {
    "parameters": {"first": 1.0, "cache_lifetime": 0.8, "duration": 2.0, "event_bits": 1000.0},
    "bin": 0.1,
    "due": [9] * 10 + [10, 30] + [9] * 8,
    "made": [9] * 10 + [5, 25] + [0] * 8,
    "events": [40] * 10 + [20] * 10,
    "recovery": {"TAGGED_EVENT": {"messages": 200, "bits": 10_000.0}, "COUNTERS": {"messages": 30, "bits": 40_000.0}},
}


def test_quantities_match_a_hand_calculation():
    assert (epidemic.delivery(RESULT), epidemic.overhead(RESULT)) == approx((75, 25))


def test_the_recovered_share_is_that_of_the_losses():
    runs = Runs(lambda params: RESULT if params["recovery"] == "none" else RESULT | {"made": [18] * 20}, "seed")
    assert mean(epidemic.recovered(runs, "push", {})).mean == approx(60)
