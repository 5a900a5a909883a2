"""A node whose clock is slowed for a slow radio."""

from dataclasses import asdict

import pytest

from roamcast.node.config import NodeConfig
from roamcast.node.core.link.time_scale import ScaledEnvironment, scaled_config
from roamcast.node.core.routing.duplicates import STALE_AFTER, WINDOW
from tests.node.support.lossy_air import LoneHost
from tests.node.support.radio_world import RadioWorld


def test_timers_scale_while_records_and_events_keep_real_time():
    world = RadioWorld(2, shift=0.0, time_scale=100, greetings=False)
    world.link(0, 1)
    world.brokers[0].attach("p", lambda event: None)
    world.brokers[1].attach("s", lambda event: None)
    world.brokers[1].subscribe("s", "*")
    world.run(500.0)
    assert 90 < world.of_kind("neighbor_up")[0]["t"] < 250
    (started,) = world.of_kind("repair_started")
    (ended,) = world.of_kind("repair_ended")
    assert ended["seconds"] == pytest.approx(ended["t"] - started["t"])
    assert ended["seconds"] > 20
    world.brokers[0].publish("p", {"kind": "a"})
    world.run(1.0)
    assert [record["published"] for record in world.of_kind("delivered")] == [500.0]


def test_durations_are_recorded_in_real_microseconds():
    host = LoneHost()
    ScaledEnvironment(host, 10).record("any", seconds=1 / 3, share=0.5)
    assert host.records == [{"t": 0, "kind": "any", "seconds": 3.333333, "share": 0.5}]


def test_rates_and_the_bounds_of_self_stabilization_keep_their_real_values():
    config = NodeConfig(time_scale=10.0, hop_delay_min=0.1)
    before, after = asdict(config), asdict(scaled_config(config))
    factors = {key: round(after[key] / before[key], 6) for key in before if after[key] != before[key]}
    durations = "traffic_interval", "lease", "refresh", "hop_delay_min", "hop_delay_max"
    assert factors == {"base_rate": 10, "data_rate": 10} | dict.fromkeys(durations, 0.1)


@pytest.mark.parametrize("name", ["seconds", "queued_seconds", "detached_seconds", "mean_delay", "max_delay"])
def test_each_duration_of_a_record_is_converted(name):
    host = LoneHost()
    ScaledEnvironment(host, 10).record("any", **{name: 0.5})
    assert host.records[0][name] == 5


def test_the_duplicate_filter_runs_on_the_slowed_clock():
    world = RadioWorld(1, shift=0.0, time_scale=10)
    seen = world.brokers[0].core.seen
    assert seen.add_if_new(7, 1, sequence=2 * WINDOW, published=0.0)
    world.run(9 * STALE_AFTER)
    assert not seen.add_if_new(7, 1, sequence=1, published=0.0)
    world.run(2 * STALE_AFTER)
    assert seen.add_if_new(7, 1, sequence=1, published=0.0)
