"""The periods in which each host was congested, as evidence for the loss cause `congestion`."""

from bisect import bisect_left
from collections.abc import Iterable
from typing import TYPE_CHECKING, NamedTuple

import pandas as pd

from roamcast.analysis.definitions.reasons import HELD_UP

if TYPE_CHECKING:
    from roamcast.analysis.io.ingest import RecordSummary

RADIO_REPORT_INTERVAL = 1.0  # s between the world's records about its radio
# Retries to a neighbor that has left also make frames wait, so a wait counts only while the channel is this busy.
MIN_LOAD = 0.7
MIN_NODE_DELAY = 0.5  # s in a node's send queue
# A burst can overflow a small queue on an idle channel, so drops count only if other events waited this long.
MIN_NODE_DELAY_WITH_DROPS = 0.05  # s


class Periods:
    """Periods of `length` seconds that end at the times `t` of the given records, by `host`."""

    def __init__(self, records: list[pd.DataFrame], length: float) -> None:
        self._length = length
        self._ends: dict[int, list[float]] = {}
        for host, t in sorted(row for rows in records for row in zip(rows["host"], rows["t"], strict=True)):
            self._ends.setdefault(host, []).append(t)

    def __bool__(self) -> bool:
        return bool(self._ends)

    def overlap(self, hosts: Iterable[int], start: float, end: float) -> bool:
        """Return whether one of the hosts has a period between `start` and `end` (s)."""
        for host in hosts:
            ends = self._ends.get(host, [])
            index = bisect_left(ends, start)
            if index < len(ends) and ends[index] - self._length <= end:
                return True
        return False


class Congestion(NamedTuple):
    """The periods of overload, by host."""

    radios: Periods  # the transmit queue overflowed, or frames waited for a busy channel
    nodes: Periods  # events waited long in the node's send queues
    queues: Periods = Periods([], 1.0)  # they waited there for long enough to be held up


def find_congestion(records: RecordSummary, interval: float) -> Congestion:
    """Index the congested periods of a run whose nodes report every `interval` seconds."""
    load = records.tables["radio_load"]
    overflows = records.sums["radio_overflow"]
    queueing = records.sums["queueing"]
    busy = load[load["load_max"] >= MIN_LOAD].rename(columns={"congested": "host"})
    radios = [busy.explode("host").dropna(subset="host")]
    nodes = []
    queues = []
    if len(load) and len(overflows):
        radios.append(overflows)
    if len(queueing):
        delay = queueing["max_delay"]
        dropped = queueing["dropped"] > 0
        backlogged = (delay >= MIN_NODE_DELAY) | (dropped & (delay >= MIN_NODE_DELAY_WITH_DROPS))
        nodes.append(queueing[backlogged].rename(columns={"node": "host"}))
        queues.append(queueing[backlogged | (delay >= HELD_UP)].rename(columns={"node": "host"}))
    return Congestion(Periods(radios, RADIO_REPORT_INTERVAL), Periods(nodes, interval), Periods(queues, interval))
