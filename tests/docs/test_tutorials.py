"""The tutorials' commands and code run as printed."""

import re

import pytest

from tests.support import pages, runs
from tests.support.guest import require_mininet

pytestmark = [pytest.mark.expensive, pytest.mark.usefixtures("spark")]


def with_two_seeds(name: str) -> str:
    return re.sub(r'(seeds[ ="]+1-)\d+', r"\g<1>2", pages.read(pages.TUTORIALS[name]))


def test_the_scenario_of_the_readme_runs(tmp_path):
    [summary] = pages.follow(pages.read(pages.TUTORIALS["readme"]), tmp_path)
    assert "physical bound" in summary


def test_the_quick_start_shows_a_significant_gain(tmp_path):
    _, comparison = pages.follow(pages.read(pages.TUTORIALS["quickstart"]), tmp_path)
    assert (tmp_path / "runs/first/report.html").is_file()
    [backfill] = re.findall(r"(?m)^backfill_window=10 .*", comparison)
    assert re.findall(r"[*?~=!]", backfill.partition(" ")[2])[:2] == ["*", "="]  # the delivery ratio and its bound
    assert re.search(r"(?m)^difference +\+\d", comparison)


def test_a_study_of_repairs_gives_figures_a_table_and_diagrams(tmp_path):
    table, handoff, strawman, informed = pages.follow(with_two_seeds("repair-and-handoff"), tmp_path)
    assert "paired t-test" in table
    assert "paired t-test" in (tmp_path / "table.tex").read_text()
    assert (tmp_path / "studies/repair/figure-phases.pdf").is_file()
    assert (tmp_path / "studies/repair/figure-repairs-reconciliation_bytes-cdf.pdf").is_file()
    hosts = [set(diagram.splitlines()[2].split()[1:]) for diagram in (strawman, informed)]
    assert hosts == [set("abcdef"), set("cdef")]
    assert re.search(r"(?s)SOLICIT.*ALIVE.*AVAILABLE.*WANT.* SUB.*STOP.*HANDED.*HAND_OUT", handoff)


def test_a_trace_becomes_a_figure(tmp_path):
    list(pages.follow(with_two_seeds("trace-to-figure"), tmp_path))
    assert (tmp_path / "studies/speed/figure-ratio.pdf").is_file()
    assert "maximum speed (m/s) & strategy &" in (tmp_path / "table.tex").read_text()


def test_sql_gives_the_printed_delivery_ratio_under_churn(tmp_path):
    overview, comparison, ratios, returns, outages, repairs = pages.follow(with_two_seeds("churn"), tmp_path)
    first, second = (float(line.split()[2]) for line in ratios.splitlines()[-2:])
    assert float(re.search(r"uptime=30 +2 +([\d.]+)", overview)[1]) == pytest.approx(50 * (first + second), abs=0.11)
    assert "no churn" in comparison
    assert "paired t" in comparison
    assert "separate_trees" in returns
    assert "crash" in outages
    assert "NaN" not in repairs


@pytest.mark.wifi
def test_a_trace_runs_in_mininet_wifi_and_sql_reads_its_captures(tmp_path):
    require_mininet()
    outputs = pages.follow(pages.read(pages.TUTORIALS["mininet-wifi"]), tmp_path)
    worlds, rates = ([line.split() for line in output.strip().splitlines()[1:]] for output in outputs)
    assert runs.manifest(tmp_path / "runs/wifi")["fidelity"]["valid"]
    mininet, sim = ([float(value) for value in row[1:]] for row in worlds)
    assert mininet[:2] == pytest.approx(sim[:2], abs=0.03)  # delivery and bound
    assert mininet[2] == pytest.approx(sim[2], rel=0.5)  # airtime
    assert sum(int(frames) for _, frames, _ in rates) > 300
    assert float(rates[0][2]) < float(rates[-1][2])
