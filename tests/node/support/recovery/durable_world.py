"""Brokers and devices on a radio, each with a program that publishes, and may subscribe durably."""

from collections import Counter

import pytest

from roamcast.node.broker.broker import Broker
from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.inbox import Inbox
from roamcast.node.client.received import Received
from roamcast.node.core.roaming.node import TOKEN_BYTES
from roamcast.node.filters import parse
from roamcast.node.host.control.protocol import BEFORE_BOOT
from roamcast.node.roaming_node import RoamingNode
from roamcast.node.storage import LOG, StorageError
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
        self.first = None  # the id of the event that `subscribed_chain` has published
        self.is_paused = False
        self.node = None
        self._world = world
        self._host = host

    def start(self):
        self._inbox = Inbox(self.checkpoint, self.gaps.append)
        node = self.node = self._world.brokers[self._host]
        node.attach(READER, lambda event: self.stored.append(id_text(event)))
        node.resume(READER, self._on_update, self._world.max_waits.get(self._host))
        for cursor in self._inbox.resume():
            node.seek(READER, cursor)
        for text, claim in self.checkpoint.claims:
            node.claim(READER, text, claim)
        for text, start in self.checkpoint.subscriptions.items():
            node.subscribe(READER, text, start)
        self.read()

    def kill(self):
        self.node.detach(READER)
        self.node = None

    def subscribe(self, text):
        subscription = self.node.subscribe(READER, text)
        self.checkpoint.subscribed(str(subscription), self.node.durable.subscriber(READER).start_of(subscription))

    def unsubscribe(self, text, keeps_claim=False):
        claim = self.node.durable.subscriber(READER).new_claim(parse(text)) if keeps_claim else None
        self.node.unsubscribe(READER, text)
        if keeps_claim:
            self.checkpoint.claimed(str(parse(text)), self.node.claim(READER, text, claim))
        self.checkpoint.unsubscribed(str(parse(text)))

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
        self.max_waits = {}  # s, by host
        self.acknowledged = set()  # event ids
        self.incarnations = {}  # their order, by host and epoch
        self.discarded = {}  # by host: the highest rank that its log had discarded at a crash, even if uncommitted
        self._devices = devices
        self._booted_at = {}  # s, for the hosts that have had a power cut
        self._clock_offsets = {}
        super().__init__(hosts, make=self._make_node, **options)

    def _make_node(self, host, count, config, env, decode):
        epoch = env.random.randrange(1, 2**32)
        self.incarnations[host, epoch] = count
        if host in self._booted_at:
            plain_open = env.storage.open
            env.storage.uptime = lambda: self.time - self._booted_at[host]
            env.storage.open = lambda: plain_open()._replace(clock_offset=self._clock_offsets[host], has_rebooted=True)
        if host in self._devices:
            return RoamingNode(host, epoch, config, env, decode, bytes([host]) * TOKEN_BYTES)
        return Broker(host, epoch, config, env, decode)

    def boot(self, node):
        broker = super().boot(node)
        broker.attach(WRITER, print)
        broker.advertise(WRITER, "n exists")
        if node in self.programs:
            self.programs[node].start()
        return broker

    def power_on(self, host, uptime=0.0):
        """Boot a host whose uptime starts again, and whose clock continues from its disk, as a Raspberry Pi's does."""
        self._booted_at[host] = self.time - uptime
        self._clock_offsets[host] = max((row.time for row in self.disks[host].tables[LOG]), default=0.0) - uptime
        if (program := self.programs.get(host)) is not None:
            program.checkpoint.subscriptions = dict.fromkeys(program.checkpoint.subscriptions, BEFORE_BOOT)
            claims = program.checkpoint.claims
            for index, (text, claim) in enumerate(list(claims)):
                claims[index] = text, claim._replace(start=BEFORE_BOOT, end=uptime)
        return self.boot(host)

    def end(self, host):
        """Stop a node as SIGTERM or `close` do, and return the seconds that this took."""
        began = self.time
        self.brokers[host].drain(lambda: self.stop(host))
        while host in self.brokers:
            self.run(0.05)
        return self.time - began

    def crash(self, node):
        self.brokers[node].flush_records()
        log = self.brokers[node].durable.log
        if log.truncation is not None and log.truncation.data == b"overflow":
            epoch, sequence = log.position_of(log.start)
            self.discarded[node] = max(self.discarded.get(node, ()), self.rank(f"{node}.{epoch}.{sequence}"))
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


def subscribed_chain(hosts=3, **config):
    """Return a chain and the program at its end, which has received the first host's first event."""
    world = chain(hosts, **config)
    program = world.subscribe(hosts - 1)
    world.run(2)
    first = world.publish()
    world.run(4)
    assert program.ids == [first]
    program.first = first
    program.events.clear()
    return world, program


def publish_unrouted(world, **options):
    """Publish an event that the routing loses without noticing."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(world.brokers[0].routing, "publish", lambda event: None)
        return world.publish(**options)
