"""What `advise` concludes from given numbers."""

import math
from dataclasses import replace

import pytest

import roamcast
from roamcast.analysis.comparison.groups import RunGroup
from roamcast.analysis.io import study_table
from roamcast.experiments.studies import advice
from roamcast.experiments.studies.study import SweepResults
from tests.analysis.support.summaries import samples

BASE = (0.60, 0.70, 0.65, 0.75)  # by seed
BUDGET = {"budget_lost_out_of_range": 90.0, "budget_lost_search": 6.0, "budget_lost_radio": 2.0}
GAINS = {
    "worse": (-0.1, -0.11, -0.1, -0.11),
    "lucky": (0.2, -0.1, 0.2, -0.1),
    "good": (0.1, 0.11, 0.1, 0.11),
    "unmeasured": 4 * (math.nan,),
    "tiny": (0.0005, 0.0006, 0.0005, 0.0006),
    "best": (0.2, 0.21, 0.2, 0.21),
}


def advised(folder, names, metric="ratio"):
    rows = []
    for index, label in enumerate([advice.BASELINE, *names]):
        for seed, (base, gain) in enumerate(zip(BASE, GAINS.get(label, 4 * (0,))), 1):
            numbers = {"ratio": base + gain, "latency_mean": base + gain} | BUDGET
            rows.append(study_table.Row(label, {"node.lease": index}, seed, numbers))
    study_table.write(folder, study_table.Table([study_table.Column("node.lease", "", "", "a key")], rows, "given"))
    return advice.Advice(SweepResults(folder, None, None, None, None), metric, [], is_chosen=True)


def test_only_a_significant_gain_that_is_worth_a_change_is_recommended(tmp_path):
    result = advised(tmp_path, GAINS)
    assert [one.right.label for one in result.ranking.comparisons] == "best good lucky tiny worse unmeasured".split()
    assert result.ranking.conclusions[0] == (
        "Apart from hosts out of range, the largest cause of losses is search (75 %). What helps: best; good. "
        "The gain of 1 of the variants may be chance, as more seeds would tell."
    )


def test_for_a_cost_a_lower_value_helps(tmp_path):
    assert advised(tmp_path, ["good", "worse"], "latency_mean").ranking.conclusions[0] == "What helps: worse."


def test_a_single_variant_that_is_worse_gives_no_advice(tmp_path):
    assert advised(tmp_path, ["worse"]).ranking.conclusions[0].endswith("(75 %). No variant is shown to help.")


def baseline(**metrics):
    return RunGroup("", [replace(run, metrics=metrics) for run in samples([0.5])])


def test_an_unknown_cause_gets_the_remedies_of_all_that_it_may_hide():
    parts = advice.large_parts([baseline(budget_delay_unknown=5, budget_lost_radio=1)])
    assert parts == {"unknown", "radio", "detection", "search", "routes"}


@pytest.mark.parametrize(
    ("losses", "times", "metric"),
    [
        ((0, 0.9), (2, 3), "interruption_time"),
        ((0, 1.1), (2, 3), "ratio_all"),
        ((0, 0), (2, math.nan), "ratio_all"),
    ],
)
def test_time_ranks_only_if_no_baseline_loses_a_thousandth_and_all_have_a_time(losses, times, metric):
    baselines = [
        baseline(avoidable_losses=lost, expected_all=1000, interruption_time=time) for lost, time in zip(losses, times)
    ]
    assert advice._default_metric(baselines) == metric


def test_the_api_refuses_a_metric_that_cannot_rank_before_any_run(tmp_path):
    with pytest.raises(roamcast.RoamcastError, match='found "repairs"; give one of ratio,'):
        roamcast.advise("chain-5", out=tmp_path / "study", metric="repairs")
    assert not list(tmp_path.iterdir())
