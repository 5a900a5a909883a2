"""Attribute values and payload sizes follow their distributions."""

import math
import random
import statistics
from collections import Counter
from itertools import pairwise

import pytest

from roamcast.emulation.workload import sampling
from roamcast.emulation.workload.plan import table_events
from roamcast.topologies.scenario.schema.distributions import Walk
from roamcast.topologies.scenario.schema.workload import Publish
from tests.support.inputs.workloads import client_calls, table

SIGMAS = 4.5  # tolerance in standard deviations; the seed was not tuned


def values(value, count: int = 20_000, host: int = 0) -> list:
    row = Publish.model_validate({"event": {"a": value}, "every": 1.0})
    return [event[1]["a"] for event in table_events(row, 0, host, 0, 1, 1, float(count))]


def near(count: float, mean: float) -> bool:
    """Return whether a count of independent events is within SIGMAS of its mean."""
    return abs(count - mean) <= SIGMAS * math.sqrt(mean)


@pytest.mark.expensive
def test_values_follow_their_distributions():
    whole = values({"uniform": [1, 6]})
    assert all(type(value) is int for value in whole)
    assert all(near(count, 20_000 / 6) for count in Counter(whole).values())
    assert len(set(whole)) == 6
    fractions = values({"uniform": [0.0, 2.0]})
    assert 0 <= min(fractions)
    assert max(fractions) < 2
    assert statistics.mean(fractions) == pytest.approx(1.0, abs=0.03)
    normal = values({"normal": [20, 3]})
    assert statistics.mean(normal) == pytest.approx(20, abs=0.1)
    assert statistics.pstdev(normal) == pytest.approx(3, rel=0.05)
    assert statistics.mean(values({"exponential": 5.0})) == pytest.approx(5, rel=0.05)
    words = Counter(values({"choice": ["a", "b"], "weights": [3.0, 1.0]}))
    assert near(words["b"], 5000)
    assert near(words["a"], 15_000)


@pytest.mark.parametrize("exponent", [0.0, 1.0, 2.0])
def test_zipf_frequencies_follow_the_exponent(exponent):
    seen = Counter(values({"zipf": 50, "exponent": exponent}))
    total = sum(k**-exponent for k in range(1, 51))
    for rank in (1, 2, 5, 20):
        assert near(seen[rank], 20_000 * rank**-exponent / total)
    assert set(values({"zipf": ["x", "y"]}, 100)) == {"x", "y"}


def test_a_random_walk_has_its_step_size_and_bounds_and_differs_per_host():
    walk = values({"walk": [20, 0.5], "within": [18, 23]})
    assert walk[0] == 20
    assert 18 <= min(walk)
    assert max(walk) <= 23
    assert max(walk) > 22.5
    assert min(walk) < 18.5
    steps = [later - earlier for earlier, later in pairwise(values({"walk": [0.0, 0.5]}))]
    assert statistics.pstdev(steps) == pytest.approx(0.5, rel=0.05)
    assert values({"walk": [20, 0.5]}, 50, host=1)[1:] != values({"walk": [20, 0.5]}, 50)[1:]


def test_sizes_are_drawn_rounded_and_kept_in_bounds():
    row = Publish.model_validate({"event": {"a": 1}, "every": 1.0, "payload": {"normal": [100, 80]}})
    sizes = [len(event[2]) for event in table_events(row, 0, 0, 0, 1, 1, 5000.0)]
    assert min(sizes) == 0
    assert 90 < statistics.mean(sizes) < 115
    assert max(sizes) > 250
    assert (
        max(
            len(line[3]) for line in client_calls(table(publish=(Publish(event={"a": 1}, payload=7),))) if len(line) > 3
        )
        == 7
    )


def test_a_walk_begins_exactly_at_its_first_value():
    assert sampling.sampler(Walk(walk=(0.1, 0.5), within=(-10, 40)))(random.Random(1)) == 0.1


@pytest.mark.parametrize(
    ("distribution", "mean", "deviation"),
    [
        ({"uniform": [10.0, 16.0]}, 13, 6 / math.sqrt(12)),
        ({"uniform": [1, 3]}, 2, math.sqrt(2 / 3)),
        ({"normal": [20, 3]}, 20, 3),
        ({"exponential": 4}, 4, 4),
        ({"choice": [0, 10], "weights": [4, 1]}, 2, 4),
    ],
    ids=str,
)
def test_a_few_draws_have_the_mean_and_deviation_of_their_distribution(distribution, mean, deviation):
    sample = sampling.sampler(Publish.model_validate({"event": {"a": distribution}}).event["a"])
    rng = random.Random(1)
    drawn = [sample(rng) for _ in range(1000)]
    assert statistics.fmean(drawn) == pytest.approx(mean, abs=SIGMAS * deviation / math.sqrt(1000))
    assert statistics.pstdev(drawn) == pytest.approx(deviation, rel=0.2)
