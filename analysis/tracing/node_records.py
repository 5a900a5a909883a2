"""Transmissions as far as the nodes' own records show them.

A hop starts when its sender queues the event, and ends with the receiver's first record of that copy. The records
show neither retransmissions nor the cause of a failure.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from roamcast.analysis.network.forest import other_end
from roamcast.analysis.network.transmission import Transmission

type Records = Mapping[str, Sequence[tuple[Any, ...]]]  # of one event by kind, as tuples of that kind's fields
FIELDS = {
    "forwarded": ["t", "node", "from", "to"],
    "event_sent": ["t", "node", "recipient"],
    "event_received": ["t", "node", "sender"],
    "delivered": ["t", "node", "client"],
    "undelivered": ["t", "node", "client"],
    "duplicate": ["t", "node", "link"],
    "event_recovered": ["t", "node", "received_from"],
    "event_carried": ["t", "node", "received_from"],
}


def infer_transmissions(records: Records) -> list[Transmission]:
    """Return the hops of one event, given its records of all kinds in FIELDS."""
    fetched = [*records["event_recovered"], *records["event_carried"]]
    return [
        *_tree_hops(records),
        *_mesh_hops(records),
        *(_hop(t, sender, [node], {node: t}) for t, node, sender in fetched),
    ]


def _hop(start: float, sender: int, recipients: list[int] | None, arrivals: Mapping[int, float]) -> Transmission:
    receivers = {}
    if arrivals:
        receivers["received"] = list(arrivals)
    elif recipients:
        receivers["unconfirmed"] = recipients
    return Transmission(start, max([start, *arrivals.values()]), sender, recipients, None, None, receivers, {})


def _tree_hops(records: Records) -> Iterator[Transmission]:
    departures = []
    for t, sender, _, links in records["forwarded"]:
        for link in links:
            departures.append((t, sender, other_end(link, sender), link))
    departures.sort()
    pending = defaultdict(list)  # by receiver
    for index, (t, _, receiver, link) in enumerate(departures):
        pending[receiver].append((index, t, link))
    arrivals: dict[int, dict[int, float]] = {}
    for t, node, link in _tree_arrivals(records):
        matches = [i for i, sent, over in pending[node] if i not in arrivals and sent <= t and link in (None, over)]
        if matches:  # earlier copies were lost, or are still in flight
            arrivals[matches[-1]] = {node: t}
    for index, (t, sender, receiver, _) in enumerate(departures):
        yield _hop(t, sender, [receiver], arrivals.get(index, {}))


def _tree_arrivals(records: Records) -> list[tuple[float, int, str | None]]:
    """Return the time, host and link of each arrival. Arrivals over an unknown link come last."""
    relayed: dict[tuple[int, str], float] = {}
    for t, node, link, _ in records["forwarded"]:
        if link is not None:
            earliest: float = relayed.setdefault((node, link), t)
            relayed[node, link] = min(t, earliest)
    explained = {node for node, _ in relayed}
    explained.update(node for kind in ("event_recovered", "event_carried") for _, node, _ in records[kind])
    leaves: dict[int, float] = {}
    for t, node, _ in sorted([*records["delivered"], *records["undelivered"]]):
        if node not in explained:
            leaves.setdefault(node, t)
    linked = [(t, node, link) for (node, link), t in relayed.items()] + [row for row in records["duplicate"] if row[2]]
    return [*sorted(linked), *((t, node, None) for node, t in leaves.items())]


def _mesh_hops(records: Records) -> Iterator[Transmission]:
    """Mesh routing records only the first copy that a host receives."""
    departures = sorted(records["event_sent"], key=lambda row: row[:2])
    by_sender = defaultdict(list)
    for index, (t, sender, recipient) in enumerate(departures):
        by_sender[sender].append((index, t, recipient))
    arrivals: defaultdict[int, dict[int, float]] = defaultdict(dict)
    for t, node, sender in records["event_received"]:
        if matches := [i for i, sent, recipient in by_sender[sender] if sent <= t and recipient in (None, node)]:
            arrivals[matches[-1]][node] = t
        else:  # from a roaming client, or the clocks differ
            yield _hop(t, sender, [node], {node: t})
    for index, (t, sender, recipient) in enumerate(departures):
        yield _hop(t, sender, None if recipient is None else [recipient], arrivals[index])
