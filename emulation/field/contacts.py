"""Reconstructs the radio links of a walk from the datagrams that each node heard (node/host/contacts.py).

Beacons sample a link, so its start and end are known to about one beacon interval.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from roamcast.emulation.field.history import History, Interval, union
from roamcast.emulation.field.logs import MAX_NODE_ID, Record
from roamcast.node.config import NodeConfig
from roamcast.node.host.contacts import MAX_SILENCE, beacon_interval
from roamcast.node.types import NodeId

# Two nodes send beacons at independent phases. The first follows a link's start by a third of an interval on average.
MARGIN = 1 / 3
Links = dict[tuple[NodeId, NodeId], list[Interval]]


class Contacts(NamedTuple):
    """The observed links of a walk, in s of run time."""

    links: Links  # by sender and receiver
    two_way: Links  # by lower and higher id
    unrecorded: list[NodeId]  # nodes that were heard but left no log; their links are taken to be two-way

    def world_records(self) -> list[Record]:
        """Return the records of world.jsonl, in order of time."""
        records = [{"t": 0.0, "node": -1, "kind": "host_up", "host": node, "epoch": 1} for node in self.unrecorded]
        changes: list[Record] = [
            {"t": t, "node": -1, "kind": kind, "from": sender, "to": receiver}
            for (sender, receiver), intervals in self.links.items()
            for interval in intervals
            for kind, t in zip(("radio_up", "radio_down"), interval, strict=True)
        ]
        return [*records, *sorted(changes, key=lambda record: record["t"])]


def observe(histories: Sequence[History], config: NodeConfig, duration: float) -> Contacts | None:
    """Return the links of a walk, or None if none was recorded or roaming clients, which send no beacons, took part."""
    if any(history.records("device_attached", "session_opened") for history in histories):
        return None
    interval = beacon_interval(config)
    recorded = {history.node for history in histories}
    heard: Links = defaultdict(list)
    for history in histories:
        for sender, first, last in _receptions(history, config):
            if sender <= MAX_NODE_ID and sender != history.node:
                up = max(first - MARGIN * interval, 0.0)
                down = min(last + MARGIN * interval, duration)
                heard[sender, history.node].append((round(up, 6), round(down, 6)))
    unrecorded = sorted({sender for sender, _ in heard} - recorded)
    heard |= {(receiver, sender): spans for (sender, receiver), spans in heard.items() if sender in unrecorded}
    links = {}
    two_way = {}
    for a, b in sorted({(min(pair), max(pair)) for pair in heard}):
        both = two_way[a, b] = union(_two_way(union(heard[a, b]), union(heard[b, a]), MAX_SILENCE * interval))
        links[a, b] = union(heard[a, b] + both)
        links[b, a] = union(heard[b, a] + both)
    return Contacts(links, two_way, unrecorded) if any(two_way.values()) else None


def _receptions(history: History, config: NodeConfig) -> Iterator[tuple[NodeId, float, float]]:
    """Yield the sender, and the times of its first and last datagram, for each contact of an incarnation."""
    if history.records("contact_up"):
        for up, down in history.pairs("contact_up", "contact_down", "peer"):
            yield up["peer"], up["t"], history.end if down is None else down["t"] - down["seconds"]
        return
    # Emulated nodes record only their neighbor table, which lags by at least these times.
    up_lag, down_lag = (count * beacon_interval(config) for count in (config.hello_up - 1, config.hello_losses))
    for up, down in history.pairs("neighbor_up", "neighbor_down", "neighbor"):
        yield up["neighbor"], up["t"] - up_lag, history.end if down is None else down["t"] - down_lag


def _two_way(forward: list[Interval], backward: list[Interval], tolerance: float) -> Iterator[Interval]:
    """Yield the overlaps of two directions. Edges within `tolerance` (s) sample one change, so the outer counts."""
    i = j = 0
    while i < len(forward) and j < len(backward):
        (first_up, last_up), (first_down, last_down) = map(sorted, zip(forward[i], backward[j], strict=True))
        if last_up < first_down:
            yield (
                first_up if last_up - first_up < tolerance else last_up,
                last_down if last_down - first_down < tolerance else first_down,
            )
        i, j = (i + 1, j) if forward[i][1] < backward[j][1] else (i, j + 1)
