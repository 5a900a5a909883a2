"""The bridge's queue, notices, states and retained values, through several rounds."""

from unittest.mock import patch

import pytest
import trio

from roamcast.extensions.deployment.mqtt import bridge, outbox, presence
from roamcast.extensions.deployment.mqtt.message import DROPPED, Message, attributes_of, message_of
from roamcast.extensions.deployment.mqtt.notices import Notices
from roamcast.node.client.received import Received
from tests.node.support.host.mqtt_world import NodeClient, mesh
from tests.support.trio_tests import trio_test

virtual_time = trio_test(virtual_time=True)


@pytest.mark.parametrize(("limit", "value"), [("MAX_BYTES", 30), ("MAX_MESSAGES", 3)])
@virtual_time
async def test_an_emptied_outbox_takes_as_many_messages_as_a_new_one(monkeypatch, limit, value):
    monkeypatch.setattr(outbox, limit, value)
    async with mesh(1, bridged=False) as [site], trio.open_nursery() as nursery:
        queue = outbox.Outbox("broker", print)
        nursery.start_soon(queue.run, NodeClient(site))
        for _ in range(4):
            fullness = []
            for _ in range(3):
                queue.put(Message("t", bytes(10), False))
                fullness.append(queue.is_full)
            assert fullness == [False, False, True]
            await trio.sleep(1)
        nursery.cancel_scope.cancel()


def test_each_change_of_a_bridges_state_is_published_once():
    states = presence.Presence()
    for start in (0, 100):
        assert states.heard(7, start)
        assert not states.heard(7, start + 10)
        assert states.take_changes(start + 10) == [presence.state_message(7, up=True)]
        assert states.take_changes(start + 9 + presence.TIMEOUT) == []
        assert states.take_changes(start + 10 + presence.TIMEOUT) == [presence.state_message(7, up=False)]


def test_each_connection_publishes_only_the_states_that_its_broker_lacks():
    states = presence.Presence()
    states.heard(7, 0)
    for stored in ([presence.state_message(7, up=True)], [], []):
        states.connected(stored, 1)
        assert states.take_changes(1) == ([] if stored else [presence.state_message(7, up=True)])


def test_the_expired_messages_of_each_outage_share_one_notice():
    notices = Notices()
    for first in (10, 20):
        for sequence in range(first, first + 3):
            notices.add_drop(Message("t", b"", False, event=f"7.1.{sequence}"), "expired")
        (message,) = notices.take()
        assert f'"after": "7.1.{first - 1}", "before": "7.1.{first + 3}"'.encode() in message.payload
        assert not notices


@virtual_time
async def test_a_heartbeat_follows_each_interval_each_connection_and_each_newcomer():
    times = []
    publish = NodeClient.publish

    async def note_heartbeats(client, attributes, *arguments, **options):
        if attributes.get(presence.HEARTBEAT) == 0:
            times.append(trio.current_time())
        await publish(client, attributes, *arguments, **options)

    async def wait_for_heartbeat():
        start = trio.current_time()
        times.clear()
        while not times:
            await trio.sleep(0.25)
        return times[0] - start

    with patch.object(NodeClient, "publish", note_heartbeats):
        async with mesh(bridged=False) as (a, b):
            a.start_bridge()
            await wait_for_heartbeat()
            assert await wait_for_heartbeat() >= presence.HEARTBEAT_INTERVAL - 0.25
            for _ in range(2):
                a.broker.crash()
                a.start()
                assert await wait_for_heartbeat() < 3
            b.start_bridge()
            assert await wait_for_heartbeat() < 5


@virtual_time
async def test_the_values_that_found_the_outbox_full_are_offered_once_after_each_burst(monkeypatch):
    monkeypatch.setattr(outbox, "MAX_MESSAGES", 2)
    async with mesh() as (a, b):
        await trio.sleep(bridge.JOIN_TIME)
        for text in "xy":
            for topic in "abcde":
                a.write(topic, text)
            await trio.sleep(4)
            assert b.retained() == dict.fromkeys("abcde", text)
        with patch.object(NodeClient, "status", side_effect=AssertionError("no offer is due")):
            await trio.sleep(2)


@virtual_time
async def test_each_outage_of_the_node_outdates_the_messages_with_qos_0():
    async with mesh(1, bridged=False) as [site]:
        queue = outbox.Outbox("broker", print)
        for _ in range(2):
            client = NodeClient(site)
            queue.put(Message("t", b"old", False, stale_at=trio.current_time() + 1))
            await trio.sleep(2)
            with patch.object(client, "publish", wraps=client.publish) as publish, trio.move_on_after(1):
                await queue.run(client)
            assert [call.args[0].get(DROPPED) for call in publish.call_args_list] == ["expired"]
            done = []
            queue.call_when_committed(lambda: done.append(True))
            assert done


def test_a_message_keeps_its_expiry_across_the_mesh():
    attributes = attributes_of(Message("t", b"x", False, expires_at=130.0), "broker", now=100.0)
    assert message_of(Received("1.1.1", attributes, b"x", 1, 0.0, age=5.0), now=500.0).expires_at == 525
