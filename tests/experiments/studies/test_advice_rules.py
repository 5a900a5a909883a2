"""The conclusions that `advise` draws from given numbers."""

import pytest

from roamcast.analysis import Results
from roamcast.analysis.comparison.groups import RunGroup
from roamcast.experiments.studies import advice
from tests.analysis.support.summaries import samples

BASELINE = [0.5, 0.6, 0.7, 0.8]


def conclusion(metric, **gains):
    """Return the conclusion on variants, each given by its changes of the metric in four seeds."""
    runs = samples(BASELINE, {"node.hello_up": 0}, metric, setting="as given")
    for number, (label, changes) in enumerate(gains.items(), 1):
        values = [value + change for value, change in zip(BASELINE, changes)]
        runs += samples(values, {"node.hello_up": number}, metric, setting=label)
    return advice.Advice(Results(runs), metric, [], is_chosen=True).ranking.conclusions[0]


def test_a_certain_gain_in_delivery_helps_only_from_a_tenth_of_a_point():
    found = conclusion("ratio", tiny=[0.0005] * 4, small=[0.002] * 4, large=[0.1] * 4, worse=[-0.1] * 4)
    assert found == "What helps: large; small."


def test_a_certain_saving_helps_only_from_five_percent_of_the_baseline():
    found = conclusion("latency_mean", tiny=[-0.02] * 4, small=[-0.04] * 4, worse=[0.1] * 4)
    assert found == "What helps: small."


def test_only_uncertain_gains_are_counted_as_chance():
    found = conclusion("ratio", lucky=[0.2, -0.1, 0.1, -0.1], unlucky=[-0.2, 0.1, -0.1, 0.1])
    assert (
        found == "No variant is shown to help. The gain of 1 of the variants may be chance, as more seeds would tell."
    )


@pytest.mark.parametrize(
    ("budgets", "parts"),
    [
        ([{"lost_return": 86, "lost_radio": 14}], {"return"}),
        ([{"lost_return": 84, "lost_radio": 16}], {"return", "radio"}),
        ([{"lost_out_of_range": 990, "lost_radio": 10}], {"radio"}),
        ([{"lost_return": 1}, {"lost_radio": 900}], {"return", "radio"}),
        ([{"delay_unknown": 1}], {"unknown", "detection", "search", "routes"}),
    ],
)
def test_a_part_is_large_by_its_share_of_what_one_baseline_could_avoid(budgets, parts):
    baselines = [RunGroup("", samples([{f"budget_{key}": cost for key, cost in one.items()}])) for one in budgets]
    assert advice.large_parts(baselines) == parts
