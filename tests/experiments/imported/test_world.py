"""Imported runs through the command and the API, and in studies and comparisons beside our own."""

import shlex

import pytest

import roamcast
from tests.support import pages
from tests.support.command import here
from tests.support.imports import imported

GUIDE = "how-to/analyse/import.md"
FLOWS = """
run = { duration = 20, deadline = 2, grace = 0 }
hosts.names = ["ann", "ben"]
mobility = { model = "static", positions = [[0, 0], [100, 0]] }
workload.flows = { pairs = [["ann", "ben"]] }
"""


@pytest.fixture
def folder(tmp_path):
    """The guide's files. With seed N, the imported system loses N of ten messages."""
    for name, text in pages.files(GUIDE):
        (tmp_path / name).write_text(text)
    (tmp_path / "flows.toml").write_text(FLOWS)
    for seed in (1, 2, 3):
        sent = "".join(f"{t},ann,{t},ben\n" for t in range(10))
        received = "".join(f"{t}.01,ben,{t}\n" for t in range(seed, 10))
        (tmp_path / f"sent-{seed}.csv").write_text(f"time,host,id,to\n{sent}")
        (tmp_path / f"received-{seed}.csv").write_text(f"time,host,id\n{received}")
    return tmp_path


def test_the_command_writes_a_run_and_refuses_with_code_2(folder):
    [command] = pages.blocks(GUIDE, "sh")
    arguments = [*shlex.split(command)[1:], "--no-analysis", "--out", "run"]
    done = here(*arguments, cwd=folder)
    assert (done.returncode, done.stdout) == (0, "The run is in run\n")
    assert "sent.csv: 3 publications" in done.stderr
    assert "exists already" in here(*arguments, cwd=folder).stderr
    refused = here("import", "--publications", "sent.csv", "--clocks", "shared", "--no-analysis", cwd=folder)
    assert refused.returncode == 2
    assert "imported.receptions: found nothing" in refused.stderr


@pytest.mark.extended
def test_repetitions_that_are_imported_one_by_one_are_one_setting(folder):
    for seed in (1, 2):
        files = {"publications": folder / f"sent-{seed}.csv", "receptions": folder / f"received-{seed}.csv"}
        imported(folder, folder / "flows.toml", seed=seed, system="ns-3", out=f"runs/{seed}", **files)
    [setting] = roamcast.load(folder / "runs").settings().values()
    assert setting.summary()["ratio"] == pytest.approx(0.85)


@pytest.mark.expensive
def test_the_call_returns_results_whose_views_claim_no_more_than_the_metrics(folder, spark):
    results = roamcast.import_run(folder / "sent.csv", folder / "received.csv", out=folder / "flows")
    assert results.summary()["ratio"] == pytest.approx(2 / 3)
    assert results.table("delivery_ratio").first().ratio == pytest.approx(2 / 3)
    assert results.table("churn").first().availability is None

    (folder / "sent.csv").write_text("time,host,id\n1,ann,1\n2,ann,2\n2.5,ben,3\n")
    unaddressed = roamcast.import_run(folder / "sent.csv", folder / "received.csv", out=folder / "unaddressed")
    assert unaddressed.table("delivery_ratio").first().ratio is None
    assert unaddressed.sql("SELECT count(ratio), count(latency_mean) > 0 FROM delivery_bins").first() == (0, True)


@pytest.mark.expensive
def test_a_study_compares_imported_runs_with_simulated_ones(folder, spark):
    done = here("sweep", "beside-ns3.toml", "--out", "study", cwd=folder)
    assert done.returncode == 0, done.stderr
    results = roamcast.load(folder / "study")
    ratios = {label: runs.summary()["ratio"] for label, runs in results.settings().items()}
    assert ratios == pytest.approx({"Roamcast": 1, "ns-3 AODV": 0.8}, abs=0.06)
    assert results.where(label="ns-3 AODV").summary()["bound"] == 1
    [comparison] = results.compare(metrics="ratio").comparisons
    assert (comparison.paired, comparison.right.label) == (True, "ns-3 AODV")
    assert "ns-3 AODV" in (folder / "study/report.html").read_text()
