"""Selecting figures, and the runs that they need."""

from dataclasses import replace

import pytest

from roamcast.extensions.papers.experiments.evaluation import ChartSpec, Curve
from tests.support.evaluations import ARITHMETIC

CHART = ChartSpec("3", "Costs", "base", "cost", lambda runs: [Curve("sum", runs.curve(list, {"base": 90}), "red")])
EVALUATION = replace(ARITHMETIC, charts=(CHART,))


@pytest.mark.parametrize(
    "figures, claims, bases",
    [(["1"], 2, {10}), (["2"], 2, {10, 50}), (["3"], 0, {90}), (["1", "3"], 2, {10, 90}), ([], 4, {10, 50, 90})],
)
def test_a_figure_needs_only_the_runs_of_its_claims_charts_and_tables(figures, claims, bases):
    selected = EVALUATION.select(figures)
    assert len(selected.claims) == claims
    assert {params["base"] for params in selected.required_runs()} == bases


def test_shared_runs_are_listed_once_and_the_lowest_seed_comes_first():
    assert [params["seed"] for params in ARITHMETIC.required_runs()] == [1, 1, 2, 2, 3, 3]
