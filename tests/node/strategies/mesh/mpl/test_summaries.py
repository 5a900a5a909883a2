"""The content of summaries and offers, and their suppression."""

import pytest

from roamcast.node.core.base.event_cache import EventCache
from roamcast.node.strategies.mesh.mpl.history import MAX_TAGS, History, split_tags
from roamcast.node.strategies.mesh.mpl.summaries import LARGE, MAX_SKIPPED, OLDER_SAMPLES, Summaries
from tests.node.support.lone_node import START
from tests.node.support.recovery.budget_nodes import BudgetNode


class Node(BudgetNode):
    def __init__(self, started_at=0.0, **config):
        super().__init__(**config)
        self.history = History()
        self.store = EventCache(self)
        self.summaries = Summaries(self, self.budget, self.history, self.store, started_at)

    def receive(self, wait=0.0, **options):
        """Return the entry of a new event, `wait` seconds after its arrival."""
        event = self.event(len(self.history.entries), **options)
        self.store.add(event.message, event.published_at)
        entry = self.history.add(event, self.time)
        self.run(wait)
        return entry

    def numbers(self, summary):
        return [self.history.by_tag[tag].id.sequence for tag in split_tags(summary.tags)]

    def offers(self):
        """Return the numbers of the events in each offer since the previous call."""
        self.run(0.2)
        offers = [self.numbers(summary) for _, summary in self.broadcasts if summary.span == 0]
        self.broadcasts.clear()
        return offers


def test_a_summary_lists_the_recent_events_with_their_ages_and_reaches_back_to_the_next_older_one():
    node = Node()
    node.receive(wait=2.0)
    node.receive(wait=2.0, age=200.0)
    node.receive(wait=1.5, size=2000)
    [summary] = node.summaries.for_beacon()
    assert (summary.span, node.numbers(summary), list(summary.ages)) == (5500, [2, 1, 0], [LARGE | 2, LARGE - 1, 6])


@pytest.mark.parametrize(
    ("started_at", "window", "span"), [(0.0, 30.0, 30_000), (0.0, 0.0, 10_000), (START - 7, 30.0, 7000)]
)
def test_a_summary_without_older_events_reaches_back_to_the_window_or_the_start(started_at, window, span):
    [summary] = Node(started_at, backfill_window=window).summaries.for_beacon()
    assert summary.span == span


def test_a_full_summary_still_samples_older_events():
    node = Node()
    for _ in range(MAX_TAGS + 10):
        node.receive()
    [summary] = node.summaries.for_beacon()
    assert len(set(node.numbers(summary))) == MAX_TAGS
    assert node.numbers(summary)[: MAX_TAGS - OLDER_SAMPLES] == list(range(MAX_TAGS + 9, 17, -1))


def test_older_events_are_sampled_only_while_they_are_stored():
    node = Node()
    node.store.remove(node.receive().id)
    for _ in range(7):
        node.receive(wait=5.0)
    [summary] = node.summaries.for_beacon()
    assert sorted(node.numbers(summary)) == list(range(1, 8))


def test_greetings_share_one_summary_of_ten_seconds_and_need_an_event():
    node = Node()
    node.summaries.send_soon()
    node.run(1)
    node.receive(wait=1.0)
    node.receive(wait=9.5)
    for _ in range(2):
        node.summaries.send_soon()
    node.run(1)
    assert [(time, summary.span) for time, summary in node.broadcasts] == [(11.525, 10_525)]


def test_a_neighbor_is_offered_the_settled_events_that_its_summary_covers_and_lacks():
    node = Node()
    node.receive(wait=1.0)  # at the edge of the span
    node.receive(age=5.0)  # the neighbor may have had it before the span
    node.receive()
    listed = node.receive()
    node.store.remove(node.receive(wait=2.75).id)
    node.receive(wait=0.05)  # its flood is under way
    node.summaries.received(4.0, [listed.tag], lambda: True)
    assert node.offers() == [[2]]


def test_an_overheard_offer_cancels_the_own_one():
    node = Node()
    entries = [node.receive(), node.receive()]
    node.summaries.offer(entries)
    node.summaries.received(0.0, [entries[0].tag, b"new"], lambda: True)
    assert node.offers() == [[1]]


