"""The shell around a node on a real host: it runs the node's timers and hands it what the radio hears.

It implements the port of `node.environment` over trio and gives the broker its inputs one at a time. What
surrounds it, the radio, the files and the boot epoch, is in `node.shell`.
"""

from __future__ import annotations

import gc
import heapq
import random
import signal
import time
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import Any

import trio

from roamcast.node import plugins
from roamcast.node.broker import Broker
from roamcast.node.host import DaemonError, keyfile, print_status, roster
from roamcast.node.host.control import ControlError, ControlServer
from roamcast.node.host.epoch import default_state, machine_clock, next_epoch, random_epoch
from roamcast.node.host.journal import JournaledBroker
from roamcast.node.host.locks import FileLock, Held
from roamcast.node.host.logs import FieldRecordLog, JournalFile, RecordLog
from roamcast.node.host.settings import MEGABYTE, Settings
from roamcast.node.host.udp import UdpTransport
from roamcast.node.link.endpoint import COUNTER_LIMIT
from roamcast.node.roaming.device import Device
from roamcast.node.routing.flooding import TOO_LARGE
from roamcast.node.schema.config import shared_settings
from roamcast.node.types import Epoch
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.util.workqueue import HOST_BUDGET

FLUSH = 0.5  # s between two writes of the records
CLOCK = 60.0  # s between two records of the wall clock
STEP = 0.05  # s by which it may go astray before that
MAX_WARNINGS = 256  # different ones on standard error; the records have the rest
# Reasons for dropping a datagram that show a node with other settings, which can never become a neighbor.
UNREADABLE = {
    "authenticated": "have a group key, but this node has none",
    "unauthenticated": "have no group key, but this node has one",
    "key": "have a group key with a number that this node lacks",
    "forged": "have a different group key, or are forged",
    "version": "use a different version of the protocol",
}


def run(settings: Settings) -> None:
    """Run a node until SIGTERM or SIGINT, then end its life in order. Raises DaemonError, and PluginError for parts
    from outside the checkout that do not fit."""
    plugins.check(settings.config)
    gc.freeze()  # a full collection stops the node, and need not look at all that was imported
    try:
        trio.run(_main, settings)
    except ControlError as error:
        raise DaemonError(str(error)) from None


async def _main(settings: Settings) -> None:
    state = settings.state or default_state(settings.node)
    locks = lock_files({"records": settings.records, "journal": settings.journal, "state": state})
    radio = control = port = None
    try:
        radio = UdpTransport(settings)
        epoch = random_epoch() if settings.keyed else next_epoch(state, settings.node)
        budget = None if settings.disk is None else settings.disk * MEGABYTE // (2 if settings.journal else 1)
        journal = None if settings.journal is None else JournalFile(settings.journal, budget)
        port = HostEnvironment(settings, radio, epoch, FieldRecordLog(settings.records, settings.node, budget, journal))
        radio.record = port.record
        broker = make_broker(settings, port, journal)
        if settings.control is not None:
            control = ControlServer(settings.control, broker, port.tick, port.records)
        radio.warn()
        await serve(
            port,
            broker,
            control,
            port.watch_clock,
            lambda: radio.follow(port.tick),
            *([partial(_follow_keys, settings, port, broker)] if settings.key_file or settings.roster else []),
            started=lambda: _announce(settings, port),
        )
    finally:
        if control is not None:
            control.close()
        if radio is not None:
            radio.close()
        if port is not None:
            port.records.close()
        for lock in locks:
            lock.release()


def _announce(settings: Settings, port: HostEnvironment) -> None:
    port.record(
        "settings",
        shared=[{"key": key, "value": value} for key, value in shared_settings(asdict(settings.config)).items()],
    )
    print_status(f"node {settings.node}, epoch {port.epoch}, on {port.radio.describe()}")
    if not settings.keyed:
        print_status(
            "no group key, so anyone in range can forge events and disrupt the network; see `roamcast key new`"
        )


async def _follow_keys(settings: Settings, port: HostEnvironment, broker: Broker) -> None:
    """Read the key file, the signing key and the roster again at each SIGHUP."""
    with trio.open_signal_receiver(signal.SIGHUP) as signals:
        async for _ in signals:
            if settings.key_file is not None:
                _rekey(settings.key_file, port, broker)
            if settings.signing_key is not None and settings.roster is not None:
                _change_signing(settings.signing_key, settings.roster, port, broker)


def _rekey(path: Path, port: HostEnvironment, broker: Broker) -> None:
    try:
        keys = keyfile.read(path)
    except keyfile.KeyFileError as error:
        print_status(f"{error}; the node keeps the keys that it has")
        return
    port.tick()
    broker.rekey(keys)
    print_status(f"{path}: accepting the keys {', '.join(map(str, keys.numbers))}, and sending with key {keys.sending}")


