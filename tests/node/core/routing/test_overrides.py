"""The held and deferred filters of one table."""

from roamcast.node.core.routing.overrides import REMOTE_FILTERS, Overrides
from roamcast.node.core.routing.table import SubscriptionTable
from roamcast.node.filters import parse
from roamcast.node.types import LinkId

A, B, C = (parse(f"x = {number}") for number in range(3))
FIRST, SECOND = LinkId(0, 1, 7), LinkId(0, 2, 7)


def test_deferred_filters_add_up_by_lost_link_and_take_room_until_they_are_withdrawn():
    quota = SubscriptionTable().quota
    overrides = Overrides(quota)
    for lost, filters in [(FIRST, [A]), (SECOND, [B]), (FIRST, [A, B])]:
        overrides.defer(lost, {one.hash: one for one in filters})
    assert quota.entries == 3
    assert list(overrides.take_deferred(FIRST)) == [A.hash, B.hash]
    assert (quota.entries, [overrides.is_deferred(one.hash) for one in (A, B, C)]) == (1, [False, True, False])


def test_a_closed_link_holds_and_assumes_nothing_when_its_id_returns():
    overrides = Overrides(SubscriptionTable().quota)
    for link, held in [(FIRST, REMOTE_FILTERS), (SECOND, [A.hash, B.hash])]:
        overrides.hold(link, held)
        overrides.assume(link, [C.hash], FIRST)
        overrides.assume(link, [A.hash], SECOND)
        overrides.discard_held(link, A.hash)
    assert [overrides.holds_everything(link) for link in (FIRST, SECOND)] == [True, False]
    overrides.remove_link(FIRST)
    assert (overrides.release(FIRST), overrides.assumed_of(FIRST)) == (set(), set())
    assert (overrides.release(SECOND), overrides.assumed_of(SECOND)) == ({B.hash}, {A.hash, C.hash})
