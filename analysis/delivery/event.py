"""Groups a run's records by the event that they refer to."""

import math
from collections import defaultdict, namedtuple
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import pyarrow as pa

from roamcast.analysis.delivery.areas import Area, destination
from roamcast.analysis.delivery.matching import Attributes
from roamcast.analysis.network import medium

# The record kinds that refer to an event, with the fields that the analysis reads.
EVENT_FIELDS = {
    "published": ["t", "node", "client", "attributes", "bytes", "lifetime"],
    "forwarded": ["t", "node", "from", "to", "late"],
    "event_sent": ["t", "node", "recipient"],
    "event_received": ["t", "node"],
    "delivered": ["t", "node", "client", "hops", "recovered", "published"],
    "undelivered": ["t", "node", "client"],
    "delivery_withheld": ["t", "node", "client", "precedes"],
    "duplicate": ["t", "node", "link"],
    "event_dropped": ["t", "node", "link", "reason"],
    "event_withheld": ["t", "node"],
    "event_recovered": ["node"],
    "event_carried": ["node"],
    "event_evicted": ["node"],
    "publication_dropped": ["node"],
    "buffer_dropped": ["t", "node", "device", "reason"],
    "radio_dropped": ["host", "recipients", "reason"],
    medium.KIND: medium.FIELDS,  # not grouped with the others; see `medium.TransmissionIndex`
}

type Client = tuple[int, str]  # host and name
type Records = dict[str, list[tuple[Any, ...]]]  # by kind, as plain tuples of EVENT_FIELDS
Record = Any  # a named tuple of one kind's EVENT_FIELDS, in which the keyword `from` is spelled `from_`


def _record_type(kind: str) -> Any:
    names = ["from_" if name == "from" else name for name in EVENT_FIELDS[kind]]
    return namedtuple(kind, names)


# A run's records are stored as plain tuples, which the garbage collector does not track. Only those of the event that
# is being evaluated have named fields.
_RECORD_TYPES = {kind: _record_type(kind) for kind in EVENT_FIELDS}


class Event:
    """An event and all records that refer to it. Its `id` is "source.epoch.sequence"."""

    area: Area | None = None  # to which the event was published

    def __init__(self, id: str, records: Records) -> None:
        self.id = id
        self.source, self.epoch, self.sequence = map(int, id.split("."))
        self.incarnation = id.rpartition(".")[0]  # "source.epoch"
        self.kinds = records.keys()
        self._plain = records
        self._named: dict[str, list[Record]] = {}  # on demand, because only a loss needs most kinds
        self.deliveries: dict[Client, list[Record]] = {}  # the records `delivered`, earliest first
        for delivery in sorted(self.records("delivered")):
            self.deliveries.setdefault((delivery.node, delivery.client), []).append(delivery)

    def records(self, kind: str) -> Sequence[Record]:
        """Return the records of one kind, as named tuples of EVENT_FIELDS."""
        if kind not in self._plain:
            return ()
        if kind not in self._named:
            self._named[kind] = list(map(_RECORD_TYPES[kind]._make, self._plain[kind]))
        return self._named[kind]

    def nodes(self, *kinds: str) -> set[int]:
        """Return the hosts that wrote a record of one of these kinds."""
        nodes = set()
        for kind in kinds:
            for record in self.records(kind):
                nodes.add(record.node)
        return nodes


class PublishedEvent(Event):
    """An event whose publication was recorded. If it was recorded twice, the first counts."""

    published: float  # s
    attributes: Attributes
    payload: int  # bytes

    def __init__(self, id: str, records: Records) -> None:
        super().__init__(id, records)
        first = min(self.records("published"), key=lambda record: (record.t, record.node, record.client))
        self.published = first.t
        self.source = first.node
        self.attributes = first.attributes
        self.payload = first.bytes
        self.expires: float = self.published + (first.lifetime or math.inf)  # s
        self.area = destination(self.attributes)
        self.max_hops: float | None = self._attribute("@max_hops").get("n")
        self.destination: float | None = self._attribute("to").get("n")  # the host that a flow's event names

    def _attribute(self, name: str) -> Mapping[str, Any]:
        """Return an attribute's value by its type, in which all other types are None. Empty if it is absent."""
        for item in self.attributes:
            if item["name"] == name:
                return dict(item["value"])
        return {}

    @property
    def kind(self) -> str | None:
        """The attribute `kind` as text, or None."""
        for value in self._attribute("kind").values():
            if isinstance(value, str):
                return value
            if value is not None:
                return str(value).lower().removesuffix(".0")  # tables store all numbers as floats
        return None


def event_columns(table: pa.Table, kind: str) -> pa.Table:
    """Select `event` and the EVENT_FIELDS from a kind's records."""
    return table.select(["event", *EVENT_FIELDS[kind]])


def group_records(tables: Iterable[tuple[str, pa.Table]]) -> Mapping[str, Records]:
    """Return the records by event id. `tables` holds pairs of a kind and a result of `event_columns`."""
    groups: defaultdict[str, Records] = defaultdict(dict)
    for kind, table in tables:
        ids, *fields = (column.to_pylist() for column in table.columns)
        for event_id, record in zip(ids, zip(*fields, strict=True), strict=True):
            groups[event_id].setdefault(kind, []).append(record)
    return groups


def publication_time(records: Records) -> float:
    """Return when an event was first published (s), or 0 if that was not recorded."""
    return float(min((t for t, *_ in records.get("published", ())), default=0.0))
