"""Computing and verifying the radio links of a user's network."""

from __future__ import annotations

import pytest

from roamcast.emulation.worlds.mininet import wmediumd
from roamcast.emulation.worlds.mininet.links import Links, delivery


def pair(distance: float) -> dict:
    radio = [wmediumd.TX_POWER, wmediumd.GAIN, 2.412]
    settings = {"cells": ["a", "a"], "radios": [radio, radio], "noise": -91, "exponent": 4, "system_loss": 1}
    return {"places": [[0, 0, 0], [distance, 0, 0]], **settings}


def test_links_end_at_the_range_of_wmediumd():
    edge = wmediumd.edge(4, -91)
    assert [delivery(pair(distance)).sum() for distance in (0, edge - 0.01, edge + 0.01)] == [2, 2, 0]


def test_a_frame_long_after_the_end_of_its_link_makes_the_links_unknown():
    now = 0.0
    records = []
    links = Links("ab", lambda: now, lambda kind, **_: records.append(kind))
    links.follow(pair(10))
    now = 5.0
    links.follow(pair(500))
    links.heard(0, 1)
    assert links.unknown is None
    assert records == ["radio_up"] * 2 + ["radio_down"] * 2
    now = 7.0
    links.heard(0, 1)
    assert "host b heard host a at 7.0 s" in links.unknown


@pytest.mark.parametrize(("error", "known"), [(0.0, False), (0.8, True)])
def test_a_silent_link_makes_the_links_unknown_unless_it_is_lossy(error, known):
    links = Links("ab", lambda: 0.0, lambda kind, **_: None)
    links.follow({"cells": ["a", "a"], "errors": [[0, 1, error]]})
    for _ in range(11):
        links.sent(0)
    assert (links.unknown is None) == known
