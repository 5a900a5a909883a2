"""The signals that follow from a script's settings."""

import numpy as np
import pytest

from roamcast.emulation.worlds.mininet.signals import shadowing, signals
from tests.support.surveys import MODEL, RANGE, radio, survey


def of(*radios, **changes):
    return signals(survey(list(radios), **changes), shadowing(len(radios), seed=1))


@pytest.mark.parametrize(("distance", "links"), [(0, 2), (RANGE - 0.05, 2), (RANGE + 0.05, 0)])
def test_links_end_at_the_range(distance, links):
    assert of(radio(0), radio(distance)).delivery().sum() == links


@pytest.mark.parametrize(
    ("model", "distance", "loss"),
    [
        ({"name": "friis"}, 100, 80.1),
        ({"name": "friis", "system_loss": 2}, 100, 83.1),
        ({"exponent": 2.5}, 100, 90.1),
        ({"name": "logNormalShadowing", "deviation": 0}, 10, 80.1),
        ({"name": "twoRayGround"}, 100, 80.1),
        ({"name": "twoRayGround"}, 8380, 138.6),
        ({"name": "ITU"}, 10, 67.6),
        ({"name": "ITU"}, 100, 115.6),
        ({"name": "ITU", "power_loss": 30, "floor_loss": 8}, 100, 107.6),
    ],
)
def test_each_model_has_its_path_loss(model, distance, loss):
    assert of(radio(0), radio(distance), model=MODEL | model).power[0, 1] == np.floor(24 - loss)


def test_power_and_frequency_count_for_the_sender_and_gain_for_both():
    found = of(radio(0, power=20, gain=7), radio(10), radio(-10, frequency=5180)).power
    assert [found[0, 1], found[1, 0], found[2, 0]] == [-49, -55, -61]


def test_shadowing_is_the_same_in_both_directions_and_depends_on_the_seed():
    draws = shadowing(40, seed=1)
    assert np.array_equal(draws, draws.T)
    assert draws.std() == pytest.approx(1, abs=0.1)
    assert not np.array_equal(draws, shadowing(40, seed=2))
    model = MODEL | {"name": "logNormalShadowing", "deviation": 6}
    found = signals(survey([radio(0), radio(10)], model=model), np.array([[0, -1], [-1, 0]]))
    assert found.power[0, 1] == -57 + 6


def test_fading_loses_half_of_the_frames_at_the_range():
    near, edge, far = (of(radio(0), radio(RANGE * share), fading=3).delivery()[0, 1] for share in (0.5, 1, 1.2))
    assert near > 0.999
    assert edge == pytest.approx(0.5, abs=0.07)
    assert 0.05 < far < 0.2


def test_with_error_probabilities_only_the_listed_links_exist_and_the_last_entry_counts():
    found = of(radio(0), radio(900), radio(1), mode="error_prob", links=[[0, 1, 0.9], [1, 0, 0.25]])
    assert found.delivery().tolist() == [[0, 0.75, 0], [0.75, 0, 0], [0, 0, 0]]


def test_with_snrs_all_radios_hear_each_other_unless_a_link_is_listed():
    found = of(radio(0), radio(900), radio(1), mode="snr", links=[[0, 2, -10], [1, 2, 7]])
    assert [found.power[0, 1], found.power[2, 0], found.power[2, 1]] == [-61, -101, -84]


def test_a_radio_without_a_position_hears_all_of_its_medium():
    found = of(radio(None), radio(900), radio(900, medium=1), mode="positions")
    assert found.delivery().tolist() == [[0, 1, 0], [1, 0, 0], [0, 0, 0]]
