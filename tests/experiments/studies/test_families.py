"""A sweep over families of traces and traffic files, from the files to the tables, the report and `serve`."""

import threading
import urllib.request

import pandas as pd
import pytest
from scipy import stats

import roamcast
from roamcast.analysis.live.server import ReportServer
from tests.support.command import here
from tests.support.inputs.scenario_files import cbr

pytestmark = pytest.mark.extended

STUDY = """
seeds = "1-3"
run = { duration = 20, warm_up = 3, deadline = 2 }
radio.range = 100
mobility.trace = "in/scen-{speed}-{seed}.ns_movements"
workload.flows = "in/cbr-{seed}"
[grid]
speed = [2, 15]
node.strategy = ["aodv", "flood"]
"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory, spark):
    folder = tmp_path_factory.mktemp("families")
    options = ["--hosts", "5", "--duration", "20", "--set", "area=[250,150]", "--set", "speed=2,15", "--seeds", "1-3"]
    target = "in/scen-{speed}-{seed}.ns_movements"
    here("trace", "generate", "random_waypoint", target, *options, cwd=folder).check_returncode()
    for seed in (1, 2, 3):
        (folder / f"in/cbr-{seed}").write_text(cbr(source=seed, destination=0, at=4))
    (folder / "speed.toml").write_text(STUDY)
    result = here("sweep", "speed.toml", cwd=folder)
    assert result.returncode == 0, result.stderr
    assert "Report: studies/speed/report.html" in result.stdout
    return folder


def test_each_point_has_the_interval_and_the_paired_test_of_its_traces(folder):
    table = pd.read_csv(folder / "studies/speed/runs.csv")
    fast = table[table["speed"] == 15].pivot(index="seed", columns="node_strategy", values="airtime_per_delivery")
    results = roamcast.load(folder / "studies/speed")
    chart = results.chart("airtime_per_delivery")
    assert (chart.xlabel, len(chart.points)) == ("speed (m/s)", 4)
    point = chart.points.iloc[-1]
    assert point.high - point["mean"] == pytest.approx(stats.t.ppf(0.975, 2) * stats.sem(fast["flood"]))
    report = results.compare(metrics="airtime_per_delivery")
    assert report.differences().p.iloc[-1] == pytest.approx(stats.ttest_rel(fast["flood"], fast["aodv"]).pvalue)
    assert not [item for item in report.diagnostics if item.code == "mixed-runs"]


def test_tables_and_filters_have_the_names_as_written(folder):
    results = roamcast.load(folder / "studies/speed")
    selected = results.where({"mobility.trace": "in/scen-15-2.ns_movements"}).metrics()
    columns = ["speed", "seed", "mobility_trace", "mobility_format", "workload_flows"]
    assert selected[columns].to_numpy().tolist() == [[15, 2, "in/scen-15-2.ns_movements", "ns2", "in/cbr-2"]] * 2
    assert len(roamcast.load(folder / "studies/speed/tables").settings()) == 4
    for name in ("report.html", "runs.csv"):
        assert str(folder) not in (folder / "studies/speed" / name).read_text()


def test_a_second_sweep_reuses_every_run_and_ends_with_the_results(folder):
    output = here("sweep", "speed.toml", cwd=folder).stdout
    assert "0 runs done; 12 results reused" in output
    assert roamcast.load(folder / "studies/speed").compare().brief() in output


@pytest.mark.parametrize(("served", "page"), [("studies/speed", ""), ("studies", "speed/report.html")])
def test_serve_shows_the_report(folder, served, page):
    with ReportServer(folder / served, 0) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            index = urllib.request.urlopen(f"http://127.0.0.1:{server.port}/").read().decode()
            report = urllib.request.urlopen(f"http://127.0.0.1:{server.port}/{page}").read()
        finally:
            server.shutdown()
    assert page in index
    back_link = '<a id="back" href="/">← all runs</a>'.encode()
    assert (back_link in report) == bool(page)
    location = f'<meta name="folder" content="{(folder / "studies/speed").resolve()}">'.encode()
    assert location in report
    assert report.replace(back_link, b"").replace(location, b"") == (folder / "studies/speed/report.html").read_bytes()
