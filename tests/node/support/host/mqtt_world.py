"""Real bridges and nodes in trio's virtual time, with a model of an MQTT broker. test_mosquitto.py uses real ones."""

import contextlib
import json
import math
from functools import partial
from itertools import combinations, count
from types import SimpleNamespace
from unittest.mock import patch

import trio

from roamcast.extensions.deployment.mqtt import bridge, outbox, statistics
from roamcast.extensions.deployment.mqtt.connection import BrokerAddress, matches
from roamcast.extensions.deployment.mqtt.message import Message
from roamcast.extensions.deployment.mqtt.presence import STATES
from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.errors import ClientError, NotStoredError
from roamcast.node.client.inbox import Inbox
from roamcast.node.client.received import Received
from roamcast.node.core.routing.local_clients import StorageUnavailableError
from roamcast.node.filters.nested import flatten, unflatten
from roamcast.node.storage.memory import COMMIT_TIME
from roamcast.node.wire.events import id_text
from roamcast.node.wire.options import EventOptions, is_best_effort, options_of
from tests.node.support.radio_world import RadioWorld

LATENCY = 0.005  # s per packet between a bridge and its broker
STEP = 0.5  # s by which the nodes advance at a time
_numbers = count()


def uptime():
    """Return the hosts' uptime (s), which is far from trio's clock, as on a real host."""
    return 70_000 + trio.current_time()


class ModelBroker:
    """Retained messages, and the session of one bridge. `seen` has the messages that a subscriber would get."""

    def __init__(self):
        self.up = True
        self.stored = {}
        self.patterns = None  # of the session
        self.queue = {}  # unacknowledged messages
        self.saved = {}, None, {}
        self.connections = []
        self.seen = []
        self.relays = []  # functions that get each message, and its QoS
        self.status = {statistics.VERSION: b"mosquitto", statistics.STORED: b"0"}  # the topics under $SYS
        self.max_answer = None  # retained messages per pattern

    def publish(self, message, qos=1, is_from_session=False):
        for relay in self.relays if "roamcast/" not in message.topic else ():
            relay(message, qos)
        if "roamcast/" not in message.topic or message.topic.endswith("/gap"):
            self.seen.append(message)
        if message.retain and message.payload:
            self.stored[message.topic] = message
        elif message.retain:
            self.stored.pop(message.topic, None)
        for connection in self.connections:
            connection.notify(message)
        if matches(self.patterns or (), message.topic) and not is_from_session:
            number = next(_numbers) if qos else None
            if qos:
                self.queue[number] = message
            for connection in self.connections:
                connection.deliver(number, message)

    def report(self, **numbers):
        """Publish Mosquitto's statistics, such as STORED=5."""
        for name, number in {"UPTIME": 1, **numbers}.items():
            topic = getattr(statistics, name)
            self.status[topic] = b"%d" % number
            for connection in self.connections:
                connection.notify(Message(topic, self.status[topic], retain=False))

    def save(self):
        self.saved = dict(self.stored), self.patterns, dict(self.queue)

    def crash(self):
        """Stop, and return to the latest save."""
        self.up = False
        while self.connections:
            self.connections.pop().scope.cancel()
        self.stored, self.patterns, self.queue = self.saved
        self.save()


class ModelConnection:
    """A `Connection` to a `ModelBroker`. Packets keep their order, and are lost with the connection."""

    def __init__(self, broker, session):
        self.broker = broker
        self.session = session
        self.in_flight = {}
        self._watchers = []
        self.scope = trio.CancelScope()
        self._sender, self._packets = trio.open_memory_channel(math.inf)

    def _send(self, action):
        self._sender.send_nowait((trio.current_time() + LATENCY, action))

    async def run(self, task_status):
        broker = self.broker
        if not broker.up:
            raise OSError(111, "refused")
        broker.connections.append(self)
        self.session_present = broker.patterns is not None
        if self.session:
            broker.patterns = self.session.patterns
        for number, message in broker.queue.items():
            self.deliver(number, message)
        task_status.started()
        try:
            with self.scope:
                async for due, action in self._packets:
                    if due > trio.current_time():
                        await trio.sleep_until(due)
                    if self in broker.connections:
                        action()
            raise ConnectionError("closed")
        finally:
            if self in broker.connections:
                broker.connections.remove(self)
                if self.session:
                    broker.publish(self.session.will)

    def deliver(self, number, message):
        if self.session:
            acknowledge = None if number is None else partial(self._send, lambda: self.broker.queue.pop(number, None))
            self._send(partial(self.session.on_message, message, acknowledge))

    def publish(self, message, qos=1):
        self._send(partial(self.broker.publish, message, qos, self.session is not None))
        if qos:
            self.in_flight[number := next(_numbers)] = message
            self._send(partial(self._send, partial(self.in_flight.pop, number)))

    async def flush(self):
        while self.in_flight and self in self.broker.connections:
            await trio.sleep(LATENCY)

    async def barrier(self):
        self._send(partial(self._send, (replied := trio.Event()).set))
        await replied.wait()

    async def listen(self, seconds, claim=None):
        await self.barrier()
        return []

    def watch(self, patterns, on_message):
        self._watchers.append((patterns, on_message))
        for topic, payload in {statistics.UPTIME: b"1", **self.broker.status}.items():
            if matches(patterns, topic):
                on_message(Message(topic, payload, retain=True))

    def notify(self, message):
        for patterns, on_message in self._watchers:
            if matches(patterns, message.topic):
                on_message(message)

    def subscribe(self, pattern):
        """Only the probe has such a pattern, and this broker drops nothing that the probe could reveal."""

    async def unsubscribe(self, patterns):
        await self.barrier()  # the session's patterns have already replaced the broker's

    async def read(self, patterns):
        answer = {}
        for pattern in patterns:
            matching = [item for item in self.broker.stored.items() if matches([pattern], item[0])]
            answer.update(matching[: None if pattern.startswith("$") else self.broker.max_answer])
        await self.barrier()
        return answer


