"""The thesis's simulation of leases, against its analysis."""

import re
from pathlib import Path

import pytest
from pytest import approx

from roamcast.extensions.papers.experiments.markov import CompleteTree
from roamcast.extensions.papers.experiments.thesis.hierarchy import Hierarchy, Parameters
from tests.support.checkout import ROOT

SMALL = Parameters(subscriptions=20_000, lifetime=60, refresh=60, classes=2, events=5, seed=1)


def measured(given):
    hierarchy = Hierarchy(given)
    hierarchy.warm_up()
    return hierarchy, hierarchy.measure()


@pytest.mark.expensive
def test_the_leased_strategy_sends_what_the_analysis_predicts():
    _, found = measured(Parameters(100_000, lifetime=200, refresh=60, classes=30, events=100, seed=1))
    tree = CompleteTree(100_000, rate=1, lifetime=200, refresh=60)
    assert found["leasing"] == approx(tree.leasing, rel=0.04)
    assert found["toggling"] == approx(tree.toggling, rel=0.15)
    assert found["hops"] == approx(tree.notifications + tree.upward, rel=0.03)
    assert found["wrong"] == 0


@pytest.mark.expensive
def test_only_short_lived_entries_need_fewer_renewals_than_equation_3_26():
    hierarchy, lasting = measured(SMALL._replace(lifetime=1e12, classes=10))
    entries = sum(len(one.routing.table.filters_of(link)) for one in hierarchy.brokers for link in one.neighbors)
    assert lasting["leasing"] == approx(100 * entries / 60, rel=0.01)
    assert measured(SMALL._replace(lifetime=6, classes=4))[1]["leasing"] < 0.85 * lasting["leasing"]


def test_a_run_depends_only_on_its_parameters():
    assert measured(SMALL)[1] == measured(SMALL)[1] != measured(SMALL._replace(seed=2))[1]


def test_missing_entries_are_counted():
    hierarchy, _ = measured(SMALL)
    root = hierarchy.brokers[0].routing
    root.remove_link(next(iter(root.links)))
    assert hierarchy.wrong() == SMALL.classes


def test_without_subscriptions_events_only_climb_to_the_root():
    assert measured(SMALL._replace(subscriptions=0))[1]["hops"] == 4


def test_the_index_maps_every_equation_and_figure_to_tests_that_exist():
    table = (
        Path(__file__)
        .with_name("self_stabilizing_equations.md")
        .read_text()
        .partition("| equations | figures |")[2]
        .partition("\n\n")[0]
    )
    rows = [line.split("|")[1:] for line in table.splitlines()[2:]]
    for column, count in enumerate((57, 18)):
        spans = [span for row in rows for span in re.findall(r"3\.(\d+)(?: to 3\.(\d+))?", row[column])]
        assert {n for low, high in spans for n in range(int(low), int(high or low) + 1)} == set(range(1, count + 1))
    for name in re.findall(r"`(test[^`]+)`", table):
        if name.endswith(".py"):
            source = (ROOT / name).read_text()
        else:
            assert f"def {name}(" in source


def test_one_lasting_subscription_is_renewed_on_four_links_and_stands_for_all_classes():
    _, result = measured(SMALL._replace(subscriptions=500, lifetime=1e12, refresh=20, events=0))
    assert (result["leasing"], result["toggling"], result["hops"], result["wrong"]) == (500 * 4 / 20, 0, None, 0)


def test_subscriptions_come_and_go_about_as_often_as_the_analysis_says():
    _, result = measured(SMALL._replace(subscriptions=10_000, lifetime=20, events=0))
    assert result["toggling"] == approx(CompleteTree(10_000, lifetime=20).toggling, rel=0.35)
