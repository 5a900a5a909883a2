"""The heads and mergers of one link's filters."""

from roamcast.extensions.papers.stabilizing.cover_summary import CoverSummary
from roamcast.node.core.base.capacity import FilterLimit, FilterQuota
from roamcast.node.filters import parse
from roamcast.node.util.workqueue import Lane, WorkQueue
from tests.node.support.lone_node import LoneNode

WIDE, MIDDLE, NARROW = (parse(f"x > {number}") for number in (1, 3, 5))
ONE, TWO, MERGER = parse("y = 1"), parse("y = 2"), parse("y in [1, 2]")


def summary_of(*filters, merging=False):
    """Return a summary with room for four filters."""
    node = LoneNode()
    summary = CoverSummary(merging, Lane(WorkQueue(node.env, node)), FilterQuota(FilterLimit(4, 99, 999)))
    for subscription in filters:
        assert summary.add(subscription) is None
        summary.advance()
    summary.take_regrouped()
    return summary


def test_the_filters_under_a_removed_head_regroup_under_the_widest_of_them_and_its_room_is_free():
    summary = summary_of(NARROW, MIDDLE, ONE, WIDE)
    assert summary.widest == {NARROW.hash: WIDE, MIDDLE.hash: WIDE, WIDE.hash: WIDE, ONE.hash: ONE}
    assert summary.add(TWO) == ("filters", 4)
    summary.remove(WIDE.hash)
    assert summary.add(TWO) is None
    summary.advance()
    assert (set(summary.filters.values()), summary.widest[NARROW.hash]) == ({MIDDLE, ONE, TWO}, MIDDLE)
    assert summary.take_regrouped().keys() >= {WIDE.hash, MIDDLE.hash, TWO.hash}
    assert not summary.take_regrouped()


def test_a_merger_stays_until_its_remaining_constituents_are_merged_again():
    summary = summary_of(ONE, WIDE, TWO, merging=True)
    assert summary.constituents[MERGER.hash].keys() == {ONE.hash, TWO.hash}
    summary.remove(ONE.hash)
    assert set(summary.filters.values()) == {MERGER, WIDE}
    summary.advance()
    assert (set(summary.filters.values()), summary.take_regrouped().keys()) == ({TWO, WIDE}, {MERGER.hash, TWO.hash})