class NodeClient:
    """An `AsyncClient` for a node of a `RadioWorld`."""

    def __init__(self, site, timeout=None, reconnect=True, catch_up=None, on_gap=None):
        self.node = site.number
        self._site = site
        self._reconnect = reconnect
        self._checkpoint = catch_up
        self._name = str(next(_numbers))
        self._broker = None
        self._filters = []
        self._inbox = Inbox(catch_up, on_gap)
        self._arrival = trio.lowlevel.ParkingLot()
        self.confirm = self._inbox.confirm
        self._session = SimpleNamespace(inbox=self._inbox)

    @property
    def congested(self):
        return self._site.is_congested

    @property
    def connected(self):
        self._site.radio.run_until(trio.current_time())
        broker = self._site.radio.brokers.get(self.node)
        if broker not in (None, self._broker) and (self._reconnect or self._broker is None):
            self._attach(broker)
        return broker is not None and broker is self._broker

    def _attach(self, broker):
        self._broker = broker
        broker.attach(self._name, self._deliver, partial(self._deliver, recovered=True))
        if self._checkpoint:
            broker.resume(self._name, self._on_update)
            for cursor in self._inbox.resume():
                broker.seek(self._name, cursor)
            for text, start in self._checkpoint.subscriptions.items():
                broker.subscribe(self._name, text, start)
        for request in self._filters:
            self._subscribe(*request)

    def close(self):
        if self.connected:
            self._broker.detach(self._name)

    def _received(self, event, recovered):
        options = options_of(event)
        value = (
            options.key and self._broker.carrying.carrier and self._broker.carrying.carrier.retained.get(options.key)
        )
        age = self._broker.env.now() - value.entry.published_at if value else 0
        content = id_text(event), unflatten(event.attributes), event.payload, event.hop_count, event.published
        return Received(*content, recovered, options.key, options.clear, age=age)

    def _deliver(self, event, recovered=False):
        self._inbox.put(self._received(event, recovered), trio.current_time() if is_best_effort(event) else None)
        self._arrival.unpark()

    def _on_update(self, update):
        event = update.event and self._received(update.event, update.recovered)._replace(
            age=update.age, late=update.late
        )
        self._inbox.put_update(event or update.gap, update.publisher, update.cursor)
        self._arrival.unpark()

    def _subscribe(self, text, cleared):
        subscription = self._broker.subscribe(self._name, text)
        if self._checkpoint:
            self._checkpoint.subscribed(text, self._broker.durable.subscriber(self._name).start_of(subscription))
        if cleared:
            self._broker.clients.watch_tombstones(self._name, partial(self._deliver, recovered=True))
        if cleared and self._broker.carrying.carrier:
            for entry in self._broker.carrying.carrier.retained.matching([subscription], tombstones=True):
                self._deliver(entry.event, recovered=True)

    async def connect(self):
        while not self.connected:
            if not self._reconnect:
                raise ClientError("no node")
            await trio.sleep(STEP)

    async def subscribe(self, text, cleared=False):
        await self.connect()
        self._filters.append((text, cleared))
        self._subscribe(text, cleared)

    async def advertise(self, text):
        await self.connect()

    async def status(self):
        await self.connect()
        return {"uptime": trio.current_time() - self._site.booted_at, "congested": self.congested}

    async def publish(self, attributes, payload=b"", synced=False, **options):
        await self.connect()
        try:
            self._broker.publish(self._name, flatten(attributes), payload, EventOptions(**options))
        except StorageUnavailableError as error:
            raise NotStoredError(str(error)) from None
        except ValueError as error:
            raise ClientError(str(error)) from None

    async def sync(self):
        errors = []
        await self.connect()
        self._broker.database.when_committed(errors.append)
        while not errors:
            await trio.sleep(COMMIT_TIME)
            await self.connect()
        if errors[0]:
            raise NotStoredError(str(errors[0]))

    async def receive(self, timeout=math.inf, confirm=True):
        with trio.move_on_after(timeout):
            while True:
                await self.connect()
                if self._checkpoint and (credit := self._inbox.take_grant()):
                    self._broker.grant(self._name, credit)
                if event := self._inbox.take(confirm):
                    return event
                with trio.move_on_after(STEP):
                    await self._arrival.park()


