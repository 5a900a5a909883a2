"""The MQTT 5 connection, against a broker whose packets the test writes. test_mosquitto.py uses a real one."""

import contextlib
from unittest.mock import ANY, Mock

import pytest
import trio

from roamcast.extensions.deployment.mqtt.connection import WATERMARK, BrokerAddress, Connection, Session
from roamcast.extensions.deployment.mqtt.message import Message
from roamcast.node.host import DaemonError
from tests.support.trio_tests import trio_test

CONNECT = 0x10
CONNACK = 0x20
PUBLISH = 0x30
PUBACK = 0x40
SUBSCRIBE = 0x82
SUBACK = 0x90
UNSUBSCRIBE = 0xA2
UNSUBACK = 0xB0
DISCONNECT = 0xE0
RETAIN = 1
QOS_1 = 2
NOT_AUTHORIZED = b"\x87"
SERVER_BUSY = b"\x89"
EVENT_PROPERTY = b"\x26\0\x08roamcast\0\x052.1.1"


class ScriptedBroker:
    """The far end of `connection`, whose callbacks and end appear in `upcalls`. Packets are under 128 bytes."""

    def __init__(self, port, has_session):
        sender, self.upcalls = trio.open_memory_channel(10)
        self._upcall = sender.send_nowait
        address = BrokerAddress("127.0.0.1", port, "user", "password")
        self.dropped = []
        self.on_skip = Mock()
        will = Message("state", b"0", True)
        session = Session("id", ["a/#", "#"], will, lambda *arguments: self._upcall(arguments), bytes, self.on_skip)
        session = session if has_session else None
        self.connection = Connection(address, self._upcall, lambda *drop: self.dropped.append(drop), session)

    async def run_client(self):
        try:
            await self.connection.run()
        except OSError:
            self._upcall("closed")
        except DaemonError as error:
            self._upcall(str(error))

    async def send(self, header, body):
        await self.stream.send_all(bytes([header, len(body)]) + body)

    async def expect(self, header):
        found, size = await self.stream.receive_some(2)
        assert found == header
        return await self.stream.receive_some(size) if size else b""

    async def accept(self, properties=b""):
        """Complete the handshake, and return the subscriptions without their packet ids."""
        await self.send(CONNACK, bytes([0, 0, len(properties)]) + properties)
        subscriptions = [(await self.expect(SUBSCRIBE))[2:] for _ in range(2)]
        self.watermark_id = (await self.expect(PUBLISH | QOS_1))[-3:-1]
        return subscriptions


@pytest.fixture(autouse=True)
def only_the_first_watermark(monkeypatch):
    monkeypatch.setattr("roamcast.extensions.deployment.mqtt.connection.WATERMARK_INTERVAL", 1000)


@contextlib.asynccontextmanager
async def connected(has_session=True):
    (listener,) = await trio.open_tcp_listeners(0, host="127.0.0.1")
    broker = ScriptedBroker(listener.socket.getsockname()[1], has_session)
    with trio.fail_after(20):
        async with listener, trio.open_nursery() as nursery:
            nursery.start_soon(broker.run_client)
            async with await listener.accept() as broker.stream:
                broker.connect_packet = await broker.expect(CONNECT)
                assert broker.connect_packet.endswith(b"user\0\x08password")
                yield broker


@trio_test()
async def test_overlapping_subscriptions_deliver_each_message_once():
    async with connected() as broker:
        assert await broker.accept() == [b"\2\x0b\1\0\3a/#\x2d", b"\2\x0b\2\0\1#\x2d"]  # QoS 1, new, not local
        for properties, payload in [(b"\x0b\2", b"copy"), (b"\x0b\1\x0b\2", b"both"), (EVENT_PROPERTY, b"bridged")]:
            await broker.send(PUBLISH | RETAIN, b"\0\1a" + bytes([len(properties)]) + properties + payload)
        assert await broker.upcalls.receive() == (Message("a", b"both", True, queued_at=ANY), None)
        assert await broker.upcalls.receive() == (Message("a", b"bridged", True, "2.1.1", queued_at=ANY), None)


@trio_test()
async def test_a_message_is_dated_by_the_latest_answered_watermark_and_not_by_its_reading():
    async with connected() as broker:
        await broker.accept()
        sent_by = trio.current_time()
        await broker.send(PUBLISH, b"\0\1a\0before")
        await broker.send(PUBACK, broker.watermark_id)
        await broker.send(PUBLISH, b"\0\1a\0after")
        (before, _), (after, _) = [await broker.upcalls.receive() for _ in range(2)]
        assert before.queued_at < after.queued_at < sent_by


