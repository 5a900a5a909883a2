"""Moves the events that a node published under a shared id into the log of its corrected id.

Subscribers follow one log per id, so the events of one of the two hosts may have reached nobody. The adopted events
keep their epochs, numbers and times, and subscribers fetch them like any backlog. The attribute FORMER_NODE lets a
subscriber skip those that it has had under the shared id.
"""

import math
import sqlite3
from contextlib import closing, suppress
from pathlib import Path

from roamcast.migrations import node_log
from roamcast.node.core.base import stored_event
from roamcast.node.filters import FilterError, check_attributes
from roamcast.node.host.boot import uptime
from roamcast.node.host.sqlite_storage import connect, continue_clock, create_tables, read_rows, write_row
from roamcast.node.layers.durable.log import SEQUENCE_BITS, STUB_PREFIX
from roamcast.node.storage import CARRIED, EPOCHS, EXPIRY, HEADER, LOG, TRUNCATION, Row
from roamcast.node.types import NodeId
from roamcast.node.wire.options import FORMER_NODE


def adopt_log(source: Path, target: Path, node: NodeId) -> int:
    """Append the log in one closed database to that of `node` in another, which may be new.

    Returns the number of events. A repetition adds nothing. Raises sqlite3.Error and OSError.
    """
    with closing(connect(source)) as old, closing(connect(target)) as new, old, new:
        new.execute("BEGIN")
        create_tables(new, target)
        time_shift = _now(new) - _now(old)
        known_epochs = {row.data for row in read_rows(new, EPOCHS)}
        epochs = [row for row in read_rows(old, EPOCHS) if row.data not in known_epochs]
        last_incarnation = new.execute(f"SELECT coalesce(max(key), 0) FROM {EPOCHS}").fetchone()[0]
        incarnations = {row.key: number for number, row in enumerate(epochs, last_incarnation + 1)}
        # The log is searched by time, so the adopted rows must not precede its own.
        [last_time] = new.execute(f"SELECT coalesce(max(time), ?) FROM {LOG}", (-math.inf,)).fetchone()

        def append(table: str, row: Row, data: bytes) -> bool:
            incarnation, sequence = divmod(row.key, 1 << SEQUENCE_BITS)
            if incarnation not in incarnations:
                return False
            key = incarnations[incarnation] << SEQUENCE_BITS | sequence
            write_row(new, table, Row(key, max(row.time + time_shift, last_time), data))
            return True

        write_row(new, HEADER, Row(1, 0.0, node_log.header(node)))
        for row in epochs:
            write_row(new, EPOCHS, Row(incarnations[row.key], row.time + time_shift, row.data))
        for row in read_rows(old, CARRIED):
            write_row(new, CARRIED, row._replace(time=row.time + time_shift))
        for row in read_rows(old, EXPIRY):
            append(EXPIRY, row, row.data)
        for row in read_rows(old, TRUNCATION):
            append(LOG, row, b"")  # an empty row brings subscribers a notice
        return sum(append(LOG, row, _under_id(row.data, node)) for row in read_rows(old, LOG))


def _now(database: sqlite3.Connection) -> float:
    offset, _ = continue_clock(database)
    return offset + uptime()


def _under_id(data: bytes, node: NodeId) -> bytes:
    """Return the data of a log's row with another publisher."""
    prefix = STUB_PREFIX if data.startswith(STUB_PREFIX) else b""
    event = stored_event.decode(data.removeprefix(prefix))
    if event is None:
        return data
    attributes = {**event.attributes, FORMER_NODE: event.source}
    with suppress(FilterError):  # an event with the most attributes goes without, and may arrive twice
        check_attributes(attributes)
        event = event._replace(attributes=attributes)
    return prefix + stored_event.encode(event._replace(source=node))
