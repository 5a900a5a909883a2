"""The evaluations still are those that docs/results describes. After changing one, measure its pages again."""

import csv
import re
from xml.etree import ElementTree

import pytest

from roamcast.extensions.papers.commands.reproduce import PAPERS
from roamcast.extensions.papers.experiments import pages, papers
from roamcast.extensions.papers.experiments.runs import Runs
from tests.support.checkout import ROOT

RESULTS = ROOT / "docs" / "results"


@pytest.fixture(params=PAPERS)
def evaluation(request):
    return papers.load(request.param)


def published_conditions(evaluation):
    with (RESULTS / pages.DATA).open(encoding="utf-8") as file:
        return [row for row in csv.DictReader(file) if row["evaluation"] == evaluation.name]


def without_results(evaluation):
    return Runs(lambda params: None, evaluation.seed_key)


def test_the_claims_allow_the_published_ranges(evaluation):
    ours = [
        (claim.statement, condition.label, condition.allowed.unit, pytest.approx(condition.allowed[:2]))
        for claim in evaluation.claims
        for condition in claim.check(without_results(evaluation))
    ]
    assert ours == [
        (row["claim"], row["quantity"], row["unit"], (float(row["allowed_low"]), float(row["allowed_high"])))
        for row in published_conditions(evaluation)
    ]


def test_an_evaluation_needs_as_many_runs_as_its_page_reports(evaluation):
    page = (RESULTS / evaluation.page).read_text(encoding="utf-8")
    [reported] = re.findall(rf"\({evaluation.name}\) -->\n\n([\d,]+) runs took", page)
    assert f"{len(evaluation.required_runs()):,}" == reported


def test_the_published_figures_have_the_labels_and_ticks_of_the_charts(evaluation):
    for chart in evaluation.charts:
        drawing = ElementTree.parse(RESULTS / "figures" / evaluation.name / f"{chart.figure}.svg")
        texts = [element.text for element in drawing.findall(".//{*}text")]
        curves = chart.curves(without_results(evaluation))
        assert {chart.title, chart.xlabel, chart.ylabel, *(curve.label for curve in curves)} <= set(texts)
        if chart.xlog:  # such an axis has a tick at each measured value
            assert texts[: texts.index(chart.xlabel)] == [f"{x:g}" for x in curves[0].points]
