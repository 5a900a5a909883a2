"""One replica of the retained values, through several writes and connections. The test plays both sides."""

import pytest

from roamcast.node.client.mqtt.message import Message
from roamcast.node.client.mqtt.retained import RECORDS, WRITERS, RetainedValues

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
