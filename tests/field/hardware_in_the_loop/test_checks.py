"""A lasting fallback to broadcasts is told apart from the brief ones of a moving network."""

from roamcast.field.hardware_in_the_loop.checks import Traffic, fallback_start


def seconds(copies: list[int], acknowledgements: int = 2) -> list[Traffic]:
    return [Traffic(float(t), 5, 5, count, acknowledgements) for t, count in enumerate(copies, 1)]


def test_a_fallback_from_the_middle_to_the_end_is_found():
    assert fallback_start(seconds([0] * 60 + [1] * 20)) == 61


def test_a_fallback_with_rare_events_is_found():
    traffic = [Traffic(float(t), 1, 1, int(t % 10 == 0), 2 * (t % 10 == 0)) for t in range(1, 100)]
    assert fallback_start(traffic) == 10


def test_a_fallback_that_has_ended_is_not_reported():
    assert fallback_start(seconds([2] * 40 + [0] * 20)) is None


def test_departing_neighbors_are_not_reported():
    assert fallback_start(seconds(([0] * 9 + [3]) * 12)) is None
