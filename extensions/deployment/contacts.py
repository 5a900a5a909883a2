"""Reconstructs the radio links of a walk from the datagrams that each node heard (node/host/contacts.py).

Beacons sample a link, so its start and end are known to about one beacon interval. In between, the share of received
beacons is its delivery ratio.

A roaming client sends no beacons, so both directions of its links are as it heard its brokers. Such a link ends with
the last datagram, so that a handoff lasts as long as a capture at the client shows.
"""

import math
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from itertools import zip_longest
from typing import NamedTuple

from roamcast.emulation.radio.link_records import LinkRecords
from roamcast.extensions.deployment.history import History, Interval, by_node, union
from roamcast.extensions.deployment.logs import MAX_NODE_ID, Record
from roamcast.mobility.link_table import LinkRow, LinkTable
from roamcast.node.config import NodeConfig
from roamcast.node.schema.record_values import MAX_UNSYNCED_TIME
from roamcast.node.types import NodeId

# Two nodes send beacons at independent phases. The first follows a link's start by a third of an interval on average.
MARGIN = 1 / 3
MAX_SPACING = 1.1  # beacon intervals between two beacons, with jitter
type Links = dict[tuple[NodeId, NodeId], list[Interval]]
type Step = tuple[float, float]  # a time in s, and the delivery ratio from then on


class Contacts(NamedTuple):
    """The observed links of a walk, in s of run time."""

    table: LinkTable  # between the nodes' ids
    unrecorded: list[NodeId]  # nodes that were heard but left no log; their links are taken to be two-way

    def world_records(self) -> list[Record]:
        """Return the records of world.jsonl, in order of time."""
        records: list[Record] = [
            {"t": 0.0, "node": -1, "kind": "host_up", "host": node, "epoch": 1} for node in self.unrecorded
        ]
        changes: list[Record] = []
        links = LinkRecords(MAX_NODE_ID + 1, lambda kind, **link: changes.append({"kind": kind, **link}))
        for t, sender, receiver, ratio, _ in self.table.rows.tolist():
            links.update(sender, receiver, ratio)
            records += [{"t": t, "node": -1} | change for change in changes]
            changes.clear()
        return records


def beacon_interval(config: NodeConfig) -> float:
    """Return the ordinary time between a node's beacons, in seconds of the host's clock."""
    return config.hello_interval * config.time_scale


def attached_clients(histories: Sequence[History]) -> set[NodeId]:
    """Return the roaming clients that attached to a broker, according to either side."""
    records = (record for history in histories for record in history.records("device_attached", "session_opened"))
    return {record["device" if record["kind"] == "session_opened" else "node"] for record in records}


def observe(
    histories: Sequence[History], config: NodeConfig, duration: float, clients: Collection[NodeId] = ()
) -> Contacts | None:
    """Return the links of a walk, or None if none was recorded, or none by a roaming client that attached.

    `clients` has the roaming clients that left records.
    """
    if attached_clients(histories) - {history.node for history in histories if history.records("contact_up")}:
        return None
    interval = beacon_interval(config)
    recorded = {history.node for history in histories}
    given_up = _unanswered_links(histories)
    heard: Links = defaultdict(list)
    for history in histories:
        end_margin = 0.0 if history.node in clients else MARGIN * interval
        for sender, first, last in _receptions(history, config):
            if sender <= MAX_NODE_ID and sender != history.node and sender not in clients:
                up = max(first - MARGIN * interval, 0.0)
                noticed = [t for t in given_up[frozenset((sender, history.node))] if t >= last]
                down = min(last + end_margin, duration, *noticed)
                heard[sender, history.node].append((round(up, 6), round(down, 6)))
    unrecorded = sorted({sender for sender, _ in heard} - recorded)
    heard |= {(receiver, sender): spans for (sender, receiver), spans in heard.items() if sender in unrecorded}
    for link, span in list(_unsynced_receptions(histories, heard)):
        heard[link].append(span)
    heard |= {(receiver, sender): spans for (sender, receiver), spans in heard.items() if receiver in clients}
    ratios = {link: own for link, own in _delivery_ratios(histories).items() if link[0] not in clients}
    ratios |= {(b, a): own for (a, b), own in ratios.items() if a in unrecorded or b in clients}
    rows: list[LinkRow] = []
    for a, b in sorted({(min(pair), max(pair)) for pair in heard}):
        both = union(_two_way(union(heard[a, b]), union(heard[b, a]), MAX_SPACING * interval))
        for link in ((a, b), (b, a)):
            steps = _steps(union(heard[link] + both), ratios.get(link, []))
            rows += [(t, *link, ratio, math.nan) for t, ratio in steps if t < duration]
    return Contacts(LinkTable(rows), unrecorded) if rows else None


def _unanswered_links(histories: Sequence[History]) -> defaultdict[frozenset[NodeId], list[float]]:
    """Return the times at which either of two nodes closed their tree link, because the other had stopped answering."""
    times = defaultdict(list)
    for history in histories:
        for record in history.records("link_lost"):
            if record["reason"] == "unanswered":
                times[frozenset((history.node, record["neighbor"]))].append(record["t"])
    return times


def _unsynced_receptions(
    histories: Sequence[History], heard: Links
) -> Iterator[tuple[tuple[NodeId, NodeId], Interval]]:
    """Yield the links into each node whose last records a power cut may have taken, as the reverse of its own."""
    for node, own in by_node(histories).items():
        for history, following in zip_longest(own, own[1:]):
            if history.records("node_stopped"):
                continue
            end = min(history.end + MAX_UNSYNCED_TIME, following.start if following else math.inf)
            for (sender, receiver), spans in heard.items():
                if sender != node:
                    continue
                for up, down in spans:
                    if up < end and history.end < down:
                        yield (receiver, node), (max(up, history.end), min(down, end))


def _delivery_ratios(histories: Sequence[History]) -> dict[tuple[NodeId, NodeId], list[Step]]:
    """Return, by sender and receiver, the start and the delivery ratio of each period in which beacons were counted."""
    ratios: dict[tuple[NodeId, NodeId], list[Step]] = defaultdict(list)
    for history in histories:
        since: dict[NodeId, float] = {}
        for record in history.records("contact_up", "beacons_heard", "contact_down"):
            peer = record["peer"]
            if record["kind"] == "contact_up":
                since.setdefault(peer, record["t"])
            elif record["kind"] == "contact_down":
                since.pop(peer, None)
            elif peer in since and 0 <= (received := record["received"]) <= (sent := record["sent"]):
                ratio = received / sent if received else 1 / (sent + 1)  # at least one other datagram arrived
                ratios[peer, history.node].append((since[peer], round(ratio, 3)))
                since[peer] = record["t"]
    return {link: sorted(steps) for link, steps in ratios.items()}


def _steps(contacts: list[Interval], ratios: list[Step]) -> Iterator[Step]:
    """Yield the changes of a link's delivery ratio, which is 0 between its contacts, and 1 where it is unknown."""
    for up, down in contacts:
        own = ratios[bisect_left(ratios, (up,)) : bisect_left(ratios, (down,))]
        current = own[0][1] if own else 1.0
        yield up, current
        for t, ratio in own:
            if ratio != current:
                yield t, ratio
                current = ratio
        yield down, 0.0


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
