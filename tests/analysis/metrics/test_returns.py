"""The wait of a returning host, in a scripted simulation."""

import math

import pytest

from roamcast import analysis
from roamcast.analysis.metrics.returns import return_facts, samples
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.text import Summary
from tests.analysis.support.simulated import simulate


@pytest.fixture(scope="module")
def result(tmp_path_factory):
    """The subscriber's host 2 returns at 12 s, and misses the events until its radio link is restored at 15 s."""
    faults = [
        {"at": 10, "action": "crash", "host": 2},
        {"at": 11, "action": "cut", "link": [1, 2]},
        {"at": 12, "action": "start", "host": 2},
        {"at": 15, "action": "restore", "link": [1, 2]},
    ]
    run = {"duration": 20, "warm_up": 6, "deadline": 1, "grace": 5}
    publish = {"at": 6.25, "every": 0.5, "spread": 0}
    folder = tmp_path_factory.mktemp("return")
    return analyse_run(simulate(folder, {"strategy": "flood"}, publish=publish, run=run, faults=faults))


def test_the_summary_says_how_long_a_returning_host_waits(result):
    assert (result.numbers["returns"], result.numbers["return_ratio"]) == (1, 0)
    assert result.numbers["return_wait_median"] == pytest.approx(3.25, abs=0.02)
    assert "wait after a return" in Summary.of_run(result).table(brief=True)


def test_the_losses_after_a_return_have_a_reason_but_stay_out_of_the_ratio(result):
    pairs = result.tables.read("outcomes").to_pandas()
    lost = pairs[pairs["subscriber_up"] & ~pairs["in_time"]]
    assert lost["since_subscriber_start"].tolist() == [0.25, 0.75, 1.25, 1.75, 2.25, 2.75]
    assert lost["reason"].notna().all()
    assert (result.numbers["ratio"], result.numbers["expected_all"]) == (1, len(pairs))


@pytest.mark.extended
def test_a_wait_that_the_window_cuts_short_gives_no_time(result):
    facts = return_facts(samples(result.tables.read("outcomes")), result.uptime, (6, 14))
    assert facts.returns == 1
    assert math.isnan(facts.wait_median)


@pytest.mark.extended
def test_a_return_before_the_window_does_not_count(result):
    assert return_facts(samples(result.tables.read("outcomes")), result.uptime, (13, 19)).returns == 0


@pytest.mark.extended
def test_the_chart_over_the_subscribers_start_includes_the_grace_period(result, spark):
    points = analysis.load(result.run.path).chart(over="subscriber_start").points
    expected = {"0 to 1": 0, "1 to 2": 0, "2 to 5": 4 / 6, "5 to 10": 1}
    assert points.set_index("x")["mean"].to_dict() == pytest.approx(expected)
