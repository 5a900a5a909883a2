"""The quantities, claims and settings of the evaluation of recovery."""

import pytest
from pytest import approx

from roamcast.extensions.papers.experiments.overlay import Parameters
from roamcast.extensions.papers.experiments.papers import epidemic
from roamcast.extensions.papers.experiments.points import mean
from roamcast.extensions.papers.experiments.runs import Runs
from tests.support.checkout import ROOT
from tests.support.evaluations import chart_means, claim_means

RESULT = {
    "parameters": {"first": 1.0, "cache_lifetime": 0.8, "duration": 2.0, "event_bits": 1000.0},
    "bin": 0.1,
    "due": [9] * 10 + [10, 30] + [9] * 8,
    "made": [9] * 10 + [5, 25] + [0] * 8,
    "events": [40] * 10 + [20] * 10,
    "recovery": {"TAGGED_EVENT": {"messages": 200, "bits": 10_000.0}, "COUNTERS": {"messages": 30, "bits": 40_000.0}},
}


def test_quantities_match_a_hand_calculation():
    assert (epidemic.delivery(RESULT), epidemic.overhead(RESULT)) == approx((75, 25))


def test_the_recovered_share_is_that_of_the_losses():
    runs = Runs(lambda params: RESULT if params["recovery"] == "none" else RESULT | {"made": [18] * 20}, "seed")
    assert mean(epidemic.recovered(runs, "push", {})).mean == approx(60)


def test_a_single_due_delivery_counts_in_full():
    assert epidemic.delivery(RESULT | {"due": [1] * 11 + [0] * 9, "made": [1] * 11 + [0] * 9}) == 100


# Percentages by recovery, for 30 and for 100 dispatchers.
DELIVERED = {
    "none": {30: 60, 100: 50},
    "push": {30: 90, 100: 80},
    "subscriber_pull": {30: 80, 100: 70},
    "publisher_pull": {30: 85, 100: 75},
    "combined": {30: 92, 100: 85},
}
OVERHEAD = {"push": 80, "combined": 20}


def simulate(params):
    """Look up DELIVERED and OVERHEAD. Rare events, few subscribers and many patterns each cost a recovery 10 points."""
    given = Parameters.of(params)
    handicaps = [given.publish <= 5, given.subscribers < 1, given.patterns > 2]
    delivered = DELIVERED[given.recovery][given.dispatchers] - (0 if given.recovery == "none" else 10 * sum(handicaps))
    return RESULT | {
        "due": [100] * 20,
        "made": [delivered] * 20,
        "recovery": {"GOSSIP": {"bits": 2000 * OVERHEAD.get(given.recovery, 0)}},
    }


@pytest.mark.parametrize(
    "words, expected",
    [
        ("at 50 events a second", [60, 70]),
        ("at 5 events a second", [40, 50]),
        ("Gossip scales", [10, 7]),
        ("overhead is limited", [80, 20]),
        ("Either pull alone", [15, 10]),
        ("about as much as push", [2, 5]),
        ("if links rarely break", [25]),
        ("With few subscribers", [25, 25]),
        ("With many patterns", [25]),
    ],
)
def test_the_claims_match_a_hand_calculation(words, expected):
    assert claim_means(epidemic.EVALUATION, words, simulate) == approx(expected)


def test_the_chart_shows_delivery_among_30_dispatchers_by_rate():
    assert chart_means(epidemic.EVALUATION, "rate", simulate)["push"] == {2: 80, 5: 80, 15: 90, 50: 90}


def test_the_table_of_overhead_has_every_algorithm_that_recovers():
    delivered, overhead = (table.cells(Runs(simulate, "seed", 1)) for table in epidemic.EVALUATION.tables)
    row = "100 dispatchers, 50 events/s each"
    assert list(delivered[row]) == ["no recovery", *overhead[row]]
    assert [*delivered[row]["push"], *overhead[row]["push"]] == approx([80, 80])


def settings(figure):
    return [Parameters.of(params) for params in epidemic.EVALUATION.select([figure]).required_runs(1)]


def test_the_page_states_the_parameters_that_we_chose():
    page = (ROOT / "docs/results/epidemic.md").read_text(encoding="utf-8")
    small, large = (Parameters.of(setting) for setting in (epidemic.SMALL, epidemic.LARGE))
    rare, frequent, breaks = (settings(figure)[0] for figure in ("rare", "frequent", "breaks"))
    many = settings("patterns")[-1]
    starts = [given.first for given in settings("tables")]
    for phrase in (
        f"| {small.dispatchers} or {large.dispatchers} dispatchers, each with {small.patterns} of {small.available} or "
        f"{large.available} patterns; an event matches {small.letters} or {large.letters} |",
        f"| {rare.publish:g} a second per dispatcher, gossip every {rare.gossip_interval:g} s, "
        f"caches of {rare.cache_bytes / 1024:g} KiB |",
        f"| {frequent.publish:g} a second, gossip every {frequent.gossip_interval:g} s, "
        f"caches of {frequent.cache_bytes / 1e6:g} MB |",
        f"Each link loses {100 * small.loss:g} % of events",
        f"recovered for {small.cache_lifetime:g} s. Those published from {min(starts):g} to {max(starts):g} s on",
        f"a break every {1 / breaks.rate:.1f} s",
        f"each with {many.patterns} of {many.available} patterns",
    ):
        assert phrase in page


def test_links_either_lose_events_or_break():
    assert {(given.loss > 0, given.rate > 0) for given in settings("tables")} == {(True, False)}
    assert {(given.loss > 0, given.rate > 0) for given in settings("breaks")} == {(False, True)}


def test_every_run_measures_events_that_can_be_recovered_for_their_whole_lifetime():
    for given in settings("tables"):
        assert given.lost_patience == given.cache_lifetime
        assert given.first < given.last == given.duration - given.cache_lifetime
