"""Plays a history of gateway_histories.py with the gateways' decisions alone, in fixed steps and without trio.

The mesh is ideal: a subscriber reads the logs of the hosts in its part, a few events at a time and in any order among
them. A gateway's packets wait in a queue, which a crash or a takeover cuts at any place. The classes here take the
steps of active.py, forwarder.py and standby.py, which gateway_world.py runs themselves at a higher cost.
"""

import math
from collections import deque
from functools import partial
from typing import NamedTuple
from unittest.mock import patch

from roamcast.extensions.deployment.mqtt.gateways import journal, numbering
from roamcast.extensions.deployment.mqtt.gateways.election import SILENCE, Claim, Election
from roamcast.extensions.deployment.mqtt.gateways.journal import ENTRIES, HEAD, Entry, Head, Stored, next_term
from roamcast.extensions.deployment.mqtt.gateways.numbering import Arrivals, Verdict
from roamcast.extensions.deployment.mqtt.gateways.records import Membership, Records
from roamcast.extensions.deployment.mqtt.gateways.runs import Runs
from roamcast.extensions.deployment.mqtt.gateways.term import Term
from roamcast.extensions.deployment.mqtt.message import Message
from roamcast.extensions.deployment.mqtt.notices import Notice
from roamcast.extensions.deployment.mqtt.presence import HEARTBEAT_INTERVAL, Heartbeat
from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.errors import CheckpointError
from roamcast.node.layers.durable.cursor import Cursor, LogPosition
from tests.node.support.host.gateway_histories import FAULT_TIME, HEALED_TIME, PATIENCE, Farm
from tests.node.support.host.mqtt_model import ModelBroker

STEP = 0.5  # s
WARM_UP = 3.0  # s before a history
SLOW_DELAY = 5.0  # s for which a payload blocks a slow uplink
NEIGHBOR_TIME = 3.0  # s after which a node misses its last neighbor


class Logged(NamedTuple):
    time: float
    message: Message


class Card(Checkpoint):
    """A checkpoint whose disk can be full, and whose power can be cut."""

    def __init__(self):
        super().__init__()
        self.is_full = False
        self._synced = {}, {}

    def _sync(self):
        self._synced = dict(self.cursors), dict(self.notes)

    def _write(self):
        if self.is_full:
            raise CheckpointError("full")

    def subscribed(self, filter, start):
        self._write()
        super().subscribed(filter, start)
        self._sync()

    def confirm(self, publisher, cursor):
        self._write()
        super().confirm(publisher, cursor)

    def note(self, name, text, is_synced=False):
        if self.notes.get(name) != text:
            self._write()
            super().note(name, text)
            if is_synced:
                self._sync()

    def cut_power(self):
        self.cursors, self.notes = map(dict, self._synced)


class Reader:
    """A durable subscription that continues from a checkpoint."""

    def __init__(self, farm, checkpoint):
        self._farm = farm
        self._start = checkpoint.subscriptions["all"]
        self._cursors = {publisher: Cursor.decode(text) for publisher, text in checkpoint.cursors.items()}

    def read(self, publishers):
        """Return some ids and messages from these hosts' logs, and the cursors that follow them."""
        events = []
        cursors = {}
        for host in self._farm.rng.sample(publishers, len(publishers)):
            cursor = self._cursors.get(host.number) or self._cursors.setdefault(host.number, Cursor(host.number))
            first = cursor.position.sequence if cursor.position else 0
            if first < len(host.log):
                rows = host.log[first : first + self._farm.rng.randint(1, 6)]
                for sequence, (time, message) in enumerate(rows, first + 1):
                    if time >= self._start:
                        events.append((f"{host.number}.1.{sequence}", message))
                cursor.advance(LogPosition(1, first + len(rows)))
                cursors[host.number] = cursor.encode()
        return events, cursors


