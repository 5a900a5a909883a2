"""The links under a script's own wmediumd, and their check against the frames."""

from types import SimpleNamespace

import numpy as np
import pytest

from roamcast.emulation import addresses
from roamcast.emulation.worlds.mininet import foreign_medium
from roamcast.emulation.worlds.mininet.signals import signals
from tests.support.surveys import MODEL, RANGE, port, radio, survey

BROADCAST = b"\xff" * 6 + addresses.mac(0)


def check_of_two(probability):
    clock = SimpleNamespace(time=0.0)
    check = foreign_medium.LinkCheck("ab", [addresses.mac(0), addresses.mac(1)], lambda: clock.time)
    check.follow(np.full((2, 2), probability))
    return check, clock


@pytest.mark.parametrize(("strong", "links"), [(0, 0), (1, 2)])
def test_a_pair_has_the_power_of_its_later_station(strong, links):
    radios = [radio(0), radio(1.2 * RANGE)]
    radios[strong]["power"] += 6
    assert foreign_medium.delivery(signals(survey(radios), np.zeros((2, 2)))).sum() == links


@pytest.mark.parametrize(
    ("changes", "is_known"),
    [
        ({}, True),
        ({"mode": "error_prob", "fading": 3}, True),
        ({"fading": 3}, False),
        ({"mode": "snr"}, False),
        ({"model": MODEL | {"name": "ITU"}}, False),
        ({"ports": [port("mesh", 0, 0)]}, False),
        ({"ports": [port("adhoc", 0, 0, forwards=True)]}, False),
        ({"ports": [port("adhoc", 0, 0), port("adhoc", None, 1)]}, False),
    ],
)
def test_the_links_are_known_only_in_a_plain_ad_hoc_network(changes, is_known):
    assert (foreign_medium.unknown_links(survey([radio(0)], **changes)) is None) == is_known


def test_a_frame_long_after_the_end_of_its_link_contradicts_the_settings():
    check, clock = check_of_two(1.0)
    clock.time = 5.0
    check.follow(np.zeros((2, 2)))
    check.on_frame(1, BROADCAST, ())
    assert check.contradiction is None
    clock.time = 7.0
    check.on_frame(1, BROADCAST, ())
    assert "host b heard host a at 7.0 s" in check.contradiction


@pytest.mark.parametrize(
    ("probability", "is_heard", "is_sound"), [(1, False, False), (0.2, False, True), (1, True, True)]
)
def test_a_silent_link_contradicts_them_unless_it_is_lossy(probability, is_heard, is_sound):
    check, _ = check_of_two(probability)
    for _ in range(11):
        check.on_frame(0, BROADCAST, [1])
        check.on_frame(0, addresses.mac(1) + addresses.mac(0), [1])
        check.on_frame(1, BROADCAST if is_heard else b"\xff" * 6 + b"\x02other", [0])
    assert (check.contradiction is None) == is_sound
