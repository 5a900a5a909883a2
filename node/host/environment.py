"""The `Environment` of a real host: trio's clock, a timer heap, the UDP transport and the record log."""

from __future__ import annotations

import hashlib
import heapq
import random
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import trio

from roamcast.node.host import print_status
from roamcast.node.host.logs import RecordLog
from roamcast.node.host.network.gateway import GatewayTransport
from roamcast.node.host.network.udp import Receiver, UdpTransport
from roamcast.node.host.settings import Settings
from roamcast.node.host.status import Totals
from roamcast.node.link.endpoint import COUNTER_LIMIT
from roamcast.node.routing.flooding import TOO_LARGE
from roamcast.node.types import Epoch
from roamcast.node.util.ratelimit import Rate, RateLimiter, TokenBucket

SYNC_INTERVAL = 0.5  # s
CLOCK_INTERVAL = 60.0  # s between records of the wall clock
CLOCK_TOLERANCE = 0.05  # s; a larger step of the wall clock is recorded at once
MAX_WARNINGS = 256  # distinct ones on standard error
NEIGHBOR_LINES = Rate(burst=256, per_second=1.0)  # on standard error; the records have all changes
DOWN_REASONS = {
    "silent": "no longer heard",
    "one_way": "it no longer hears this node",
    "idle": "the tree no longer uses it",
    "restarted": "it restarted",
    "channel": "it does not acknowledge data",
}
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
        boot = Path("/proc/sys/kernel/random/boot_id").read_bytes()
        return hashlib.sha256(boot + (offsets.read_bytes() if offsets.exists() else b"")).hexdigest()[:16]
    except OSError:
        return None


class _Timer:
    __slots__ = ("action",)

    def __init__(self, action: Callable[[], None]) -> None:
        self.action: Callable[[], None] | None = action

    def cancel(self) -> None:
        self.action = None


