"""Which stored events a link is offered, and when. Times are in seconds."""

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.layers.backfill.recent import LARGE_EVENT_BYTES, TRANSFER_TIME
from roamcast.node.layers.backfill.sender import OFFER_TIMEOUT
from roamcast.node.types import LinkId
from tests.node.support.client_world import event_store
from tests.node.support.recovery.budget_nodes import BudgetNode
from tests.node.support.recovery.lone_backfill import lone_backfill

FIRST, SECOND = LinkId(0, 1, 1), LinkId(0, 2, 1)
EVERYTHING = [parse("*")]


class Sender(BudgetNode):
    """Implements `Channels`. `offers` has the link and the sequence numbers of each offer."""

    def __init__(self):
        super().__init__()
        self.offers = []
        self.messages = []
        self.forwarded = []  # sequence numbers and publication times
        self.store = event_store(self.env)
        self.backfill = lone_backfill(self, self.store, self.budget, self.send, self._forward)
        self.request_received = self.backfill.link_handlers[wire.EventRequest]

    def send(self, links, offer):
        self.messages.append(offer)
        self.offers += [(link, [sequence for _, _, sequence, _ in offer.events]) for link in links]

    def _forward(self, event, link, published_at):
        self.forwarded.append((event.sequence, published_at))

    def route(self, sequence, size=0, published_at=None, in_link=None, links=()):
        self.backfill.forwarding(self.event(sequence, size).message, published_at, in_link, list(links))


@pytest.fixture
def sender():
    return Sender()


def test_each_link_is_offered_what_has_not_crossed_it_even_if_both_wait_for_the_budget(sender):
    sender.route(1, in_link=FIRST)
    sender.route(2, links=[SECOND])
    sender.route(3)
    sender.budget.charge(1.0)
    for link in (FIRST, SECOND, FIRST):
        sender.backfill.link_missed(link, EVERYTHING, 0.0)
    assert sender.offers == []
    sender.run(10)
    assert sender.offers == [(FIRST, [2, 3]), (SECOND, [1, 3])]


def test_a_late_event_is_offered_by_its_arrival_and_sent_with_its_publication(sender):
    start = sender.time
    sender.route(1)
    sender.run(5)
    sender.route(2, published_at=start - 90)
    sender.route(3)
    sender.route(4)
    sender.run(50)
    sender.backfill.link_missed(FIRST, EVERYTHING, start + 1)
    sender.request_received(FIRST, wire.EventRequest(0b101))
    assert sender.offers == [(FIRST, [2, 3, 4])]
    assert sender.forwarded == [(2, start - 90), (4, start + 5)]


@pytest.mark.parametrize(("age", "offers"), [(TRANSFER_TIME - 1, [(FIRST, [2])]), (TRANSFER_TIME + 1, [])])
def test_a_large_event_from_before_the_outage_is_offered_because_it_may_still_have_been_under_way(sender, age, offers):
    sender.route(1)
    sender.route(2, size=LARGE_EVENT_BYTES)
    sender.run(age)
    sender.backfill.link_missed(FIRST, EVERYTHING, sender.time)
    assert sender.offers == offers


def test_an_unanswered_offer_holds_up_the_next_but_not_for_ever(sender):
    for sequence, wait in enumerate([0, OFFER_TIMEOUT - 1, 2], 1):
        sender.run(wait)
        sender.route(sequence)
        sender.backfill.link_missed(FIRST, EVERYTHING, 0.0)
    assert sender.offers == [(FIRST, [1]), (FIRST, [1, 2, 3])]


def test_an_event_that_leaves_the_store_while_it_waits_is_skipped_and_counted(sender):
    for sequence in (1, 2, 3):
        sender.route(sequence)
        sender.backfill.link_missed(FIRST, EVERYTHING, 0.0)
    sender.store.remove((7, 1, 2))
    sender.request_received(FIRST, wire.EventRequest(0))
    assert sender.offers == [(FIRST, [1]), (FIRST, [1, 3])], "a new request may be for another subscriber"
    assert [record["skipped"] for record in sender.records if record["kind"] == "backfilled"] == [1]


@pytest.mark.parametrize(("wait", "offers"), [(119, [(FIRST, [1])]), (121, [])])
def test_a_late_event_stays_for_the_window_after_its_arrival(sender, wait, offers):
    sender.route(1, published_at=sender.time - 90)
    sender.run(wait)
    sender.backfill.link_missed(FIRST, EVERYTHING, 0.0)
    assert sender.offers == offers


def test_an_offer_names_each_events_version_and_the_record_only_the_wanted_ones(sender):
    for sequence in (3, 4, 5):
        sender.backfill.forwarding(wire.Event(7, 2, sequence, sequence + 0.5, 1, {}, b""), None, None, [])
    sender.backfill.link_missed(SECOND, EVERYTHING, 0.0, only=lambda event: event.sequence != 4)
    sender.request_received(SECOND, wire.EventRequest(0b10))
    assert sender.messages == [wire.BackfillOffer(((7, 2, 3, 3.5), (7, 2, 5, 5.5)), ())]
    assert [(one["link"], one["events"], one["skipped"]) for one in sender.records] == [(str(SECOND), ["7.2.5"], 0)]


@pytest.mark.parametrize(("wait", "offered"), [(5, [2, 3]), (7, [])])
def test_a_break_soon_after_a_batch_resumes_with_that_batch_however_old_it_is(sender, wait, offered):
    for sequence in (1, 2, 3):
        sender.route(sequence)
        sender.run(10)
    sender.backfill.link_missed(FIRST, EVERYTHING, 0.0)
    sender.request_received(FIRST, wire.EventRequest(0b010))
    sender.run(wait)
    sender.backfill.link_missed(SECOND, EVERYTHING, sender.time - 6)
    assert [sequence for link, offer in sender.offers if link == SECOND for sequence in offer] == offered


def test_requested_events_beyond_one_batch_are_offered_again_a_batch_at_a_time(sender):
    for sequence in range(1, 9):
        sender.route(sequence, size=5000)
    sender.backfill.link_missed(FIRST, EVERYTHING, 0.0)
    for _ in range(3):
        sender.request_received(FIRST, wire.EventRequest(0b11111111))
        sender.run(5)
    assert [offer for _, offer in sender.offers] == [[1, 2, 3, 4, 5, 6, 7, 8], [4, 5, 6], [7, 8]]
    assert [sequence for sequence, _ in sender.forwarded] == list(range(1, 9))
