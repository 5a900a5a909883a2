"""A durable subscriber converts between its node's scaled clock and the host's uptime, which are far apart."""

import pytest

from roamcast.node.core.base.group_commit import Database
from roamcast.node.filters import parse
from roamcast.node.filters.location.attributes import destination_attributes
from roamcast.node.filters.location.geometry import Position
from roamcast.node.filters.location.locator import Locator
from roamcast.node.layers.durable.cursor import Cursor
from roamcast.node.layers.durable.own_filters import OwnFilters
from roamcast.node.layers.durable.saved_parts import SavedParts
from roamcast.node.layers.durable.scheduler import FetchScheduler
from roamcast.node.layers.durable.subscriber import Context, Subscriber
from roamcast.node.wire.options import EventOptions
from tests.node.support.lone_node import START
from tests.node.support.recovery.budget_nodes import BudgetNode
from tests.node.support.recovery.lone_subscriber import CREDIT, FILTER, PUBLISHER, cursor_at, event

SCALE = 10  # real seconds per second of the node
UPTIME = 50_000.0  # real s at the start


class Reader(BudgetNode):
    """Has subscribed to FILTER 1,000 real seconds before the start, and has read up to event 0."""

    def __init__(self, max_wait=None):
        super().__init__(time_scale=SCALE)
        self.updates = []
        self.requests = []
        self.locator = Locator(self.env)
        context = Context(
            node=self,
            uptime=lambda: UPTIME + SCALE * (self.time - START),
            scheduler=FetchScheduler(self, self._send, self.budget, lambda: 1),
            parts=SavedParts(Database(self.env, 0)),
            locator=self.locator,
            on_filters_changed=lambda filters, is_new: None,
        )
        self.subscriber = Subscriber(context, "reader", OwnFilters(0, 1), self.updates.append, max_wait)
        self.subscriber.subscribe(FILTER, UPTIME - 1000)
        self.subscriber.filters.issue(UPTIME)
        self.subscriber.seek(cursor_at((1, 0)), must_fetch=False)
        self.subscriber.grant(CREDIT)
        self.run(0)

    def _send(self, request):
        self.requests.append(request)
        return True

    def offer(self, sequence, age, **fields):
        """Take a late event with an age in seconds of the node."""
        self.subscriber.offer(event(sequence, hidden=0)._replace(**fields), self.time - age)
        self.run(0)

    def output(self):
        return [
            (one.event.sequence, one.age) if one.event else one.gap.reason
            for one in self.updates
            if one[2:4] != (None, None)
        ]


def test_an_event_that_waits_for_its_predecessor_goes_on_aging_in_real_seconds():
    reader = Reader()
    reader.offer(2, age=3)
    reader.run(2)
    reader.offer(1, age=7)
    assert reader.output() == [(1, 70), (2, 50)]
    assert [(lag.publisher, lag.events) for lag in reader.subscriber.lags()] == [(PUBLISHER, 0)]


def test_a_lifetime_is_in_real_seconds():
    reader = Reader()
    for sequence, age in [(1, 5.1), (2, 4)]:
        reader.offer(sequence, age, options=EventOptions(50).encode())
    assert reader.output() == ["expired", (2, 40)]


def test_each_filter_reaches_back_to_its_own_start():
    reader = Reader()
    reader.subscriber.subscribe(parse("m > 0"), UPTIME - 30)
    reader.offer(1, age=4, attributes={"m": 1, "n": 1})
    reader.offer(2, age=2, attributes={"m": 1})
    reader.offer(3, age=4, attributes={"m": 1})
    reader.run(1000)
    assert [item for item in reader.output() if type(item) is tuple] == [(1, 40), (2, 20)]


def test_an_area_is_judged_by_the_position_at_the_publication():
    reader = Reader()
    for x in (5, 50, 5):
        reader.locator.update(Position(x, 5))
        reader.run(10)
    for sequence, age in [(1, 21), (2, 19), (3, 11), (4, 9)]:
        reader.offer(sequence, age, attributes={"n": 1} | destination_attributes((0, 0, 10, 10)))
    assert reader.output() == [(1, 210), (4, 90)]


def test_a_request_states_real_times():
    subscriber = Reader().subscriber
    assert (subscriber.uptime(2), subscriber.age(2)) == (UPTIME + 20, 1_020_000)


def test_the_longest_wait_and_the_lag_are_in_real_seconds():
    reader = Reader(max_wait=200)
    reader.subscriber.offer(event(2, hidden=0), None)
    reader.run(19)
    assert reader.output() == []
    assert reader.subscriber.lags()[0].last_heard == pytest.approx(190)
    reader.run(2)
    assert reader.output() == ["timeout", (2, pytest.approx(200, abs=10))]


@pytest.mark.parametrize(("age", "outcome"), [(9, (1, 90)), (11, "replaced")])
def test_of_two_publishers_values_the_later_one_wins_by_its_age(age, outcome):
    reader = Reader()
    retained = EventOptions(retain="key").encode()
    reader.subscriber.seek(Cursor.decode("[8, [1, 0], [], []]"), must_fetch=False)
    reader.offer(1, age=4, options=retained)
    reader.run(6)
    reader.offer(1, age, source=8, options=retained)
    assert reader.output() == [(1, 40), outcome]
