"""The optimizer's cache and Bloom filters, against exact sets."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast.extensions.papers.optimize.bloom import Cache, Sample
from roamcast.extensions.papers.optimize.interests import MAX_BROKERS, InterestTable
from roamcast.node.types import EventId
from tests.support.examples import examples


def filled(numbers, capacity, size):
    """Return the (filter, sample) of a cache that holds these ids and compares all of them."""
    cache = Cache(capacity, 3, size)
    for number in numbers:
        cache.add(EventId(1, 1, number))
    cache.end_period()
    return cache.end_period()


@settings(max_examples=examples(60))
@given(st.integers(1, 40), st.integers(3, 6), st.sampled_from([600, 1000, 6912]), st.lists(st.integers(0, 25)))
def test_the_cache_holds_the_newest_ids_of_its_last_periods(capacity, periods, size, counts):
    cache = Cache(capacity, periods, size)
    past = [[]] * periods
    number = 0
    for count in counts[:10]:
        past = [*past[1:], range(number, number + count)]
        number += count
        for added in past[-1]:
            for _client in range(2):
                cache.add(EventId(1, 1, added))
        bloom, sample = cache.end_period()
        recent = [added for period in past for added in period]
        compared = (
            recent[-capacity:] if len(recent) > capacity else [added for period in past[1:-1] for added in period]
        )
        assert bloom == filled(recent[-capacity:], capacity, size)[0]
        everything = filled(range(number), 250, size)[0]
        assert sample.found_in(everything).bit_count() == len(compared)
        assert sample.found_in(filled(compared, capacity, size)[0]).bit_count() == len(compared)


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("capacity", [256, 512, 768, 4608])
def test_no_false_negatives_and_the_false_positive_rate_matches_the_thesis(capacity):
    size = capacity * 12 // 8
    absent = 16000
    bloom, own = filled(range(capacity), capacity, size)
    assert len(bloom) == size
    assert own.found_in(bloom).bit_count() == capacity
    _, others = filled(range(capacity, capacity + absent), absent, size)
    assert others.found_in(bloom).bit_count() / absent == pytest.approx(0.0033, abs=0.0015)


def test_two_lookups_together_equal_a_lookup_in_the_intersection():
    _, own = filled(range(500), 512, 768)
    one, other = filled(range(100, 600), 512, 768)[0], filled([*range(300), *range(700, 900)], 512, 768)[0]
    both = own.found_in(one) & own.found_in(other)
    assert both == own.found_in(bytes(a & b for a, b in zip(one, other)))
    assert 200 <= both.bit_count() <= 203


def test_filters_expire_and_their_number_is_bounded():
    interests = InterestTable(Sample((), 8), lifetime=2.0)
    for node in range(2 * MAX_BROKERS):
        interests.store(node, b"", 0.0)
    interests.store(7, b"", 1.0)
    assert len(interests) == MAX_BROKERS
    assert interests.knows(7, 3.0)
    assert not interests.knows(7, 3.1)
    interests.renew(Sample((), 8), 2.5)
    assert len(interests) == 1


def test_a_comparison_follows_the_newest_filter_and_the_newest_own_ids():
    interests = InterestTable(filled(range(10), 512, 768)[1], lifetime=9.0)
    interests.store(1, filled(range(6), 512, 768)[0], 0.0)
    assert interests.shared(1) == 6
    interests.renew(filled(range(2, 10), 512, 768)[1], 1.0)
    assert interests.shared(1) == 4
    interests.store(1, filled(range(3), 512, 768)[0], 2.0)
    assert interests.shared(1) == 1
