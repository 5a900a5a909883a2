"""The command that writes the pages of the papers' evaluations."""

from __future__ import annotations

import math
from types import SimpleNamespace

import pytest

from roamcast.cli.commands.reproduce import PAPERS
from roamcast.emulation.reproduction import papers, simulators
from roamcast.emulation.reproduction.evaluation import required_runs
from roamcast.emulation.studies import engine
from tests.bench.measured import ROOT
from tests.bench.papers import __main__ as command
from tests.bench.papers.pages import PAGES, Page, restrict


@pytest.mark.parametrize("name", PAPERS)
def test_a_page_names_existing_panels_and_all_its_figures(name):
    page = PAGES[name]
    panels = restrict(papers.load(name), page).panels
    assert all(panel.sweep[1] for panel in panels)
    assert set(page.tables) <= {panel.name for panel in panels}
    assert set(page.figures) <= {panel.name for panel in panels if panel.drawn}
    for parameter, values in page.points.items():
        assert set(values) == {x for panel in panels if panel.sweep[0] == parameter for x in panel.sweep[1]}
    assert set(page.figures) == {path.stem for path in ROOT.glob(f"docs/results/figures/{name}/*.svg")}


@pytest.mark.parametrize("name", PAPERS)
def test_no_scenario_depends_on_the_default_strategy_or_payload(name):
    evaluation = papers.load(name)
    panels = [panel for panel in evaluation.panels if panel.seed == "run.seed"]
    for run in required_runs(evaluation, panels, 1, {}) + PAGES[name].extra_runs(1):
        if "run.seed" in run:
            assert "workload.payload" in run
            assert run.keys() & {"node.preset", "node.strategy"} or "strategy" in run["node"]


def test_seeds_are_added_within_the_time_budget_and_never_repeated(tmp_path, monkeypatch):
    executed = []

    def run_all(run, runs, save):
        for params in runs:
            executed.append(params["run.seed"])
            save(params, {"code": simulators.backend_for(params).code})

    monkeypatch.setattr(engine, "run_all", run_all)
    monkeypatch.setattr(command, "time", SimpleNamespace(monotonic=lambda: len(executed)))  # a run takes a second
    seeds = [command.add_seeds(papers.load("location"), Page(seeds=4), tmp_path, budget) for budget in (0, 17, 0, 99)]
    assert seeds == [0, 2, 2, 4]
    assert executed == sorted([1, 2, 3, 4] * 6)


def test_a_figure_gets_no_runs_beyond_its_seed_limit(tmp_path, monkeypatch):
    batches = []
    monkeypatch.setattr(engine, "run_all", lambda run, runs, save: batches.append(runs))
    command.add_seeds(papers.load("self-optimizing"), Page(seeds=2, max_seeds={"5.6": 1}), tmp_path, math.inf)
    assert [any("ttl" in params for params in runs) for runs in batches] == [True, False]
