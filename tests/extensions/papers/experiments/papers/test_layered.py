"""The claims on colored trees, computed from handmade results."""

from collections import Counter

from roamcast.extensions.papers.experiments.papers.layered import EVALUATION
from roamcast.extensions.papers.experiments.thesis.layered import DAMAGE
from tests.support.evaluations import claim_means

SEEDS = 30


def test_late_runs_are_summed_over_seeds_kinds_of_damage_and_both_sizes():
    late_by_size = {10: 1, 25: 100}
    totals = claim_means(EVALUATION, "legal within the bound", lambda params: {"late": late_by_size[params["brokers"]]})
    assert totals == [SEEDS * len(DAMAGE) * 101]


def test_only_the_order_that_a_run_promises_counts_as_violated():
    def simulate(params):
        return Counter(twice=1, causal=5 if params["order"] == "fifo" else 1)

    assert claim_means(EVALUATION, "lose no event", simulate) == [0, 2 * SEEDS, SEEDS]


def test_timeouts_are_counted_apart_for_the_printed_timeout_and_ours():
    totals = claim_means(EVALUATION, "times out", lambda params: {"timeouts": int("printed_timeout" in params)})
    assert totals == [SEEDS, 0]
