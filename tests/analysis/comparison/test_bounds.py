"""Each printed interval agrees with its verdict, and a duration gets no verdict that its bounds do not support."""

import math
import random

import pytest

from roamcast.analysis.api import Results
from tests.analysis.support.summaries import samples

KEY = "interruption_time"


def compared(left, right, keys):
    return Results([*samples(left, {"churn.uptime": 1}), *samples(right, {"churn.uptime": 2})]).compare(metrics=keys)


@pytest.mark.seeds(10, extended=100)
def test_an_interval_excludes_zero_exactly_if_the_difference_is_significant(seed):
    rng = random.Random(seed)
    shifts = {key: rng.uniform(0, 4) for key in ("bytes", "messages", "jitter", "hops_mean", "repairs", KEY)}

    def run(shifted):
        numbers = {key: rng.gauss(20 + shifted * shift, 1) for key, shift in shifts.items()}
        return numbers | {f"{KEY}_min": numbers[KEY] - rng.random(), f"{KEY}_max": numbers[KEY] + rng.random()}

    rows = compared([run(0) for _ in range(6)], [run(1) for _ in range(6)], list(shifts)).differences()
    assert ((rows["low"] > 0) | (rows["high"] < 0)).tolist() == (rows["verdict"] == "differs").tolist()


def durations(least, observed, most):
    return [{KEY: observed + e, f"{KEY}_min": least + e, f"{KEY}_max": most + e} for e in (0, 0.001, 0.002)]


@pytest.mark.parametrize(
    ("right", "verdict", "cell"),
    [
        (durations(0.2, 0.2, 0.2), "constant", "201"),
        (durations(0, 2.5, 2.5), "inconclusive", "1–2,501"),
        (durations(2, 2.5, 3), "differs", "2,001–3,001"),
        (durations(2, 2.5, math.nan), "differs", "≥2,001"),
        (durations(0, 0.05, math.nan), "inconclusive", "≥1.00"),
    ],
)
def test_a_verdict_holds_for_all_values_between_the_bounds(right, verdict, cell):
    report = compared(durations(0.1, 0.1, 0.1), right, [KEY])
    assert report.differences()["verdict"].tolist() == [verdict]
    assert f" {cell} " in report.brief()
    assert ("interrupted time is higher for uptime=2" in report.brief().splitlines()[0]) == (verdict != "inconclusive")
    assert report.to_latex().isascii()


@pytest.mark.parametrize(("slack", "verdict"), [(0.5, "differs"), (1.5, "inconclusive")])
def test_a_trend_holds_for_all_values_between_the_bounds(slack, verdict):
    runs = []
    for value in (2, 3, 4):
        runs += samples(durations(value - slack, value, value + slack), {"churn.uptime": value})
    assert Results(runs).compare(metrics=[KEY]).trends()["verdict"].tolist() == [verdict]
