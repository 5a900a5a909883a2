"""Computing and verifying the radio links of a user's network."""

import pytest

from roamcast.emulation.worlds.mininet import wmediumd
from roamcast.emulation.worlds.mininet.links import LINK_EXISTS, Links, delivery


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


def lossy(*errors: float, cells: str = "aaa") -> dict:
    """Return a survey of a chain whose links have these error probabilities."""
    return {"cells": list(cells), "errors": [[a, a + 1, error] for a, error in enumerate(errors)]}


def test_a_link_is_recorded_in_both_directions_at_each_change_and_only_then():
    records = []
    links = Links("abc", lambda: 0.0, lambda kind, **fields: records.append((kind, fields["from"], fields["to"])))
    for _ in range(2):
        links.follow(lossy(0.0, 0.0))
        links.follow(lossy(0.0, 0.0))
        assert links.of == [(1,), (0, 2), (1,)]
        links.follow(lossy(0.0, 1.0))
        assert links.of == [(1,), (0,), ()]
    cycle = [(kind, *pair) for kind in ("radio_up", "radio_down") for pair in ((1, 2), (2, 1))]
    assert records == [("radio_up", 0, 1), ("radio_up", 1, 0), *cycle, *cycle]


def test_a_change_of_quality_is_recorded_although_the_link_stays_up():
    records = []
    links = Links("ab", lambda: 0.0, lambda kind, **fields: records.append((kind, fields["from"])))
    for error in (0.0, 0.6, 0.0):
        links.follow(lossy(error, cells="aa"))
    assert [kind for kind, sender in records if sender == 0] == ["radio_up", "radio_weak", "radio_strong"]


def test_a_host_that_is_down_has_no_link_in_either_direction():
    links = Links("abc", lambda: 0.0, lambda kind, **_: None, down=[2])
    links.follow(lossy(0.0, 0.0))
    for _ in range(2):
        assert links.of == [(1,), (0,), ()]
        links.up(2)
        assert links.of == [(1,), (0, 2), (1,)]
        links.down(2)
    for _ in range(100):
        links.sent(1)
        links.heard(1, 0)
    assert links.unknown is None


def test_a_link_below_the_threshold_is_not_recorded_but_may_carry_a_frame():
    links = Links("abc", lambda: 100.0, lambda kind, **_: None)
    links.follow(lossy(1 - LINK_EXISTS, 1.01 - LINK_EXISTS))
    links.heard(1, 2)
    assert (links.of, links.unknown) == ([(1,), (0,), ()], None)


def test_unknown_links_end_and_stay_unknown():
    links = Links("abc", lambda: 0.0, lambda kind, **_: None)
    for survey in (lossy(0.0, 0.0), {"unknown": "another model"}, lossy(0.0, 0.0)):
        links.follow(survey)
    assert (links.of, links.unknown) == ([(), (), ()], "another model")


def test_stations_in_different_cells_have_no_link():
    assert delivery(lossy(0.25, 0.0, cells="aab")).tolist() == [[0, 0.75, 0], [0.75, 0, 0], [0, 0, 0]]


@pytest.mark.parametrize(("strong", "links"), [(0, 0), (1, 2)])
def test_a_pair_has_the_power_of_its_later_station(strong, links):
    survey = pair(wmediumd.edge(4, -91) * 1.2)
    survey["radios"][strong] = [wmediumd.TX_POWER + 6, wmediumd.GAIN, 2.412]
    assert delivery(survey).sum() == links


@pytest.mark.parametrize(
    "change",
    [{"system_loss": 2}, {"noise": -88}, {"radios": [[wmediumd.TX_POWER, wmediumd.GAIN, 5.18]] * 2}],
)
def test_losses_noise_and_a_higher_frequency_shorten_the_range(change):
    assert delivery(pair(wmediumd.edge(4, -91) * 0.95) | change).sum() == 0
