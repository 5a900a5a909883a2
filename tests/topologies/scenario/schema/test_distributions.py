"""The means and bounds by which a scenario is checked and its load forecast."""

import math

import pytest

from roamcast.topologies import ScenarioError
from roamcast.topologies.scenario.schema.distributions import KINDS, bounds, mean
from tests.support.inputs.scenarios import chain, flow


@pytest.mark.parametrize(
    ("table", "expected_mean", "expected_bounds"),
    [
        ({"uniform": [2, 5]}, 3.5, (2, 5)),
        ({"normal": [4, 1]}, 4, (-math.inf, math.inf)),
        ({"normal": [4, 0]}, 4, (4, 4)),
        ({"exponential": 5}, 5, (0, math.inf)),
        ({"zipf": 3, "exponent": 1}, 18 / 11, (1, 3)),
        ({"zipf": [10, 5], "exponent": 2}, 9, (5, 10)),
        ({"choice": [8, 2, 5]}, 5, (2, 8)),
        ({"choice": [8, 4], "weights": [1, 3]}, 5, (4, 8)),
        ({"walk": [3, 1], "within": [0, 9]}, 3, (0, 9)),
    ],
)
def test_each_distribution_has_its_mean_and_bounds(table, expected_mean, expected_bounds):
    distribution = KINDS[next(iter(table))].model_validate(table)
    assert (mean(distribution), tuple(bounds(distribution))) == (pytest.approx(expected_mean), expected_bounds)


@pytest.mark.parametrize(
    ("table", "hint"),
    [
        ({"normal": [4, -1]}, "a deviation of 0 or more"),
        ({"choice": [1, 2], "weights": [1]}, "as many weights as values"),
        ({"choice": [1, 2], "weights": [0, 0]}, "a weight above 0"),
        ({"choice": [1, "a"]}, "a distribution of numbers"),
        ({"walk": [10, 1], "within": [0, 9]}, "the first value within its bounds"),
        ({"uniform": [1, 2], "normal": [1, 2]}, "expected one distribution"),
    ],
)
def test_an_impossible_distribution_is_refused(table, hint):
    with pytest.raises(ScenarioError, match=hint):
        chain(flow(payload=table))


def test_a_source_that_is_on_for_a_quarter_of_the_time_has_a_quarter_of_the_events():
    assert chain(flow(at=0, every=0.5, on=1, off={"exponential": 3}, hosts=[0, 1])).expected_events == 60


@pytest.mark.parametrize(
    ("table", "hint"),
    [
        ({"uniform": [5, 2]}, "the lower value first"),
        ({"walk": [3, -1]}, "a step of 0 or more"),
        ({"walk": [3, 1], "within": [3, 3]}, "the lower one first"),
        ({"zipf": 0}, "from 1 to 100,000 values"),
        ({"choice": []}, "from 1 to 100,000 values"),
        ({"zipf": [True, 2]}, "a distribution of numbers"),
        ({"zipf": 3, "weights": [1]}, '"weights" is not a key of zipf; known: zipf, exponent'),
        ({"zipf": 3, "exponent": -1}, "exponent: rank k is drawn"),
        (True, "expected a number, or a distribution"),
    ],
)
def test_a_malformed_amount_is_refused_with_what_its_key_expects(table, hint):
    with pytest.raises(ScenarioError, match=hint):
        chain(flow(burst=table))
