"""The optimizer's cache and Bloom filters, against exact sets."""

from __future__ import annotations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast.node.optimize.bloom import Cache, Sample
from roamcast.node.optimize.interests import BROKERS, Environment
from roamcast.node.types import EventId


def ended(numbers, most, size):
    """(filter, sample) of a cache that holds these ids and compares all of them."""
    cache = Cache(most, 3, size)
    for number in numbers:
        cache.add(EventId(1, 1, number))
    cache.end_period()
    return cache.end_period()


@settings(max_examples=60)
@given(st.integers(1, 40), st.integers(3, 6), st.sampled_from([600, 1000, 6912]), st.lists(st.integers(0, 25)))
def test_the_cache_holds_the_newest_ids_of_its_last_periods(most, periods, size, counts):
    cache, past, number = Cache(most, periods, size), [[]] * periods, 0
    for count in counts[:10]:
        past = [*past[1:], range(number, number + count)]
        number += count
        for added in past[-1]:
            for _client in range(2):
                cache.add(EventId(1, 1, added))
        bloom, sample = cache.end_period()
        young = [added for period in past for added in period]
        compared = young[-most:] if len(young) > most else [added for period in past[1:-1] for added in period]
        assert bloom == ended(young[-most:], most, size)[0] and cache.could_make(bloom)
        everything = ended(range(number), 250, size)[0]
        assert sample.found_in(everything).bit_count() == len(compared)
        assert sample.found_in(ended(compared, most, size)[0]).bit_count() == len(compared)


@pytest.mark.parametrize("most", [256, 512, 768, 4608])
def test_no_id_is_missed_and_false_positives_are_as_rare_as_the_thesis_says(most):
    size, strangers = most * 12 // 8, 16000
    bloom, own = ended(range(most), most, size)
    assert len(bloom) == size and own.found_in(bloom).bit_count() == most
    _, others = ended(range(most, most + strangers), strangers, size)
    assert others.found_in(bloom).bit_count() / strangers == pytest.approx(0.0033, abs=0.0015)


def test_two_lookups_together_equal_a_lookup_in_the_anded_filters():
    _, own = ended(range(500), 512, 768)
    one, other = ended(range(100, 600), 512, 768)[0], ended([*range(300), *range(700, 900)], 512, 768)[0]
    both = own.found_in(one) & own.found_in(other)
    assert both == own.found_in(bytes(a & b for a, b in zip(one, other))) and 200 <= both.bit_count() <= 203


def test_filters_expire_and_their_number_is_bounded():
    environment = Environment(Sample((), 8), lifetime=2.0)
    for node in range(2 * BROKERS):
        environment.heard(node, b"", 0.0)
    environment.heard(7, b"", 1.0)
    assert len(environment) == BROKERS and environment.knows(7, 3.0) and not environment.knows(7, 3.1)
    environment.renew(Sample((), 8), 2.5)
    assert len(environment) == 1


def test_a_comparison_follows_the_newest_filter_and_the_newest_own_ids():
    environment = Environment(ended(range(10), 512, 768)[1], lifetime=9.0)
    environment.heard(1, ended(range(6), 512, 768)[0], 0.0)
    assert environment.shared(1) == 6
    environment.renew(ended(range(2, 10), 512, 768)[1], 1.0)
    assert environment.shared(1) == 4
    environment.heard(1, ended(range(3), 512, 768)[0], 2.0)
    assert environment.shared(1) == 1