def test_many_offers_take_several_datagrams():
    node = Node()
    node.summaries.offer([node.receive() for _ in range(MAX_TAGS + 1)])
    node.run(1)
    assert [(time, len(summary.ages)) for time, summary in node.broadcasts] == [(0.025, MAX_TAGS), (0.05, 1)]


def test_an_old_missing_event_causes_offers_up_to_twice_its_age_but_not_again_at_once():
    node = Node()
    entries = [node.receive(wait=1.1) for _ in range(10)]
    node.summaries.note_missing(entries[9])
    assert not node.offers()
    for pause, offers in [(0.0, [[9, 8, 7, 6, 5, 4]]), (0.0, []), (2.0, [[9, 8, 7, 6, 5, 4, 3, 2]])]:
        node.run(pause)
        node.summaries.note_missing(entries[7])
        assert node.offers() == offers


@pytest.mark.parametrize(("neighbors", "extra", "is_sent"), [(1, [], True), (2, [], False), (2, [b"new"], True)])
def test_two_summaries_with_the_same_events_suppress_the_own_one(neighbors, extra, is_sent):
    node = Node()
    entry = node.receive(wait=1.0)
    for _ in range(neighbors):
        node.summaries.received(4.0, [entry.tag, *extra], lambda: True)
    assert bool(node.summaries.for_beacon()) == is_sent


@pytest.mark.parametrize(("span", "is_sent"), [(5.0, True), (7.0, False)])
def test_a_summary_that_reaches_back_less_far_suppresses_none(span, is_sent):
    node = Node()
    node.receive(wait=5.0)  # beyond the next summary
    node.receive(wait=7.25)
    node.summaries.for_beacon()
    for _ in range(2):
        node.summaries.received(span, [], lambda: True)
    assert any(node.summaries.for_beacon() for _ in range(2)) == is_sent


def test_a_summary_that_lacks_an_event_restarts_the_interval():
    node = Node()
    node.receive(wait=1.0)
    for _ in range(100):
        node.summaries.for_beacon()
    assert node.summaries.trickle.interval == 16
    node.summaries.received(4.0, [], lambda: True)
    assert node.summaries.for_beacon()


def test_offers_and_greetings_wait_for_their_turn_but_the_summary_in_a_beacon_does_not():
    node = Node()
    node.budget.charge(1.5)
    node.summaries.offer([node.receive()])
    node.summaries.send_soon()
    assert node.summaries.for_beacon()
    node.run(2)
    assert [time for time, _ in node.broadcasts] == pytest.approx([1.0, 1.0], abs=0.05)


def test_an_offer_is_charged_to_the_budget():
    node = Node(base_rate=1e3)  # so slow that one offer takes more than the saved share
    node.summaries.offer([node.receive()])
    assert node.offers() == [[0]]
    assert not node.budget.has_credit()


@pytest.mark.parametrize(("heard", "sent"), [(0, 2 * MAX_SKIPPED + 2), (10, 2)])
def test_the_long_summaries_of_many_neighbors_leave_room_for_few_own_ones(heard, sent):
    node = Node(base_rate=1e5)
    tags = [b"%d" % number for number in range(MAX_TAGS)]
    summaries = []
    for _ in range(2 * MAX_SKIPPED + 2):
        node.receive(wait=0.5)
        for _ in range(heard):
            node.summaries.received(0.001, tags, lambda: True)
        node.summaries.trickle.reset()
        summaries += node.summaries.for_beacon()
    assert len(summaries) == sent


def test_offers_after_an_outage_wait_for_room_but_other_offers_do_not():
    node = Node(base_rate=1e5)
    entries = [node.receive(wait=1.1) for _ in range(10)]
    for _ in range(10):
        node.summaries.received(0.0, [b"%d" % number for number in range(MAX_TAGS)], lambda: True)
    node.summaries.note_missing(entries[7])
    node.summaries.offer([entries[0]])
    assert node.offers() == [[0]]
    node.run(5)
    node.summaries.for_beacon()
    assert node.offers() == [[9, 8, 7, 6, 5, 4]]


def test_a_summary_covers_four_seconds_for_each_beacon_of_its_interval():
    node = Node()
    for _ in range(10):
        node.receive(wait=3.0)
    spans = [summary.span for _ in range(7) for summary in node.summaries.for_beacon()]
    assert spans == [6000, 9000, 18_000], "each reaches back to the first event beyond 4, 8 and 16 s"
