"""Random histories of gateways to one server, and the rules that they must keep.

The server sends numbered commands to the sites, which send numbered readings back. After the faults, each site stays in
range of a working gateway until all has arrived. Then the network heals, which brings the stragglers.

gateway_steps.py plays a history with the gateways' decisions alone, and gateway_world.py with whole bridges and nodes.
"""

import json
import math
import random
from collections import Counter
from typing import NamedTuple

from roamcast.extensions.deployment.mqtt.gateways.journal import MAX_ENTRIES
from tests.node.support.host.mqtt_model import ModelBroker

FAULT_TIME = 20.0  # s in which faults begin and messages are sent
PATIENCE = 180.0  # s after which a message counts as lost
HEALED_TIME = 20.0  # s for which stragglers are awaited, which exceed a node's heartbeat interval
MAX_TAKEOVERS = 5  # that a slow link may cause while the gateways learn its delay
LOSS_REASONS = "takeover", "undated"  # of the notices that excuse a missing message
GATEWAY_FAULTS = "away", "away", "contacts", "split", "split", "crash", "reboot", "uplink", "full", "lost", "lost"
SITE_FAULTS = "away", "contacts", "crash", "reboot"
LASTING = "split", "full"  # these faults may go on until all has arrived


class Fault(NamedTuple):
    start: float  # s
    end: float  # s
    kind: str
    host: int  # the gateways come first


class History(NamedTuple):
    seed: int
    gateways: int
    sites: int
    faults: list[Fault]
    spare_at: float | None = None  # s at which the only gateway has stopped for a while, and the others first start
    slow: str | None = None  # "each" connection, or a "shared" bottleneck
    journal_entries: int = MAX_ENTRIES


def random_history(seed):
    rng = random.Random(seed)
    gateways = 3 if rng.random() < 0.1 else 2
    sites = 2 if rng.random() < 0.3 else 1
    spare_at = rng.uniform(8, FAULT_TIME) if rng.random() < 0.15 else None
    slow = rng.choice(["each", "shared"]) if rng.random() < 0.12 else None
    faults = []
    victim = 0 if spare_at else rng.choice([0, 0, 0, 1])  # the only one whose faults can be for good
    if spare_at:
        faults.append(Fault(spare_at - rng.uniform(3, 7), rng.choice([spare_at + 5, math.inf]), "crash", 0))
    for _ in range(rng.randint(0 if spare_at or slow else 1, 3)):
        start = rng.uniform(0, FAULT_TIME)
        end = start + rng.choice([1, 5, 20]) * rng.uniform(0.3, 1.5)
        subject = rng.random()
        if subject < 0.08:
            faults.append(Fault(start, end, "server", 0))
        elif subject < 0.3:
            faults.append(Fault(start, end, rng.choice(SITE_FAULTS), gateways + rng.randrange(sites)))
        else:
            kind = rng.choice(GATEWAY_FAULTS)
            is_lasting = kind in LASTING and rng.random() < 0.6
            host = victim if is_lasting or kind == "lost" else rng.choice([0, rng.randrange(gateways)])
            faults.append(Fault(start, math.inf if is_lasting else end, kind, host))
    if any(fault.end == math.inf and fault.kind != "split" for fault in faults) or any(
        fault.kind == "lost" for fault in faults
    ):  # the victim cannot serve its half
        faults = [fault._replace(end=min(fault.end, 30)) if fault.kind == "split" else fault for fault in faults]
    entries = 2 if rng.random() < 0.1 else MAX_ENTRIES
    return History(seed, gateways, sites, sorted(faults), spare_at, slow, entries)


