"""Timestamps of other hosts on the local clock."""

from roamcast.extensions.deployment.mqtt.clocks import WINDOW, RemoteClocks


def test_a_delay_is_measured_against_the_fastest_event_of_the_same_incarnation():
    clocks = RemoteClocks()
    assert clocks.local_time("1.7.1", 500, 11) == 11
    assert clocks.local_time("1.7.2", 502, 12) == 12
    assert clocks.local_time("1.7.3", 503, 20) == 13
    assert clocks.local_time("1.8.1", 5, 21) == 21
    assert clocks.local_time("2.7.1", 5, 22) == 22


def test_drift_during_a_long_partition_is_forgotten():
    clocks = RemoteClocks()
    clocks.local_time("1.7.1", 0, 0)
    assert clocks.local_time("1.7.2", 10 * WINDOW - 5, 10 * WINDOW) == 10 * WINDOW
