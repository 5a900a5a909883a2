"""The arithmetic of the forecast, for three hosts in a row."""

import pytest

from roamcast.emulation.realtime import capacity
from tests.support.inputs.scenarios import chain, flow


def test_the_load_follows_the_beacons_and_events_in_the_runs_time():
    timers = {"node.hello_interval": 0.25, "node.leader_interval": 1.25, "node.time_scale": 2}
    scenario = chain({"radio.range": 150} | timers | flow(hosts=[0, 1], every=0.2))
    forecast = capacity.forecast(scenario, scenario.movement(), speed=0.5)
    sent = 3 * (2 + capacity.LEADER_SHARE / 2.5 + capacity.EVENT_SHARE * 10)
    received = 2 * 4 + (sent - 6) * capacity.UNICAST_RECEIVERS  # each link carries beacons in both directions
    assert forecast.medium == pytest.approx(2 * (sent * capacity.MEDIUM_SENT + received * capacity.MEDIUM_RECEIVED))
    nodes = 2 * (sent * capacity.NODE_SENT + received * capacity.NODE_RECEIVED)
    assert forecast.processors == pytest.approx(forecast.medium + nodes)


@pytest.mark.parametrize(
    ("processors", "medium", "warning"), [(3, 0.75, None), (3.1, 0.5, "this machine"), (1, 0.8, "by the medium")]
)
def test_either_all_cores_or_the_mediums_one_may_be_too_slow(processors, medium, warning):
    forecast = capacity.Forecast(processors, 4, medium)
    assert forecast.overloaded == bool(warning)
    assert warning in str(forecast) if warning else str(forecast).endswith("3.0 of 4 cores")


def test_the_rate_of_events_adds_the_generator_the_tables_and_the_log(tmp_path):
    (tmp_path / "log.csv").write_text("time,host,a\n10,0,2\n11,1,2\n18,0,2\n")
    generator = {"workload.kinds": 2, "workload.subscriptions": 1, "workload.publish_interval": 0.5}
    scenario = chain(flow(hosts=[0, 1], every=0.1) | generator | {"workload.log": str(tmp_path / "log.csv")})
    assert capacity.events(scenario, 3) == pytest.approx(6 + 20 + 3 / 8)