@trio_test()
async def test_messages_are_acknowledged_in_order_once_they_are_handled():
    async with connected() as broker:
        await broker.accept()
        for packet_id in (b"\0\7", b"\0\3"):
            await broker.send(PUBLISH | QOS_1, b"\0\1a" + packet_id + b"\0")
        (_, acknowledge_first), (_, acknowledge_second) = [await broker.upcalls.receive() for _ in range(2)]
        acknowledge_second()
        broker.connection.publish(Message("a", b"x", False), qos=0)
        await broker.expect(PUBLISH)
        acknowledge_first()
        assert [await broker.expect(PUBACK) for _ in range(2)] == [b"\0\7", b"\0\3"]


@trio_test()
async def test_an_oversize_or_refused_publication_is_reported():
    async with connected() as broker:
        await broker.accept(b"\x27\0\0\0\x64")  # Maximum Packet Size
        for payload in (bytes(90), b"x"):
            broker.connection.publish(Message("a", payload, False, "2.1.1"))
        assert "100 bytes" in await broker.upcalls.receive()
        assert len(broker.connection.in_flight) == 1
        packet = await broker.expect(PUBLISH | QOS_1)
        assert packet.endswith(EVENT_PROPERTY + b"x")
        await broker.send(PUBACK, packet[3:5] + NOT_AUTHORIZED)
        assert "refuses messages" in await broker.upcalls.receive()
        assert not broker.connection.in_flight
        assert [(message.payload, reason) for message, reason in broker.dropped] == [
            (bytes(90), "too_large"),
            (b"x", "refused"),
        ]


@trio_test()
async def test_a_late_message_has_a_second_user_property():
    async with connected() as broker:
        await broker.accept()
        broker.connection.publish(Message("a", b"x", False, "2.1.1", late=True))
        assert (await broker.expect(PUBLISH | QOS_1)).endswith(EVENT_PROPERTY + b"\x26\0\x0droamcast-late\0\4truex")


@pytest.mark.parametrize(("reason", "result"), [(NOT_AUTHORIZED, "refuses the connection"), (SERVER_BUSY, "closed")])
@trio_test()
async def test_a_refused_connection_is_an_error_unless_the_broker_is_busy(reason, result):
    async with connected() as broker:
        await broker.send(CONNACK, b"\0" + reason + b"\0")
        assert result in await broker.upcalls.receive()


@trio_test()
async def test_a_refused_subscription_is_an_error_and_disconnects():
    async with connected() as broker:
        await broker.accept()
        await broker.send(SUBACK, b"\0\1\0" + NOT_AUTHORIZED)
        assert "refuses a subscription" in await broker.upcalls.receive()
        await broker.expect(DISCONNECT)


@trio_test()
async def test_each_read_returns_only_the_retained_messages_that_precede_its_own_reply():
    async def answer(topic):
        await broker.expect(SUBSCRIBE)
        packet_id = (await broker.expect(UNSUBSCRIBE))[:2]
        await broker.send(PUBLISH | RETAIN, b"\0\1" + topic + b"\0stored")
        await broker.send(PUBLISH, b"\0\1c\0new")
        await broker.send(UNSUBACK, packet_id + b"\0\0")

    async with connected(has_session=False) as broker, trio.open_nursery() as nursery:
        await broker.send(CONNACK, b"\1\0\0")
        for topic in "ab":
            nursery.start_soon(answer, topic.encode())
            stored = await broker.connection.read(["#"])
            assert {name: message.payload for name, message in stored.items()} == {topic: b"stored"}
        assert broker.connection.session_present


@trio_test()
async def test_a_message_keeps_its_properties_and_its_expiry_both_ways():
    properties = {"UserProperty": [["k", "v"]], "CorrelationData": b"id"}
    async with connected() as broker:
        await broker.accept()
        now = trio.current_time()
        broker.connection.publish(Message("a", b"x", False, "mark", properties, expires_at=now + 1000), qos=0)
        await broker.send(PUBLISH, await broker.expect(PUBLISH))
        message, _ = await broker.upcalls.receive()
        assert (message.mark, message.properties) == ("mark", properties)
        assert type(message.properties["CorrelationData"]) is bytes
        assert message.expires_at == pytest.approx(now + 1000, abs=20)


