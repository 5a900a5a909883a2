"""The changes that wait on a link, and the messages that they become. Times are in seconds."""

from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.core.routing.announcements.announced import WILDCARD, AnnouncedFilters, send_changes
from roamcast.node.core.routing.table import digest_of
from roamcast.node.filters import parse
from roamcast.node.types import LinkId

A, B, C = (parse(f"x = {number}") for number in range(3))
FIRST, SECOND, THIRD = (LinkId(0, node, 7) for node in (1, 2, 3))


def having_sent(*filters):
    """Return a link on which these filters have left at 100 s, without a request for backfill."""
    announced = AnnouncedFilters()
    for subscription in filters:
        announced.announce(subscription, 100.0, None)
    announced.take_subscriptions()
    return announced


def take(announced):
    """Return the filters of the next SUB, its start of backfill, and the hashes of the next UNSUB."""
    filters, since = announced.take_subscriptions()
    return list(filters.values()), since, list(announced.take_withdrawals(99))


def test_opposite_changes_cancel_out_with_their_requests():
    announced = having_sent(A, B)
    announced.withdraw(A.hash)
    announced.announce(A, 110.0, None)
    announced.announce(C, 110.0, None)
    announced.withdraw(C.hash)
    assert not announced.has_changes
    announced.request_backfill(B.hash, 90.0)
    announced.withdraw(B.hash)
    filters, _, withdrawn = take(announced)
    assert (filters, withdrawn, announced.digest) == ([], [B.hash], digest_of([A.hash]))


def test_a_filter_is_repeated_only_for_a_request_that_reaches_further_back_than_all_before():
    announced = having_sent(A, B)
    for since, is_repeated in [(100.0, False), (90.0, True), (95.0, False), (90.0, False), (80.0, True)]:
        announced.request_backfill(A.hash, since)
        assert announced.has_changes == is_repeated
        assert take(announced) == (([A], since, []) if is_repeated else ([], None, []))


def test_the_fallback_wildcard_is_sent_once_and_repeated_for_earlier_events():
    announced = having_sent(A)
    for _ in range(2):
        for since, filters in [(105.0, [WILDCARD]), (None, []), (95.0, [WILDCARD])]:
            announced.enable_wildcard(110.0, since)
            assert take(announced) == (filters, since, [])
        assert announced.digest == digest_of([A.hash, WILDCARD.hash])
        announced.disable_wildcard()
        assert (take(announced), announced.digest) == (([], None, [WILDCARD.hash]), digest_of([A.hash]))


@pytest.mark.parametrize("ends_first", ["fallback", "subscription"])
def test_the_wildcard_stays_until_both_the_fallback_and_a_subscription_to_it_have_ended(ends_first):
    announced = having_sent()
    announced.enable_wildcard(100.0, None)
    take(announced)
    announced.announce(WILDCARD, 110.0, None)
    first, second = announced.disable_wildcard, lambda: announced.withdraw(WILDCARD.hash)
    if ends_first == "subscription":
        first, second = second, first
    first()
    assert not announced.has_changes
    second()
    assert take(announced) == ([], None, [WILDCARD.hash])


@pytest.mark.parametrize(("repeat_all", "since", "filters"), [(False, None, [B]), (True, 70.0, [A, B])])
def test_a_peer_with_other_filters_gets_the_differences_or_all_with_backfill(repeat_all, since, filters):
    announced = having_sent(A, B)
    announced.reannounce([A.hash, C.hash], repeat_all, since)
    assert take(announced) == (filters, since, [C.hash])
    announced.request_backfill(A.hash, 80.0)
    assert announced.has_changes == (since is None)


def test_withdrawals_that_another_message_carries_leave_the_rest():
    announced = having_sent(A, B, C)
    for subscription in (C, A, B):
        announced.withdraw(subscription.hash)
    assert [announced.take_withdrawals(2) for _ in range(3)] == [(C.hash, A.hash), (B.hash,), ()]


def test_only_equal_requests_share_a_message_and_only_the_last_sub_carries_the_flush():
    long = parse(f"y = '{'y' * 900}'")
    unsent = {FIRST: having_sent(), SECOND: having_sent(C), THIRD: having_sent()}
    for link, since in [(FIRST, 93.0), (SECOND, None), (THIRD, 93.0)]:
        for subscription in (long, A):
            unsent[link].announce(subscription, 100.0, since)
    unsent[SECOND].withdraw(C.hash)
    sent = []
    channels = SimpleNamespace(
        send=lambda links, message: sent.append((links, message)),
        sent_position=lambda link: sum(link in links for links, _ in sent),
    )
    flush_id = LinkId(4, 5, 6)
    flushed = send_changes(channels, unsent, {93.0: 700}.get, flush_id)
    assert sent == [
        ([FIRST, THIRD], wire.Sub((long,), 700)),
        ([FIRST, THIRD], wire.SubFlush((A,), 700, flush_id)),
        ([SECOND], wire.Sub((long,), None)),
        ([SECOND], wire.SubFlush((A,), None, flush_id)),
        ([SECOND], wire.Unsub((C.hash,))),
    ]
    assert sorted(flushed) == [FIRST, SECOND, THIRD]
    assert [(one.position, one.has_changes) for one in unsent.values()] == [(2, False), (3, False), (2, False)]
