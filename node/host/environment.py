"""The `Environment` of a real host: the monotonic clock, the reactor's timers, the UDP transport and the record log."""

import hashlib
import random
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import trio

from roamcast.node.core.link.endpoint import COUNTER_LIMIT
from roamcast.node.environment import Environment
from roamcast.node.host import print_status
from roamcast.node.host.boot import boot_id, synchronized_time, uptime
from roamcast.node.host.control.status import Totals
from roamcast.node.host.network.gateway import GatewayTransport
from roamcast.node.host.network.udp import Receiver, UdpTransport
from roamcast.node.host.reactor import Callback, CallbackGroup
from roamcast.node.host.recording.logs import RecordLog
from roamcast.node.host.settings import Settings
from roamcast.node.storage.memory import Disk, MemoryStorage
from roamcast.node.types import Address, BatteryStatus, Epoch, NodeId
from roamcast.node.util.ratelimit import Rate, RateLimiter, TokenBucket

FLUSH_INTERVAL = 0.5  # s between writes of the records, after which they survive a kill
CLOCK_INTERVAL = 60.0  # s between records of the wall clock
CLOCK_TOLERANCE = 0.05  # s; a larger step of the wall clock is recorded at once
MAX_WARNINGS = 256  # distinct ones on standard error
NEIGHBOR_LINES = Rate(burst=256, per_second=1.0)  # on standard error; the records have all changes
EVICTION_LINES = Rate(burst=256, per_second=1.0)  # likewise
DOWN_REASONS = {
    "silent": "no longer heard",
    "one_way": "it no longer hears this node",
    "idle": "the tree no longer uses it",
    "restarted": "it restarted",
    "channel": "it does not acknowledge data",
}
BROKER_LOST = ("unanswered", "silent")  # reasons of `device_detached`
# Drop reasons that reveal a node with incompatible settings.
INCOMPATIBLE = {
    "authenticated": "have a group key, but this node has none",
    "unauthenticated": "have no group key, but this node has one",
    "key": "have a group key with a number that this node lacks",
    "forged": "have a different group key, or are forged",
    "encrypted": "are encrypted, but node.encryption is false here",
    "unencrypted": "are not encrypted, but node.encryption is true here",
    "version": "use a different version of the protocol",
}


def machine_clock() -> str | None:
    """Return an id of this monotonic clock (same boot and time namespace), or None if it is unknown."""
    offsets = Path("/proc/self/timens_offsets")
    try:
        boot = boot_id().encode()
        return hashlib.sha256(boot + (offsets.read_bytes() if offsets.exists() else b"")).hexdigest()[:16]
    except OSError:
        return None