@trio_test()
async def test_a_flush_ends_with_the_connection():
    async with connected() as broker:
        await broker.accept()
        broker.connection.publish(Message("a", b"x", False))
        await broker.expect(PUBLISH | QOS_1)
        await broker.stream.aclose()
        for _ in range(2):
            await broker.connection.flush()
        assert len(broker.connection.in_flight) == 1
        assert "TLS" not in str(broker.connection._closed_error())


@pytest.mark.extended
@trio_test()
async def test_an_unanswered_request_is_repeated_and_at_last_given_up(monkeypatch):
    monkeypatch.setattr("roamcast.extensions.deployment.mqtt.connection.REPEAT_INTERVAL", 0.05)
    monkeypatch.setattr("roamcast.extensions.deployment.mqtt.connection.REPLY_TIMEOUT", 1.0)

    async def answer_the_repetition():
        await broker.expect(UNSUBSCRIBE)
        await broker.send(UNSUBACK, (await broker.expect(UNSUBSCRIBE))[:2] + b"\0\0")

    async with connected() as broker, trio.open_nursery() as nursery:
        await broker.accept()
        nursery.start_soon(answer_the_repetition)
        await broker.connection.barrier()
        broker.connection.publish(Message("a", b"x", False))
        with pytest.raises(TimeoutError):
            await broker.connection.barrier()
        assert await broker.upcalls.receive() == "closed"  # for the publication


@pytest.mark.parametrize(("has_session", "flags", "days"), [(True, 0b11101100, 7), (False, 0b11000010, 0)])
@trio_test()
async def test_only_a_session_outlasts_its_connection_and_leaves_a_retained_will(has_session, flags, days):
    """The flags are those of MQTT 5.0, section 3.1.2.3."""
    async with connected(has_session) as broker:
        packet = broker.connect_packet
    assert packet.startswith(b"\0\4MQTT\5" + bytes([flags, 0, 15]))
    assert b"\x11" + (days * 86400).to_bytes(4) in packet  # Session Expiry Interval
    assert (b"\0\2id\0\0\5state\0\x010" in packet) == has_session


@pytest.mark.parametrize("topic", [WATERMARK, "other"])
@trio_test()
async def test_a_watermark_that_is_not_its_own_reveals_another_bridge(topic):
    async def answer():
        assert (await broker.expect(SUBSCRIBE)).endswith(WATERMARK.encode() + b"\4")  # not local
        for _ in range(2):
            packet_id = (await broker.expect(UNSUBSCRIBE))[:2]
            await broker.send(PUBLISH, len(topic).to_bytes(2) + topic.encode() + b"\0theirs")
            await broker.send(UNSUBACK, packet_id + b"\0\0")

    async with connected(has_session=False) as broker, trio.open_nursery() as nursery:
        await broker.send(CONNACK, b"\0\0\0")
        while not broker.connection._accepted:
            await trio.sleep(0)
        nursery.start_soon(answer)
        assert await broker.connection.listen(0) == [b"theirs"] * 2 * (topic == WATERMARK)


@pytest.mark.parametrize(("packet_ids", "skips"), [([7, 8, 9], 0), ([65534, 65535, 1], 0), ([7, 9, 10, 20], 2)])
@trio_test()
async def test_each_jump_of_the_packet_ids_is_reported(packet_ids, skips):
    async with connected() as broker:
        await broker.accept()
        for packet_id in packet_ids:
            await broker.send(PUBLISH | QOS_1, b"\0\1a" + packet_id.to_bytes(2) + b"\0")
            await broker.upcalls.receive()
        assert broker.on_skip.call_count == skips


@trio_test()
async def test_a_second_copy_is_acknowledged_at_once_and_a_late_mark_is_not_passed_on():
    async with connected() as broker:
        await broker.accept()
        await broker.send(PUBLISH | QOS_1, b"\0\1a\0\7\2\x0b\2copy")
        assert await broker.expect(PUBACK) == b"\0\7"
        broker.connection.publish(Message("a", b"x", True, "77", late=True), qos=0)
        await broker.send(PUBLISH | RETAIN, await broker.expect(PUBLISH | RETAIN))
        assert await broker.upcalls.receive() == (Message("a", b"x", True, "77", queued_at=ANY), None)
