"""A device's status as it crosses the mesh."""

import cbor2
import pytest

from roamcast.extensions.deployment.fleet.management import report
from roamcast.extensions.deployment.fleet.management.report import NodeSummary
from tests.extensions.deployment.fleet.scripted import RUN_ID, device_state, node_status


def test_a_summary_keeps_each_value_under_its_name():
    assert NodeSummary.of(node_status()).status() == node_status(
        uptime=62,
        neighbors=[{"node": 2}, {"node": 3}],
        counters={"published": 12, "delivered_remote": 31},
        interfaces=[{"name": "wlan0", "state": "up", "cell": "a"}],
    )


@pytest.mark.parametrize(
    ("fix", "relayed"),
    [
        ({"x": 0.0, "y": -20.26, "latitude": None, "longitude": None}, {"x": 0.0, "y": -20.3}),
        ({"latitude": 52.5200066, "longitude": 13.4049541}, {"latitude": 52.520007, "longitude": 13.404954}),
    ],
)
def test_a_position_is_accurate_to_a_decimeter(fix, relayed):
    assert NodeSummary.of(node_status(position=fix)).status()["position"] == relayed


def test_a_report_has_whole_seconds_and_megabytes_and_a_short_error():
    encoded = report.encode(9, "e" * 1000, device_state(), None)
    assert cbor2.loads(encoded) == [9, "e" * report.MAX_ERROR, RUN_ID, 60, 3210, None]


@pytest.mark.parametrize("time", [None, 0, -5])
def test_a_scenario_that_has_not_begun_keeps_its_time(time):
    assert report.Report(*cbor2.loads(report.encode(1, None, device_state(time=time), None))).time == time