class Farm:
    """The hosts of a history, each with a `number` and a `broker`, and what they have sent.

    Attributes:
        faults: The current ones.
        sent: The payloads, by topic.
        values: The latest retained value below each of those topics.
    """

    def __init__(self, history, hosts):
        self.history = history
        self.rng = random.Random(history.seed)
        self.server = ModelBroker()
        self.hosts = hosts
        self.gateways = hosts[: history.gateways]
        self.sites = hosts[history.gateways :]
        self.faults = []
        self.sent = {topic: [] for topic, _ in self.streams()}
        self.values = {}
        self.quiet_at = max([FAULT_TIME + 5, *(fault.end for fault in history.faults if fault.end < math.inf)])  # s

    def kinds_at(self, number):
        """Return the kinds of a host's current faults."""
        return {fault.kind for fault in self.faults if fault.host == number and fault.kind != "server"}

    def parts(self, except_for=None):
        """Return the name of each host's part of the mesh."""
        parts = ["main"] * len(self.hosts)
        if any(fault.kind == "split" for fault in self.faults):  # the second gateway leaves with the last site
            parts[1] = parts[-1] = "far"
        for fault in self.faults:
            if fault.kind in ("away", "contacts", "lost") and fault is not except_for:
                parts[fault.host] = fault.host
        return parts

    def streams(self):
        """Return each topic with each broker that should get it."""
        commands = [("valves/all", site.broker) for site in self.sites]
        return commands + [(f"sensors/{site.number}", self.server) for site in self.sites]

    def missing(self):
        """Return a line for each stream that lacks a message without a notice, or lacks the latest retained value."""
        lines = []
        for topic, broker in self.streams():
            got = {message.payload for message in broker.seen if message.topic == topic}
            lost = [int(payload) for payload in self.sent[topic] if payload not in got]
            if lost and not (self._may_lose(broker) and set(LOSS_REASONS) & reasons(broker)):
                lines.append(f"lost: {topic} lacks {lost}")
            value = broker.stored.get(f"{topic}/mode")
            if (value and value.payload) != self.values.get(f"{topic}/mode"):
                lines.append(f"stale: {topic}/mode is {value and value.payload}")
        return lines

    def _may_lose(self, broker):
        """A notice is only for a journal that was full, or for a receiver that has lost its clock."""
        receivers = self.gateways if broker is self.server else [site for site in self.sites if site.broker is broker]
        has_rebooted = any(f.kind == "reboot" and self.hosts[f.host] in receivers for f in self.history.faults)
        return has_rebooted or (broker is not self.server and self.history.journal_entries < MAX_ENTRIES)

    def violations(self, missing):
        """Return a line for each broken rule. `missing` is from before the network healed."""
        return [*(missing or self.missing()), *disorder(self), *needless_duplicates(self), *needless_takeovers(self)]


def reasons(broker):
    return {json.loads(message.payload)["reason"] for message in broker.seen if message.topic.endswith("/gap")}


def disorder(farm):
    """Return a line for each stream whose unmarked messages first come out of order, or do not end with the latest."""
    lines = []
    for topic, broker in farm.streams():
        numbers = [int(message.payload) for message in broker.seen if message.topic == topic and not message.late]
        first_arrivals = list(dict.fromkeys(numbers))
        if first_arrivals != sorted(first_arrivals) or numbers[-1:] != first_arrivals[-1:]:
            lines.append(f"out of order: {topic} came as {numbers}")
    return lines


def needless_duplicates(farm):
    """Only a crash of a receiver, or a connection that ends before an acknowledgement, may repeat a message."""
    lines = []
    crashed = {farm.hosts[fault.host].broker for fault in farm.history.faults if fault.kind in ("crash", "reboot")}
    for topic, broker in farm.streams():
        counts = Counter(message.payload for message in broker.seen if message.topic == topic)
        repeated = {payload for payload, count in counts.items() if count > 1}
        if broker is not farm.server:
            repeated -= farm.server.repeated
        is_excused = broker in crashed or (broker is farm.server and (crashed or farm.server.sessions > 1))
        if repeated and not is_excused:
            lines.append(f"twice: {topic} repeats {sorted(map(int, repeated))}")
    return lines


def needless_takeovers(farm):
    history = farm.history
    allowed = 2 * len(history.faults) * history.gateways + (MAX_TAKEOVERS if history.slow == "shared" else 0)
    takeovers = farm.server.sessions - 1
    return [f"restless: {takeovers} takeovers"] if takeovers > allowed else []