class Host:
    def __init__(self, number):
        self.number = number
        self.broker = ModelBroker()
        self.log = []
        self.card = Card()
        self.is_running = False
        self.heartbeat_at = -math.inf

    def start(self, farm):
        self.farm = farm
        self.is_running = True
        self.heartbeat_at = -math.inf
        if not self.card.subscriptions:
            Checkpoint.subscribed(self.card, "all", farm.now)

    def stop(self):
        self.is_running = False

    def beat(self, server, receipts):
        if self.farm.now >= self.heartbeat_at:
            self.heartbeat_at = self.farm.now + HEARTBEAT_INTERVAL
            for gateway in self.farm.in_range(self, self.farm.gateways):
                if gateway.is_running:
                    gateway.on_heartbeat(Heartbeat(self.number, server, receipts))


class Site(Host):
    def start(self, farm):
        super().start(farm)
        self._reader = Reader(farm, self.card)
        self._arrivals = Arrivals(self.card.notes.get(numbering.NOTE))

    def step(self):
        arrivals = self._arrivals
        events, cursors = self._reader.read(self.farm.in_range(self, self.farm.gateways))
        for _, message in events:
            if not message.topic and arrivals.on_mark(message.run):
                self.broker.seen.append(Notice(self.number, None, None, "takeover").message())
            elif message.topic == "valves/all":  # the filter hides the others
                verdict = arrivals.on_message(message.run, is_late=False)
                if verdict is not Verdict.DUPLICATE:
                    self.broker.seen.append(message._replace(late=verdict is Verdict.LATE))
        if arrivals.has_changed:
            self.card.note(numbering.NOTE, arrivals.encode(), arrivals.has_new_term)
            arrivals.has_changed = arrivals.has_new_term = False
        for item in cursors.items():
            self.card.confirm(*item)
        self.beat(None, arrivals.receipts())


