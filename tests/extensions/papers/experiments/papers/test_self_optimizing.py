"""The claims and the chart on trees that optimize themselves, computed from handmade results."""

import pytest
from pytest import approx

from roamcast.extensions.papers.experiments.papers import self_optimizing
from roamcast.extensions.papers.experiments.papers.self_optimizing import EVALUATION
from tests.support.evaluations import chart_means, claim_means

# The cost of forwarding by heuristic. The static tree costs 200, and each heuristic itself 10.
WITH_HOTSPOTS = {"ci": 70, "mst": 90, "mit": 130, "associativity": 150}
UNIFORM = {"ci": 110, "mst": 100, "mit": 170}
EXCHANGES = {"ci": 80, "mst": 0, "mit": 40, "associativity": 5}


def simulate(params):
    """Return three bins, in the first two of which every quantity is that of the static tree."""
    heuristic = params["heuristic"]
    reconfigurations = 8 if params.get("ttl") == 6 else 2
    last = {
        "forwarding": (UNIFORM if params.get("least_load") == 1 else WITH_HOTSPOTS)[heuristic],
        "bound": 50,
        "broadcasts": 9 - reconfigurations,
        "requests": 1,
        "reconfigurations": reconfigurations,
        "exchanges": EXCHANGES[heuristic],
        "messages": 30,
    }
    static = {"static forwarding": 200, "static messages": 40}
    first = dict.fromkeys(last, 0) | static | {"forwarding": 200, "bound": 50, "messages": 40}
    return {"sums": {name: [first[name], first[name], value] for name, value in (last | static).items()}}


@pytest.mark.parametrize(
    "words, expected",
    [
        ("a negligible part", [100 * 2 / 80, 100 * 8 / 80]),
        ("All heuristics save", [60, 50, 30]),
        ("With hotspots of clients, CI saves the most", [10, 30]),
        ("over half of the forwarding cost", [65]),
        ("CI also saves the most", [-5, 30]),
        ("nearly half of the total cost", [40]),
        ("stops exchanging", [0, 80, 40]),
        ("Associativity", [25]),
    ],
)
def test_the_claims_match_a_hand_calculation(words, expected):
    assert claim_means(EVALUATION, words, simulate) == approx(expected)


def test_costs_are_means_over_the_last_third_of_a_run():
    sums = {"forwarding": [90, 90, 90, 90, 10, 20], "requests": [9, 9, 9, 9, 1, 3]}
    assert self_optimizing.settled(("forwarding", "requests"), {"sums": sums}) == 17


def test_the_chart_shows_the_share_of_the_static_cost_at_the_end_of_each_bin():
    curves = chart_means(EVALUATION, "5.9", simulate)
    assert curves["CI"] == {1000: 100, 2000: 100, 3000: 40}
    assert {label: points[3000] for label, points in curves.items()} == {
        "CI": 40,
        "lMST": 50,
        "lMIT": 70,
        "lower bound": 25,
    }
