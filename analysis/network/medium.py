"""Transmissions from the simulator's records `radio_transmissions`."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property

import pyarrow as pa

from roamcast.analysis.network.transmission import Transmission, radio_transmission

KIND = "radio_transmissions"
FIELDS = ["message", "frames"]
# The fields of a frame, in the order in which they follow `message` among the arguments of `radio_transmission`.
_MEMBERS = ["start", "end", "sender", "recipients", "attempt", "received", "collided", "interferers", "faded"]


def transmissions(records: pa.Table) -> Iterator[tuple[str, Transmission]]:
    """Return the event's id and the transmission for each frame of the records, which have `event` and FIELDS."""
    lists = records["frames"].combine_chunks()
    frames = lists.flatten()
    rows = lists.value_parent_indices().to_pylist()
    events, messages = (map(records[name].to_pylist().__getitem__, rows) for name in ("event", "message"))
    members = (frames.field(name).to_pylist() for name in _MEMBERS)
    return zip(events, map(radio_transmission, messages, *members), strict=True)


class TransmissionIndex:
    """Finds the transmissions of an event. Most records are never asked for, so they stay in Arrow's form."""

    def __init__(self, tables: Sequence[pa.Table]) -> None:
        """The tables have the columns `event` and FIELDS."""
        self._tables = tables

    def of(self, event: str) -> list[Transmission]:
        """Return the transmissions, earliest first."""
        if not (rows := self._rows.get(event)):
            return []
        return sorted((sent for _, sent in transmissions(self._table.take(rows))), key=lambda sent: sent.start)

    @cached_property
    def _table(self) -> pa.Table:
        return pa.concat_tables(self._tables).combine_chunks()

    @cached_property
    def _rows(self) -> dict[str, list[int]]:
        if not self._tables:
            return {}
        rows = defaultdict(list)
        for row, event in enumerate(self._table["event"].to_pylist()):
            rows[event].append(row)
        return rows
