"""The report of a study, and its labels for print."""

import io
import json
import math
import re
from dataclasses import replace

import pandas as pd
import pytest

from roamcast.analysis import Results
from roamcast.analysis.comparison.relevant_metrics import MAIN_METRICS
from tests.analysis.support.summaries import samples


def study(uptimes, protocols):
    runs = []
    for uptime in uptimes:
        for index, protocol in enumerate(protocols):
            metrics = {"ratio": 0.9 - 5 / uptime - index / 100, "host_churn": 60 / uptime, "availability": 0.9}
            metrics |= {"reconciliation_bytes": 100.0 + index, "expected": 200.0, "lost_late": 10.0}
            values = [metrics | {"latency_mean": 0.01 * seed} for seed in (1, 2, 3)]
            keys = {"churn.uptime": uptime, "node.reconcile": protocol}
            runs += samples(values, keys, setting=f"uptime={uptime:g}, reconcile={protocol}")
    return Results(runs, failed=["uptime=20, seed 4: the process died"])


def figures(page):
    found = re.findall(r'<figure data-name="\w+-([\w-]+)">.*?"application/json">(.*?)</script>', page, re.S)
    return {name: pd.read_csv(io.StringIO(json.loads(text))) for name, text in found}


@pytest.mark.extended
def test_the_report_opens_with_the_metrics_of_its_keys_against_the_swept_key(tmp_path):
    study([20.0, 60.0, math.inf], ["timed", "path"]).write_report(tmp_path / "report.html", ["mind the gap"])
    page = (tmp_path / "report.html").read_text()
    drawn = figures(page)
    assert {"ratio", "reconciliation_bytes", "availability"} <= set(drawn)
    assert list(drawn["ratio"]["churn.uptime"]) == [20, 60, math.inf] * 2
    assert set(zip(drawn["ratio"]["metric"], drawn["ratio"]["unit"], strict=True)) == {("ratio", "0 to 1")}
    assert f'<figure data-name="{tmp_path.name}-ratio">' in page
    assert ">no churn</text>" in page
    texts = ("<figure", 'class="numbers"', "the process died", "mind the gap", 'class="losses"', 'id="runs"')
    positions = [page.index(text) for text in texts]
    assert positions == sorted(positions)
    assert "<td>5.0\u00a0%<" in page


@pytest.mark.extended
def test_conclusions_stand_as_text_above_the_results(tmp_path):
    comparison = replace(study([20.0], ["timed", "path"]).compare(), conclusions=["Try <path>.", "Then measure."])
    comparison.save(tmp_path / "report.html")
    above = (tmp_path / "report.html").read_text().partition('<h2 id="findings">')[0]
    assert re.findall(r'<p class="conclusion">(.*)</p>', above) == ["Try &lt;path&gt;.", "Then measure."]


def cells(page, heading):
    """Return the value and the mark of each cell of the table below a heading, by row."""
    table = page[page.index(f'<h2 id="{heading}">') :].partition("</table>")[0]
    return [re.findall(r'<td>([^<]*)<b class="mark">(.?)</b>', row) for row in table.split("<tr>")[2:]]


def test_the_results_at_the_top_have_the_verdicts_of_the_comparison(tmp_path, monkeypatch):
    monkeypatch.setenv("COLUMNS", "200")  # in a narrower table, intervals get their own lines
    # By itself, the gain has p = 0.01. It does not survive the correction for the other metrics.
    base = [{"ratio": 0.8} | dict.fromkeys(MAIN_METRICS[1:], 0.5)] * 3
    gains = {0.08: 0.6, 0.1: 0.4, 0.115: 0.52}
    other = [{"ratio": 0.8 + gain} | dict.fromkeys(MAIN_METRICS[1:], noise) for gain, noise in gains.items()]
    results = Results(samples(base) + samples(other, {"node.reconcile": "path"}))
    assert list(results.compare(metrics="ratio").differences().verdict) == ["differs"]
    results.write_report(tmp_path / "report.html")
    page = (tmp_path / "report.html").read_text()
    assert [row[0] for row in cells(page, "findings")] == [("80.0", ""), ("89.8", "?")]
    assert cells(page, "numbers")[1][0] == ("89.8", "?")
    assert re.search(r"path +89.8 \(\+9.8 \[.*?\]\) \?", results.compare().brief())


@pytest.mark.extended
def test_the_results_have_a_row_for_each_setting_and_each_trend(tmp_path):
    study([20.0, 50.0, math.inf], ["timed", "path"]).write_report(tmp_path / "report.html")
    page = (tmp_path / "report.html").read_text()
    ratios = [row[0][0] for row in cells(page, "findings")]
    assert ratios == ["65.0", "64.0", "80.0", "79.0", "90.0", "89.0", "+25.0", "+25.0"]
    assert "trend, mean uptime (s) 20 to no churn: path" in page


@pytest.mark.extended
def test_twelve_lines_are_divided_between_two_figures(tmp_path):
    study([20.0, 60.0], [f"p{number}" for number in range(12)]).write_report(tmp_path / "report.html")
    drawn = figures((tmp_path / "report.html").read_text())
    assert [drawn[name]["line"].nunique() for name in ("ratio-1", "ratio-2")] == [6, 6]


def test_no_churn_is_drawn_right_of_the_longest_uptime():
    [axes] = study([20.0, 60.0, 180.0, math.inf], ["timed", "path"]).plot("ratio").axes
    assert [label.get_text() for label in axes.get_xticklabels()] == ["20", "60", "180", "no churn"]
    assert 180 < axes.get_xticks()[-1] < axes.get_xlim()[1] < 1000
    assert axes.get_xlabel() == "mean uptime (s)"
    assert axes.get_legend_handles_labels()[1] == ["timed", "path"]


def test_protocols_are_compared_at_each_point_in_a_table_with_a_column_for_each_key():
    table = study([20.0, math.inf], ["timed", "path"]).compare(metrics="ratio").to_latex()
    rows = [line.split(" & ")[:2] for line in table.splitlines() if " & " in line]
    assert rows == [
        ["mean uptime (s)", "reconciliation"],
        ["20", "timed"],
        ["", "path"],
        ["no churn", "timed"],
        ["", "path"],
    ]
