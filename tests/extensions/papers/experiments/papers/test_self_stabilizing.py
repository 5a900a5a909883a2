"""The claims and the chart on leases, computed from handmade results."""

from pytest import approx

from roamcast.extensions.papers.experiments.markov import CompleteTree
from roamcast.extensions.papers.experiments.papers.self_stabilizing import EVALUATION
from tests.support.evaluations import chart_means, claim_means

LINKS = 120  # which a flooded event crosses
# The hops of an event, by the number of subscriptions. At 1,000 events a second, each hop less saves 1,000 messages.
HOPS = {50_000: 100, 100_000: 110, 200_000: 116, 300_000: 120, 400_000: 120}


def simulate(params):
    """Control traffic is 3,000 messages a second at a refresh period of 60 s."""
    hops = HOPS[params["subscriptions"]] if params["events"] else None
    return {"leasing": 120_000 / params["refresh"], "toggling": 600_000 / params["lifetime"], "hops": hops}


def test_the_break_even_point_is_interpolated_between_the_two_nearest_sizes():
    """Filtering saves 1,000 messages more than leases cost at 200,000 subscriptions, and 3,000 fewer at 300,000."""
    assert claim_means(EVALUATION, "beats flooding", simulate) == approx([225_000])


def test_the_error_is_a_percentage_of_the_analysis():
    def simulate_with_errors(params):
        tree = CompleteTree(params["subscriptions"], lifetime=params["lifetime"], refresh=params["refresh"])
        saved = 1.05 * (tree.filtered - tree.upward)
        control = {60: 0.98, 600: 1.2}[params["refresh"]] * tree.control
        return {"leasing": control, "toggling": 0, "hops": LINKS - saved / tree.rate}

    assert claim_means(EVALUATION, "matches the analysis", simulate_with_errors) == approx([5, -2, 20])


def test_the_chart_draws_the_analysis_across_all_simulated_sizes():
    curves = chart_means(EVALUATION, "3.3", simulate)
    assert curves["events saved, simulation"] == {size: 1000 * (LINKS - hops) for size, hops in HOPS.items()}
    assert curves["control at ρ = 600 s, simulation"] == dict.fromkeys(HOPS, 200 + 10_000)
    analysis = curves["control at ρ = 60 s, analysis"]
    assert (min(analysis), max(analysis)) == (min(HOPS), max(HOPS))
    assert analysis[50_000] == approx(CompleteTree(50_000, lifetime=600, refresh=60).control)
