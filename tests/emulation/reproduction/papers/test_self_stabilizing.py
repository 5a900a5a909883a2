"""The thesis's evaluation: its simulator against the analysis, the verdicts, and the command."""

from __future__ import annotations

import csv
import math
import re
from dataclasses import replace
from pathlib import Path

import pytest
from pytest import approx

from roamcast.emulation.reproduction import aggregate, plots, simulators, verdicts
from roamcast.emulation.reproduction.evaluation import required_runs
from roamcast.emulation.reproduction.papers.self_stabilizing import SELF_STABILIZING as EVALUATION
from roamcast.emulation.reproduction.papers.self_stabilizing.claims import break_even, compare
from roamcast.emulation.reproduction.papers.self_stabilizing.figures import SETTINGS, SIZES
from roamcast.emulation.reproduction.points import Point, Tables
from roamcast.emulation.reproduction.runner import reproduce
from roamcast.emulation.reproduction.thesis.hierarchy import Hierarchy, Parameters
from roamcast.emulation.studies import store
from roamcast.emulation.studies.markov import CompleteTree
from tests.support.command import here

SMALL = Parameters(subscriptions=20_000, lifetime=60, refresh=60, classes=2, events=5, seed=1)


def measured(given):
    hierarchy = Hierarchy(given)
    hierarchy.warm_up()
    return hierarchy, hierarchy.measure()


def ideal(renewals=1.0, half=0.001):
    """Points on the formulas, with this relative interval, and with renewals scaled by a factor."""
    found = Tables()
    for panel in EVALUATION.panels:
        for series, line in zip(panel.series, panel.formulas):
            for size in SIZES:
                mean = line.value(size)
                if series.quantity in ("leasing", "control"):
                    mean += (renewals - 1) * CompleteTree(size, refresh=series.overrides["refresh"]).leasing
                found.points[panel.name, series.name, size] = Point(mean, mean * (1 - half), mean * (1 + half), 30)
    return found


def differing(points):
    return {one.says: one.measured for one in verdicts.judge(EVALUATION.claims, points) if one.verdict != "agrees"}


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


def test_all_curves_share_their_runs():
    assert len(required_runs(EVALUATION, EVALUATION.panels, 1, {})) == len(SETTINGS) * len(SIZES)


def test_without_subscriptions_events_only_climb_to_the_root(tmp_path):
    panels = [EVALUATION.panels[0]._replace(sweep=("subscriptions", (0,)))]
    for given in required_runs(EVALUATION, panels, 1, {}):
        store.write(tmp_path / f"{store.key(given)}.json", simulators.execute(given))
    found = aggregate.build(EVALUATION, panels, 1, {}, tmp_path)
    assert [point.mean for point in found.points.values()] == [0, 0, 0, 0, 116_000, 11_600]


def test_the_tolerance_is_one_percent_or_the_confidence_interval():
    tight = Point(100, 99.9, 100.1, 9)
    wide = Point(100, 95, 105, 9)
    single = Point(100, math.nan, math.nan, 1)
    assert [compare(100.9, tight), compare(96, wide), compare(100.9, single)] == ["agrees"] * 3
    assert [compare(101.1, tight), compare(94, wide), compare(94, single)] == ["differs", "differs", "unsure"]


def test_the_eight_break_even_points():
    found = [break_even(ideal(), "3.3", rate, setting).mean for rate in (1000, 100) for setting in SETTINGS]
    assert found == approx([299_172, 483_799, 289_926, 467_912, 122_460, 289_926, 92_475, 184_450], abs=1)


def test_the_interval_of_a_break_even_follows_from_those_of_its_curves():
    point = break_even(ideal(half=0.01), "3.3", 1000, (600, 60))
    shifted = break_even(ideal(renewals=1 - math.hypot(0.01, 0.01)), "3.3", 1000, (600, 60))
    assert point.high - point.mean == approx(shifted.mean - point.mean, rel=0.03)


def test_only_the_misprints_differ_from_the_analysis():
    found = differing(ideal())
    assert len(found) == 4
    assert all(("as printed" in says or "caption" in says) and "; " in ours for says, ours in found.items())


@pytest.mark.parametrize(("renewals", "explained"), [(0.8, True), (1.2, False)])
def test_a_deviating_simulation_gets_the_verdict_differs(renewals, explained):
    found = differing(ideal(renewals))
    assert sum(says.startswith("break-even") for says in found) == 8
    assert ["(3.26)" in ours for says, ours in found.items() if "analysis matches" in says] == [explained] * 4


def test_points_are_drawn_with_their_intervals():
    (axes,) = plots.chart(EVALUATION, EVALUATION.panels[1], ideal(half=0.1)).axes
    assert axes.get_ylim() == (0, 3000)
    assert len(axes.containers) == 6
    assert axes.containers[-1][2][0].get_segments()[0][:, 1] == approx([0.9 * 11_600, 1.1 * 11_600])


@pytest.mark.expensive
def test_a_figure_of_the_analysis_needs_no_runs(tmp_path):
    done = here("reproduce", "self-stabilizing", "--figure", "3.10", "--out", "out", cwd=tmp_path)
    assert done.returncode == 0
    assert done.stdout.startswith("0 runs")
    assert "agrees     figure 3.10: x converges to 120,000" in done.stdout
    *_, last = csv.DictReader((tmp_path / "out" / "figure-3.10.csv").read_text().splitlines())
    assert float(last["mean"]) == approx(CompleteTree(500_000).entries, abs=1)
    assert "within 1% of ours" in (tmp_path / "out" / "reproduction.html").read_text()


def test_the_index_maps_every_equation_and_figure_to_tests_that_exist():
    root = Path(__file__).resolve().parents[4]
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
            source = (root / name).read_text()
        else:
            assert f"def {name}(" in source


@pytest.mark.expensive
def test_the_evaluation_resumes(tmp_path):
    small = replace(EVALUATION, panels=(EVALUATION.panels[0]._replace(sweep=("subscriptions", (0, 5000))),))
    outcomes = [reproduce(small, tmp_path, seeds=seeds) for seeds in (1, 2, 2)]
    assert [(one.done, one.tables.runs, one.tables.wrong) for one in outcomes] == [(8, 8, 0), (8, 16, 0), (0, 16, 0)]
