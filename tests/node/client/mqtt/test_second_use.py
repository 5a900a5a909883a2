"""The bridge's queue, notices, states and retained values, through several rounds."""

import pytest
import trio

from roamcast.node.client.mqtt import outbox, presence
from roamcast.node.client.mqtt.message import Message
from roamcast.node.client.mqtt.notices import Notices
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
