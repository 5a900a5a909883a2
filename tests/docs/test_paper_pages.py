"""The command that writes the pages of the papers' evaluations."""

from __future__ import annotations

import math
from types import SimpleNamespace

import pytest

from roamcast.cli.commands.reproduce import PAPERS
from roamcast.emulation.reproduction import papers, simulators
from roamcast.emulation.studies import engine
from tests.bench.measured import ROOT
from tests.bench.papers import __main__ as command
from tests.bench.papers.pages import PAGES, Page


@pytest.mark.parametrize("name", PAPERS)
def test_a_page_names_existing_panels_and_all_its_figures(name):
    page = PAGES[name]
    panels = papers.load(name).panels
    assert set(page.tables) <= {panel.name for panel in panels}
    assert set(page.figures) <= {panel.name for panel in panels if panel.drawn}
    assert set(page.figures) == {path.stem for path in ROOT.glob(f"docs/results/figures/{name}/*.svg")}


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
