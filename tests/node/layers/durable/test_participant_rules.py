"""The heartbeats of one node, its first requests, and its wait before it stops. Times are in seconds."""

import pytest

from roamcast.node import wire
from roamcast.node.core.routing.local_clients import StorageUnavailableError
from roamcast.node.layers.durable import greeting
from roamcast.node.layers.durable.cursor import Cursor
from roamcast.node.layers.durable.participant import ABSENCE, HEARTBEAT_INTERVAL, LINGER, TRIGGER_DELAY, TRIGGERS
from roamcast.node.types import Peer
from tests.node.support.recovery.durable_world import READER, DurableWorld
from tests.node.support.recovery.lone_subscriber import PUBLISHER, cursor_at, heartbeat, log_request

SUBSCRIBER_HEARTBEAT = heartbeat(None, versions=((1, 0),))
COPY = SUBSCRIBER_HEARTBEAT._replace(route=(), greeting=greeting.COPY)


class Node(DurableWorld):
    """One broker, whose messages for other nodes are collected."""

    def __init__(self):
        super().__init__(1)
        self.outgoing = []
        self.durable = self.brokers[0].durable
        self.durable._send = self._send

    def _send(self, message):
        self.outgoing.append(message)
        return True

    def take(self, kind):
        """Return the messages of this type since the last call."""
        messages, self.outgoing = self.outgoing, []
        return [message for message in messages if type(message) is kind]


@pytest.mark.parametrize(("silence", "requests"), [(ABSENCE - 1, 1), (ABSENCE + 1, 0)])
def test_a_new_subscriber_knows_its_lag_at_once_but_asks_only_a_publisher_that_is_present(silence, requests):
    node = Node()
    node.durable.received(heartbeat(5))
    node.run(silence)
    node.subscribe(0)
    node.run(0.5)
    assert len(node.take(wire.LogRequest)) == requests
    assert node.durable.lags() == {READER: [(PUBLISHER, 5, silence + 0.5)]}


@pytest.mark.parametrize(("sequence", "lag"), [(5, (3, 0.0)), (None, (0, None))])
def test_a_cursor_is_compared_with_the_last_heartbeat_if_that_tells_of_a_log(sequence, lag):
    node = Node()
    node.durable.received(heartbeat(sequence))
    node.subscribe(0)
    node.durable.seek(READER, cursor_at((1, 2)).encode())
    assert node.durable.lags() == {READER: [(PUBLISHER, *lag)]}


def test_a_node_counts_among_the_publishers_once_it_has_published():
    node = Node()
    node.subscribe(0)
    assert node.durable.lags() == {READER: []}
    node.publish()
    assert [lag.publisher for lag in node.durable.lags()[READER]] == [0]


def test_a_device_is_told_of_subscribers_only_while_they_are_present():
    node = Node()
    assert node.durable.greeting() == []
    node.durable.received(SUBSCRIBER_HEARTBEAT)
    node.run(ABSENCE - 1)
    assert node.durable.greeting() == [COPY._replace(age=(ABSENCE - 1) * 1000)]
    node.run(2)
    assert node.durable.greeting() == []


def test_a_greeting_starts_the_heartbeats_but_does_not_replace_a_later_heartbeat():
    node = Node()
    node.publish()
    node.durable.received(COPY)
    node.run(TRIGGER_DELAY)
    assert len(node.take(wire.Heartbeat)) == 1
    node.durable.received(COPY._replace(nonce=1))
    assert [copy.nonce for copy in node.durable.greeting()] == [SUBSCRIBER_HEARTBEAT.nonce]


def test_an_attachment_announces_the_log_at_once_until_the_triggers_are_used_up():
    node = Node()
    node.publish()
    node.durable.admitted(absence=0.0)
    assert not node.outgoing
    node.durable.received(SUBSCRIBER_HEARTBEAT)
    counts = []
    for _ in range(4):
        node.durable.admitted(absence=0.0)
        counts.append(len(node.take(wire.Heartbeat)))
    assert counts == [1, 1, 1, 0]


@pytest.mark.parametrize(
    ("steps", "lingers"),
    [
        pytest.param(["subscriber", "publish"], True, id="a recent event"),
        pytest.param(["publish", "wait", "subscriber"], True, id="an old event and a new subscriber"),
        pytest.param(["subscriber", "publish", "wait", "subscriber"], False, id="an announced event"),
        pytest.param(["subscriber"], False, id="no event"),
        pytest.param(["publish"], False, id="no subscriber"),
    ],
)
def test_a_stopping_node_announces_its_log_and_lingers_only_if_subscribers_may_lack_events(steps, lingers):
    node = Node()
    node.run(100)
    for nonce, step in enumerate(steps):
        if step == "subscriber":
            node.durable.received(SUBSCRIBER_HEARTBEAT._replace(nonce=nonce))
        elif step == "publish":
            node.publish()
        else:
            node.run(HEARTBEAT_INTERVAL)
    node.outgoing.clear()
    node.durable.prepare_stop()
    assert (len(node.take(wire.Heartbeat)), node.durable.is_needed()) == (lingers, lingers)
    node.run(LINGER)
    assert not node.durable.is_needed()


@pytest.mark.parametrize(("subscriber", "lingers"), [(5, True), (0, False)])
def test_only_a_request_of_another_node_prolongs_the_stop(subscriber, lingers):
    node = Node()
    node.durable.received(log_request(subscriber, 0))
    node.run(LINGER - 0.1)
    assert node.durable.is_needed() == lingers