class ModelCheckpoint(Checkpoint):
    """A `CheckpointFile` whose subscriptions are `seconds` old."""

    seconds = math.inf

    def age(self):
        return self.seconds


class Site:
    """One host. Its wall clock is `skew` s ahead."""

    def __init__(self, number, radio, nursery):
        self.number = number
        self.radio = radio
        self.broker = ModelBroker()
        self.skew = 0
        self.booted_at = 0
        self.is_congested = False
        self.checkpoint = ModelCheckpoint()
        self.log = []
        self.bridge = None  # its cancel scope
        self._nursery = nursery

    def start_bridge(self, outbound=("#",), inbound=("#",), prefix=""):
        async def serve(scope):
            address = BrokerAddress("broker", self.number)
            with scope:
                await bridge.Bridge(
                    self, self.checkpoint, address, outbound, inbound, self.log.append, self._wall_clock, prefix
                ).serve()

        if self.bridge is None:
            self.bridge = trio.CancelScope()
            self._nursery.start_soon(serve, self.bridge)

    def _wall_clock(self):
        return 1.8e9 + self.skew + trio.current_time()

    def stop_bridge(self):
        if self.bridge is not None:
            self.bridge.cancel()
            self.bridge = None

    def start_node(self):
        if self.number not in self.radio.brokers:
            self.radio.boot(self.number)
            self.booted_at = trio.current_time()

    def stop_node(self):
        if self.number in self.radio.brokers:
            self.radio.crash(self.number)

    def start(self):
        self.broker.up = True
        self.start_node()
        self.start_bridge()

    def cut_power(self):
        self.broker.crash()
        self.stop_node()
        self.stop_bridge()

    def leave(self):
        for other in list(self.radio.hears[self.number]):
            self.radio.unlink(self.number, other)

    def come_back(self):
        self.radio.run_until(trio.current_time())  # or the links would exist since the last step
        for other in self.radio.hears.keys() - {self.number}:
            self.radio.link(self.number, other)

    def write(self, topic, text, qos=1, retain=True, **fields):
        self.broker.publish(Message(topic, text.encode(), retain, **fields), qos)

    def retained(self):
        return {topic: one.payload.decode() for topic, one in self.broker.stored.items() if "roamcast/" not in topic}

    def states(self):
        return [int(one.payload) for topic, one in sorted(self.broker.stored.items()) if matches([STATES], topic)]

    def seen(self):
        return [message.payload.decode() for message in self.broker.seen if not message.topic.endswith("/gap")]

    def notices(self):
        """Return the reason and the topic of each notice."""
        notices = [json.loads(message.payload) for message in self.broker.seen if message.topic.endswith("/gap")]
        return [(notice["reason"], notice.get("topic")) for notice in notices]

    def logged(self, text):
        return sum(text in line for line in self.log)


@contextlib.asynccontextmanager
async def mesh(hosts=2, bridged=True, **config):
    """Yield the sites of a network that has been up for 5 s."""
    radio = RadioWorld(hosts, **config)
    for pair in combinations(range(hosts), 2):
        radio.link(*pair)

    async def run_nodes():
        while True:
            await trio.sleep(STEP)
            radio.run_until(trio.current_time())

    def connect(address, warn, on_drop, session=None):
        return ModelConnection(sites[address.port].broker, session)

    with (
        patch("roamcast.node.client.inbox.monotonic", trio.current_time),
        patch.object(outbox, "uptime", uptime),
        patch.object(bridge, "uptime", uptime),
        patch.multiple(
            bridge, Connection=connect, AsyncClient=NodeClient, CheckpointFile=lambda checkpoint: checkpoint
        ),
    ):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(run_nodes)
            sites = [Site(number, radio, nursery) for number in range(hosts)]
            for site in sites if bridged else ():
                site.start_bridge()
            await trio.sleep(5)
            yield sites
            nursery.cancel_scope.cancel()