class Gateway(Host):
    """`records` is None without a connection, `term` None while standing by, and `runs` None unless it relays."""

    down_until = -math.inf
    skew = 0

    def start(self, farm):
        super().start(farm)
        self.election = Election(self.number)
        self.records = self.term = self.runs = self.heard = None
        self._is_active = True  # or it has not yet yielded
        self._has_session = False
        self._known_term = 0
        self._neighbors_at = farm.now
        self._packets = {"control": deque(), "session": deque()}

    def stop(self):
        super().stop()
        self.disconnect()

    def disconnect(self):
        """Lose the packets from some place on."""
        for packets in self._packets.values():
            for _, action in list(packets)[: self.farm.rng.randint(0, len(packets))]:
                if self.is_online():
                    action()
            packets.clear()
        self.records = self.term = self.runs = None

    def is_online(self):
        return self.farm.server.up and self.farm.now >= self.down_until

    def _send(self, connection, action, is_large=False):
        packets = self._packets["session" if self.farm.history.slow == "shared" else connection]
        due = max(self.farm.now, packets[-1][0]) if packets else self.farm.now
        packets.append((due + (SLOW_DELAY if is_large and self.farm.history.slow else 0), action))

    def _retain(self, connection, records):
        for record in records:
            self._send(connection, partial(self.farm.retain, record, self))

    def step(self):
        farm = self.farm
        if farm.parts_now.count(farm.parts_now[self.number]) > 1:
            self._neighbors_at = farm.now
        self.election.on_status(farm.now < self._neighbors_at + NEIGHBOR_TIME, not self.card.is_full, farm.now)
        if not self.is_online():
            if self.records is not None:
                self.disconnect()
            return
        for packets in self._packets.values():
            while packets and packets[0][0] <= farm.now:
                packets.popleft()[1]()
        if self.records is None:
            self._connect(replaces=None)
        elif self.term is None:
            self._stand_by()
        else:
            self._be_active()

    def _connect(self, replaces):
        farm = self.farm
        self.records = records = Records(self.number, "server")
        for record in farm.server.stored.values():
            self.on_record(record)
        other = farm.holder
        is_heard = replaces is None and other not in (None, self) and other.term and not other._packets["session"]
        had_session, self._has_session = self._has_session, False
        if self._is_active and not is_heard and not records.must_yield(self.card, replaces):
            self._take_over()
            return
        if had_session:
            self.election.on_replaced([other.claim()] if is_heard else [], farm.now)
        head = Head.decode(farm.server.stored.get(HEAD))
        self.heard = head.last if self._is_active or self.heard is None else self.heard
        self._is_active = False
        self._known_term = max(self._known_term, head.term)
        self._follow_at = -math.inf
        self.election.stand_by(farm.now)
        self._retain("control", [records.announcement()])

    def on_record(self, record):
        if record.topic.startswith(ENTRIES):
            if self.runs is not None and record.payload:
                self._outbox += self.runs.copy(Entry.decode(record), with_values=True)
        elif record.topic != HEAD:
            was_active = self.records.active
            self.records.on_message(record)
            if self.records.active != was_active:
                self.election.on_takeover(self.farm.now)

    def on_claim(self, claim):
        self.election.on_claim(claim, self.farm.now)
        self._known_term = max(self._known_term, claim.term)

    def on_heartbeat(self, heartbeat):
        if self.term is not None:
            self.farm.known_sites.update([heartbeat.node] * (heartbeat.server is None))
            self.term.on_heartbeat(heartbeat)
        elif self.records is not None:
            self.election.on_heartbeat(heartbeat.node, heartbeat.server is not None, self.farm.now)
            if self.runs is not None and self.farm.holder.term and heartbeat.server is None:
                self.farm.holder.on_heartbeat(heartbeat)

    def claim(self):
        now = self.farm.now
        return Claim(self.number, 0, 0, self.election.health(now), int(self.election.silence(now)), self._known_term)

    def _stored(self):
        stored = self.farm.server.stored
        return Stored.decode(record for topic, record in stored.items() if topic == HEAD or topic.startswith(ENTRIES))

    def _age(self):
        return self.farm.now - self.card.subscriptions["all"]

    def _commit(self):
        """Return the messages that have entered the log."""
        if self.card.is_full:
            return []
        batch, self._outbox = self._outbox, []
        self.log += [Logged(self.farm.now, message) for message in batch]
        for gateway in self.farm.in_range(self, self.farm.gateways) if batch else ():
            if gateway.is_running and gateway.heard is not None and not batch[-1].topic:
                gateway.heard = max(gateway.heard, batch[-1].run.end)
        return batch

    # ---- active
    def _take_over(self):
        farm = self.farm
        if farm.holder not in (None, self) and farm.holder.term is not None:
            farm.holder.disconnect()
        farm.holder = self
        farm.server.sessions += 1
        self._has_session = True
        for record in self.records.take_over(self.card, farm.now - self._age(), farm.rng.getrandbits(31) + 1):
            farm.retain(record, self)
        stored = self._stored()
        membership = Membership.of(self.card).knowing(stored.head.term)
        unix_time = 1.8e9 + self.skew + farm.now
        self._known_term = next_term(max(membership.term, self._known_term), self.number, unix_time)
        membership = membership._replace(server=self.records.server, term=self._known_term)
        if not self.card.is_full:
            membership.store(self.card)
        self.term = Term(self.number, self.records.server, membership, stored, self.heard)
        self.term.expect(farm.known_sites)
        farm.retain(self.term.journal.head.encode(), self)
        self.heard = None
        for host in (self, *farm.in_range(self, farm.sites)):  # a newcomer's heartbeat is answered
            host.heartbeat_at = -math.inf
        self.parcels = []
        self._outbox = list(self.term.copies)
        self._taken = set()
        self._unacknowledged = []
        self._reader = Reader(farm, self.card)
        self._batch = None  # the cursors and the answers that wait for the server, or for the checkpoint

    def _be_active(self):
        farm = self.farm
        server = farm.server
        term = self.term
        for key, message in server.queue.items():
            if key not in self._taken:
                self._taken.add(key)
                server.repeated.update([message.payload] * (key in server.sent))
                server.sent.add(key)
                self._outbox.append(term.numbered(message))
                self._unacknowledged.append(key)
        self._outbox += term.take_mark(farm.now)
        if batch := self._commit():
            self._retain("session", term.journal.add(batch, farm.now))
            while self._unacknowledged:
                self._send("session", partial(server.queue.pop, self._unacknowledged.pop(0), None))
        self._retain("session", term.take_records(farm.now))
        self._send("control", partial(farm.claim, self.claim(), self))
        self.beat(term.server, {})
        self._forward()
        if term.overtaken_by:
            self._known_term = term.overtaken_by
            self.disconnect()

    def _forward(self):
        farm = self.farm
        shared = self.records.cursors
        if self._batch is None:
            events, cursors = self._reader.read(farm.in_range(self, farm.sites))
            parcels, self.parcels = self.parcels, []
            for parcel in parcels:
                events += parcel.events
            for event_id, message in events:
                verdict = shared.on_event(event_id, is_logged=True) if self.records.is_shared else Verdict.IN_ORDER
                if verdict is not Verdict.DUPLICATE:
                    message = message._replace(late=verdict is Verdict.LATE)
                    self._send("session", partial(farm.server.seen.append, message), message.payload in (b"1", b"2"))
            if cursors or parcels:
                self._batch = cursors, parcels, (acknowledged := [])
                self._send("session", partial(acknowledged.append, True))
        elif self._batch[2] and not self.card.is_full:
            cursors, parcels, _ = self._batch
            self._batch = None
            for item in cursors.items():
                self.card.confirm(*item)
            for parcel in parcels:
                for cursor in parcel.cursors.values():
                    shared.add(cursor)
                self._send("control", partial(parcel.answers.append, True))
            shared.add_own(self.card.cursors)
            self._retain("control", shared.take_records())

    # ---- standing by
    def _stand_by(self):
        farm = self.farm
        takes_over = self.election.takes_over(self.records.rank(), farm.now)
        if takes_over or farm.now >= self._follow_at:
            self._follow_at = farm.now + SILENCE
            if self._follow() and takes_over:
                replaces = self.number if self.records.active is None else self.records.active
                self.disconnect()
                self._is_active = True
                self._connect(replaces)
                return
        if not self.election.relays(farm.now):
            self.runs = None
        elif self.runs is None:
            self._begin_relay()
        else:
            self._relay()

    def _follow(self):
        try:
            if self.records.follow(self.card, self._age(), self.farm.now, self.farm.now):
                self.farm.server.seen.append(Notice(self.number, None, None, "takeover").message())
            Membership.of(self.card).knowing(self._known_term).store(self.card)
        except CheckpointError:
            self.election.on_stuck(self.farm.now)
            return False
        return True

    def _begin_relay(self):
        copy = self.records.copy_progress(self.card, self._age(), self.farm.now, self.farm.now)
        since = Membership.of(copy).knowing(self._known_term).since
        self.runs = Runs(self.records.server, self.number, since, self.heard)
        self._outbox = self.runs.replay(self._stored(), with_values=True)
        self._reader = Reader(self.farm, copy)
        self._parcel = None

    def _relay(self):
        farm = self.farm
        self._outbox += self.runs.take_mark(farm.now)
        self._commit()
        self.beat(self.records.server, {})
        if self._parcel is None or self._parcel.answers:
            events, cursors = self._reader.read(farm.in_range(self, farm.sites))
            self._parcel = Parcel(events, cursors, []) if cursors else None
            self._parcel_term = None
        if self._parcel is not None and self._parcel_term != self._known_term:
            self._parcel_term = self._known_term
            self._send("session", partial(farm.pass_on, self._parcel))


