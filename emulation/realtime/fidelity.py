"""Measuring the lateness of a real-time run, and deciding whether the run is valid.

The medium, the supervisor and each node keep a histogram whose buckets grow by 10 %, which bounds the error of
percentiles. The histograms are in shared memory, so they survive the death of their process.
"""

import math
import mmap
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from roamcast.topologies.scenario.schema.worlds import Fidelity

RESOLUTION = 1e-6  # s
GROWTH = 1.1
LABELS = {"medium": "the medium", "positions": "the position updates", "nodes": "the nodes"}
BUCKETS = 208  # the last begins at 340 s
_PER_LOG = 1.0 / math.log(GROWTH)

_WORST, _WORST_FROM = BUCKETS, BUCKETS + 1  # ns: the maximum lateness, and its scheduled time
PUBLISHED, DELIVERED, RECORDS_LOST, UNSENT, NEIGHBORS = range(BUCKETS + 2, BUCKETS + 7)
SETUP_CPU = BUCKETS + 7  # ns of processor time
THAWED = BUCKETS + 8  # ns of the run when it was thawed
LAST_HEARTBEAT = BUCKETS + 9  # ns of run time
BROADCASTS_SENT = BUCKETS + 10  # by the node
BROADCASTS_READ = BUCKETS + 11  # by the medium
INTERFACE_RECEIVED = BUCKETS + 12  # datagrams
NODE_RECEIVED = BUCKETS + 13  # datagrams
REFUSED = BUCKETS + 14  # datagrams that the kernel did not take of a node
LEADER = BUCKETS + 15  # the id of the node's leader plus 1, if the scenario has a fault of the root
MIN_PAUSE = 0.05  # s of lateness from which its time is kept
MAX_PAUSES = 128  # per process; the last one grows to cover any further ones
_PAUSE_COUNT = BUCKETS + 16
_PAUSES = BUCKETS + 17  # ns: the start and the end of each
_SIZE = _PAUSES + 2 * MAX_PAUSES
LOSS_TOLERANCE = 20, 0.05  # datagrams per epoch, plus a fraction of all
MIN_SAMPLES = 200  # per process; with fewer, one outlier would be the 99th percentile
MAX_REPORTED = 10  # hosts


class Pause(NamedTuple):
    """A time in which a process was late, in s of run time."""

    start: float
    end: float

    def overlap(self, start: float, end: float) -> float:
        return max(min(self.end, end) - max(self.start, start), 0.0)


class ProcessStats:
    """The lateness histogram and counters of one node or process, as 64-bit integers."""

    def __init__(self, counters: memoryview[int]) -> None:
        self.counters = counters

    def late(self, seconds: float, due: float = 0.0) -> None:
        """Record the lateness of an action scheduled for run time `due`; both in seconds."""
        counters = self.counters
        if seconds <= RESOLUTION:
            counters[0] += 1
            return
        counters[min(int(math.log(seconds / RESOLUTION) * _PER_LOG), BUCKETS - 1)] += 1
        nanoseconds = int(seconds * 1e9)
        if nanoseconds > counters[_WORST]:
            counters[_WORST] = nanoseconds
            counters[_WORST_FROM] = int(max(due, 0.0) * 1e9)
        if seconds >= MIN_PAUSE:
            self._add_pause(int(max(due, 0.0) * 1e9), nanoseconds)

    def _add_pause(self, start: int, length: int) -> None:
        """Keep a pause (ns), or extend the previous one, since one pause makes many actions late."""
        counters = self.counters
        count = counters[_PAUSE_COUNT]
        free = _PAUSES + 2 * count
        if count == MAX_PAUSES or (count and start <= counters[free - 1]):
            counters[free - 1] = max(counters[free - 1], start + length)
        else:
            counters[free] = start
            counters[free + 1] = start + length
            counters[_PAUSE_COUNT] = count + 1

    def pauses(self, longer_than: float) -> list[Pause]:
        """Return the pauses beyond a length in s. Those below MIN_PAUSE are unknown."""
        if self.worst <= longer_than:
            return []
        times = [ns * 1e-9 for ns in self.counters[_PAUSES : _PAUSES + 2 * self.counters[_PAUSE_COUNT]]]
        pauses = map(Pause, times[::2], times[1::2])
        return [pause for pause in pauses if pause.end - pause.start > longer_than]

    def late_at(self, now: float, seconds: float) -> None:
        """Record a lateness observed at `now`, excluding the time that the scenario kept the host frozen."""
        seconds = min(seconds, now - self.counters[THAWED] * 1e-9)
        self.late(seconds, now - seconds)

    @property
    def worst(self) -> float:
        """The maximum lateness in seconds."""
        return self.counters[_WORST] * 1e-9

    @property
    def worst_from(self) -> float:
        """The scheduled time, in seconds, of the action with the maximum lateness."""
        return self.counters[_WORST_FROM] * 1e-9


