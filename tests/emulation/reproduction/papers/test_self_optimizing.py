"""The evaluation of self-optimizing trees: its runs, its verdicts on made-up results, and the command."""

from __future__ import annotations

import csv
from dataclasses import replace

import numpy as np
import pytest
from pytest import approx

from roamcast.emulation.reproduction import aggregate, plots, verdicts
from roamcast.emulation.reproduction.evaluation import required_runs
from roamcast.emulation.reproduction.papers.self_optimizing import SELF_OPTIMIZING as EVALUATION
from roamcast.emulation.reproduction.runner import reproduce
from roamcast.emulation.reproduction.thesis.optimizing import DEFAULTS, SEED
from roamcast.emulation.studies import store


def thesis_result(given):
    """A result that fits the thesis's text, with associativity ahead."""
    given = DEFAULTS | given
    name = given["heuristic"]
    change = given["change"]
    time = np.arange(given["ticks"] // 1000)
    end, lag, exchanges, degree = {
        "ci": (0.45, 4.5, 83, 21),
        "mst": (0.55, 1, 0, 19),
        "mit": (0.58, 4.5, 41, 18),
        "associativity": (0.4, 1, 30, 12),
        "none": (1, 1, 0, 5),
    }[name]
    end += 0.04 * (given["least_load"] == 1 and name != "mst") - 0.02 * given["locality"] - 0.01 * (change == "slow")
    end += 0.2 * (given["alpha"] - 0.5) * (name == "mst")
    share = end + (1 - end) * np.exp(-time / lag) * (time < 15)
    spike = np.isin(time, (25, 26, 50, 51)) * (change == "abrupt" and name != "mit")
    drift = (26 <= time) * (time < 55) * (change == "slow") * {"ci": 5, "mst": 20}.get(name, 0)
    forwarding = 1e6 * (share + 0.3 * spike) + 7 * max(4608 - given["cache"], 0) * (time > 0)
    ones = np.ones(len(time))
    sums = {
        "events": 1e4 * ones,
        "static forwarding": 1e6 * ones,
        "bound": 2e5 * ones,
        "forwarding": forwarding,
        "hops": 1e5 * share,
        "messages": 3e5 * share,
        "control messages": 100 * exchanges * ones,
        "broadcasts": 3000 * given["ttl"] * ones,
        "reconfigurations": 1000 * ones,
        "exchanges": exchanges + 30 * spike + drift,
    }
    return {"sums": sums, "degrees": [1] * 99 + [degree], "static degrees": [2] * 100}


def with_the_roles_swapped(given):
    turned = {"ci": "mit", "mit": "mst", "mst": "ci", "associativity": "none", "none": "associativity"}
    return thesis_result(given | {"heuristic": turned[(DEFAULTS | given)["heuristic"]]})


def with_the_settings_reversed(given):
    given = DEFAULTS | given
    given |= {"ttl": 15 - given["ttl"], "cache": given["cache"] - 5000, "least_load": int(given["least_load"] < 1)}
    given |= {"alpha": 1 - given["alpha"], "locality": -10 * given["locality"]}
    return thesis_result(given | {"change": {"abrupt": "slow", "slow": "abrupt"}.get(given["change"], "none")})


def with_heuristics_that_only_cost(given):
    result = thesis_result(given | {"heuristic": "none"})
    sums = result["sums"]
    sums["static forwarding"] *= np.linspace(1, 0.5, len(sums["events"]))
    sums["reconfigurations"] *= 100
    if given.get("heuristic") != "mst":
        sums["exchanges"] += np.arange(len(sums["events"])) // 25 * 50
    return result | {"degrees": [3] * 99 + [50]}


def points(made, folder):
    """The points of one seed, taken as exact so that no verdict is unsure."""
    for given in required_runs(EVALUATION, EVALUATION.panels, 1, {}):
        result = made(given)
        result["sums"] = {name: values.tolist() for name, values in result["sums"].items()}
        store.write(folder / f"{store.key(given)}.json", result)
    found = aggregate.build(EVALUATION, EVALUATION.panels, 1, {}, folder)
    found.points = {key: point._replace(low=point.mean, high=point.mean) for key, point in found.points.items()}
    return found


@pytest.fixture(scope="module")
def ideal(tmp_path_factory):
    return points(thesis_result, tmp_path_factory.mktemp("ideal"))


def test_results_as_in_the_thesis_agree_except_with_its_misprint(ideal):
    found = [one for one in verdicts.judge(EVALUATION.claims, ideal) if one.verdict != "agrees"]
    assert [one.says for one in found] == ["CI makes about twice as many as lMST (as printed)"], found


@pytest.mark.extended
def test_every_verdict_can_fail(tmp_path):
    unfailing = {claim[:2] for claim in EVALUATION.claims}
    for made in (with_the_roles_swapped, with_the_settings_reversed, with_heuristics_that_only_cost):
        judged = verdicts.judge(EVALUATION.claims, points(made, tmp_path))
        unfailing -= {one[:2] for one in judged if one.verdict == "differs"}
    assert not unfailing


def test_without_runs_nothing_is_judged(tmp_path):
    found = aggregate.build(EVALUATION, EVALUATION.panels, 1, {}, tmp_path)
    assert {one.verdict for one in verdicts.judge(EVALUATION.claims, found)} == {"unmeasured"}


def test_figure_5_7_shows_the_absolute_difference_to_the_next_size(ideal):
    assert [ideal.at("5.7", "CI", size).mean for size in (256, 4352, 4608, 8704)] == approx([7 * 256, 7 * 256, 0, 0])


def test_figures_share_their_runs():
    def runs(*figures):
        return len(required_runs(EVALUATION, EVALUATION.panels_of(figures), 1, {}))

    assert [runs("5.6"), runs("5.7"), runs("5.6", "5.7")] == [10, 35, 44]
    assert runs("5.10", "5.11", "5.13", "5.14") == 6
    assert runs("5.12") == 3
    assert runs("5.12", "5.15", "5.16") == 3 + 2 * 4 * 3


def test_curves_keep_their_labels_and_end_at_their_maximum_degree(ideal):
    panels = {panel.name: panel for panel in EVALUATION.panels}
    (axes,) = plots.chart(EVALUATION, panels["5.8"], ideal).axes
    assert axes.get_legend_handles_labels()[1] == ["CI", "lMST", "lMIT", "static", "lower bound"]
    (axes,) = plots.chart(EVALUATION, panels["5.12"], ideal).axes
    assert [line.get_xdata()[-1] for line in axes.lines] == [21, 19, 18, 2]


@pytest.mark.expensive
def test_the_evaluation_resumes(tmp_path):
    small = {"brokers": 12, "jobs": 3, "subscribers": 3}
    panels = tuple(panel._replace(base=panel.base | small) for panel in EVALUATION.panels_of(("5.8",)))
    evaluation = replace(EVALUATION, panels=tuple(one._replace(sweep=("jobs", (3,))) for one in panels if one.drawn))
    outcomes = [reproduce(evaluation, tmp_path, seeds=seeds) for seeds in (1, 2, 2)]
    assert [(one.done, one.tables.runs, one.tables.missing) for one in outcomes] == [(3, 3, []), (3, 6, []), (0, 6, [])]
    rows = list(csv.DictReader((tmp_path / "figure-5.8.csv").read_text().splitlines()))
    assert len(rows) == 5 * 30
    assert {row["runs"] for row in rows} == {"2"}
    assert {store.read(path)["parameters"][SEED] for path in (tmp_path / "results").iterdir()} == {1, 2}


def test_a_bin_without_savings_does_not_inflate_the_overhead():
    sums = {
        "static forwarding": [900, 900],
        "forwarding": [500, 1100],
        "broadcasts": [4, 4],
        "reconfigurations": [1, 1],
    }
    assert EVALUATION.quantities.scalar("overhead:0:2000", {"sums": sums}) == approx(5)
