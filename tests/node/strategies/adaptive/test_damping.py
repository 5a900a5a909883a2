"""The time for which a node stays away from the tree, against values computed by hand."""

import pytest

from roamcast.node.strategies.adaptive.damping import FlapDamping


def suppressions(*departures):
    """Return the seconds for which each of the departures at these times suppresses the tree."""
    damping = FlapDamping()
    seconds = []
    for now in departures:
        damping.flap(now)
        seconds.append(damping.suppressed_until - now)
    return seconds


def test_a_node_that_has_never_left_the_tree_is_not_suppressed():
    assert FlapDamping().suppressed_until < 0


@pytest.mark.parametrize("now", [0.0, 1e9])
def test_a_first_departure_suppresses_the_tree_for_a_minute(now):
    assert suppressions(now) == [60]


def test_each_further_departure_triples_the_suppression_up_to_eight_minutes():
    assert suppressions(5, 5, 5, 5) == [60, 180, 480, 480]


def test_earlier_departures_count_half_after_ten_minutes():
    assert suppressions(1000, 1600, 2200) == pytest.approx([60, 60 * 3**0.5, 60 * 3**0.75])


def test_a_calm_day_clears_any_number_of_departures():
    assert suppressions(*range(0, 6000, 30), 86_400)[-2:] == pytest.approx([480, 60])
