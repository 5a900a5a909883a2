"""The summary and the report of a run whose only subscriber is down while the publisher's log overflows."""

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.analysis.report import html
from roamcast.analysis.report.text import Summary
from roamcast.emulation import runner
from roamcast.emulation.observe import observe


@pytest.fixture(scope="module")
def scenario():
    return topologies.build(
        {
            "run": {"duration": 60, "warm_up": 10, "deadline": 30, "capture": False},
            "mobility": {"positions": [[0, 0], [100, 0]]},
            "node": {"log_bytes": 1024, "backfill_window": 0},
            "workload": {
                "catch_up": True,
                "flows": {"pairs": [[0, 1]], "at": 15, "until": 25, "every": 1, "payload": 200},
            },
            "faults": [{"at": 12, "host": 1, "action": "crash"}, {"at": 28, "host": 1, "action": "start"}],
        }
    )


@pytest.fixture(scope="module")
def result(scenario, tmp_path_factory):
    return analyse_run(runner.run(scenario, tmp_path_factory.mktemp("durable") / "run"))


@pytest.mark.extended
def test_the_summary_counts_the_notices_and_the_pairs_of_hosts_that_were_down(scenario, result):
    collector = MetricsCollector(scenario)
    observe(scenario, collector.record)
    for summary in (Summary.of_run(result), Summary("", [collector.metrics()], collector.diagnostics())):
        rows = {label: value for _, label, value, _ in summary.brief_rows()}
        assert (rows["gap notices"], rows["expected, all"]) == ("1", "10")
        assert "expected" not in rows
        assert not summary.warnings


@pytest.mark.expensive
def test_the_report_names_the_publisher_and_the_span(result):
    first_delivered = result.tables.read("delivered")["event"][0].as_py()
    cells = [result.run.hosts[1], "app", result.run.hosts[0], "start of the subscription", first_delivered, "overflow"]
    page = html.render(result)
    assert "".join(f"<td>{cell}</td>" for cell in cells) in page
    assert "0 of 0 expected" not in page
