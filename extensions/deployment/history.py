"""The parts of a walk's records from which its contacts, its map and its replay are built. Times are run times in s."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from roamcast.extensions.deployment.logs import Record
from roamcast.node.types import NodeId

type Interval = tuple[float, float]
_KINDS = frozenset(
    """contact_up contact_down neighbor_up neighbor_down subscribed unsubscribed published position device_attached
    beacons_heard link_lost retained session_opened node_stopped""".split()
)


@dataclass
class History:
    """One incarnation of a node."""

    node: NodeId
    start: float
    end: float
    _records: list[Record] = field(default_factory=list)

    def add(self, record: Record) -> None:
        self.end = max(self.end, record["t"])
        if record["kind"] in _KINDS:
            self._records.append(record)

    def records(self, *kinds: str) -> list[Record]:
        """Return the records of these kinds, in their order."""
        return [record for record in self._records if record["kind"] in kinds]

    def pairs(self, opening: str, closing: str, *key: str) -> Iterator[tuple[Record, Record | None]]:
        """Yield each `opening` record with the next `closing` record that agrees in the fields `key`, if any."""
        opened: dict[tuple[object, ...], Record] = {}
        for record in self.records(opening, closing):
            item = tuple(record[name] for name in key)
            if record["kind"] == opening:
                opened.setdefault(item, record)
            elif item in opened:
                yield opened.pop(item), record
        yield from ((record, None) for record in opened.values())


def by_node(histories: Iterable[History]) -> dict[NodeId, list[History]]:
    """Return each node's incarnations in order of time."""
    groups = defaultdict(list)
    for history in sorted(histories, key=lambda history: (history.node, history.start)):
        groups[history.node].append(history)
    return dict(groups)


def union(intervals: Iterable[Interval]) -> list[Interval]:
    """Return the union as sorted, disjoint, non-empty intervals."""
    merged: list[Interval] = []
    for start, end in sorted(intervals):
        if merged and start <= merged[-1][1]:
            merged[-1] = merged[-1][0], max(merged[-1][1], end)
        elif start < end:
            merged.append((start, end))
    return merged