def _change_signing(key: Path, path: Path, port: HostEnvironment, broker: Broker) -> None:
    try:
        signing = roster.read(broker.local.node, key, path)
    except keyfile.KeyFileError as error:
        print_status(f"{error}; the node keeps the signing key and the roster that it has")
        return
    port.tick()
    broker.change_signing(signing)
    print_status(f"{path}: accepting the events of {len(signing.roster or ())} publishers, and signing with {key}")


def lock_files(files: Mapping[str, Path | None]) -> list[FileLock]:
    """Locks on a node's files, by the options that name them: two nodes on one of them would ruin both lives. Raises
    DaemonError when another node has one."""
    locks: list[FileLock] = []
    try:
        for option, path in files.items():
            if path is not None and (path.is_file() or not path.exists()):  # no terminal, no pipe
                locks.append(FileLock(path))
    except (Held, OSError) as error:
        for lock in locks:
            lock.release()
        if isinstance(error, Held):
            raise DaemonError(
                f"{path}: another running node uses this file; stop it or choose another path for --{option}"
            ) from None
        raise DaemonError(f"{path}: cannot be kept ({error.strerror}); choose another path for --{option}") from None
    return locks


async def serve(
    port: HostEnvironment,
    broker: Broker | Device,
    control: ControlServer | None,
    *others: Callable[[], Awaitable[None]],
    started: Callable[[], object] = lambda: None,
) -> None:
    """A node's life from its start to SIGTERM or SIGINT, which end it in order. `others` run beside it;
    `started` is called when the signals are heeded."""
    port.tick()
    broker.start()
    with trio.open_signal_receiver(signal.SIGTERM, signal.SIGINT) as signals:
        async with trio.open_nursery() as world:
            world.start_soon(port.run_timers)
            world.start_soon(port.hear, broker)
            world.start_soon(port.keep_records)
            async with trio.open_nursery() as programs:
                for program in (*others, *([control.serve] if control is not None else [])):
                    programs.start_soon(program)
                started()
                await anext(signals)
                programs.cancel_scope.cancel()  # programs leave before the node does
            port.tick()
            for client in control.cut_off if control is not None else ():
                broker.detach(client)  # at the instant of the stop, or the analysis would take it for their will
            broker.stop()
            world.cancel_scope.cancel()


def make_broker(settings: Settings, port: HostEnvironment, journal: JournalFile | None = None) -> Broker:
    """The node's broker on its port, with a journal where there is one."""
    keys, signing = settings.keys, settings.signing
    if journal is None:
        return Broker(
            settings.node, port.epoch, settings.config, port, keys=keys, signing=signing, work_budget=HOST_BUDGET
        )
    return JournaledBroker(
        journal, settings.node, port.epoch, settings.config, port, keys=keys, signing=signing, work_budget=HOST_BUDGET
    )


class _Timer:
    __slots__ = ("action",)

    def __init__(self, action: Callable[[], None]) -> None:
        self.action: Callable[[], None] | None = action

    def cancel(self) -> None:
        self.action = None


