"""The events that an outbox publishes for its messages, in virtual time."""

import contextlib
import math
from unittest.mock import patch

import pytest
import trio

from roamcast.extensions.deployment.mqtt import outbox
from roamcast.extensions.deployment.mqtt.message import BEST_EFFORT_LIFETIME, DROPPED, PREDECESSOR, TIMESTAMP, Message
from roamcast.node.client.errors import ClientError, NotStoredError
from roamcast.node.wire.options import MAX_LIFETIME
from tests.node.support.host.mqtt_world import NodeClient, mesh
from tests.support.trio_tests import trio_test

virtual_time = trio_test(virtual_time=True)


class Sender(NodeClient):
    """An outbox with its client. `events` has the topic of each event, followed by the reason of a placeholder."""

    def __init__(self, site):
        super().__init__(site)
        self.warnings = []
        self.outbox = outbox.Outbox("broker", self.warnings.append)
        self.events = []
        self.lifetimes = []

    async def publish(self, attributes, payload, **options):
        await super().publish(attributes, payload, **options)
        self.events.append(f"{attributes['topic']} {attributes.get(DROPPED, '')}".strip())
        self.lifetimes.append(options["lifetime"])

    def put(self, topics, expires_in=math.inf, stale_in=math.inf):
        """Queue a message for each letter. A finite `stale_in` (s) stands for QoS 0."""
        now = trio.current_time()
        for topic in topics:
            self.outbox.put(Message(topic, b"x", False, expires_at=now + expires_in, stale_at=now + stale_in))


@contextlib.asynccontextmanager
async def running_sender():
    async with mesh(1, bridged=False) as [site], trio.open_nursery() as nursery:
        sender = Sender(site)
        nursery.start_soon(sender.outbox.run, sender)
        yield sender
        await trio.sleep(2)
        nursery.cancel_scope.cancel()


@virtual_time
async def test_each_overflow_leaves_one_placeholder_per_topic_for_a_limited_number_of_topics(monkeypatch):
    monkeypatch.setattr(outbox, "MAX_MESSAGES", 2)
    async with running_sender() as sender:
        for _ in range(2):
            sender.put("aaaabc", stale_in=BEST_EFFORT_LIFETIME)
            sender.put("d")
            await trio.sleep(1)
    assert sender.events == ["a", "a", "a overflow", "b overflow", "d"] * 2


@virtual_time
async def test_the_expired_messages_of_a_topic_share_a_placeholder_until_a_message_crosses_or_the_queue_empties():
    async with running_sender() as sender:
        sender.put("aba", expires_in=-1)
        sender.put("a")
        sender.put("ab", expires_in=-1)
        await trio.sleep(1)
        sender.put("b", expires_in=-1)
    assert sender.events == ["a expired", "b expired", "a", "a expired", "b expired"]


@pytest.mark.parametrize(
    ("expires_in", "stale_in", "lifetime"),
    [
        pytest.param(math.inf, math.inf, None, id="no expiry"),
        pytest.param(60, math.inf, 60, id="expiry"),
        pytest.param(2 * MAX_LIFETIME, math.inf, MAX_LIFETIME, id="expiry beyond the longest lifetime"),
        pytest.param(math.inf, 2, 2, id="QoS 0"),
        pytest.param(1, 2, 1, id="QoS 0 with an earlier expiry"),
    ],
)
@virtual_time
async def test_an_event_lives_no_longer_than_its_message(expires_in, stale_in, lifetime):
    async with running_sender() as sender:
        sender.put("a", expires_in, stale_in)
    assert sender.lifetimes == [lifetime]


@virtual_time
async def test_a_full_disk_and_congestion_outdate_only_messages_with_qos_0():
    async with running_sender() as sender:
        with patch.object(NodeClient, "congested", True):
            sender.put("ab", stale_in=1.5)
            await trio.sleep(3)
        with patch.object(NodeClient, "publish", side_effect=NotStoredError("disk full")):
            sender.put("cc", stale_in=0.5)
            sender.put("d")
            await trio.sleep(2.5)
    assert sender.events == ["a", "b expired", "c expired", "d"]


@virtual_time
async def test_a_slow_node_costs_only_the_busy_topic_its_messages_and_few_placeholders():
    async with running_sender() as sender:
        publish = sender.publish

        async def publish_slowly(attributes, payload, **options):
            await trio.sleep(0.02)
            await publish(attributes, payload, **options)

        with patch.object(sender, "publish", publish_slowly):
            for _ in range(100):
                sender.put("s" + "i" * 20, stale_in=BEST_EFFORT_LIFETIME)
                await trio.sleep(0.1)
            await trio.sleep(BEST_EFFORT_LIFETIME)
            assert not sender.outbox.length
    assert sender.events.count("s") == 100
    assert 400 < sender.events.count("i") < 600
    assert 1 <= sender.events.count("i expired") <= 4
    assert min(lifetime for lifetime in sender.lifetimes if lifetime) > 0.5


@virtual_time
async def test_a_placeholder_that_a_crashed_node_may_have_lost_is_published_again():
    async with mesh(1, bridged=False) as [site]:
        sender = Sender(site)
        sender.put("a", expires_in=-1)
        with patch.object(sender, "sync", side_effect=ClientError("went away")), pytest.raises(ClientError):
            await sender.outbox.run(sender)
        with trio.move_on_after(1):
            await sender.outbox.run(sender)
    assert sender.events == ["a expired"] * 2


@virtual_time
async def test_a_refused_message_holds_up_no_others_even_if_its_placeholder_is_refused_too():
    async with running_sender() as sender:
        with patch.object(NodeClient, "publish", side_effect=ClientError("not advertised")):
            sender.put("a")
            await trio.sleep(1)
        sender.put("b")
    assert (sender.events, sender.warnings) == (["b"], ["a: dropped a message: not advertised"])


@virtual_time
async def test_a_waiting_message_with_qos_0_is_dated_by_the_uptime_at_which_the_broker_got_it():
    async with running_sender() as sender:
        with patch.object(NodeClient, "publish") as publish:
            now = trio.current_time()
            await sender.outbox.lock.acquire()
            sender.outbox.put(Message("a/1", bytes(12_500), False, stale_at=now + 2.5, queued_at=now - 0.5))
            sender.outbox.put(Message("a/2", b"", True, queued_at=now - 0.5))
            await trio.sleep(1)
            assert not publish.called
            sender.outbox.lock.release()
            await trio.sleep(0.2)
    first, deletion = publish.call_args_list
    timestamp = (70_000 + now - 0.5) * 1e6
    assert (first.args[0][TIMESTAMP], deletion.args[0][TIMESTAMP]) == (timestamp, timestamp + 1)
    assert deletion.args[0][PREDECESSOR] == [timestamp, 1500, "a/1"]
    assert first.kwargs == {"synced": False, "retain": False, "clear": False, "lifetime": 1.5}
    assert deletion.kwargs == {"synced": False, "retain": True, "clear": True, "lifetime": None}
