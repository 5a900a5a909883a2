"""Writing the results into the documentation."""

import re
from dataclasses import replace

import numpy as np
import pytest

from roamcast.analysis import AnalysisError
from roamcast.extensions.papers.experiments import measured, pages
from roamcast.extensions.papers.experiments.evaluation import ChartSpec
from roamcast.extensions.papers.experiments.findings import Judgment
from roamcast.extensions.papers.experiments.papers import dynamic_topology
from roamcast.extensions.papers.experiments.runner import reproduce
from roamcast.extensions.papers.experiments.verdicts import RULE, Condition, about
from tests.support.evaluations import ARITHMETIC, SMALL, run_arithmetic, run_in_process, tiny


@pytest.fixture
def docs(tmp_path, monkeypatch):
    run_in_process(monkeypatch)
    folder = tmp_path / "docs" / "results"
    (folder / "data").mkdir(parents=True)
    for page, command in (("index", pages.COMMAND), ("dynamic-topology", f"{pages.COMMAND} (dynamic-topology)")):
        (folder / f"{page}.md").write_text(f"before\n{measured.begin(command)}stale\n{measured.END}after\n")
    return folder


@pytest.mark.extended
def test_the_pages_get_the_verdicts_and_causes_with_the_commit_of_the_runs(tmp_path, docs, monkeypatch):
    monkeypatch.setattr(measured, "commit", lambda: "1111111")
    reproduce(tiny(), tmp_path / "out")
    monkeypatch.setattr(measured, "commit", lambda: "2222222")
    pages.write(docs, [reproduce(tiny(), tmp_path / "out")])
    index, page = ((docs / f"{name}.md").read_text() for name in ("index", "dynamic-topology"))
    for text in (index, page):
        assert re.fullmatch(
            r"before\n<!--.*?-->\n.*<small>Measured \S+ at commit 1111111:.*<!-- end -->\nafter\n", text, re.S
        )
        assert "stale" not in text
    assert re.search(r"\| It is cheap \(V\) \| under 1e\+06 \| strawman \S+ ± \S+ \(2 seeds\) \| agrees \|", index)
    assert re.findall(r"\*\*differs\*\* \(\[(\w+)", index) == ["cause", "open"]
    assert re.findall(r"\*\*differs\*\*\. (\w+)", page) == ["The", "Open"]
    assert "Not needed" not in page
    assert "<svg" in (docs / "figures/dynamic-topology/14.svg").read_text()
    assert (docs / pages.DATA).read_text().count("\n") == 4


@pytest.mark.extended
def test_the_readme_gets_our_savings_beside_the_printed_ones(tmp_path, docs, monkeypatch):
    readme = tmp_path / "README.md"
    readme.write_text(measured.begin(pages.COMMAND) + measured.END)
    monkeypatch.setattr(dynamic_topology, "SCALE", SMALL)
    outcome = reproduce(replace(tiny(), claims=dynamic_topology.SAVINGS), tmp_path / "out")
    pages.write(docs, [outcome])
    ours = [float(judgment.ours.split()[0]) for judgment in outcome.findings.judgments]
    assert [int(number) for number in re.findall(r"-?\d+", readme.read_text())] == pytest.approx(
        [14, *ours, 50, 76, 78], abs=0.6
    )


@pytest.mark.extended
def test_failed_runs_leave_the_pages_as_they_were(tmp_path, docs):
    with pytest.raises(AnalysisError, match="8 runs have failed"):
        pages.write(docs, [reproduce(tiny(degree=2), tmp_path / "out")])
    assert "stale" in (docs / "index.md").read_text()


@pytest.fixture
def outcome(tmp_path, docs, monkeypatch):
    """The outcome of ARITHMETIC, for which `docs` gets a page."""
    (docs / "sums.md").write_text(measured.begin(f"{pages.COMMAND} (arithmetic)") + measured.END)
    run_arithmetic(monkeypatch)
    monkeypatch.setattr(measured, "stamp", lambda load: "Measured today.\n")
    return reproduce(ARITHMETIC, tmp_path / "out")


def block_lines(page):
    """Return the lines of a page's measured block that are not empty."""
    [block] = re.findall(r"<!-- measured: .*? -->(.*)<!-- end -->", page.read_text(), re.S)
    return [line for line in block.splitlines() if line]


def test_the_index_has_a_row_per_claim_and_links_each_disagreement_to_its_page(docs, outcome):
    pages.write(docs, [outcome])
    assert block_lines(docs / "index.md") == [
        "| Claim (section) | Paper | Ours | Verdict |",
        "| --- | --- | --- | --- |",
        "| **[Sums](sums.md)**, by Gauss |  |  |  |",
        "| Small is cheap (2.1) | under 20 ms | cost 12 ± 2 ms (3 seeds) | agrees |",
        "| Small costs ten (2.2) | 10 ms | cost 12 ± 2 ms (3 seeds) | unsure |",
        "| Large is cheap (2.3) | under 20 ms | cost 52 ± 2 ms (3 seeds) | **differs** ([cause](sums.md)) |",
        "| Large is dear (2.4) | over 90 ms | cost 52 ± 2 ms (3 seeds) | **differs** ([open](sums.md)) |",
        f"Verdicts: 1 agrees, 1 unsure, 2 differs ([data](data/papers.csv)). {RULE}",
        "<small>Measured today.</small>",
    ]
    assert (docs / "data/papers.csv").read_text() == outcome.page.with_name("verdicts.csv").read_text()


def test_the_page_of_an_evaluation_has_its_tables_figures_and_causes(docs, outcome):
    outcome.findings.charts.append((ChartSpec("3", "Cost and base", "base", "cost", lambda runs: []), []))
    outcome.page.with_name("figure-3.svg").write_text("<svg/>")
    pages.write(docs, [outcome])
    assert block_lines(docs / "sums.md") == [
        "6 runs took 1.0 CPU minutes.",
        "**Costs**",
        "|  | small | large | seeds |",
        "| --- | --- | --- | --- |",
        "| sum | 12 ± 2 | 52 ± 2 | 3 |",
        "![Cost and base](figures/arithmetic/3.svg)",
        "[Verdicts](index.md): 1 agrees, 1 unsure, 2 differs.",
        "- *Small costs ten:* **unsure**. Too few seeds.",
        "- *Large is cheap:* **differs**. Our links are slower.",
        "- *Large is dear:* **differs**. Open: we have not found the cause.",
        "<small>Measured today.</small>",
    ]
    assert (docs / "figures/arithmetic/3.svg").read_text() == "<svg/>"


def test_the_readme_names_only_the_three_savings(tmp_path, docs, outcome):
    readme = tmp_path / "README.md"
    readme.write_text(measured.begin(pages.COMMAND) + measured.END)
    for claim, ours, printed in zip(dynamic_topology.SAVINGS, (48.6, 73.1, 80.3), (50, 76, 78)):
        outcome.findings.judgments.append(Judgment(claim, [Condition("", np.full(3, ours), about(printed, "%"))]))
    pages.write(docs, [outcome])
    [sentence] = block_lines(readme)
    assert "49, 73 and 80 % less overhead than the naive way" in sentence
    assert "their authors report up to 50, 76 and 78 %" in sentence


def test_a_folder_without_the_page_of_an_evaluation_gives_a_one_line_error(docs, outcome):
    (docs / "sums.md").unlink()
    with pytest.raises(AnalysisError, match="--pages: .*sums.md.*; give the folder docs/results of a checkout"):
        pages.write(docs, [outcome])