class HostEnvironment:
    """Passes timers and datagrams to a broker or device, one input at a time."""

    def __init__(
        self,
        settings: Settings,
        transport: UdpTransport | GatewayTransport,
        epoch: Epoch,
        records: RecordLog | None = None,
    ) -> None:
        self.epoch = epoch
        self.transport = transport
        self.random = random.Random(f"{settings.node}/{epoch}/{random.SystemRandom().getrandbits(128)}")
        self.records = records or RecordLog(settings.records, settings.node)
        self.broadcast = transport.broadcast
        self.unicast = transport.unicast
        self.source = transport.source
        ahead = max(time.time() - trio.current_time() for _ in range(5))  # the reading that was delayed least
        self._offset = -trio.current_time() if settings.began is None else ahead - settings.began
        self._now = min(trio.current_time() + self._offset, 0.0)  # it must not go back if `began` lies ahead
        self._wall_offset: float | None = None  # wall clock minus now(), as last recorded
        self._heap: list[tuple[float, int, _Timer]] = []
        self.totals = Totals()
        self.logs_neighbors = False  # on standard error
        self._neighbor_lines = TokenBucket(NEIGHBOR_LINES, self._now)
        self._warnings: set[str] = set()
        self._timer_count = 0  # breaks ties between equal deadlines
        self._sleep: trio.CancelScope | None = None  # ends when the next timer is due
        self.limiter = RateLimiter(self)  # not the broker's, whose state must follow from the journal
        self.on_timer: Callable[[float], object] = lambda seconds: None  # observes the lateness of timers

    def tick(self) -> float:
        """Advance now() and return it. Call this before each input; time stands still while the input is handled."""
        self._now = trio.current_time() + self._offset
        # `collect` dates a sleep of the machine by this record, so it must come before those of the input
        if self._wall_offset is not None and abs(time.time() - self._now - self._wall_offset) > CLOCK_TOLERANCE:
            self._record_clock()
        return self._now

    def _record_clock(self) -> None:
        self._now, wall = trio.current_time() + self._offset, time.time()  # read both clocks together
        self._wall_offset = wall - self._now
        self.record("clock", wall=round(wall, 6))

    def now(self) -> float:
        return self._now

    def record(self, kind: str, **fields: Any) -> None:
        self.records.append(self._now, kind, fields)
        self.totals.add(self._now, kind, fields)
        self._warn_operator(kind, fields)
        if self.logs_neighbors and kind in ("neighbor_up", "neighbor_down"):
            self._log_neighbor(fields["neighbor"], fields.get("reason"))

    def _log_neighbor(self, neighbor: int, reason: str | None) -> None:
        if self._neighbor_lines.try_consume(1, self._now):
            change = "up" if reason is None else f"down: {DOWN_REASONS.get(reason, reason)}"
            print_status(f"neighbor {neighbor} is {change}")

    def _warn_operator(self, kind: str, fields: dict[str, Any]) -> None:
        """Print a warning if the record shows a problem that the operator has to fix."""
        if kind == "identity_conflict":
            other, epochs = fields["other"], " and ".join(map(str, fields["epochs"]))
            self._warn_once(
                f"two running nodes have the id {other} (boot epochs {epochs}); give one of them another id"
            )
        elif kind == "settings_differ":
            self._warn_once(
                f"node.{fields['setting']} is {fields['ours']} here but {fields['theirs']} at neighbor "
                f"{fields['neighbor']}, so events may be lost; give all nodes the same "
                + ("node.tree and node.root" if fields["setting"] == "root" else "value")
            )
        elif kind == "traffic":
            for problem in filter(None, (INCOMPATIBLE.get(row["reason"]) for row in fields["dropped"])):
                self._warn_once(
                    f"dropped datagrams that {problem}; if the sender is one of your nodes, set both up alike"
                )
        elif kind == "event_rejected":
            publisher = fields["event"].partition(".")[0]
            self._warn_once(
                f"dropped an event in the name of node {publisher}, from node {fields['giver']} ({fields['reason']}); "
                "unless it is forged, give both nodes the same roster and group keys, and `signatures = true`"
            )
        elif kind == "seed_unreachable":
            print_status(f"seed {fields['address']} does not answer (attempt {fields['attempts']}); still trying")
        elif kind == "seed_reached":
            print_status(f"seed {fields['address']} answers now, as node {fields['other']}")
        elif kind == "diameter_exceeded":
            print_status(
                f"the tree has a path of {fields['hops']} hops, so leases may expire too early; raise node.diameter"
            )
        elif kind == "limit_reached" and fields["name"] == COUNTER_LIMIT:
            print_status("the node has exhausted its packet counter and is now silent; start the node again")
        elif kind == "limit_reached" and fields["name"] == TOO_LARGE:
            self._warn_once(f"an event is too large for a flood ({fields['limit']} bytes), so no other node gets it")
        elif kind == "event_dropped" and fields["reason"] == "overflow":
            self._warn_once("a link's queue is full, so events are lost; publish less, or raise node.channel_queue")
        elif kind == "event_dropped" and fields["reason"] == "congestion":
            self._warn_once("the channel is congested, so events are lost; publish less, or raise node.queue_delay")

    def _warn_once(self, warning: str) -> None:
        if warning not in self._warnings and len(self._warnings) < MAX_WARNINGS:
            self._warnings.add(warning)
            print_status(f"{warning} (further cases appear only in the records)")

    def call_later(self, delay: float, action: Callable[[], None]) -> _Timer:
        timer = _Timer(action)
        self._timer_count += 1
        heapq.heappush(self._heap, (self._now + delay, self._timer_count, timer))
        if self._sleep is not None and self._heap[0][2] is timer:
            self._sleep.deadline = self._now + delay - self._offset
        if len(self._heap) > 1024 and self._timer_count % 1024 == 0:  # cancelled ones do not pile up
            self._heap = [entry for entry in self._heap if entry[2].action is not None]
            heapq.heapify(self._heap)
        return timer

    async def receive_datagrams(self, broker: Receiver) -> None:
        """Pass received datagrams to the broker or device, until cancelled."""
        while True:
            await self.transport.wait()
            if not self.transport.read(self, broker):
                await trio.sleep(0.01)

    async def run_timers(self) -> None:
        """Run timers as they fall due, until cancelled."""
        while True:
            due = self._heap[0][0] - self._offset if self._heap else float("inf")
            if due > trio.current_time():
                with trio.CancelScope(deadline=due) as self._sleep:
                    await trio.sleep_forever()
                self._sleep = None
            else:
                await trio.lowlevel.checkpoint()
            self._run_due()

    def _run_due(self) -> None:
        """Run the timers that are due now. Timers set meanwhile wait until the other tasks have run."""
        limit = trio.current_time() + self._offset
        while self._heap and self._heap[0][0] <= limit:
            deadline, _, timer = heapq.heappop(self._heap)
            action, timer.action = timer.action, None
            if action is not None:
                self.on_timer(self.tick() - deadline)
                action()

    async def commit_records(self) -> None:
        await self.records.commit_periodically(SYNC_INTERVAL)

    async def watch_clock(self) -> None:
        """Record the machine's monotonic clock once, and the wall clock periodically and after each step."""
        if (machine := machine_clock()) is not None:
            zero = max(time.monotonic() - self.tick() for _ in range(5))  # the reading that was delayed least
            self.record("machine_clock", machine=machine, zero=round(zero, 6))
        while True:
            self._record_clock()
            await trio.sleep(CLOCK_INTERVAL)
