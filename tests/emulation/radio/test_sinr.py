"""Carrier sense, interference and rate adaptation under `log_distance`."""

import numpy as np
import pytest

from roamcast.emulation.radio.medium import propagation_of
from roamcast.mobility import random_waypoint
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio
from tests.support.medium.air import Air, line, standing

STEADY = {"model": "log_distance", "shadowing": 0, "fading": 0}


def heard_at_origin(*frames, **radio) -> list[int]:
    """Hosts 1, 2, ... each broadcast once, given as (position, delay in s). Return the senders that host 0 hears."""
    air = Air(standing((0, 0), *(position for position, _ in frames)), **STEADY, **radio)
    for host, (_, delay) in enumerate(frames, 1):
        air.at(1 + delay, host, None, bytes(1000))
    return [sender for _, receiver, sender, _ in air.run().got if receiver == 0]


@pytest.mark.parametrize(("distance", "heard"), [(97, [1, 2]), (99, [])])
def test_senders_defer_only_within_the_sensitivity(distance, heard):
    assert heard_at_origin(((-distance, 0), 0), ((distance, 0), 5e-4)) == heard


@pytest.mark.parametrize(("delay", "heard"), [(5e-4, [1]), (-1e-6, [1]), (-5e-4, [])])
def test_a_strong_frame_survives_unless_the_receiver_is_locked_to_a_weak_one(delay, heard):
    assert heard_at_origin(((-30, 0), 0), ((190, 0), delay)) == heard


def test_interference_adds_up():
    wanted = ((-150, 0), 0)
    first = ((0, 260), 2e-4)
    second = ((0, -260), 4e-4)
    assert heard_at_origin(wanted, first) == heard_at_origin(wanted, second) == [1]
    assert heard_at_origin(wanted, first, second) == []
    assert heard_at_origin(wanted, first, second, carrier_sense=False) == [1]


@pytest.mark.parametrize(("senders", "defers"), [([2], False), ([2, 3], True)])
def test_frames_below_the_sensitivity_are_sensed_together(senders, defers):
    air = Air(standing((0, 0), (10, 0), (0, 220), (0, -220)), **STEADY)
    for sender in senders:
        air.at(1, sender, None, bytes(1000))
    air.at(1.0002, 0, None)
    ((arrival, *_),) = air.run().got
    assert (arrival > 1.001) == defers


def test_a_unicast_out_of_reach_never_delays_a_waiting_host():
    arrivals = set()
    for start in np.arange(1.0013, 1.0015, 2e-5):  # around the end of the broadcast
        air = Air(standing((0, 0), (10, 0), (5000, 0), (5010, 0)), **STEADY)
        air.at(1, 1, None, bytes(1000))
        air.at(1.0002, 0, None)
        air.at(float(start), 2, 3)
        arrivals |= {time for time, receiver, *_ in air.run().got if receiver == 1}
    assert len(arrivals) == 1


def test_a_transmitting_host_receives_nothing():
    air = Air(line(2, 10), **STEADY)
    air.at(1, 0, None)
    air.at(1, 1, None)
    assert air.run().got == []
    assert air.medium.counts["collided"] == 2


@pytest.mark.parametrize(
    ("distance", "radio", "megabits"),
    [
        (100, {}, [24]),
        (130, {}, [18]),
        (180, {}, [12]),
        (194, {}, [6]),
        (30, {"data_rate": 54e6}, [54]),
        (130, {"adaptive_rate": False}, [24] * 8),
        (100, {"data_sensitivity": -80}, [24] * 8),
        (100, {"loss": 1}, [24, 24, 18, 18, 12, 12, 9, 9]),
    ],
)
def test_the_rates_that_a_unicast_tries(distance, radio, megabits):
    rates = []
    air = Air(line(2, distance), tried=lambda sent, _: rates.append(sent.frame.bitrate / 1e6), **STEADY, **radio)
    air.at(1, 0, 1)
    air.run()
    assert rates == megabits


@pytest.mark.parametrize(("distance", "base_rate"), [(170, 6e6), (220, 6e6), (110, 24e6)])
def test_broadcasts_arrive_with_the_probability_behind_the_link_records(distance, base_rate):
    air = Air(line(2, distance), model="log_distance", shadowing=0, base_rate=base_rate)
    for k in range(1000):
        air.at(k / 200, 0, None)
    assert len(air.run().got) / 1000 == pytest.approx(air.medium._propagation.probability(0, 1, 0), abs=0.05)


def test_cached_powers_follow_movement_and_shadowing():
    movement = random_waypoint(5, (300, 300), (5, 20), (0, 0), 20, seed=1)
    model = propagation_of(LogDistanceRadio(coherence=3), movement, 1)
    receivers = (4, 0, 1)
    for time in np.arange(0, 20, 0.75):
        expected = [10 ** (model.power(2, host, time) / 10) for host in receivers]
        assert model.powers(2, receivers, time) == pytest.approx(expected, rel=1e-9, abs=0)


def test_a_collision_names_the_strongest_interferer_or_the_transmitting_host():
    sent = []
    air = Air(standing((0, 0), (-150, 0), (0, 260), (160, 0), (-160, 0)), tried=lambda t, _: sent.append(t), **STEADY)
    air.at(1, 1, None, bytes(1000))
    air.at(1, 4, None)
    air.at(1.0004, 2, None)
    air.at(1.0008, 3, None)
    air.at(2, 1, None, bytes(1000))
    air.at(2.0004, 2, None)
    air.at(2.0008, 3, None)
    air.run()
    first, second = (transmission for transmission in sent if transmission.frame.sender == 1)
    assert first.collided[4] == 4
    assert second.collided == {0: 3}
