"""The report of several seeds, from given metrics."""

import re
from dataclasses import replace

import pyarrow as pa
import pytest

from roamcast.analysis import Results
from roamcast.analysis.comparison.groups import RunGroup
from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.io.warehouse import Warehouse
from roamcast.analysis.report import charts, line_styles
from roamcast.analysis.report.studies import combined
from roamcast.diagnostics import Diagnostic
from tests.analysis.support.pages import cells
from tests.analysis.support.summaries import samples


@pytest.fixture
def drawn(monkeypatch):
    """The arguments of each chart, which test_charts_rules.py draws."""
    calls = []
    for name in ("metric_of_runs", "losses_of_runs", "delivery_of_runs"):
        monkeypatch.setattr(charts, name, lambda *given: calls.append(given) or charts.Drawing("", ""))
    return calls


def test_each_seed_has_its_numbers_its_link_and_its_marks(tmp_path, drawn):
    first, second = samples([0, 0], first_seed=4)
    shared = {"ratio_all": 0.1, "unpublished": 0, "unsubscribed": 0, "bound": float("nan")}
    first = replace(first, metrics=shared | {"ratio": 0.5, "twice": 0, "lost_late": 3}, invalid_because=["too slow"])
    second = replace(second, metrics=shared | {"ratio": 0.7, "twice": 1, "lost_late": 0}, path=tmp_path / "a b")
    second = replace(second, report=tmp_path / "a b/report.html", diagnostics=[Diagnostic("healing", "", "fine")])
    Results([first, second], failed=["seed 6: died"]).write_report(tmp_path / "all.html", ["mind the gap"])
    page = (tmp_path / "all.html").read_text()

    numbers = {row[0]: row[1:] for row in cells(page, 'class="numbers"')}
    assert numbers["Delivery: packet delivery ratio"] == ["60.0 [0.0, 100.0] %", "50.0 %", "70.0 %"]
    assert "Delivery: physical bound" not in numbers
    assert cells(page, 'id="runs"') == [
        [f"{first.run_id} not valid", "4", "50.0 %"],
        ["a b safety violated", "5", "70.0 %"],
    ]
    assert re.findall(r'<a href="([^"#]+)">', page) == ["a%20b/report.html"]
    assert re.findall(r'data-name="(.*?)"', page) == ["all-ratio", "all-losses"]
    texts = [
        "park, seed 4: too slow",
        "Safety is violated",
        "seed 6: died",
        "mind the gap",
        "Notes on single",
        "fine [h",
    ]
    assert sorted(texts, key=page.index) == texts

    (_, ratios, _), (losses,) = drawn
    assert ratios == {"": {4: 0.5, 5: 0.7}}
    assert {name: lost.to_dict() for name, lost in losses.items()} == {"seed 4": {"late": 3}, "seed 5": {}}


def test_runs_with_different_windows_share_their_bins(tmp_path, drawn):
    runs = []
    for seed, window in ((1, [12.5, 60.0]), (2, [10.0, 110.0])):
        pair = {"published": 13.0, "in_time": False, "local": False, "node_down": False, "times": 0}
        tables = Warehouse(tmp_path).partition(str(seed))
        tables.write("outcomes", pa.Table.from_pylist([pair | {"recovered": False}] * seed, arrow_schema("outcomes")))
        runs += samples([{"node_down": seed - 1}], {"run.window": window}, first_seed=seed, tables=tables)
    [figure] = combined.delivery_over_time([RunGroup("old", runs)], line_styles.of_runs(runs))
    [(groups, width, _)] = drawn
    counts = {name: bins[["bin", "expected"]].to_numpy().tolist() for name, bins in groups["old"].items()}
    assert (counts, width) == ({"old seed 1": [[12, 1]], "old seed 2": [[12, 2]]}, 2)
    assert figure.caption == "The lines leave out subscribers whose host was down."
