"""The combined report shows the numbers of the runs' own tables."""

import html
import re
from dataclasses import replace
from pathlib import Path

import pandas as pd
import pytest

from roamcast.analysis import load
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.studies import combined, comparison_table
from roamcast.analysis.report.text import format_estimate
from roamcast.cli.main import main
from tests.analysis.support.pages import cells, drawn
from tests.analysis.support.rundirs import network

pytestmark = pytest.mark.expensive


@pytest.fixture(scope="module")
def seeds(tmp_path_factory):
    folder = tmp_path_factory.mktemp("several")
    paths = [
        network(6, 40.0, seed, radius=200.0, side=350.0, kinds=3, loss=0.1, deadline=5.0).write(folder / f"seed-{seed}")
        for seed in (1, 2)
    ]
    for path in paths:
        analyse_run(path, report=True)
    summary = load(paths).summary()
    combined.write_runs(summary, load(paths).runs, [], folder / "all.html")
    return folder, summary, (folder / "all.html").read_text()


def counted(run: Path) -> pd.DataFrame:
    pairs = pd.read_parquet(run / "tables" / "outcomes")
    return pairs[~pairs["local"] & ~pairs["node_down"]]


def test_the_runs_of_a_scenario_share_one_report(seeds):
    folder, summary, page = seeds
    assert re.findall(r'<a href="([^"#]+)">', page) == ["seed-1/report.html", "seed-2/report.html"]
    runs = cells(page, 'id="runs"')
    assert [row[:2] for row in runs] == [["seed-1", "1"], ["seed-2", "2"]]
    assert [row[2] for row in runs] == [
        f"{100 * counted(folder / name)['in_time'].mean():.1f} %" for name in ("seed-1", "seed-2")
    ]
    numbers = {row[0]: row[1:] for row in cells(page, 'class="numbers"')}
    assert numbers["Delivery: packet delivery ratio"] == [
        format_estimate(summary.estimate("ratio"), "share"),
        runs[0][2],
        runs[1][2],
    ]
    assert numbers["Delivery: expected"][1:] == [str(len(counted(folder / name))) for name in ("seed-1", "seed-2")]
    assert "Safety holds in every run" in page
    assert "Not valid" not in page


def test_the_charts_match_the_tables(seeds):
    folder, _, page = seeds
    pairs = {f"seed {seed}": counted(folder / f"seed-{seed}") for seed in (1, 2)}
    assert drawn(page, "all-ratio")["value"].to_list() == pytest.approx(
        [rows["in_time"].mean() for rows in pairs.values()]
    )
    assert drawn(page, "all-latency_median")[["metric", "unit"]].values.tolist() == [["latency_median", "s"]] * 2
    losses = drawn(page, "all-losses").set_index("reason")
    for name, rows in pairs.items():
        assert {reason: n for reason, n in losses[name].items() if n} == rows["reason"].value_counts().to_dict()
    over_time = drawn(page, "all-delivery")
    for name, rows in pairs.items():
        ratios = pd.to_numeric(over_time.set_index("published_from_s")[name]).dropna()
        width = over_time["published_from_s"].diff().min()
        start = ratios.index[0]
        assert ratios.iloc[0] == pytest.approx(
            rows[rows["published"].between(start, start + width, inclusive="left")]["in_time"].mean()
        )


def test_several_settings_are_compared_in_one_report(seeds):
    folder, *_ = seeds
    others = []
    for seed in (1, 2):
        log = network(6, 40.0, seed, radius=200.0, side=350.0, kinds=3, loss=0.4, deadline=5.0)
        log.scenario["node"]["backfill_window"] = 0
        others.append(log.write(folder / f"<other>-{seed}"))
        analyse_run(others[-1], report=True)
    report = load([folder / "seed-1", folder / "seed-2", *others]).compare()
    [pair] = report.comparisons
    report.save(folder / "sides.html")
    page = (folder / "sides.html").read_text()
    runs = cells(page, 'id="runs"')
    assert [row[0] for row in runs] == ["seed-1", "seed-2", "<other>-1", "<other>-2"]
    assert "<other>" not in page
    assert [row[1] for row in runs] == [pair.left.label] * 2 + ["backfill window = 0 s"] * 2
    table = comparison_table.build([pair])
    numbers = [row[-len(table.headings) :] for row in cells(page, 'class="numbers"')]
    assert numbers == [[cell.value + cell.mark + cell.interval for cell in row.cells] for row in table.blocks[0]]
    assert table.notes[1] in html.unescape(page)
    assert "%3Cother%3E-1/report.html" in page
    assert drawn(page, "sides-ratio")["setting"].nunique() == 2


def test_runs_without_tables_have_no_links_but_show_violations(seeds, tmp_path):
    folder, summary, _ = seeds
    runs = [replace(run, tables=None, path=None, report=None) for run in load(sorted(folder.glob("seed-*"))).runs]
    runs[1].metrics["twice"] = 1
    combined.write_runs(summary, runs, [], tmp_path / "study.html")
    page = (tmp_path / "study.html").read_text()
    assert not re.search('<a href="[^#]', page)
    assert "Safety is violated in the runs marked below" in page
    assert [row[0].endswith("safety violated") for row in cells(page, 'id="runs"')] == [False, True]


def test_the_commands_write_the_combined_report(seeds, capsys, tmp_path):
    folder, *_ = seeds
    runs = [str(folder / "seed-1"), str(folder / "seed-2")]
    assert main(["analyse", *runs, "--out", str(tmp_path / "x.html")]) == 0
    assert capsys.readouterr().out.endswith(f"Combined report: {tmp_path / 'x.html'}\n")
    assert "seed-1/report.html" in (tmp_path / "x.html").read_text()
    assert main(["compare", *runs, "--out", str(tmp_path / "y.html")]) == 0
    assert "<title>" in (tmp_path / "y.html").read_text()
    assert main(["analyse", *runs, "--out", str(tmp_path / "x.txt")]) == 2
    assert "end the name with .json or .csv or .html" in capsys.readouterr().err
