"""The collected tables of one capture set, and the hidden terminals that follow from them.

These tables grow with the number of links, not of frames.
"""

from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from itertools import combinations, product
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.captures.files import CaptureSet
from roamcast.node.schema.record_values import MAX_BEACON_INTERVAL

type Row = dict[str, Any]
type Periods = list[list[int]]  # as in `links.SCHEMA`
_HEARING = (
    *("receiver", "sender", "frames", "signal_median", "signal_weak", "beacons", "beacons_missed", "loss"),
    *("datagrams", "datagrams_missed", "said", "first", "last"),
)
_CHANNELS = pa.schema(
    dict.fromkeys(("sender", "receiver", "messages", "transmissions", "again"), pa.int64())
    | {"share": pa.float64(), "radio_retries": pa.int64()}
)
_HIDDEN = pa.schema({"a": pa.int64(), "b": pa.int64(), "receivers": pa.list_(pa.string())})


@dataclass(frozen=True)
class CaptureSummary:
    """The results for one capture set. Times are s since the start of the run or, without a run, since 1970."""

    captures: CaptureSet
    aggregates: Mapping[str, pa.Table]  # see `stages.finish`

    @cached_property
    def tables(self) -> dict[str, pa.Table]:
        """The tables that `capture frames` prints and writes. `disagreements` is absent if nothing was compared."""
        links = self.aggregates["links"]
        channels = links.filter(pc.field("messages").is_valid() | (pc.field("radio_retries") > 0))
        tables = {
            "hearing": links.filter(pc.field("frames").is_valid() | pc.field("said").is_valid()).select(_HEARING),
            "channels": channels.select(_CHANNELS.names).cast(_CHANNELS),
            "hidden": self._hidden_terminals(),
        }
        names = ("airtime", "rates", "events", "malformed", "disagreements")
        return tables | {name: self.aggregates[name] for name in names if name in self.aggregates}

    @cached_property
    def links(self) -> list[Row]:
        """The rows of `totals.link_table`."""
        return list(self.aggregates["links"].to_pylist())

    @cached_property
    def profile(self) -> list[Row]:
        """The rows of `totals.profile` for valid frames."""
        return list(self.aggregates["profile"].filter(pc.field("valid")).to_pylist())

    @property
    def counts(self) -> tuple[int, int, int]:
        """The numbers of all frames, of Roamcast's, and of malformed ones."""
        malformed = sum(self.aggregates["malformed"]["rows"].to_pylist())
        ours = sum(row["frames"] for row in self.profile if row["sender"] is not None)
        return sum(row["frames"] for row in self.profile) + malformed, ours, malformed

    @cached_property
    def beaconing(self) -> set[int]:
        """The nodes of which a beacon was captured."""
        return {row["sender"] for row in self.links if row["beacons_sent"]}

    @cached_property
    def known_neighborhoods(self) -> set[int]:
        """The nodes whose neighbors are all known, from their beacons or their own capture."""
        listed = Counter(row["receiver"] for row in self.links if row["said"])
        reports = (row for row in self.links if row["neighbors"] is not None)
        nodes = {row["sender"] for row in reports if row["neighbors"] <= listed[row["receiver"]]}
        active = self.distinct("sender", by="capture")
        return nodes | {host for host in self.captures.hosts if str(host) in active}

    @cached_property
    def address_conflicts(self) -> dict[str, set[int]]:
        """The nodes of each IP address that several nodes used on different radios."""
        radios = self.distinct("station", by="source")
        nodes = self.distinct("sender", by="source")
        return {address: nodes[address] for address in radios if len(radios[address]) > 1 and len(nodes[address]) > 1}

    def distinct(self, column: str, by: str) -> dict[Any, set[Any]]:
        """Return the values of a profile column for each value of another, in sorted order and without nulls."""
        values = defaultdict(set)
        for row in self.profile:
            if row[by] is not None and row[column] is not None:
                values[row[by]].add(row[column])
        return dict(sorted(values.items()))

    def _hidden_terminals(self) -> pa.Table:
        """Return the pairs a < b that are known never to have heard each other, although a receiver heard both.

        The receiver must have heard them at about the same time, or their frames could not have collided there.
        """
        # Only neighbors open a channel, even if no captured beacon lists them.
        met = set()
        receivers = defaultdict(set)
        for row in self.links:
            if row["frames"] or row["said"] or row["messages"]:
                met.add((row["receiver"], row["sender"]))
            if (row["frames"] or row["said"]) and row["sender"] in self.known_neighborhoods:
                receivers[row["sender"]].add(row["receiver"])
        periods = {(row["receiver"], row["sender"]): row["periods"] for row in self.links}
        settings = [self.distinct(column, by="sender") for column in ("cell", "authenticated", "broadcast_address")]

        def could_hear(a: int, b: int) -> bool:
            return (
                not self.beaconing.isdisjoint((a, b))  # two roaming clients send only to their brokers
                and not any(nodes >= {a, b} for nodes in self.address_conflicts.values())
                and all(values[a] & values[b] for values in settings if a in values and b in values)
            )

        rows = []
        for a, b in combinations(sorted(receivers), 2):
            if (str(a), b) in met or (str(b), a) in met:
                continue
            shared = [name for name in receivers[a] & receivers[b] if _may_overlap(periods[name, a], periods[name, b])]
            if shared and could_hear(a, b):
                rows.append({"a": a, "b": b, "receivers": sorted(shared, key=lambda name: (len(name), name))})
        return pa.Table.from_pylist(rows, _HIDDEN)


def _may_overlap(first: Periods | None, second: Periods | None) -> bool:
    """Return whether a receiver may have had two senders in range at once. Without its capture, that is unknown."""
    if not first or not second:
        return True
    for (first_start, first_end), (second_start, second_end) in product(first, second):
        gap = max(first_start, second_start) - min(first_end, second_end)
        if gap <= MAX_BEACON_INTERVAL * 1e9:  # a sender may be in range for so long without being heard
            return True
    return False


def in_run_time(table: pa.Table, captures: CaptureSet) -> pa.Table:
    """Return an aggregate with `first` and `last` converted from ns to the run's time."""
    start = round(1e9 * ((captures.run and captures.run.epoch) or 0.0))
    for index, name in enumerate(table.column_names):
        if name in ("first", "last"):
            elapsed = pc.subtract(table[name], start).cast(pa.float64(), safe=False)
            table = table.set_column(index, name, pc.divide(elapsed, 1e9))
    return table
