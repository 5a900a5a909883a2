"""The comparisons over SSH give a node's clock."""

import pytest

from roamcast.field.hardware_in_the_loop.monitor import Sample, node_clock

BEGAN = 500.0  # s on the laptop's clock


def device_time(laptop_time: float) -> float:
    return 5 * 3600 + laptop_time * (1 + 50e-6)


def test_a_clock_that_is_hours_off_and_drifts_is_aligned_within_its_error():
    samples = []
    for k in range(600):
        at = BEGAN - 10 + 3 * k
        delay = 0.0002 if k % 7 == 3 else 0.02  # most round trips wait in one direction
        samples.append(Sample(at, device_time(at) - at + 0.9 * delay, delay))
    node_start = device_time(BEGAN - 4)
    clock = node_clock(samples, node_start, BEGAN)
    assert clock.error < 0.004
    for t in (0, 100, 900, 1780):
        assert clock.run_time(device_time(BEGAN + t) - node_start) == pytest.approx(t, abs=clock.error)
