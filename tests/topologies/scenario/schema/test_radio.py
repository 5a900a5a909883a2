"""The powers, distances and rates that follow from a radio's keys."""

import math

import pytest

from roamcast.topologies.scenario.schema.radio import LogDistanceRadio, TwoRayGroundRadio, link_exists, link_is_weak


def test_the_path_loss_grows_from_the_reference_distance_on():
    radio = LogDistanceRadio(reference_loss=50, reference_distance=4, exponent=3)
    assert [radio.power_for(distance) for distance in (1, 4, 400)] == pytest.approx([-38, -38, 22])
    assert [radio.distance_at(loss) for loss in (20, 110)] == pytest.approx([4, 400])


def test_two_ray_ground_has_the_larger_of_the_two_losses():
    radio = TwoRayGroundRadio(reference_loss=40, antenna_height=10)  # the crossover is at 10 km
    assert [radio.power_for(distance) + 88 for distance in (100, 100_000)] == pytest.approx([80, 160])
    assert [radio.distance_at(loss) for loss in (80, 160)] == pytest.approx([100, 100_000])


def test_rayleigh_fading_needs_more_power_for_half_of_the_frames():
    plain, rayleigh = (LogDistanceRadio(range=100, **keys) for keys in ({}, {"nakagami_m": 1}))
    assert rayleigh.tx_power - plain.tx_power == pytest.approx(-10 * math.log10(math.log(2)))


def test_unicasts_adapt_between_the_two_rates_unless_their_rate_is_fixed():
    rates = {"base_rate": 9e6, "data_rate": 24e6}
    adaptive, fixed = (LogDistanceRadio(**rates, adaptive_rate=is_on) for is_on in (True, False))
    assert sorted(adaptive.unicast_rates()) == [9e6, 12e6, 18e6, 24e6]
    assert list(fixed.unicast_rates()) == [24e6]
    assert -88 < adaptive.broadcast_sensitivity == adaptive.unicast_sensitivity < fixed.unicast_sensitivity
    assert LogDistanceRadio(**rates, data_sensitivity=-80).unicast_rates() == {24e6: 14}


def test_a_carrier_sense_range_needs_carrier_sense():
    assert LogDistanceRadio(carrier_sense_range=550, carrier_sense=False).carrier_sense_threshold is None


def test_a_link_exists_from_a_tenth_and_is_weak_below_a_half():
    probabilities = (0.099, 1 - 0.9, 0.499, 0.5)
    assert list(map(link_exists, probabilities)) == [False, True, True, True]
    assert list(map(link_is_weak, probabilities)) == [False, True, True, False]