class Parcel(NamedTuple):
    events: list
    cursors: dict
    answers: list


class SteppedFarm(Farm):
    def __init__(self, history):
        count = history.gateways + history.sites
        super().__init__(history, [(Gateway if n < history.gateways else Site)(n) for n in range(count)])
        self.now = -WARM_UP
        self.holder = None  # of the session
        self.known_sites = set()  # whose states the server retains
        self.parts_now = self.parts()
        self._dead = set()
        self._off = set()
        self._is_healed = False
        for gateway in self.gateways:
            gateway.skew = self.rng.choice([0, 0, -5000, 5000])

    def in_range(self, host, others):
        part = self.parts_now[host.number]
        return [one for one in others if one is not host and self.parts_now[one.number] == part and self._is_on(one)]

    def _is_on(self, host):
        return host.number not in self._dead and host.number not in self._off

    def retain(self, record, sender):
        if record.payload:
            self.server.stored[record.topic] = record
        else:
            self.server.stored.pop(record.topic, None)
        for gateway in self.gateways:
            if gateway is not sender and gateway.is_running and gateway.records is not None:
                gateway.on_record(record)

    def claim(self, claim, sender):
        for gateway in self.gateways:
            if gateway is not sender and gateway.is_running and gateway.records is not None and gateway.term is None:
                gateway.on_claim(claim)

    def pass_on(self, parcel):
        if self.holder.term is not None:
            self.holder.parcels.append(parcel)

    def run_until(self, end):
        while self.now < end:
            self._suffer()
            self._send()
            for host in self.rng.sample(self.hosts, len(self.hosts)):
                if host.is_running:
                    host.step()
            self.now += STEP

    def heal(self):
        self._is_healed = True

    def _suffer(self):
        history = self.history
        faults = [] if self._is_healed else [fault for fault in history.faults if fault.start <= self.now < fault.end]
        self._dead.update(fault.host for fault in history.faults if fault.kind == "lost" and fault.end <= self.now)
        self.faults = faults
        self.server.up = all(fault.kind != "server" for fault in faults)
        meeting = [fault for fault in faults if fault.kind == "contacts" and self.rng.random() < 0.2]
        self.parts_now = self.parts(*meeting[:1])
        for host in self.hosts:
            kinds = self.kinds_at(host.number)
            host.card.is_full = "full" in kinds
            host.down_until = math.inf if "uplink" in kinds else -math.inf
            if "reboot" in kinds and host.number not in self._off:
                host.card.cut_power()
            (self._off.add if "reboot" in kinds else self._off.discard)(host.number)
            is_due = not 0 < host.number < history.gateways or self.now >= (history.spare_at or STEP - WARM_UP)
            should_run = is_due and self._is_on(host) and "crash" not in kinds
            if should_run and not host.is_running:
                host.start(self)
            elif host.is_running and not should_run:
                host.stop()

    def _send(self):
        if not 0 <= self.now < FAULT_TIME + 5:
            return
        if self.server.up and self.rng.random() < 0.5:
            topic = self.rng.choice(["valves/all", "valves/all", "valves/other"])
            sent = self.sent.setdefault(topic, [])
            sent.append(b"%d" % len(sent))
            self.server.queue[self.now] = Message(topic, sent[-1], retain=False)
        for site in self.sites:
            if site.is_running and self.rng.random() < 0.3:
                sent = self.sent[topic := f"sensors/{site.number}"]
                sent.append(b"%d" % len(sent))
                site.log.append(Logged(self.now, Message(topic, sent[-1], retain=False)))


def run(history):
    """Return the farm at the end of a history, and the lines of `Farm.missing` from before the network healed."""
    with patch.object(journal, "MAX_ENTRIES", history.journal_entries):
        farm = SteppedFarm(history)
        farm.run_until(farm.quiet_at)
        while (missing := farm.missing()) and farm.now < farm.quiet_at + PATIENCE:
            farm.run_until(farm.now + 2)
        farm.heal()
        farm.run_until(farm.now + HEALED_TIME)
    return farm, missing


def violations(history):
    farm, missing = run(history)
    return farm.violations(missing)
