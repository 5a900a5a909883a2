"""Real bridges and nodes in trio's virtual time, with a model of an MQTT broker. test_mosquitto.py uses real ones."""

import contextlib
import contextvars
import copy
import json
import math
from functools import partial
from itertools import combinations, count
from types import SimpleNamespace
from unittest.mock import patch

import trio

from roamcast.extensions.deployment.mqtt import bridge, outbox
from roamcast.extensions.deployment.mqtt.connection import BrokerAddress, matches
from roamcast.extensions.deployment.mqtt.gateways import standby
from roamcast.extensions.deployment.mqtt.message import Message
from roamcast.extensions.deployment.mqtt.presence import STATES
from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.errors import CheckpointError, ClientError, NotStoredError
from roamcast.node.client.inbox import Inbox
from roamcast.node.client.received import Received
from roamcast.node.core.routing.local_clients import StorageUnavailableError
from roamcast.node.filters.nested import flatten, unflatten
from roamcast.node.host.control.protocol import BEFORE_BOOT
from roamcast.node.storage.memory import COMMIT_TIME
from roamcast.node.wire.events import id_text
from roamcast.node.wire.options import EventOptions, is_best_effort, options_of
from tests.node.support.host.mqtt_model import LATENCY, ModelBroker, ModelConnection, Uplink, Wires
from tests.node.support.radio_world import RadioWorld

__all__ = ["LATENCY", "ModelConnection", "NodeClient", "mesh"]

STEP = 0.5  # s by which the nodes advance at a time
_numbers = count()
_site = contextvars.ContextVar("site")  # of the running bridge


def uptime():
    """Return the hosts' uptime (s), which is far from trio's clock, as on a real host."""
    return 70_000 + trio.current_time()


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
        site.sleepers.append(self._arrival)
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
        self._site.sleepers.remove(self._arrival)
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
        return {
            "uptime": trio.current_time() - self._site.booted_at,
            "congested": self.congested,
            "neighbors": sorted(self._broker.neighbors.two_way),
            "parent": None,
            "log": {"error": self._broker.database.error},
        }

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
                await self._arrival.park()


class ModelCheckpoint(Checkpoint):
    """A `CheckpointFile` whose subscriptions are `seconds` old, or with None as old as the site's clocks say."""

    seconds = math.inf

    def __init__(self, site):
        super().__init__()
        self._site = site
        self._dates = {}
        self._synced = {}, {}

    def age(self):
        return max(map(self._age_of, self.subscriptions), default=0) if self.seconds is None else self.seconds

    def _age_of(self, text):
        start = self.subscriptions[text]
        if start > BEFORE_BOOT:
            return self._site.uptime() - start
        return max(self._site.wall_clock() - self._dates[text], trio.current_time() - self._site.booted_at)

    def _write(self, is_changed):
        if is_changed and self._site.disk.is_full:
            raise CheckpointError("database or disk is full")
        return is_changed

    def _sync(self):
        self._synced = dict(self.cursors), dict(self.notes)

    def subscribed(self, text, start):
        if self._write(self.subscriptions.get(text) != start):
            self._dates[text] = self._site.wall_clock() - self._site.uptime() + start
            self._sync()
        super().subscribed(text, start)

    def confirm(self, publisher, cursor):
        self._write(self.cursors.get(publisher) != cursor)
        super().confirm(publisher, cursor)

    def note(self, name, text, is_synced=False):
        is_changed = self._write(self.notes.get(name) != text)
        super().note(name, text)
        if is_changed and is_synced:
            self._sync()

    def reboot(self):
        """Lose the writes that are not synced, and the starts."""
        self.cursors, self.notes = copy.deepcopy(self._synced)
        self.subscriptions = dict.fromkeys(self.subscriptions, BEFORE_BOOT)


class Site:
    """One host. Its wall clock is `skew` s ahead."""

    def __init__(self, number, radio, nursery):
        self.number = number
        self.radio = radio
        self.broker = ModelBroker()
        self.skew = 0
        self.booted_at = 0
        self.is_congested = False
        self.checkpoint = ModelCheckpoint(self)
        self.disk = radio.disks[number]
        self.uplink = Uplink()
        self.sleepers = []  # the parking lots of the node's clients
        self.log = []
        self.bridge = None  # its cancel scope
        self._nursery = nursery

    def start_bridge(self, outbound=("#",), inbound=("#",), prefix="", server=None):
        """Bridge the site's own broker, or be a gateway to a server's."""

        async def serve(scope):
            _site.set(self)
            address = BrokerAddress("broker", self.number) if server is None else BrokerAddress("server", 1883)
            self.bridged = server or self.broker
            with scope:
                await bridge.Bridge(
                    self, self.checkpoint, address, outbound, inbound, self.log.append, self.wall_clock, prefix
                ).serve()

        if self.bridge is None:
            self.bridge = trio.CancelScope()
            self._nursery.start_soon(serve, self.bridge)

    def uptime(self):
        return trio.current_time() + self.radio.shift * self.number - self.disk.booted_at

    def wall_clock(self):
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
            for sleepers in self.sleepers:
                sleepers.unpark_all()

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
async def mesh(hosts=2, bridged=True, settle=5, **config):
    """Yield the sites of a network that has been up for `settle` s."""
    radio = RadioWorld(hosts, **config)
    for pair in combinations(range(hosts), 2):
        radio.link(*pair)

    async def run_nodes():
        while True:
            await trio.sleep(STEP)
            radio.run_until(trio.current_time())

    def connect(address, warn, on_drop, session=None, client_id=""):
        site = _site.get()
        return ModelConnection(site.bridged, wires, site.uplink, session, client_id, is_local=address.host == "broker")

    wires = Wires()
    with (
        patch("roamcast.node.client.inbox.monotonic", trio.current_time),
        patch.object(outbox, "uptime", uptime),
        patch.object(bridge, "uptime", uptime),
        patch.object(standby, "uptime", lambda: _site.get().uptime()),
        patch.multiple(
            bridge, Connection=connect, AsyncClient=NodeClient, CheckpointFile=lambda checkpoint: checkpoint
        ),
    ):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(run_nodes)
            nursery.start_soon(wires.run)
            sites = [Site(number, radio, nursery) for number in range(hosts)]
            for site in sites if bridged else ():
                site.start_bridge()
            await trio.sleep(settle)
            yield sites
            nursery.cancel_scope.cancel()
