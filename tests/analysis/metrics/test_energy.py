"""Radio energy and airtime from single frames, whose durations follow from the standard."""

import pytest

from roamcast.analysis.definitions.facts import Sent
from roamcast.analysis.definitions.registry import compute_metrics
from roamcast.analysis.metrics.energy import energy_facts
from roamcast.topologies.scenario.schema.radio import UnitDiskRadio
from tests.support.medium.air import Air, line

# 100 bytes and 64 of headers: a preamble of 20 us, and symbols of 4 us at 6 or 24 Mbit/s.
BROADCAST = 244e-6
UNICAST = 76e-6
ACK = 44e-6
SIFS = 16e-6


def traffic(air):
    air.run().medium.record_traffic()
    return next(fields for _, kind, fields in air.records if kind == "radio_traffic")


@pytest.mark.parametrize("model", ["unit_disk", "two_ray_ground"])
def test_the_energy_of_a_broadcast_and_a_unicast_among_three_neighbors(model):
    air = Air(line(3, 10), model=model)
    air.at(1.0, 0, None)
    air.at(2.0, 0, 1)
    metrics = compute_metrics(energy_facts(dict(UnitDiskRadio()), traffic(air), Sent(2, 2, 200, host_seconds=30)))
    transmitting = BROADCAST + UNICAST + ACK
    receiving = 2 * transmitting + 3 * SIFS
    total = 1.14 * transmitting + 0.94 * receiving + 0.82 * (30 - transmitting - receiving)
    expected = {"energy": total, "energy_above_idle": total - 0.82 * 30, "energy_per_delivery": total / 2}
    assert metrics == pytest.approx(expected)


@pytest.mark.parametrize("model, step", [("unit_disk", 100), ("two_ray_ground", 500)])
def test_overlapping_frames_count_once_at_a_receiver(model, step):
    air = Air(line(3, step), model=model)
    air.at(1.0, 0, None)
    air.at(1.0001, 2, None)
    assert traffic(air)["busy_time"] == pytest.approx(3 * BROADCAST + 0.0001)


def test_retries_are_recorded_apart():
    air = Air(line(2, 1000), retries=3)
    air.at(1.0, 0, 1)
    recorded = traffic(air)
    assert recorded["airtime"] == pytest.approx(4 * UNICAST)
    assert recorded["retry_airtime"] == pytest.approx(3 * UNICAST)
    assert recorded["ack_airtime"] == 0


@pytest.mark.parametrize("model", ["unit_disk", "two_ray_ground"])
def test_the_time_of_each_radio_in_each_state(model):
    air = Air(line(3, 10), model=model)
    air.at(1.0, 0, None)
    air.at(2.0, 0, 1)
    medium = air.run(10.0).medium
    busy = BROADCAST + UNICAST + SIFS + ACK
    for host, sent in enumerate([BROADCAST + UNICAST, ACK, 0]):
        assert medium.radio_time(host) == pytest.approx((sent, busy - sent, 10 - busy), abs=1e-9)
