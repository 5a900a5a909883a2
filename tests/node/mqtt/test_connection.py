"""The MQTT 5 connection, against a broker whose packets the test writes. test_mosquitto.py uses a real one."""

import contextlib

import pytest
import trio

from roamcast.node.host import DaemonError
from roamcast.node.mqtt.connection import BrokerAddress, Connection, Message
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

    def __init__(self, port):
        sender, self.upcalls = trio.open_memory_channel(10)
        self._upcall = sender.send_nowait
        address = BrokerAddress("127.0.0.1", port, "user", "password")
        self.connection = Connection(address, ["a/#", "#"], self._upcall, lambda: self._upcall("ready"), self._upcall)

    async def run_client(self):
        try:
            await self.connection.run()
            self._upcall("closed")
        except DaemonError as error:
            self._upcall(str(error))

    async def send(self, header, body):
        await self.stream.send_all(bytes([header, len(body)]) + body)

    async def expect(self, header):
        found, size = await self.stream.receive_some(2)
        assert found == header
        return await self.stream.receive_some(size) if size else b""

    async def accept(self):
        """Complete the handshake, and return the subscriptions without their packet ids."""
        await self.send(CONNACK, bytes(3))
        subscriptions = [(await self.expect(SUBSCRIBE))[2:] for _ in range(2)]
        barrier = await self.expect(UNSUBSCRIBE)
        assert not self.connection.has_room
        await self.send(UNSUBACK, barrier[:2] + bytes(2))
        assert await self.upcalls.receive() == "ready"
        return subscriptions


@contextlib.asynccontextmanager
async def connected():
    (listener,) = await trio.open_tcp_listeners(0, host="127.0.0.1")
    broker = ScriptedBroker(listener.socket.getsockname()[1])
    with trio.fail_after(20):
        async with listener, trio.open_nursery() as nursery:
            nursery.start_soon(broker.run_client)
            async with await listener.accept() as broker.stream:
                assert (await broker.expect(CONNECT)).endswith(b"user\0\x08password")
                yield broker


@trio_test()
async def test_overlapping_subscriptions_deliver_each_message_once():
    async with connected() as broker:
        assert await broker.accept() == [b"\2\x0b\1\0\3a/#\x0c", b"\2\x0b\2\0\1#\x0c"]  # no local, retain as published
        for properties, payload in [(b"\x0b\2", b"copy"), (b"\x0b\1\x0b\2", b"both"), (EVENT_PROPERTY, b"bridged")]:
            await broker.send(PUBLISH | RETAIN, b"\0\1a" + bytes([len(properties)]) + properties + payload)
        assert await broker.upcalls.receive() == Message("a", b"both", True)
        assert await broker.upcalls.receive() == Message("a", b"bridged", True, "2.1.1")


@trio_test()
async def test_ten_publications_may_await_their_acks_and_a_refusal_is_a_warning():
    async with connected() as broker:
        await broker.accept()
        for _ in range(10):
            assert broker.connection.has_room
            broker.connection.publish(Message("a", b"x", False, "2.1.1"))
        assert not broker.connection.has_room
        packet = await broker.expect(PUBLISH | QOS_1)
        assert packet.endswith(EVENT_PROPERTY + b"x")
        await broker.send(PUBACK, packet[3:5] + NOT_AUTHORIZED)
        assert "refuses messages" in await broker.upcalls.receive()
        assert broker.connection.has_room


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
        assert not broker.connection.ready
