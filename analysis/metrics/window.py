"""Sums of a run's traffic and counters within the measurement window."""

from collections import Counter, defaultdict

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.delivery.congestion import RADIO_REPORT_INTERVAL
from roamcast.analysis.io.records import schemas
from roamcast.analysis.network.timeline import Window, in_window

# The kinds of records that `WindowSums.add` takes.
SUMMED_KINDS = (
    "traffic",
    "radio_traffic",
    "counted",
    "duplicate",
    "link_abandoned",
    "table_resynced",
    "ordering_abandoned",
    "buffer_dropped",
    "publication_dropped",
)
DATAGRAM_FIELDS = ("datagrams_sent", "datagrams_received", "control_datagrams_sent")


class WindowSums:
    """Sums batches of records. Each node's records of a kind must arrive in the order in which they were written.

    A traffic record covers the time since the previous one. If an edge of the window divides that time, the record
    counts in proportion, so the sums need not be whole numbers.

    Attributes:
        totals: The DATAGRAM_FIELDS and the fields of `radio_traffic`. A field that no record has is absent.
        sent: By message type, the `messages`, the `bytes` and any `filters`.
        dropped: By reason, the `datagrams`.
        counters: A strategy's own counters, by name.
        counts: The number of records, for the other SUMMED_KINDS.
    """

    def __init__(self, window: Window, traffic_interval: float) -> None:
        """Nodes record their traffic every `traffic_interval` seconds, unless they had none."""
        self.totals: dict[str, float] = {}
        self.sent: defaultdict[str, dict[str, float]] = defaultdict(dict)
        self.dropped: defaultdict[str, dict[str, float]] = defaultdict(dict)
        self.counters: defaultdict[str, float] = defaultdict(float)
        self.counts: Counter[str] = Counter()
        self._window = window
        self._traffic_interval = traffic_interval
        self._reported: dict[int, float] = {}  # by node: the time (s) of its latest traffic record

    def add(self, kind: str, records: pa.Table) -> None:
        """Add records of one of the SUMMED_KINDS."""
        if kind == "traffic":
            shares = self._shares(records, self._traffic_interval)
            _add_fields(self.totals, records.select(DATAGRAM_FIELDS), shares)
            _add_items(self.sent, records["sent"], "type", shares)
            _add_items(self.dropped, records["dropped"], "reason", shares)
        elif kind == "radio_traffic":
            shares = self._shares(records, RADIO_REPORT_INTERVAL)
            _add_fields(self.totals, records.select(schemas()[kind].names), shares)
        elif kind == "counted":
            amounts = pd.Series(records["amount"].to_numpy() * in_window(records["t"].to_numpy(), self._window))
            for name, amount in amounts.groupby(records["name"].to_numpy()).sum().items():
                self.counters[name] += amount
        else:
            self.counts[kind] += int(in_window(records["t"].to_numpy(), self._window).sum())

    def follow(self, records: pa.Table) -> None:
        """Note the `t` and `node` of records that precede those to be added, but count in other sums."""
        self._reported.update(zip(records["node"].to_pylist(), records["t"].to_pylist(), strict=True))

    def update(self, other: WindowSums) -> None:
        """Add the sums of other records."""
        _add_numbers(self.totals, other.totals)
        _add_numbers(self.counters, other.counters)
        self.counts.update(other.counts)
        for own, theirs in ((self.sent, other.sent), (self.dropped, other.dropped)):
            for name, fields in theirs.items():
                _add_numbers(own[name], fields)

    def _shares(self, records: pa.Table, interval: float) -> np.ndarray:
        """Return the share of each record's time that lies in the window."""
        start, end = self._window
        shares = []
        for t, node in zip(records["t"].to_pylist(), records["node"].to_pylist(), strict=True):
            since = max(self._reported.get(node, 0.0), t - interval)
            self._reported[node] = t
            if since < t:
                shares.append(max(min(t, end) - max(since, start), 0.0) / (t - since))
            else:  # a node that stops reports again in the same instant
                shares.append(float(in_window(t, self._window)))
        return np.array(shares)


def _add_numbers(sums: dict[str, float], summands: dict[str, float]) -> None:
    for name, value in summands.items():
        sums[name] = sums.get(name, 0.0) + value


def _add_fields(sums: dict[str, float], records: pa.Table, shares: np.ndarray) -> None:
    for name, column in zip(records.column_names, records.columns, strict=True):
        if column.null_count < len(column):
            sums[name] = sums.get(name, 0.0) + float((column.fill_null(0).to_numpy() * shares).sum())


def _add_items(sums: defaultdict[str, dict[str, float]], column: pa.ChunkedArray, key: str, shares: np.ndarray) -> None:
    """Add the items in a column of lists, by their field `key`."""
    lists = column.combine_chunks()
    items = pa.Table.from_struct_array(pc.list_flatten(lists))
    item_shares = shares[pc.list_parent_indices(lists).to_numpy()]
    for name in items[key].filter(item_shares > 0).unique().to_pylist():
        selected = pc.equal(items[key], name).to_numpy()
        _add_fields(sums[name], items.filter(selected).drop_columns(key), item_shares[selected])
