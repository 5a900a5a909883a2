"""The bridge's rules in virtual time, with both of its sides in memory. test_mosquitto.py uses real ones."""

import contextlib
import signal

import pytest
import trio

from roamcast.node.client.core import ClientError, Received
from roamcast.node.host import DaemonError
from roamcast.node.host.control.protocol import MAX_PAYLOAD
from roamcast.node.mqtt import bridge
from roamcast.node.mqtt.connection import BrokerAddress, Message
from tests.support.trio_tests import trio_test

ORIGIN = {"mqtt": "broker:1883"}
virtual_time = trio_test(virtual_time=True)


class Node(contextlib.nullcontext):
    """Stands in for an AsyncClient of node 1, which has been up for 5 s."""

    node = 1

    def __init__(self):
        super().__init__(self)
        self.connected = True
        self.congested = False
        self.reconnects = 0
        self.events = []
        self.published = []
        self.filters = []

    async def connect(self):
        if not self.connected:
            raise ClientError("no socket")

    def close(self):
        self.connected = False

    async def subscribe(self, text):
        self.filters.append(text)

    advertise = subscribe

    async def status(self):
        return {"uptime": 5 + trio.current_time(), "congested": self.congested}

    async def publish(self, attributes, payload, retain, clear):
        await self.connect()
        self.published.append((attributes, payload, retain, clear))

    async def receive(self, timeout):
        if self.events:
            return self.events.pop(0)
        await trio.sleep(timeout)


class Broker:
    """Stands in for each Connection in turn."""

    def __init__(self):
        self.stored = []
        self.published = []
        self.error = None
        self.has_room = True
        self.publish = self.published.append

    def __call__(self, address, patterns, on_message, on_ready, warn):
        self.deliver = on_message
        self._on_ready = on_ready
        self.ready = False
        self.closed = trio.Event()
        return self

    async def run(self):
        if self.error:
            raise self.error
        self.subscribe()
        await self.closed.wait()

    def subscribe(self):
        self.ready = False
        for message in self.stored:
            self.deliver(message)
        self.ready = True
        self._on_ready()


class Site:
    """A bridge for the outbound topics `out` and `both`, and the inbound topic `both`."""

    def __init__(self):
        self.node = Node()
        self.node_store = Node()  # the second client, which fetches retained events
        self.broker = Broker()
        self.log = []

    def client(self, path, reconnect=True, on_lost=None, timeout=None):
        client = self.node if reconnect else self.node_store
        client.on_lost = on_lost
        return client

    async def run(self):
        await bridge.Bridge(None, BrokerAddress("broker", 1883), ["out", "both"], ["both"], self.log.append).run()

    @contextlib.asynccontextmanager
    async def running(self):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self.run)
            await trio.sleep(0.001)
            yield
            nursery.cancel_scope.cancel()

    async def from_broker(self, *messages):
        for message in messages:
            self.broker.deliver(message)
        await trio.sleep(0.001)

    def logged(self, text):
        return sum(text in line for line in self.log)


@pytest.fixture
def site(monkeypatch):
    site = Site()
    monkeypatch.setattr(bridge, "AsyncClient", site.client)
    monkeypatch.setattr(bridge, "Connection", site.broker)
    return site


def received(attributes=(), payload=b"x", id="2.1.1", **fields):
    return Received(id, {"topic": "both", **dict(attributes)}, payload, 1, 0.0, **fields)


@virtual_time
async def test_only_outbound_messages_of_local_clients_enter_the_mesh(site):
    async with site.running():
        await site.from_broker(Message("other", b"x", False), Message("out", b"x", False, "2.1.1"))
        await site.from_broker(Message("out", b"", False), Message("out", b"x", True), Message("out", b"", True))
    attributes = {"topic": "out"} | ORIGIN
    assert site.node.published == [
        (attributes, b"", False, False),
        (attributes, b"x", True, False),
        (attributes, b"", True, True),
    ]
    assert site.node.filters == ['topic = "out"', 'topic = "both"', 'topic = "both"']
    assert site.log == ["bridging broker:1883: out both out to the mesh, both in from it"]


@virtual_time
async def test_a_full_queue_drops_messages_and_has_room_again_once_it_has_drained(site, monkeypatch):
    monkeypatch.setattr(bridge, "MAX_QUEUED_BYTES", 2)
    async with site.running():
        for burst in (b"abc", b"def"):
            await site.from_broker(*(Message("out", bytes([letter]), False) for letter in burst))
    assert b"".join(payload for _, payload, _, _ in site.node.published) == b"abde"
    assert site.logged("dropping messages") == 1


