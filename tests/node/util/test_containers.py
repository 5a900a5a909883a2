"""Bounded containers, compared with simple models."""

from hypothesis import given
from hypothesis import strategies as st

from roamcast.node.util.containers import KEY_LIFETIME, BoundedDict, ExpiringSet, SeenSet, update_window


@given(st.lists(st.integers(0, 9), max_size=60), st.integers(1, 5))
def test_a_bounded_dict_evicts_the_oldest_entry(keys, capacity):
    entries = BoundedDict(capacity)
    model = []
    for number, key in enumerate(keys):
        evicted = entries.put(key, number)
        model = [one for one in model if one[0] != key] + [(key, number)]
        expected = model.pop(0) if len(model) > capacity else None
        assert evicted == expected
        assert list(entries.items()) == model


def test_a_seen_set_detects_duplicates_until_eviction():
    seen = SeenSet(2)
    assert [seen.add_if_new(key) for key in "abab"] == [True, True, False, False]
    assert seen.add_if_new("c")
    assert not seen.add_if_new("b")
    assert seen.add_if_new("a")


@given(st.lists(st.integers(0, 40), max_size=80), st.integers(2, 9))
def test_a_window_detects_duplicates(numbers, width):
    mask = (1 << width) - 1
    window = (0, 0)
    received = set()
    for number in numbers:
        if number <= window[0] - width:
            continue
        moved = update_window(*window, number, mask)
        assert (moved is None) is (number in received)
        window = moved or window
        received = {one for one in received | {number} if one > window[0] - width}
        assert window[1] == sum(1 << window[0] - one for one in received)


def test_a_number_far_ahead_costs_no_memory():
    assert update_window(1, 1, 2**32 - 1, 255) == (2**32 - 1, 1)


def test_an_expiring_set_keeps_no_expired_keys():
    seen = ExpiringSet(8)
    assert seen.add_if_new("a", 0.0)
    assert seen.add_if_new("b", 0.0)
    assert seen.add_if_new("c", 1.0)
    assert not seen.add_if_new("c", KEY_LIFETIME)
    assert seen.add_if_new("b", KEY_LIFETIME)
    assert list(seen) == ["c", "b"]
