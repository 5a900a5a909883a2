"""Checks that every client received its events in the order that the scenario requires.

jaeger-self-managing-thesis, section 4.3.3. With `fifo`, a client gets each publisher's events in the order of their
publication. With `causal`, an event also comes after everything that its publisher had published or received before,
directly or through others (Lamport's happened-before). A lost event breaks neither order, and only the first delivery
of an event counts. The check uses the order of the lines in each host's file and never compares two hosts' clocks.
"""

from collections import defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

import numpy as np
import pandas as pd
import pyarrow as pa

from roamcast.analysis.definitions.facts import Ordered
from roamcast.analysis.delivery.safety import MAX_EXAMPLES, describe_delivery

KINDS = ("node_started", "published", "delivered")
FIELDS = ("t", "node", "line", "client", "event", "recovered")
NAMES = {"fifo": "FIFO-publisher order", "causal": "causal order"}
COLUMNS = {
    "t": "float64",
    "node": "int64",
    "client": "string",
    "event": "string",
    "after": "string",
    "order": "string",
    "recovered": "bool",
}
type Client = tuple[int, int, str]  # host, incarnation, name: a restart creates new clients


class Step(NamedTuple):
    """A client published an event, or received one."""

    t: float  # s
    client: Client
    event: str
    publishes: bool
    recovered: bool = False


class Order(NamedTuple):
    """The result of the check."""

    required: str  # a key of NAMES
    checked: int  # first deliveries
    unchecked: int  # first deliveries whose publication is not on record, or follows its own delivery
    violations: pd.DataFrame  # COLUMNS, in chronological order
    trivial: bool = False  # FIFO order was asked for, but no client has published twice

    @property
    def name(self) -> str:
        return NAMES[self.required]

    @property
    def facts(self) -> Ordered:
        return Ordered(self.checked, len(self.violations), int(self.violations["recovered"].sum()))

    @property
    def examples(self) -> list[str]:
        return [
            f"{describe_delivery(row.t, (row.node, row.client), row.event)}, came after {row.after}"
            for row in self.violations.head(MAX_EXAMPLES).itertuples()
        ]


def steps(tables: Mapping[str, pa.Table]) -> Iterator[Step]:
    """Yield each host's publications and deliveries in file order. `tables` has the records of KINDS."""
    parts = [
        table.select([name for name in FIELDS if name in table.column_names])
        .flatten()
        .append_column("kind", pa.repeat(kind, len(table)))
        for kind, table in tables.items()
        if kind in KINDS
    ]
    if not parts:
        return
    table = pa.concat_tables(parts, promote_options="default")
    table = table.sort_by([("node", "ascending"), ("line.block", "ascending"), ("line.row", "ascending")])
    starts: dict[int, int] = defaultdict(int)
    for batch in table.drop_columns(["line.block", "line.row"]).to_batches(50_000):
        for row in batch.to_pylist():
            node = row["node"]
            kind = row["kind"]
            if kind == "node_started":
                starts[node] += 1
            else:
                client = (node, starts[node], row["client"])
                yield Step(row["t"], client, row["event"], kind == "published", bool(row.get("recovered")))


def check(required: str, history: Iterable[Step]) -> Order:
    """Check all deliveries against the `required` order, a key of NAMES. Each client's steps must be in order."""
    queues: dict[Client, deque[Step]] = defaultdict(deque)
    seen: set[tuple[Client | None, str]] = set()
    for step in history:
        key = (None if step.publishes else step.client, step.event)
        if key not in seen:
            seen.add(key)
            queues[step.client].append(step)
    publishers = [client for client, queue in queues.items() if any(step.publishes for step in queue)]
    clocks = _VectorClocks(publishers, causal=required == "causal")
    for step in _in_causal_order(queues, {event for client, event in seen if client is None}):
        clocks.apply(step)
    rows = pd.DataFrame(sorted(clocks.violations), columns=list(COLUMNS)).astype(COLUMNS)
    events = sum(client is None for client, _ in seen)
    trivial = required == "fifo" and 1 < events == len(publishers)
    return Order(required, clocks.checked, len(seen) - events - clocks.checked, rows, trivial)


def _in_causal_order(queues: dict[Client, deque[Step]], unpublished: set[str]) -> Iterator[Step]:
    """Yield the steps, each delivery after its publication if that is in `unpublished`. Empties both arguments."""
    ready = list(queues)
    waiting: dict[str, list[Client]] = {}
    while ready or waiting:
        if not ready:  # only damaged records make clients wait for each other
            ready = waiting.pop(next(iter(waiting)))
            yield from [queues[client].popleft() for client in ready]
        client = ready.pop()
        queue = queues[client]
        while queue and (queue[0].publishes or queue[0].event not in unpublished):
            step = queue.popleft()
            yield step
            if step.publishes:
                unpublished.remove(step.event)
                ready += waiting.pop(step.event, ())
        if queue:
            waiting.setdefault(queue[0].event, []).append(client)


class _Timestamp(NamedTuple):
    publisher: int  # position in the vectors
    number: int  # among all events, from 1; it grows with each publication of a client
    past: np.ndarray | None  # what the publisher had received; shared between events, and never changed


class _VectorClocks:
    """For each client and publisher: the latest event that the client knows of, and the delivery that revealed it."""

    def __init__(self, publishers: list[Client], causal: bool) -> None:
        self._positions = {client: index for index, client in enumerate(publishers)}
        self._causal = causal
        self._stamps: dict[str, _Timestamp] = {}
        self._event_ids = [""]  # of events, by number
        self._vectors: dict[Client, np.ndarray] = defaultdict(lambda: np.zeros((2, len(publishers)), dtype=np.int32))
        self._past: dict[Client, np.ndarray] = {}  # a copy of the first row, until the next delivery
        self.checked = 0
        self.violations: list[tuple[float, int, str, str, str, str, bool]] = []

    def apply(self, step: Step) -> None:
        if step.publishes:
            self._publish(step)
        elif step.event in self._stamps:
            self._deliver(step, self._stamps[step.event])

    def _publish(self, step: Step) -> None:
        if self._causal and step.client in self._vectors and step.client not in self._past:
            self._past[step.client] = self._vectors[step.client][0].copy()
        self._stamps[step.event] = _Timestamp(
            self._positions[step.client], len(self._event_ids), self._past.get(step.client)
        )
        self._event_ids.append(step.event)

    def _deliver(self, step: Step, stamp: _Timestamp) -> None:
        self.checked += 1
        self._past.pop(step.client, None)
        latest, learned_from = self._vectors[step.client]
        if latest[stamp.publisher] >= stamp.number:
            after = self._event_ids[learned_from[stamp.publisher]]
            order = "fifo" if self._stamps[after].publisher == stamp.publisher else "causal"
            self.violations.append((step.t, step.client[0], step.client[2], step.event, after, order, step.recovered))
            return  # the event that overtook it already carried its causal past
        latest[stamp.publisher] = learned_from[stamp.publisher] = stamp.number
        if stamp.past is not None:
            learned_from[stamp.past > latest] = stamp.number
            np.maximum(latest, stamp.past, out=latest)
