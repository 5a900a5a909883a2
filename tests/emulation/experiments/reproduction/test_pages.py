"""Writing the results into the documentation."""

from __future__ import annotations

import re
from dataclasses import replace

import pytest

from roamcast.analysis import AnalysisError
from roamcast.emulation.experiments.reproduction import measured, pages
from roamcast.emulation.experiments.reproduction.papers import dynamic_topology
from roamcast.emulation.experiments.reproduction.runner import reproduce
from tests.support.evaluations import SMALL, run_in_process, tiny

pytestmark = pytest.mark.extended


@pytest.fixture
def docs(tmp_path, monkeypatch):
    run_in_process(monkeypatch)
    folder = tmp_path / "docs" / "results"
    (folder / "data").mkdir(parents=True)
    for page, command in (("index", pages.COMMAND), ("dynamic-topology", f"{pages.COMMAND} (dynamic-topology)")):
        (folder / f"{page}.md").write_text(f"before\n{measured.begin(command)}stale\n{measured.END}after\n")
    return folder


def test_the_pages_get_the_verdicts_and_causes_with_the_commit_of_the_runs(tmp_path, docs, monkeypatch):
    monkeypatch.setattr(measured, "commit", lambda: "1111111")
    reproduce(tiny(), tmp_path / "out")
    monkeypatch.setattr(measured, "commit", lambda: "2222222")
    pages.write(docs, [reproduce(tiny(), tmp_path / "out")])
    index, page = ((docs / f"{name}.md").read_text() for name in ("index", "dynamic-topology"))
    for text in (index, page):
        assert re.fullmatch(r"before\n<!--.*?-->\nMeasured \S+ at commit 1111111:.*<!-- end -->\nafter\n", text, re.S)
        assert "stale" not in text
    assert re.search(r"\| It is cheap \(V\) \| under 1e\+06 \| strawman \S+ ± \S+ \(2 seeds\) \| agrees \|", index)
    assert re.findall(r"\*\*differs\*\* \(\[(\w+)", index) == ["cause", "open"]
    assert re.findall(r"\*\*differs\*\*\. (\w+)", page) == ["The", "Open"]
    assert "Not needed" not in page
    assert "<svg" in (docs / "figures/dynamic-topology/14.svg").read_text()
    assert (docs / pages.DATA).read_text().count("\n") == 4


def test_the_readme_gets_our_savings_beside_the_printed_ones(tmp_path, docs, monkeypatch):
    readme = tmp_path / "README.md"
    readme.write_text(measured.begin(pages.COMMAND) + measured.END)
    monkeypatch.setattr(dynamic_topology, "SCALE", SMALL)
    outcome = reproduce(replace(tiny(), claims=dynamic_topology.SAVINGS), tmp_path / "out")
    pages.write(docs, [outcome])
    ours = [float(judgment.ours.split()[0]) for judgment in outcome.findings.judgments]
    assert [int(number) for number in re.findall(r"-?\d+", readme.read_text())] == pytest.approx(
        [*ours, 50, 76, 78], abs=0.6
    )


def test_failed_runs_leave_the_pages_as_they_were(tmp_path, docs):
    with pytest.raises(AnalysisError, match="8 runs have failed"):
        pages.write(docs, [reproduce(tiny(degree=2), tmp_path / "out")])
    assert "stale" in (docs / "index.md").read_text()