class HostEnvironment(Environment):
    """Passes timers and datagrams to a broker or device, one input at a time. Create it inside `trio.run`.

    now() counts from `origin` on the monotonic clock, or else from `settings.began`, or else from this moment.
    """

    def __init__(
        self,
        settings: Settings,
        transport: UdpTransport | GatewayTransport,
        epoch: Epoch,
        records: RecordLog | None = None,
        origin: float | None = None,
    ) -> None:
        super().__init__(
            random.Random(f"{settings.node}/{epoch}/{random.SystemRandom().getrandbits(128)}"),
            MemoryStorage(Disk(), uptime, self.call_later, synchronized_time),  # a host with a state file replaces it
        )
        self.epoch = epoch
        self.transport = transport
        self.records = records or RecordLog(settings.records, settings.node)
        self.callbacks = CallbackGroup(self._before_timer)
        if origin is None:
            ahead = max(time.time() - time.monotonic() for _ in range(5))  # the reading that was delayed least
            origin = time.monotonic() if settings.began is None else settings.began - ahead
        self.origin: float = origin
        self._now = min(time.monotonic() - origin, 0.0)  # time must not go backwards if the origin is in the future
        self._wall_offset: float | None = None  # wall clock minus now(), as last recorded
        self.totals = Totals(settings.node, settings.port)
        self.logs_neighbors = False  # on standard error
        self._neighbor_lines = TokenBucket(NEIGHBOR_LINES, self._now)
        self._eviction_lines = TokenBucket(EVICTION_LINES, self._now)
        self._warnings: set[str] = set()
        self.limiter = RateLimiter(self)  # not the broker's, whose state must be reproducible from the journal
        self.on_timer: Callable[[float], object] | None = None  # observes the lateness of timers
        self.on_shared_id: Callable[[], object] | None = None  # called when another node is found to have this id
        self.on_broker_lost: Callable[[NodeId], object] | None = None  # a roaming client's broker has fallen silent
        self.location_service: Callable[[NodeId, float], tuple[float, float] | None] | None = None  # of an emulation
        self.battery_gauge: Callable[[], BatteryStatus | None] = lambda: None  # likewise
        self.queue_gauge: Callable[[], int | None] = lambda: None  # likewise

    def locate(self, node: NodeId) -> tuple[float, float] | None:
        return None if self.location_service is None else self.location_service(node, self._now)

    def battery(self) -> BatteryStatus | None:
        return self.battery_gauge()

    def queued_frames(self) -> int | None:
        return self.queue_gauge()

    def tick(self) -> float:
        """Advance now() and return it. Call this before each input; time stands still while the input is handled."""
        self._now = time.monotonic() - self.origin
        # `fleet collect` uses this record to date a suspend, so it must precede the input's records
        if self._wall_offset is not None and abs(time.time() - self._now - self._wall_offset) > CLOCK_TOLERANCE:
            self._record_clock()
        return self._now

    def _record_clock(self) -> None:
        self._now, wall = time.monotonic() - self.origin, time.time()  # read both clocks together
        self._wall_offset = wall - self._now
        self.record("clock", unix_time=round(wall, 6))

    def now(self) -> float:
        return self._now

    def broadcast(self, datagram: bytes) -> None:
        self.transport.broadcast(datagram)

    def unicast(self, destination: NodeId | Address, datagram: bytes) -> None:
        self.transport.unicast(destination, datagram)

    def source(self) -> bytes:
        return self.transport.source()

    def record(self, kind: str, **fields: Any) -> None:
        self.records.append(self._now, kind, fields)
        self.totals.add(self._now, kind, fields)
        if kind in ("published", "forwarded", "delivered"):  # most records
            return
        self._warn_operator(kind, fields)
        if self.logs_neighbors and kind in ("neighbor_up", "neighbor_down"):
            self._log_neighbor(fields["neighbor"], fields.get("reason"))
        if self.on_broker_lost is not None and kind == "device_detached" and fields["reason"] in BROKER_LOST:
            self.on_broker_lost(fields["broker"])

    def _log_neighbor(self, neighbor: int, reason: str | None) -> None:
        if self._neighbor_lines.try_consume(1, self._now):
            change = "up" if reason is None else f"down: {DOWN_REASONS.get(reason, reason)}"
            print_status(f"neighbor {neighbor} is {change}")

    def _log_eviction(self, key: str) -> None:
        if self._eviction_lines.try_consume(1, self._now):
            print_status(f"the store is full and dropped the retained value {key!r}; raise node.cache_bytes")
        else:
            self._warn_once("the store drops too many retained values to name them all")

    def _warn_operator(self, kind: str, fields: dict[str, Any]) -> None:
        """Print a warning if the record shows a problem that the operator has to fix."""
        if kind == "identity_conflict":
            other = fields["peer"]
            epochs = " and ".join(map(str, fields["epochs"]))
            self._warn_once(
                f"two running nodes have the id {other} (boot epochs {epochs}); give one of them another id"
            )
            if other == self.totals.node and self.on_shared_id is not None:
                self.on_shared_id()
        elif kind == "settings_differ":
            self._warn_once(
                f"node.{fields['key']} is {fields['ours']} here but {fields['theirs']} at neighbor "
                f"{fields['neighbor']}, so events may be lost; give all nodes the same "
                + ("node.tree and node.root" if fields["key"] == "root" else "value")
            )
        elif kind == "traffic":
            for problem in filter(None, (INCOMPATIBLE.get(row["reason"]) for row in fields["dropped"])):
                self._warn_once(
                    f"dropped datagrams that {problem}; if the sender is one of your nodes, give both the same settings"
                )
        elif kind == "event_rejected":
            publisher = fields["event"].partition(".")[0]
            self._warn_once(
                f"dropped an event in the name of node {publisher}, from node {fields['received_from']} "
                f"({fields['reason']}); unless it is forged, give both nodes the same roster and group keys, "
                "and `signatures = true`"
            )
        elif kind == "event_evicted" and "key" in fields:
            self._log_eviction(fields["key"])
        elif kind == "storage_failed":
            print_status(f"{fields['error']}; the node keeps forwarding, but refuses publications meanwhile")
        elif kind == "seed_unreachable":
            print_status(f"seed {fields['address']} does not answer (attempt {fields['attempts']}); still trying")
        elif kind == "seed_reached":
            print_status(f"seed {fields['address']} answers now, as node {fields['peer']}")
        elif kind == "diameter_exceeded":
            print_status(
                f"the tree has a path of {fields['hops']} hops, so leases may expire too early; raise node.diameter"
            )
        elif kind == "limit_reached" and fields["name"] == COUNTER_LIMIT:
            print_status("the node has exhausted its packet counter and is now silent; start the node again")
        elif kind == "event_dropped" and fields["reason"] == "overflow":
            self._warn_once("a link's queue is full, so events are lost; publish less, or raise node.channel_queue")
        elif kind == "event_dropped" and fields["reason"] == "congestion":
            self._warn_once("the channel is congested, so events are lost; publish less, or raise node.queue_delay")

    def _warn_once(self, warning: str) -> None:
        if warning not in self._warnings and len(self._warnings) < MAX_WARNINGS:
            self._warnings.add(warning)
            print_status(f"{warning} (further cases appear only in the records)")

    def call_later(self, delay: float, action: Callable[[], None]) -> Callback:
        return self.callbacks.call_at(self.origin + self._now + delay, action)

    def _before_timer(self, due: float) -> None:
        now = self.tick()
        if self.on_timer is not None:
            self.on_timer(self.origin + now - due)

    async def run(self, receiver: Receiver) -> None:
        """Pass datagrams to `receiver` and commit the records, until cancelled or until `callbacks` is closed.

        Raises the error of a timer or a datagram that failed. No timer fires afterwards.
        """
        self.transport.listen(self, receiver)
        self.call_later(FLUSH_INTERVAL, self._poll_records)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self.records.run_commits)
            await self.callbacks.run()
            nursery.cancel_scope.cancel()

    def _poll_records(self) -> None:
        self.records.poll()
        self.call_later(FLUSH_INTERVAL, self._poll_records)

    async def watch_clock(self) -> None:
        """Record the machine's monotonic clock once, and the wall clock periodically and after each step."""
        if (machine := machine_clock()) is not None:
            self.tick()
            self.record("machine_clock", machine=machine, monotonic_start=round(self.origin, 6))
        while True:
            self._record_clock()
            await trio.sleep(CLOCK_INTERVAL)
