"""The claims and the chart on the planned exchange, computed from handmade results."""

from pytest import approx

from roamcast.extensions.papers.experiments.papers.planned import EVALUATION
from tests.support.evaluations import chart_means, claim_means


def simulator(exchanges):
    """Return a simulator whose counts by exchange are `exchanges(params)`."""
    return lambda params: {"parameters": params, "exchanges": exchanges(params)}


def control_messages(params):
    planned = {8: 40, 9: 500, 15: 500, 16: 70, 24: 90, 25: 500}  # by the length of the cycle
    return [
        {"length": length, "control": 100 if params["algorithm"] == "strawman" else sent, "hops": 2 * sent}
        for length, sent in planned.items()
    ]


def test_cycles_are_short_up_to_8_brokers_and_long_from_16_to_24():
    assert claim_means(EVALUATION, "saves control messages", simulator(control_messages)) == approx([60, 20])


def test_the_chart_shows_both_ways_of_counting_up_to_the_longest_long_cycle():
    strawman, one_hop, every_hop = chart_means(EVALUATION, "4.14", simulator(control_messages)).values()
    assert list(strawman) == [8, 9, 15, 16, 24]
    assert (strawman[8], one_hop[8], every_hop[8]) == (100, 40, 80)


def test_the_losses_of_strawman_are_scaled_from_one_event_in_50():
    exchanges = [{"length": 4, "lost": 1, "duplicates": 0}, {"length": 14, "lost": 3, "duplicates": 4}]
    assert claim_means(EVALUATION, "Strawman loses", simulator(lambda params: exchanges)) == approx([10, 20])


def test_violations_are_summed_over_orders_seeds_and_both_shares_of_events():
    def exchanges(params):
        if params["events"] == "all":
            return [{"lost": 1, "duplicates": 0, "misordered": 0}] * params["exchanges"]
        is_last_run = (params["algorithm"], params["exchanges.seed"]) == ("causal", 10)
        return [{"lost": 0, "duplicates": 0, "misordered": int(is_last_run)}]

    orders, seeds, exchanges_with_all_events = 2, 10, 2
    totals = claim_means(EVALUATION, "reorders nothing", simulator(exchanges))
    assert totals == [orders * seeds * exchanges_with_all_events, 0, 1]


def test_delays_are_milliseconds_per_queued_event():
    def exchanges(params):
        per_broker = {"fifo": 0.01, "causal": 0.03}[params["algorithm"]]
        return [{"length": length, "queued": 2, "waited": 2 * per_broker * length} for length in (5, 15)]

    assert claim_means(EVALUATION, "delay grows", simulator(exchanges)) == approx([10, 30, 300 - 100])