class HostEnvironment:
    """node.environment.Environment over trio's clock, one heap of timers, the radio and the records."""

    def __init__(self, settings: Settings, radio: UdpTransport, epoch: Epoch, records: RecordLog | None = None) -> None:
        self.epoch = epoch
        self.radio = radio
        self.random = random.Random(f"{settings.node}/{epoch}/{random.SystemRandom().getrandbits(128)}")
        self.records = records or RecordLog(settings.records, settings.node)
        self.broadcast = radio.broadcast
        self.unicast = radio.unicast
        self.source = radio.source
        ahead = max(time.time() - trio.current_time() for _ in range(5))  # the reading that was delayed least
        self._offset = -trio.current_time() if settings.began is None else ahead - settings.began
        self._now = min(trio.current_time() + self._offset, 0.0)  # it must not go back if `began` lies ahead
        self._wall: float | None = None  # the wall clock less now() at its last record; None unless it is watched
        self._heap: list[tuple[float, int, _Timer]] = []
        self._said: set[str] = set()  # sentences that the log has once
        self._set = 0  # timers ever set: equal times fire in this order
        self._waiting: trio.CancelScope | None = None  # ends when the next timer is due
        self.limiter = RateLimiter(self)  # not the broker's, whose state must follow from the journal
        self.late: Callable[[float], object] = lambda seconds: None  # told how late each timer is, for a world

    def tick(self) -> float:
        """Before each input: now() moves on, and then stays while the input is handled."""
        self._now = trio.current_time() + self._offset
        # `collect` dates a sleep of the machine by this record, so it must come before those of the input
        if self._wall is not None and abs(time.time() - self._now - self._wall) > STEP:
            self._record_clock()
        return self._now

    def _record_clock(self) -> None:
        self._now, wall = trio.current_time() + self._offset, time.time()  # anew: a stall may have parted the readings
        self._wall = wall - self._now
        self.record("clock", wall=round(wall, 6))

    def now(self) -> float:
        return self._now

    def record(self, kind: str, **fields: Any) -> None:
        self.records.append(self._now, kind, fields)
        if kind == "identity_conflict":  # nothing works as it should before somebody mends that
            other, epochs = fields["other"], " and ".join(map(str, fields["epochs"]))
            self._say_once(f"two running nodes have the id {other} (boot epochs {epochs}); give one of them another id")
        elif kind == "settings_differ":
            self._say_once(
                f"node.{fields['setting']} is {fields['ours']} here but {fields['theirs']} at neighbor "
                f"{fields['neighbor']}, so events may be lost; give all nodes the same "
                + ("node.tree and node.root" if fields["setting"] == "root" else "value")
            )
        elif kind == "traffic":
            for what in filter(None, (UNREADABLE.get(row["reason"]) for row in fields["dropped"])):
                self._say_once(f"dropped datagrams that {what}; if the sender is one of your nodes, set both up alike")
        elif kind == "event_rejected":
            publisher = fields["event"].partition(".")[0]
            self._say_once(
                f"dropped an event in the name of node {publisher}, from node {fields['giver']} ({fields['reason']}); "
                "unless it is forged, give both nodes the same roster and group keys, and `signatures = true`"
            )
        elif kind == "diameter_exceeded":
            print_status(
                f"the tree has a path of {fields['hops']} hops, so leases may expire too early; raise node.diameter"
            )
        elif kind == "limit_reached" and fields["name"] == COUNTER_LIMIT:
            print_status(
                "the node has reached its datagram limit for this life and is now silent; start the node again"
            )
        elif kind == "limit_reached" and fields["name"] == TOO_LARGE:
            self._say_once(f"an event is too large for a flood ({fields['limit']} bytes), so no other node gets it")
        elif kind == "event_dropped" and fields["reason"] == "overflow":
            self._say_once("a link's queue is full, so events are lost; publish less, or raise node.channel_queue")

    def _say_once(self, sentence: str) -> None:
        if sentence not in self._said and len(self._said) < MAX_WARNINGS:
            self._said.add(sentence)
            print_status(f"{sentence} (further cases appear only in the records)")

    def call_later(self, delay: float, action: Callable[[], None]) -> _Timer:
        timer = _Timer(action)
        self._set += 1
        heapq.heappush(self._heap, (self._now + delay, self._set, timer))
        if self._waiting is not None and self._heap[0][2] is timer:
            self._waiting.deadline = self._now + delay - self._offset
        if len(self._heap) > 1024 and self._set % 1024 == 0:  # cancelled ones do not pile up
            self._heap = [entry for entry in self._heap if entry[2].action is not None]
            heapq.heapify(self._heap)
        return timer

    async def hear(self, broker: Broker | Device) -> None:
        """Pass received datagrams to the broker or device, until cancelled."""
        while True:
            await self.radio.wait()
            if not self.radio.read(self, broker):
                await trio.sleep(0.01)

    def _due(self) -> float:
        """When the next timer is due, by trio's clock."""
        return self._heap[0][0] - self._offset if self._heap else float("inf")

    async def run_timers(self) -> None:
        """Run timers when they are due. One that is set earlier only moves the deadline and wakes up nobody."""
        while True:
            due = self._due()
            if due > trio.current_time():
                with trio.CancelScope(deadline=due) as self._waiting:
                    await trio.sleep_forever()
                self._waiting = None
            else:
                await trio.lowlevel.checkpoint()
            self._run_due()

    def _run_due(self) -> None:
        """Run the timers that are due now. Timers set meanwhile wait until the other tasks have run."""
        limit = trio.current_time() + self._offset
        while self._heap and self._heap[0][0] <= limit:
            asked, _, timer = heapq.heappop(self._heap)
            action, timer.action = timer.action, None
            if action is not None:
                self.late(self.tick() - asked)
                action()

    async def keep_records(self) -> None:
        await self.records.keep_often(FLUSH)

    async def watch_clock(self) -> None:
        """Record the machine's monotonic clock once, and the wall clock now and then and whenever it is set."""
        if (machine := machine_clock()) is not None:
            zero = max(time.monotonic() - self.tick() for _ in range(5))  # the reading that was delayed least
            self.record("machine_clock", machine=machine, zero=round(zero, 6))
        while True:
            self._record_clock()
            await trio.sleep(CLOCK)
