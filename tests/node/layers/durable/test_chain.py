"""The link of one subscriber's filters. Its clock is 1,000 s ahead of the publisher's."""

import math

import pytest

from roamcast.node.core.routing.announcements.versioned import MAX_FILTER_AGE, Change
from roamcast.node.filters import parse
from roamcast.node.layers.durable.chain import Chain, Match
from roamcast.node.layers.durable.links import NO_EVENT, Link, filter_tag

A, B, C = (parse(f"x = {number}") for number in range(3))
SHARED_TAG = filter_tag(A) ^ filter_tag(B) ^ filter_tag(C)


def chain_with(*matches):
    """Return a chain whose three filters began at 20, 40 and 45 s of the publisher, with their last matches."""
    chain = Chain(5, 1, 50.0)
    chain.lead = 1000.0
    chain.copy.issued_at = 10_500
    for slot, (subscription, start) in enumerate([(A, 10_200), (B, 10_400), (C, 10_450)]):
        chain.apply(Change(slot + 1, slot, subscription, start))
    chain.found(dict(enumerate(matches)))
    return chain


def test_three_heartbeats_pass_over_early_matches_until_the_closest_could_have_followed_its_filters_start():
    chain = chain_with(Match(3, 25.0), Match(7, 30.0), Match(8, 42.0))
    for _ in range(3):
        # The last match precedes its filter by 3 s, less the drift.
        assert chain.link(60.0) == Link(chain.tag, 3, 10_629)
        chain.note_linked(60.0)
    assert chain.link(60.0) == Link(SHARED_TAG, 8)


@pytest.mark.parametrize(("time", "owed"), [(19.9, NO_EVENT), (19.96, 3)])
def test_a_match_just_before_its_filter_is_owed_because_the_filter_may_have_waited_in_queues(time, owed):
    assert chain_with(Match(3, time)).link(60.0).sequence == owed


def test_a_new_match_ends_the_excuse_and_goes_with_its_filter():
    chain = chain_with(Match(3, 25.0), Match(7, 30.0))
    chain.matched(1, Match(9, 55.0))
    assert chain.link(60.0) == Link(SHARED_TAG, 9)
    chain.apply(Change(4, 1, None, 0))
    chain.found({})
    assert chain.link(60.0) == Link(filter_tag(A) ^ filter_tag(C), 3)


def test_a_filter_of_the_highest_age_may_have_begun_at_any_earlier_time():
    chain = chain_with()
    chain.copy.issued_at = 10_200 + MAX_FILTER_AGE
    assert (chain.start_of(0), chain.start_of(1)) == (-math.inf, 1040.0)
