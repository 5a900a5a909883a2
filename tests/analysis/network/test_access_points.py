"""Changes of access point, and their table in the report."""

import pytest

from roamcast.analysis.network.access_points import Change, changes
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.html import render
from tests.analysis.support.rundirs import Log

STATION, DEVICE = 1, 2


@pytest.fixture(scope="module")
def result(tmp_path_factory):
    """The device passes b too quickly to attach there. The station loses its access point for good."""
    log = Log(3, 60.0)
    log.scenario["workload"] = {"roam": [DEVICE]}
    log.up(0, STATION, DEVICE)
    for t, name in ((0.0, "a"), (10.0, None), (14.0, "b"), (15.0, "c")):
        log.add(-1, t, "host_association", host=DEVICE, access_point=name)
    for t, name in ((3.0, "a"), (12.0, None)):
        log.add(-1, t, "host_association", host=STATION, access_point=name)
    for t, broker in ((1.0, 0), (17.0, STATION)):
        fields = {"attach_sequence": broker + 1, "previous_brokers": [], "detached_seconds": None}
        log.add(DEVICE, t, "device_attached", broker=broker, **fields)
    log.subscribe(DEVICE, 1.0, "app", [("n", "=", [1])], "n = 1")
    for sequence, (source, t) in enumerate(((0, 9.0), (DEVICE, 16.0), (0, 17.5), (0, 18.0)), start=1):
        log.publish(source, t, f"{source}.1.{sequence}", {"n": 1})
        log.deliver(DEVICE, t, f"{source}.1.{sequence}", 1, t)
    return analyse_run(log.write(tmp_path_factory.mktemp("access-points") / "run"))


@pytest.mark.extended
def test_each_change_has_its_interruption_and_the_attachment_and_first_event_at_the_new_access_point(result):
    assert changes(result.ingest.tables["host_association"], result.moves, result.tables) == [
        Change(10.0, DEVICE, "a", "b", 4.0, None, None, None),
        Change(12.0, STATION, "a", None, None, None, None, None),
        Change(15.0, DEVICE, "b", "c", 0.0, STATION, 2.0, 2.5),
    ]


@pytest.mark.expensive
def test_the_report_lists_the_changes(result):
    page = render(result)
    assert "<td>10.0</td><td>a</td><td>b</td><td>4.00\u00a0s</td>" in page
    assert "<td>12.0</td><td>a</td><td>none until the end</td>" in page
    assert "<td>2.00\u00a0s</td><td>2.50\u00a0s</td></tr>" in page
