"""The verdicts of the regression check, on altered copies of its stored results."""

from itertools import chain, product

import pytest

from tests.baseline.comparison import SAFETY, regressions, violations
from tests.baseline.runs import SCENARIOS, SEED_SETS, read_baseline

SEEDS = SEED_SETS[1]


def regressions_after(key, factor, scenarios=SCENARIOS, seeds=SEEDS):
    current = {run: metrics for run, metrics in read_baseline().items() if run[1] in SEEDS}
    for run in product(scenarios, seeds):
        current[run][key] *= factor
    return [line.partition(":")[0] for line in regressions(read_baseline(), current)]


def test_every_scenario_has_stored_results_for_every_seed():
    assert set(read_baseline()) == set(product(SCENARIOS, chain(*SEED_SETS.values())))


@pytest.mark.parametrize(
    ("label", "key", "factor"),
    [("delivery", "ratio_to_bound", 0.985), ("airtime", "airtime_share", 1.2), ("p95 latency", "latency_p95", 1.9)],
)
def test_a_small_loss_everywhere_fails_and_a_gain_passes(label, key, factor):
    assert regressions_after(key, factor) == [f"{label} over all runs"]
    assert not regressions_after(key, 1 / factor)


def test_one_scenario_fails_only_if_all_of_its_seeds_agree():
    assert regressions_after("ratio_to_bound", 0.93, ["park"]) == ["delivery in park, on its best seed"]
    assert not regressions_after("ratio_to_bound", 0.93, ["park"], SEEDS[:2])


@pytest.mark.parametrize("fault", [*({key: 1} for key in SAFETY), {"ratio_to_bound": 0}], ids=str)
def test_one_run_with_a_wrong_delivery_or_without_any_fails(fault):
    sound = dict.fromkeys(SAFETY, 0) | {"ratio_to_bound": 1}
    [line] = violations({("park", 1): sound, ("park", 2): sound | fault})
    assert line.startswith("park, seed 2")