def allocate_stats(count: int) -> list[ProcessStats]:
    """Allocate `count` instances in memory shared with future child processes."""
    counters = memoryview(mmap.mmap(-1, max(count, 1) * _SIZE * 8)).cast("Q")
    return [ProcessStats(counters[k * _SIZE : (k + 1) * _SIZE]) for k in range(count)]


def lateness(processes: Sequence[ProcessStats]) -> dict[str, Any]:
    """Return the pooled median, 99th percentile, maximum and time of the maximum, in s (None without samples)."""
    rows = (stats.counters[:BUCKETS].tolist() for stats in processes)
    counts = [sum(column) for column in zip(*rows, strict=True)]
    samples = sum(counts)
    worst, worst_from = max(((stats.worst, stats.worst_from) for stats in processes), default=(0.0, 0.0))
    return {
        "samples": samples,
        "median": _quantile(counts, samples, 0.5, worst),
        "p99": _quantile(counts, samples, 0.99, worst),
        "worst": round(max(worst, RESOLUTION), 6) if samples else None,
        "worst_from": round(worst_from, 3) if samples else None,
    }


def _quantile(counts: Sequence[int], samples: int, share: float, worst: float) -> float | None:
    """Return the upper bound of the bucket that contains the quantile."""
    if not samples:
        return None
    cumulative = 0
    for k, count in enumerate(counts):
        cumulative += count
        if cumulative >= share * samples:
            return round(max(RESOLUTION, min(RESOLUTION * GROWTH ** (k + 1), worst)), 6)
    return round(worst, 6)


def internal_losses(name: str, counters: memoryview[int], epochs: int, dropped: int) -> list[str]:
    """Return messages about datagrams lost between a host's interface and its node.

    `dropped` counts socket overflows, which have their own limit. Each crash leaves a few datagrams uncounted.
    """
    messages = []
    for offered, accepted, template in (
        (INTERFACE_RECEIVED, NODE_RECEIVED, "reached {}'s interface did not reach its node: the node fell behind, or"),
        (BROADCASTS_SENT, BROADCASTS_READ, "{}'s node sent to all did not leave its interface:"),
    ):
        lost = counters[offered] - counters[accepted] - (dropped if offered == INTERFACE_RECEIVED else 0)
        if lost > epochs * LOSS_TOLERANCE[0] + LOSS_TOLERANCE[1] * counters[offered]:
            messages.append(
                f"{lost} of {counters[offered]} datagrams that {template.format(name)} something at the host "
                "drops them, perhaps a firewall, a bridge or a queueing discipline"
            )
    return messages


class Process(NamedTuple):
    """A process whose lateness is checked individually."""

    name: str
    stats: ProcessStats
    host: bool = False  # a host's node: its percentile counts, too


def violations(
    measured: dict[str, Any], limits: Fidelity, disturbances: Iterable[str], parts: Iterable[Process] = ()
) -> list[str]:
    """Return the reasons why a run is invalid; empty if it stayed within [run.fidelity].

    `measured` is the manifest's fidelity table. `disturbances` are incidents that the scenario did not ask for.
    """
    reasons = truncate(
        [reason for part in parts for reason in _process_violations(part, limits)], "hosts were as late", MAX_REPORTED
    )
    for name, label in LABELS.items():
        p99 = measured[name]["p99"]
        limit = getattr(limits, name)
        if p99 is not None and p99 > limit:
            reasons.append(
                f"the 99th percentile of how late {label} ran is {p99 * 1e3:.4g} ms, more than "
                f"run.fidelity.{name} = {limit * 1e3:g} ms"
            )
    dropped = measured["socket_drops"] + measured["tap_drops"]
    share = dropped / max(dropped + measured["receptions"], 1)
    if share > limits.dropped:
        reasons.append(
            f"{dropped} frames were dropped because they were not read in time ({share:.2%} of what was "
            f"received), more than run.fidelity.dropped = {limits.dropped:.2%}"
        )
    if measured["records_lost"] > limits.records_lost:
        reasons.append(
            f"{measured['records_lost']} records were lost, more than run.fidelity.records_lost = {limits.records_lost}"
        )
    return reasons + list(disturbances)


def _process_violations(part: Process, limits: Fidelity) -> list[str]:
    """Return the limit that one process exceeded, if any."""
    if part.stats.worst > limits.stall:
        return [
            f"{part.name} stalled for {part.stats.worst:.2f} s from {part.stats.worst_from:.1f} s on, more than "
            f"run.fidelity.stall = {limits.stall:g} s"
        ]
    summary = lateness([part.stats])
    if part.host and summary["samples"] >= MIN_SAMPLES and summary["p99"] > limits.host:
        return [
            f"the 99th percentile of how late {part.name} ran is {summary['p99'] * 1e3:.4g} ms, more than "
            f"run.fidelity.host = {limits.host * 1e3:g} ms"
        ]
    return []


def truncate(messages: list[str], rest: str, limit: int) -> list[str]:
    """Return the first `limit` messages and a count of the rest."""
    more = len(messages) - limit
    return messages[:limit] + ([f"and {more} more {rest}"] if more > 0 else [])
