"""Changes of access point, and their table in the report."""

from __future__ import annotations

import pytest

from roamcast.analysis.driver import analyse_run
from roamcast.analysis.network.access_points import Change, changes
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
    return analyse_run(log.write(tmp_path_factory.mktemp("access-points") / "run"))


def test_each_change_has_its_interruption_and_the_attachment_at_the_new_access_point(result):
    assert changes(result.ingest.tables["host_association"], result.moves) == [
        Change(10.0, DEVICE, "a", "b", 4.0, None, None),
        Change(12.0, STATION, "a", None, None, None, None),
        Change(15.0, DEVICE, "b", "c", 0.0, STATION, 2.0),
    ]


@pytest.mark.expensive
def test_the_report_lists_the_changes(result):
    page = render(result)
    assert "<td>10.0</td><td>a</td><td>b</td><td>4.00\u00a0s</td>" in page
    assert "<td>12.0</td><td>a</td><td>none until the end</td>" in page