@pytest.mark.parametrize("is_quiet", [True, False])
def test_beyond_its_triggers_a_publisher_greets_a_new_subscriber_only_on_a_quiet_channel(is_quiet):
    node = Node()
    node.publish()
    if not is_quiet:
        node.brokers[0].budget.charge_speculative(100.0)
    appearances = 2 * int(TRIGGERS.burst)
    for source in range(10, 10 + appearances):
        node.durable.received(SUBSCRIBER_HEARTBEAT._replace(source=source))
        node.run(2 * TRIGGER_DELAY)
    assert len(node.take(wire.Heartbeat)) == (appearances if is_quiet else TRIGGERS.burst)


def test_heartbeats_name_the_end_of_both_incarnations_and_last_as_long_as_a_subscriber():
    node = Node()
    for _ in range(3):
        node.publish()
    node.run(1)
    previous = node.brokers[0].local.epoch
    node.crash(0)
    node.durable = node.boot(0).durable
    node.durable._send = node._send
    node.publish()
    program = node.subscribe(0)
    versions = ((node.durable.subscriber(READER).filters.announcement.generation, 2),)
    node.run(TRIGGER_DELAY + HEARTBEAT_INTERVAL)
    expected = wire.Heartbeat(0, node.brokers[0].local.epoch, 0, versions, 1, (previous, 3), 0, ())
    assert [one._replace(nonce=0, silences=b"") for one in node.take(wire.Heartbeat)] == [expected] * 2
    program.kill()
    node.run(2 * HEARTBEAT_INTERVAL)
    assert node.take(wire.Heartbeat) == []


@pytest.mark.parametrize(("neighbor", "heartbeats"), [(PUBLISHER, 0), (8, 1)])
def test_only_a_neighbor_whose_heartbeats_were_not_heard_is_greeted(neighbor, heartbeats):
    node = Node()
    node.durable.neighbor_up(Peer(20, 1))
    node.publish()
    node.durable.received(SUBSCRIBER_HEARTBEAT)
    node.run(2)
    node.outgoing.clear()
    node.durable.neighbor_up(Peer(neighbor, 1))
    node.run(TRIGGER_DELAY)
    assert [one.greeting for one in node.take(wire.Heartbeat)] == [greeting.COPY, greeting.NONE] * heartbeats


def test_a_copy_keeps_an_audience_no_longer_than_the_original():
    node = Node()
    node.durable.received(COPY._replace(age=int(ABSENCE - 2) * 1000))
    node.run(2)
    assert node.durable.greeting()
    node.run(1)
    assert not node.durable.greeting()


@pytest.mark.parametrize(("subscribes", "kind"), [(True, greeting.QUESTION), (False, greeting.ANSWER)])
def test_a_node_that_was_alone_greets_at_each_contact_and_answers_each_question(subscribes, kind):
    node = Node()
    node.publish()
    if subscribes:
        node.subscribe(0)
    node.durable.received(SUBSCRIBER_HEARTBEAT)
    for nonce in (1, 2):
        node.run(2)
        node.outgoing.clear()
        node.durable.neighbor_up(Peer(PUBLISHER, 1))
        node.run(greeting.DELAY)
        node.durable.received(SUBSCRIBER_HEARTBEAT._replace(nonce=nonce, greeting=greeting.QUESTION))
        node.run(greeting.JITTER)
        node.durable.received(SUBSCRIBER_HEARTBEAT._replace(nonce=nonce + 10, greeting=greeting.ANSWER))
        node.run(1)
        assert [one.greeting for one in node.take(wire.Heartbeat)] == [kind, greeting.ANSWER]
        node.durable.neighbor_down(Peer(PUBLISHER, 1), "silent")


def test_a_full_channel_gets_no_greeting():
    node = Node()
    node.subscribe(0)
    node.run(2)
    node.outgoing.clear()
    node.brokers[0].budget.charge_speculative(1.0)
    node.durable.neighbor_up(Peer(PUBLISHER, 1))
    node.run(TRIGGER_DELAY)
    assert [one.greeting for one in node.take(wire.Heartbeat)] == [greeting.NONE]


def test_a_subscriber_stores_a_cursor_as_soon_as_it_is_behind_a_new_publisher():
    node = Node()
    program = node.subscribe(0)
    node.run(1)
    node.durable.received(heartbeat(5))
    node.run(0.01)
    assert program.checkpoint.cursors[PUBLISHER] == Cursor(PUBLISHER).encode()


@pytest.mark.parametrize(("change", "heartbeats"), [({}, 0), ({"epoch": 2}, 1), ({"source": 8}, 1)])
def test_a_subscriber_is_greeted_again_only_after_its_restart(change, heartbeats):
    node = Node()
    node.durable.received(SUBSCRIBER_HEARTBEAT)
    node.run(2)
    node.publish()
    node.run(2)
    assert len(node.take(wire.Heartbeat)) == 1, "the first event is announced"
    node.durable.received(SUBSCRIBER_HEARTBEAT._replace(nonce=1, **change))
    node.run(TRIGGER_DELAY)
    assert len(node.take(wire.Heartbeat)) == heartbeats


def test_a_publication_that_the_disk_refuses_takes_no_number():
    node = Node()
    node.fail_commits(0, 0.5)
    node.publish()
    node.run(0.1)
    with pytest.raises(StorageUnavailableError, match=r"\(disk I/O error\); free some space"):
        node.publish()
    node.run(30)
    assert node.publish().endswith(".2")


def test_a_probe_is_priced_for_this_node_and_each_present_one_with_subscribers():
    node = Node()
    node.durable.received(SUBSCRIBER_HEARTBEAT._replace(source=4))
    node.run(ABSENCE + 1)
    for message in (SUBSCRIBER_HEARTBEAT, SUBSCRIBER_HEARTBEAT._replace(source=5), heartbeat(3, source=6)):
        node.durable.received(message)
    assert node.durable._subscriber_count() == 3
