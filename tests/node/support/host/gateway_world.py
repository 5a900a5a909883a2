"""Plays a history of gateway_histories.py with whole bridges and nodes in virtual time, also with retained values."""

import contextlib
import random
from itertools import combinations
from unittest.mock import patch

import trio
from trio.testing import MockClock

from roamcast.extensions.deployment.mqtt.gateways import journal
from roamcast.extensions.deployment.mqtt.message import Message
from tests.node.support.host.gateway_histories import FAULT_TIME, HEALED_TIME, PATIENCE, Farm
from tests.node.support.host.mqtt_world import mesh

SLOW_RATE = 1000  # bytes per second of a slow uplink
LARGE = 5000  # bytes of a message that such a link takes longer to carry than a standby waits


class WholeFarm(Farm):
    def __init__(self, history, hosts):
        super().__init__(history, hosts)
        self.is_parted = False  # some hosts have been out of each other's range
        self.is_waiting = history.spare_at is not None  # only the first gateway runs
        self._dead = set()
        for host in hosts:
            host.checkpoint.seconds = None
            host.skew = self.rng.choice([0, 0, -5000, 5000])
        for gateway in self.gateways if history.slow else ():
            gateway.uplink.rate = SLOW_RATE
            gateway.uplink.is_shared = history.slow == "shared"

    def start_programs(self):
        for host in self.hosts:
            kinds = self.kinds_at(host.number)
            host.disk.is_full = "full" in kinds
            if host.number in self._dead or "reboot" in kinds:
                continue
            host.start_node()
            host.broker.up = True
            if "crash" in kinds or (host.disk.is_full and not host.checkpoint.subscriptions):  # a first start fails
                continue
            if host in self.sites:
                host.start_bridge(["sensors/#"], ["valves/#"])
            elif host.number == 0 or not self.is_waiting:
                host.start_bridge(["valves/#"], ["sensors/#"], server=self.server)
        self.server.up = all(fault.kind != "server" for fault in self.faults)

    async def suffer(self, fault):
        await trio.sleep(fault.start)
        host = self.hosts[fault.host]
        self.faults.append(fault)
        if fault.kind == "server":
            self.server.save()
            self.server.crash()
        elif fault.kind == "uplink":
            host.uplink.down_until = max(host.uplink.down_until, trio.current_time() + fault.end - fault.start)
        elif fault.kind == "crash":
            host.stop_bridge()
        elif fault.kind == "reboot":
            self._cut_power(host)
        self._apply()
        if fault.kind == "contacts":
            await self._meet_briefly(fault)
        else:
            await trio.sleep(fault.end - fault.start)
        if fault.kind == "lost":
            self._dead.add(host.number)
            self._cut_power(host)
        self.faults.remove(fault)
        self._apply()

    async def _meet_briefly(self, fault):
        with trio.move_on_after(fault.end - fault.start):
            while True:
                await trio.sleep(self.rng.uniform(2, 6))
                self._link(except_for=fault)
                await trio.sleep(self.rng.uniform(0.2, 1.5))
                self._link()

    def _cut_power(self, host):
        host.radio.run_until(trio.current_time())
        host.broker.save()
        host.cut_power()
        host.disk.power_off(host.radio.envs[host.number].now())
        host.checkpoint.reboot()
        host.skew -= self.rng.choice([0, 10])  # a clock without a battery

    def heal(self):
        self.faults.clear()
        self._apply()

    def _apply(self):
        self._link()
        self.start_programs()

    def _link(self, except_for=None):
        radio = self.hosts[0].radio
        radio.run_until(trio.current_time())
        parts = self.parts(except_for)
        for one, other in combinations(range(len(parts)), 2):
            (radio.link if parts[one] == parts[other] else radio.unlink)(one, other)
        self.is_parted |= len(set(parts)) > 1

    async def start_spares(self):
        await trio.sleep(self.history.spare_at)
        self.is_waiting = False
        self.start_programs()

    async def send(self, broker, topic):
        sent = self.sent[topic]
        with trio.move_on_after(FAULT_TIME + 5):
            while True:
                await trio.sleep(self.rng.uniform(0.1, 5))
                if not broker.up:
                    continue
                payload = b"%d" % len(sent)
                if self.history.slow and len(sent) in (1, 2):
                    payload = payload.ljust(LARGE)
                sent.append(payload)
                broker.publish(Message(topic, payload, retain=False))
                if self.rng.random() < 0.2:
                    self.values[f"{topic}/mode"] = payload[:3]
                    broker.publish(Message(f"{topic}/mode", payload[:3], retain=True))


async def play(history):
    """Return the farm at the end of a history, and the lines of `Farm.missing` from before the network healed."""
    async with mesh(history.gateways + history.sites, bridged=False, settle=0, seed=history.seed) as hosts:
        farm = WholeFarm(history, hosts)
        is_waiting, farm.is_waiting = farm.is_waiting, True
        farm.start_programs()
        await trio.sleep(3)
        farm.is_waiting = is_waiting
        farm.start_programs()
        await trio.sleep(3)
        async with trio.open_nursery() as nursery:
            for fault in history.faults:
                nursery.start_soon(farm.suffer, fault)
            if history.spare_at is not None:
                nursery.start_soon(farm.start_spares)
            nursery.start_soon(farm.send, farm.server, "valves/all")
            for site in farm.sites:
                nursery.start_soon(farm.send, site.broker, f"sensors/{site.number}")
            await trio.sleep(farm.quiet_at + 0.01)
            with trio.move_on_after(PATIENCE):
                while farm.missing():
                    await trio.sleep(2)
            missing = farm.missing()
            nursery.cancel_scope.cancel()
        farm.heal()
        await trio.sleep(HEALED_TIME if farm.is_parted else 2)
    return farm, missing


def run(history):
    """Play a history, with the same random ids each time."""
    state = random.getstate()
    random.seed(history.seed)
    with contextlib.ExitStack() as stack:
        stack.callback(random.setstate, state)
        stack.enter_context(patch.object(journal, "MAX_ENTRIES", history.journal_entries))
        stack.enter_context(patch("trio._core._run._ALLOW_DETERMINISTIC_SCHEDULING", True))
        stack.enter_context(patch("trio._core._run._r", random.Random(history.seed)))
        return trio.run(play, history, clock=MockClock(autojump_threshold=0))


def violations(history):
    farm, missing = run(history)
    return farm.violations(missing)
