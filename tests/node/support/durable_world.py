"""Brokers and devices on a radio, each with a program that publishes, and may subscribe durably."""

from __future__ import annotations

from collections import Counter

from roamcast.node.broker import Broker
from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.inbox import Inbox
from roamcast.node.client.received import Received
from roamcast.node.roaming.device import TOKEN_BYTES, Device
from roamcast.node.storage import StorageError
from roamcast.node.wire.events import id_text
from roamcast.node.wire.options import EventOptions
from tests.node.support.radio_world import RadioWorld

READER = "reader"
WRITER = "writer"


class Program:
    """A durable subscriber with the clients' own inbox. Its checkpoint and its output survive a crash."""

    def __init__(self, world, host):
        self.checkpoint = Checkpoint()
        self.events = []
        self.gaps = []
        self.stored = []  # ids of the retained values that arrived outside the order
        self.is_paused = False
        self.node = None
        self._world = world
        self._host = host

    def start(self):
        self._inbox = Inbox(self.checkpoint, self.gaps.append)
        node = self.node = self._world.brokers[self._host]
        node.attach(READER, lambda event: self.stored.append(id_text(event)))
        node.resume(READER, self._on_update)
        for cursor in self._inbox.resume():
            node.seek(READER, cursor)
        for text, start in self.checkpoint.subscriptions.items():
            node.subscribe(READER, text, start)
        self.read()

    def kill(self):
        self.node.detach(READER)
        self.node = None

    def subscribe(self, text):
        subscription = self.node.subscribe(READER, text)
        self.checkpoint.subscribed(str(subscription), self.node.durable.subscriber(READER).start_of(subscription))

    def _on_update(self, update):
        content = update.gap
        if (event := update.event) is not None:
            content = Received(
                id_text(event), event.attributes, event.payload, 0, 0.0, update.recovered, late=update.late
            )
        self._inbox.put_update(content, update.publisher, update.cursor)
        self._world.at(self._world.time + 0.001, self.read)

    def read(self):
        if self.node is None or self.is_paused:
            return
        while (event := self._inbox.take()) is not None:
            self.events.append(event)
            self._inbox.confirm()
        if credit := self._inbox.window.take_grant():
            self.node.grant(READER, credit)

    @property
    def ids(self):
        return [event.id for event in self.events]


class DurableWorld(RadioWorld):
    """Epochs are random, as on real hosts."""

    def __init__(self, hosts, devices=(), **options):
        self.programs = {}
        self.acknowledged = set()  # event ids
        self.incarnations = {}  # their order, by host and epoch
        self._devices = devices
        super().__init__(hosts, make=self._make_node, **options)

    def _make_node(self, host, count, config, env, decode):
        epoch = env.random.randrange(1, 2**32)
        self.incarnations[host, epoch] = count
        if host in self._devices:
            return Device(host, epoch, config, env, decode, bytes([host]) * TOKEN_BYTES)
        return Broker(host, epoch, config, env, decode)

    def boot(self, node):
        broker = super().boot(node)
        broker.attach(WRITER, print)
        broker.advertise(WRITER, "n exists")
        if node in self.programs:
            self.programs[node].start()
        return broker

    def crash(self, node):
        self.brokers[node].flush_records()
        super().crash(node)
        if node in self.programs:
            self.programs[node].node = None

    def subscribe(self, host, *filters):
        """Return the host's program, after it has subscribed, by default to the events that `publish` makes."""
        if host not in self.programs:
            self.programs[host] = Program(self, host)
            self.programs[host].start()
        for text in filters or ("n > 0", "n > 1"):
            self.programs[host].subscribe(text)
        return self.programs[host]

    def publish(self, host=0, n=2, payload=b"", **options):
        node = self.brokers[host]
        event = str(node.publish(WRITER, {"n": n}, payload, EventOptions(**options)))
        node.database.when_committed(lambda error: error or self.acknowledged.add(event))
        return event

    def fail_commits(self, host, seconds):
        """Let the commits of a running node fail that end within this time."""
        storage = self.envs[host].storage
        finish = storage._finish
        until = self.time + seconds

        def finish_or_fail(done):
            if self.time >= until:
                finish(done)
            else:
                storage._in_progress = ()
                done(StorageError("disk I/O error"))

        storage._finish = finish_or_fail

    def rank(self, event):
        """Return the publisher, and the event's place among that publisher's events."""
        host, epoch, sequence = map(int, event.split("."))
        return host, self.incarnations[host, epoch], sequence

    def reasons(self, program, event):
        """Return the reasons of the notices that cover an event."""
        return {
            gap.reason
            for gap in program.gaps
            if ((gap.publisher,) if gap.after is None else self.rank(gap.after))
            < self.rank(event)
            < self.rank(gap.before)
        }

    def sent(self):
        """Return the number of messages of each type so far."""
        for node in self.brokers.values():
            node.flush_records()
        counts = Counter()
        for record in self.of_kind("traffic"):
            counts.update({row["type"]: row["messages"] for row in record["sent"]})
        return counts


def chain(hosts, **options):
    """Return hosts in a row, which have found each other."""
    world = DurableWorld(hosts, **options)
    world.link(*range(hosts))
    world.run(6)
    return world
