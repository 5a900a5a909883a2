"""How a full log makes room: by the payloads of expired events first, and then by its oldest events."""

import pytest

from roamcast.node import wire
from roamcast.node.core.base.group_commit import Database
from roamcast.node.layers.durable import log
from roamcast.node.layers.durable.log import MIN_EXPIRING_BYTES, STUB_PREFIX, TRUNCATION_STEPS, PublicationLog
from roamcast.node.storage import EXPIRY, MAX_KEY
from roamcast.node.wire.options import EventOptions
from tests.node.support.lone_node import LoneNode

SIZE = 1000  # bytes of a payload
ROOM = 3500  # bytes, for three such events and a few stubs


class Publisher(LoneNode):
    def __init__(self, max_bytes=ROOM):
        super().__init__()
        self.max_bytes = max_bytes
        self.epoch = 0
        self.boot()

    def boot(self):
        self.epoch += 1
        self.database = Database(self.env, 1)
        self.log = PublicationLog(self.database, self.epoch, self.max_bytes)
        self.database.open()

    def publish(self, *lifetimes, size=SIZE, wait=0.5):
        """Log an event with each lifetime (s), which may be None."""
        for lifetime in lifetimes:
            options = EventOptions(lifetime).encode()
            event = wire.Event(0, self.epoch, self.log.sequence + 1, 0.0, 1, {}, bytes(size), options=options)
            self.log.append(event, self.time)
            if wait:
                self.run(wait)

    def rows(self):
        """Return "s" for each stub on the disk and "e" for each whole event, after checking the log's bookkeeping."""
        rows = self.log.read(0, MAX_KEY)
        assert self.log.bytes == self.env.storage.open().log_bytes <= self.max_bytes
        whole = {row.key for row in rows if not row.data.startswith(STUB_PREFIX)}
        assert {row.key for row in self.database.read(EXPIRY, 0, MAX_KEY)} <= whole
        return "".join("e" if row.key in whole else "s" for row in rows)


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize(("age", "rows"), [(99.95, "eee"), (100.0, "eee"), (100.0005, "esee")])
def test_a_payload_makes_room_from_the_end_of_its_lifetime_on(restarts, age, rows):
    publisher = Publisher()
    publisher.publish(None, 100, None)
    if restarts:
        publisher.boot()
    publisher.run(age - 1.0)
    publisher.publish(None)
    assert publisher.rows() == rows


def test_expired_payloads_stay_until_their_room_is_needed_and_leave_oldest_first():
    publisher = Publisher()
    publisher.publish(0.1, 0.1, 0.1)
    states = [publisher.rows()]
    for _ in range(4):
        publisher.publish(None)
        states.append(publisher.rows())
    assert states == ["eee", "seee", "sseee", "ssseee", "eee"]


def test_a_full_log_removes_expired_payloads_beyond_its_excess():
    count = TRUNCATION_STEPS + 50  # so that one step is more than one event
    publisher = Publisher(max_bytes=1 << 30)
    publisher.publish(*[0.1] * count, wait=0)
    publisher.run(1)
    publisher.max_bytes = publisher.log.bytes
    publisher.boot()
    publisher.publish(None, size=0)
    assert publisher.rows() == "ss" + "e" * (count - 1)


@pytest.mark.parametrize(("size", "rows"), [(MIN_EXPIRING_BYTES, 1), (MIN_EXPIRING_BYTES - 1, 0)])
def test_the_lifetime_of_a_short_payload_is_not_worth_a_row(size, rows):
    publisher = Publisher()
    publisher.publish(1, size=size)
    assert len(publisher.database.read(EXPIRY, 0, MAX_KEY)) == rows


def test_the_lifetime_of_a_discarded_event_goes_with_it_and_the_later_ones_still_count():
    publisher = Publisher()
    publisher.publish(10, None, 10, None)
    assert publisher.rows() == "eee"
    publisher.run(10)
    publisher.publish(None)
    assert publisher.rows() == "esee"


@pytest.mark.parametrize("wait", [0, 0.001], ids=["pending", "in progress"])
def test_a_stub_that_is_discarded_before_its_commit_frees_only_its_own_size(wait):
    publisher = Publisher()
    publisher.publish(0.1, None, None)
    publisher.publish(None, None, wait=wait)
    publisher.run(1)
    publisher.publish(None)
    assert publisher.rows() == "eee"


@pytest.mark.parametrize(
    ("limit", "recalled"), [(3, [(-2, 100, {}), (-1, 102, {})]), (2, [(-2, 102, None), (-1, 102, {})])]
)
def test_a_start_recalls_the_last_events_with_their_times_and_one_item_for_all_before(limit, recalled, monkeypatch):
    monkeypatch.setattr(log, "MAX_RECALLED", limit)
    publisher = Publisher()
    publisher.publish(None, None, None, size=0, wait=2.0)
    publisher.run(50)
    publisher.boot()
    assert [event[:3] for event in publisher.log.previous_events()] == [*recalled, (0, 104, {})]
