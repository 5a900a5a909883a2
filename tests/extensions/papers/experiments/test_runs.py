"""Samples and curves of settings."""

from operator import itemgetter

from roamcast.extensions.papers.experiments.points import mean
from roamcast.extensions.papers.experiments.runs import Runs


def read(params):
    return None if params["seed"] == 2 else {"y": 10 * params["seed"] + params["x"]}


def test_settings_with_different_numbers_of_seeds_are_paired_on_the_common_ones():
    runs = Runs(read, "seed")
    many, few = (runs.sample(itemgetter("y"), setting) for setting in ({"x": 0}, {"x": 1, "seeds": 4}))
    assert (mean(many).runs, mean(few).runs) == (29, 3)
    assert mean(few - many) == (1, 1, 1, 3)


def test_a_number_of_seeds_overrides_that_of_the_setting():
    assert mean(Runs(read, "seed", 40).sample(itemgetter("y"), {"x": 0, "seeds": 4})).runs == 39


def test_a_curve_averages_the_runs_that_have_a_value():
    curve = Runs(read, "seed", 3).curve(lambda result: [(1, result["y"]), (result["y"], 0)], {"x": 0})
    assert {x: (point.mean, point.runs) for x, point in curve.items()} == {1: (20, 2), 10: (0, 1), 30: (0, 1)}
