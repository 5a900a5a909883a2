"""The comparisons over SSH give a node's clock."""

import random
import threading
from types import SimpleNamespace

import pytest

from roamcast.extensions.deployment.fleet import Unreachable
from roamcast.extensions.deployment.hardware_in_the_loop import monitor
from roamcast.extensions.deployment.hardware_in_the_loop.monitor import Sample, node_clock
from tests.extensions.deployment.fleet.laptop_time import LaptopTime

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


@pytest.mark.parametrize("seconds", [12, 45, 130])
@pytest.mark.parametrize("ppm", [80, -80, 0])
def test_drift_is_corrected_however_short_the_run(seconds, ppm):
    def reading(laptop_time):
        return 5 * 3600 + laptop_time * (1 + ppm * 1e-6)

    rng = random.Random(seconds)
    samples = []
    for at in range(int(BEGAN) - 6, int(BEGAN) + seconds, 3):
        there, back = (rng.uniform(1e-4, 3e-4) for _ in range(2))
        samples.append(Sample(at, reading(at) - at + (there - back) / 2, (there + back) / 2))
    node_start = reading(BEGAN - 4)
    clock = node_clock(samples, node_start, BEGAN)
    deviations = [abs(clock.run_time(reading(BEGAN + t) - node_start) - t) for t in range(seconds + 1)]
    assert max(deviations) < clock.error < 0.0007


def test_a_single_comparison_leaves_room_for_drift():
    clock = node_clock([Sample(BEGAN, 7000.0, 0.001)], 7000 + BEGAN - 4, BEGAN)
    assert clock.run_time(4.0) == pytest.approx(0.0, abs=1e-9)
    assert 0.001 < clock.error < 0.002


def test_the_monotonic_clocks_are_compared_until_the_connection_is_lost(monkeypatch):
    def clock_offset(own_clock):
        laptop.sleep(1)
        if laptop.now > 5003:
            raise Unreachable("gone")
        return 12_000 - own_clock(), 0.001

    laptop = LaptopTime()
    monkeypatch.setattr(monitor, "time", laptop)
    monkeypatch.setattr(monitor, "INTERVAL", 0)
    lost = threading.Event()
    watching = monitor.Monitor(SimpleNamespace(clock_offset=clock_offset), lost.set)
    assert lost.wait(60)
    assert watching.samples == [(5001, 6999, 0.001), (5002, 6998, 0.001), (5003, 6997, 0.001)]