@virtual_time
async def test_an_oversize_message_is_dropped_with_one_warning_a_minute(site):
    async with site.running():
        for time, warnings in [(1, 1), (60.5, 1), (61, 2)]:
            await trio.sleep_until(time)
            await site.from_broker(*(Message("out", bytes(size), False) for size in (MAX_PAYLOAD, MAX_PAYLOAD + 1)))
            assert site.logged("dropped a message") == warnings
    assert len(site.node.published) == 3


@virtual_time
async def test_a_congested_node_gets_one_message_a_second(site):
    site.node.congested = True
    async with site.running():
        await site.from_broker(*[Message("out", b"x", False)] * 5)
        await trio.sleep(1.1)
        assert len(site.node.published) == 2
        site.node.congested = False
        await trio.sleep(0.02)
        assert len(site.node.published) == 5


@pytest.mark.parametrize(
    ("event", "payloads"),
    [
        pytest.param(received({"n": 1}), [b"x"], id="payload"),
        pytest.param(received({"n": 1}, b""), [b'{"n": 1}'], id="attributes as JSON"),
        pytest.param(received({}, b""), [b""], id="empty"),
        pytest.param(received(ORIGIN, b""), [b""], id="empty, from another node's broker"),
        pytest.param(received(retain="both", clear=True), [b""], id="cleared"),
        pytest.param(received(id="1.1.1"), [b"x"], id="from another client of this node"),
        pytest.param(received(ORIGIN, id="1.1.1"), [], id="from this broker"),
        pytest.param(received({"topic": "out"}), [], id="not inbound"),
    ],
)
@virtual_time
async def test_an_inbound_event_becomes_a_marked_message(site, event, payloads):
    site.node.events = [event]
    async with site.running():
        assert site.broker.published == [Message("both", payload, bool(event.retain), event.id) for payload in payloads]


@pytest.mark.parametrize("topic", [7, "a/#"])
@virtual_time
async def test_an_event_with_an_invalid_topic_is_skipped_with_a_warning(site, topic):
    site.node.events = [received({"topic": topic})]
    async with site.running():
        assert (site.logged("not valid in MQTT"), site.broker.published) == (1, [])


@virtual_time
async def test_events_wait_for_a_slow_broker_and_their_loss_is_a_warning(site):
    site.broker.has_room = False
    site.node.events = [received()]
    async with site.running():
        assert not site.broker.published
        site.node.on_lost(3)
        site.broker.has_room = True
        await trio.sleep(0.3)
        assert len(site.broker.published) == site.logged("dropped events") == 1


@virtual_time
async def test_stored_messages_that_the_mesh_lacks_cross_once_the_node_has_been_up_for_eight_seconds(site):
    site.broker.stored = [Message("out", b"old", True), Message("both", b"old", True)]
    site.node_store.events = [received(retain="both", recovered=True), received(recovered=True)]
    async with site.running():
        await trio.sleep(2.9)
        assert (site.broker.published, site.node.published) == ([Message("both", b"x", True, "2.1.1")], [])
        await trio.sleep(0.2)
        assert site.node.published == [({"topic": "out", "mqtt_stored": True} | ORIGIN, b"old", True, False)]


@virtual_time
async def test_a_value_that_another_bridge_found_stored_is_not_repeated(site):
    async with site.running():
        await site.from_broker(Message("both", b"x", True))
        site.node.events = [received({"mqtt_stored": True}, retain="both")]
        await trio.sleep(0.3)
    assert site.broker.published == []


@virtual_time
async def test_a_restarted_node_gets_the_stored_messages_again(site):
    site.broker.stored = [Message("out", b"old", True)]
    async with site.running():
        await trio.sleep(4)
        site.node.connected = False
        await site.from_broker(Message("out", b"lost", False))
        await trio.sleep(0.3)
        assert site.logged("went away") == site.logged("out: no socket") == 1
        site.node.connected = True
        site.node.reconnects = 1
        await trio.sleep(1.3)
    assert len(site.node.published) == site.logged("bridging") == 2


@virtual_time
async def test_the_bridge_waits_for_both_sides_and_reconnects(site):
    site.node.connected = False
    site.broker.error = OSError(111, "refused")
    async with site.running():
        site.node.connected = True
        await trio.sleep(0.3)
        assert site.log == ["waiting for the node: no socket", "waiting for the MQTT broker at broker:1883: refused"]
        site.broker.error = None
        await trio.sleep(0.3)
        site.broker.closed.set()
        await trio.sleep(0.3)
    assert (site.logged("reconnecting"), site.logged("bridging")) == (1, 2)


@virtual_time
async def test_a_refusal_ends_the_bridge_with_its_reason(site):
    site.broker.error = DaemonError("bad password")
    with trio.fail_after(1), pytest.raises(DaemonError, match="bad password"):
        await site.run()


@virtual_time
async def test_sigterm_ends_the_bridge(site):
    async with site.running():
        signal.raise_signal(signal.SIGTERM)
        await trio.sleep(1)
        assert not site.node.connected
