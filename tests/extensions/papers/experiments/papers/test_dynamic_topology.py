"""The claims and charts on reconciliation, computed from handmade results."""

import pytest
from pytest import approx

from roamcast.extensions.papers.experiments.overlay import Parameters
from roamcast.extensions.papers.experiments.papers.dynamic_topology import EVALUATION
from tests.support.evaluations import chart_means, claim_means

COSTS = {"strawman": 100, "timed": 50, "notified": 45, "informed": 25, "path": 20}
SIZES = (50, 100, 200, 500)


def simulator(cost=lambda given: COSTS[given.protocol], counts=lambda given: {}):
    """Return a simulator with two reconfigurations of this `cost` each. Both arguments take the run's `Parameters`."""

    def simulate(params):
        given = Parameters.of(params)
        sent = {"SUB": {"messages": 1, "patterns": 2 * cost(given)}}
        result = {"parameters": given.as_dict(), "bin": 1.0, "reconfigurations": 2, "sent": sent, "misrouted": []}
        return result | counts(given)

    return simulate


def only_with(**setting):
    """Return a cost function by which the protocols save nothing in any other setting."""
    return lambda given: COSTS[given.protocol] if setting.items() <= given.as_dict().items() else COSTS["strawman"]


@pytest.mark.parametrize(
    "words, setting, savings",
    [
        ("(timed) saves", {"dispatchers": 100, "available": 200}, [50]),
        ("Informed link activation", {"dispatchers": 100, "available": 200}, [75]),
        ("The reconfiguration path", {"dispatchers": 100, "available": 200}, [80]),
        ("with 500 dispatchers", {"dispatchers": 500, "available": 200}, [50, 55, 75, 80]),
        ("every dispatcher subscribes", {"subscribers": 1}, [50, 55, 75]),
        ("at 400 reconfigurations", {"rate": 400}, [50, 55, 75]),
    ],
)
def test_a_saving_is_measured_against_strawman_in_the_setting_of_its_claim(words, setting, savings):
    assert claim_means(EVALUATION, words, simulator(only_with(**setting))) == approx(savings)


@pytest.mark.parametrize("size", [SIZES[0], SIZES[-1]])
def test_the_lead_over_timed_is_the_mean_of_the_four_sizes(size):
    leads = claim_means(EVALUATION, "lead deferred", simulator(only_with(dispatchers=size)))
    assert leads == approx([25 / 4, 30 / 4])


@pytest.mark.parametrize("words, rises", [("shorter than the repair", [50, 50, 50]), ("exceeds T_s plus", [20])])
def test_a_jump_is_the_rise_between_timers_on_either_side_of_its_threshold(words, rises):
    by_timer = {0.09: 150, 0.11: 100, 0.24: 100, 0.26: 120}  # The repair takes 0.1 s, and T_s is 0.15 s.
    simulate = simulator(lambda given: by_timer[given.unsubscription_timer] if given.rate == 30 else 100)
    assert claim_means(EVALUATION, words, simulate) == approx(rises)


def test_the_lead_of_informed_is_measured_without_and_with_its_subscription_timer():
    simulate = simulator(lambda given: COSTS[given.protocol] if given.subscription_timer else 60)
    assert claim_means(EVALUATION, "too small a T_s", simulate) == approx([-10, 25])


@pytest.mark.parametrize(
    "sent, expected",
    [
        ({"REC": {"messages": 20, "patterns": 180}, "REC_ACK": {"messages": 7, "patterns": 0}}, [3.5, 90]),
        ({}, [0, 0]),
    ],
)
def test_only_acknowledged_rec_messages_count(sent, expected):
    assert claim_means(EVALUATION, "few REC messages", simulator(counts=lambda given: {"sent": sent})) == expected


def test_each_protocol_is_compared_with_the_one_that_should_misroute_less():
    per_publication = {"strawman": 0, "path": 1, "informed": 3, "notified": 6, "timed": 10}

    def counts(given):
        return {"misrouted": [0, 0, 0, given.publish * per_publication[given.protocol]]}

    assert claim_means(EVALUATION, "misroutes more", simulator(counts=counts)) == approx([25, 50, 75, 100])


def test_useful_events_are_a_multiple_of_the_overhead_of_the_whole_run():
    simulate = simulator(counts=lambda given: {"events": [400 * given.publish]})
    assert claim_means(EVALUATION, "Useful event traffic", simulate) == approx([400 / 200, 400 / 50])


def test_reconciling_is_compared_with_flooding_the_same_events():
    def counts(given):
        flooded = 1000 * given.publish
        return {"messages": [flooded if given.strategy == "event" else 100 + given.subscribers * flooded] * 8}

    assert claim_means(EVALUATION, "than flooding events", simulator(counts=counts)) == approx([10])


def test_involved_dispatchers_are_compared_with_those_of_strawman():
    simulate = simulator(counts=lambda given: {"involved": [COSTS[given.protocol] / 5]})
    assert claim_means(EVALUATION, "involves fewer", simulate) == approx([50, 55, 75, 80])


def deliveries(given):
    """Links break from 3 to 7 s. In the second from 8 s on, a run misses one delivery for each break per second."""
    due = [10, 10, 10, 0, 10, 10, 10, 10, 2 * given.publish]
    return {"due": due, "made": [0, 0, 10, 0, 5, 5, 5, 5, due[-1] - given.rate]}


def test_losses_after_settling_are_summed_over_the_five_seeds():
    assert claim_means(EVALUATION, "returns to exactly 100 %", simulator(counts=deliveries)) == [5 * 3, 5 * 30]


def test_the_chart_of_delivery_leaves_out_the_warm_up_and_times_without_events():
    common = {2: 100, 4: 50, 5: 50, 6: 50, 7: 50}
    assert chart_means(EVALUATION, "12", simulator(counts=deliveries)) == {
        "ρ = 3": common | {8: 97},
        "ρ = 30": common | {8: 70},
    }


def test_only_our_variant_in_the_chart_of_savings_remembers_what_it_has_sent():
    def cost(given):
        return 30 if (given.protocol, given.memory) == ("timed", "sent") else COSTS[given.protocol]

    curves = chart_means(EVALUATION, "14", simulator(cost))
    assert curves["timed"] == dict.fromkeys(SIZES, 50)
    assert curves["our variant of timed, which sends only changes"] == dict.fromkeys(SIZES, 70)


def test_the_chart_of_rates_shows_the_cost_of_one_reconfiguration():
    curves = chart_means(EVALUATION, "18", simulator(lambda given: COSTS[given.protocol] + given.rate))
    assert curves["informed"] == {3: 28, 30: 55, 100: 125, 400: 425}
