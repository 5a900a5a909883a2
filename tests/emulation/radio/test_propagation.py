"""Two-ray ground propagation and Nakagami fading against their formulas."""

import math

import pytest
from scipy import stats

from roamcast.emulation.radio.medium import propagation_of
from roamcast.emulation.radio.propagation import Locator
from roamcast.mobility import Trajectory
from roamcast.topologies.scenario.lint.radio import half_range
from tests.support.inputs.scenarios import chain
from tests.support.medium.air import Air, standing

# The defaults of ns-2, whose range is known to be 250 m.
WAVELENGTH = 299_792_458 / 914e6  # m
MILLIWATTS = 281.83815
NS2 = {
    "model": "two_ray_ground",
    "tx_power": 10 * math.log10(MILLIWATTS),
    "reference_loss": 20 * math.log10(4 * math.pi / WAVELENGTH),
    "sensitivity": 10 * math.log10(3.652e-7),
}


@pytest.mark.parametrize("height", [1.5, 3])
@pytest.mark.parametrize("distance", [10, 85, 88, 250, 550])
def test_two_ray_power_follows_friis_and_then_the_fourth_power(height, distance):
    is_near = distance < 4 * math.pi * height**2 / WAVELENGTH
    expected = MILLIWATTS * ((WAVELENGTH / (4 * math.pi * distance)) ** 2 if is_near else (height / distance) ** 4)
    radio = chain({"radio": NS2 | {"antenna_height": height}}).radio
    model = propagation_of(radio, standing((0, 0), (distance, 0)), seed=1)
    assert model.power(0, 1, 0.0) == pytest.approx(10 * math.log10(expected))
    assert model.powers(0, (1,), 0.0)[0] == pytest.approx(expected)
    assert half_range(radio, 10 * math.log10(expected)) == pytest.approx(distance)


def test_the_settings_of_ns2_reach_250_m():
    air = Air(standing((0, 0), (249.5, 0), (-250.5, 0)), **NS2)
    air.at(1.0, 0, None)
    assert [receiver for _, receiver, _, _ in air.run().got] == [1]
    assert air.links() == {(0, 1), (1, 0)}


def test_a_host_may_have_its_own_power_with_two_ray_ground():
    assert chain({"radio": NS2, "hosts.1.tx_power": 10}).radio_overrides == {1: 10}


@pytest.mark.parametrize("m", [1, 3])
def test_nakagami_reception_follows_the_closed_form(m):
    distances = (150, 230, 290)
    frames = 1000
    air = Air(standing((0, 0), *((distance, 0) for distance in distances)), nakagami_m=m, **NS2)
    for frame in range(frames):
        air.at(frame / 1000, 0, None)
    air.run(2.0)
    for host, distance in enumerate(distances, 1):
        x = m * (distance / 250) ** 4  # m times the threshold, divided by the mean power
        expected = math.exp(-x) * sum(x**k / math.factorial(k) for k in range(m))
        assert air.medium.neighborhood.delivery_ratio(0, host) == pytest.approx(expected, rel=0.002)
        received = sum(receiver == host for _, receiver, _, _ in air.got)
        assert stats.binomtest(received, frames, expected).pvalue > 0.001


def test_a_host_is_located_in_three_dimensions_at_times_in_any_order():
    drone = Trajectory([10.0, 20.0, 40.0], [(0.0, 0.0, 0.0), (10.0, 20.0, 30.0), (30.0, 0.0, 30.0)])
    locator = Locator([drone, Trajectory([0.0], [(3.0, 4.0)])])
    places = [locator.position(0, time) for time in (30, 15, 99, 0, 20)]
    assert places == [(20, 10, 30), (5, 10, 15), (30, 0, 30), (0, 0, 0), (10, 20, 30)]
    assert locator.distance(0, 1, 15) == pytest.approx(math.sqrt(2**2 + 6**2 + 15**2))
