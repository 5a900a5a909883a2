"""One replica of the retained values, through several writes and connections. The test plays both sides."""

import pytest

from roamcast.extensions.deployment.mqtt.message import Message
from roamcast.extensions.deployment.mqtt.retained import RECORDS, WRITERS, RetainedValues

NODE = 1
OTHER_NODE = 2


class Replica:
    """Implements `Sides`. The clock is in seconds, and also serves as the wall clock."""

    def __init__(self):
        self.time = 1000.0
        self.records = []
        self.published = []
        self.offered = []
        self.values = RetainedValues(NODE, self, lambda: self.time, lambda: self.time)
        self.connect()

    def is_outbound(self, topic):
        return True

    is_inbound = is_outbound

    def to_broker(self, message, qos=1):
        (self.records if message.topic.startswith(RECORDS) else self.published).append(message)

    def to_mesh(self, message):
        self.offered.append(message)
        return True

    def connect(self, *stored, records=()):
        self.values.connected(records)
        self.values.reconcile({message.topic: message for message in stored}, first_contact=False)

    def write(self, text):
        """Let a local client write the value, and return the value with its version."""
        self.time += 10
        self.values.from_broker(Message("t", text.encode(), True))
        return self.offered.pop()

    def remote(self, text, clock_offset=0.0, **fields):
        """Return a value that another host has written now."""
        self.time += 10
        version = int((self.time + clock_offset) * 1000) * WRITERS + OTHER_NODE
        return Message("t", text.encode(), True, str(version), **fields)


@pytest.fixture
def replica():
    return Replica()


def test_each_value_is_recorded_once_and_not_offered_to_a_node_that_has_it(replica):
    for number in (1, 2):
        replica.write("local")
        replica.values.offer_missing()
        remote = replica.remote("remote")
        replica.values.from_mesh(remote, age=0, stored=False)
        for _ in range(2):
            replica.values.from_broker(remote)
        replica.values.offer_missing()
        assert (replica.offered, len(replica.published), len(replica.records)) == ([], number, 2 * number)


def test_the_echo_of_each_published_value_does_not_repeat_the_next_one(replica):
    for _ in range(2):
        values = [replica.remote("first"), replica.remote("second")]
        for value in values:
            replica.values.from_mesh(value, age=0, stored=False)
        for value in values:
            replica.values.from_broker(value)
        assert replica.published == values
        replica.published.clear()


def test_each_local_write_wins_against_an_older_one_from_a_fast_clock(replica):
    for offset in (1000, 2000):
        remote = replica.remote("remote", offset)
        replica.write("local")
        replica.values.from_mesh(remote, age=10, stored=False)
        assert replica.offered.pop().version > remote.version
        assert not replica.published


def test_each_broker_that_has_lost_its_data_gets_the_value_again_unless_it_has_expired(replica):
    value = replica.remote("remote", expires_at=replica.time + 100)
    replica.values.from_mesh(value, age=0, stored=False)
    replica.values.from_broker(value)
    for restarts in (1, 2):
        replica.connect()
        replica.values.from_broker(value)
        assert replica.published == [value] * (1 + restarts)
        assert len(replica.records) == 1 + restarts
    replica.time += 100
    replica.connect()
    assert len(replica.published) == 3


def test_a_write_during_each_snapshot_takes_precedence_over_the_snapshot(replica):
    for _ in range(2):
        replica.write("old")
        replica.values.begin_snapshot()
        replica.write("new")
        replica.values.reconcile({"t": Message("t", b"old", True)}, first_contact=False)
        assert not replica.offered + replica.published


def test_a_value_that_the_broker_already_holds_gets_its_record_back(replica):
    value = replica.write("same")
    for _ in range(2):
        replica.values.connected([])
        replica.values.reconcile({"t": value._replace(mark="1.1.1")}, first_contact=False)
        assert replica.records[-1].payload.startswith(value.mark.encode())
        assert not replica.published


def test_a_version_holds_the_wall_clock_in_ms_and_the_writer_and_grows_if_that_clock_steps_back(replica):
    wall_clock = iter([1.8e9, 1.7e9])
    replica.values = RetainedValues(WRITERS + NODE, replica, lambda: replica.time, lambda: next(wall_clock))
    replica.connect()
    versions = [divmod(replica.write(text).version, WRITERS) for text in "ab"]
    assert versions == [(1_800_000_000_000, NODE), (1_800_000_000_001, NODE)]


@pytest.mark.parametrize(("age", "published", "offered"), [(9.9, [b"remote"], []), (10.1, [], [b"local"])])
def test_the_age_decides_whether_a_higher_version_was_written_after_the_local_value(replica, age, published, offered):
    replica.write("local")
    replica.values.from_mesh(replica.remote("remote", clock_offset=3600), age, stored=False)
    assert [message.payload for message in replica.published] == published
    assert [message.payload for message in replica.offered] == offered


def test_an_expired_value_does_not_outrank_a_lower_version(replica):
    replica.values.from_mesh(replica.remote("brief", 3600, expires_at=replica.time + 15), 0.0, stored=False)
    replica.values.from_mesh(replica.remote("next"), 0.0, stored=False)
    assert [message.payload for message in replica.published] == [b"brief", b"next"]


@pytest.mark.parametrize("stored", [False, True])
def test_a_stored_deletion_of_a_value_that_no_subscriber_has_seen_is_only_recorded(replica, stored):
    replica.values.from_mesh(replica.remote(""), 0.0, stored)
    assert (len(replica.records), len(replica.published)) == ((1, 0) if stored else (0, 1))


def test_the_value_of_a_topic_that_only_comes_in_never_goes_out(replica):
    replica.is_outbound = lambda topic: False
    replica.values.from_broker(Message("t", b"written", True))
    replica.connect(Message("t", b"written", True), replica.remote("found")._replace(topic="other"))
    replica.values.offer_missing()
    assert replica.offered == []


def test_the_value_of_a_topic_that_only_goes_out_never_comes_in(replica):
    replica.is_inbound = lambda topic: False
    replica.write("local")
    replica.values.from_mesh(replica.remote("remote"), 0.0, stored=False)
    replica.connect()
    assert replica.published == []
