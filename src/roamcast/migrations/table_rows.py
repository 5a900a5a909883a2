"""The rows of tables that an earlier version wrote. Each step leaves rows alone that have had it already."""

import pyarrow as pa
import pyarrow.compute as pc

from roamcast.migrations.metrics import LOSS_REASONS
from roamcast.migrations.renames import RENAMES
from roamcast.migrations.tables import Marker

_INTERVAL_TABLES = ("uptime", "radio_links", "contacts", "tree_links")
_TIME_COLUMNS = {"outages": "lost", "moves": "at", "misordered": "t", "signals": "t"}
# Version 13 renamed these columns.
_RENAMED_COLUMNS = {"moves": {"away": "detached_seconds", "let_in": "admission_delay", "waited": "timed_out"}}
# It also renamed these values: by table, the column and the new values.
_RENAMED_VALUES = {"outcomes": ("reason", LOSS_REASONS), "outages": ("outcome", {"apart": "disconnected"})}


def upgrade(table: str, rows: pa.Table, marker: Marker) -> pa.Table:
    """Return all stored columns of a run's rows with today's values, and the later columns that follow from them."""
    renamed = _RENAMED_COLUMNS.get(table, {})
    rows = rows.rename_columns([renamed.get(name, name) for name in rows.column_names])
    for old, new in _renamed_fields(table).items():  # the stored column stays, for the queries that name it
        if old in rows.column_names and new not in rows.column_names:
            rows = rows.append_column(new, rows[old])
    if table in _RENAMED_VALUES:
        rows = _rename_values(rows, *_RENAMED_VALUES[table])
    if table == "outcomes" and "subscriber_up" not in rows.column_names:
        # With `node_down`, the host may have started within the grace period, which these rows do not tell.
        rows = rows.append_column("subscriber_up", pc.if_else(rows["node_down"], None, True))
    if "in_window" not in rows.column_names:  # null would silently empty every query that filters by it
        flags = _in_window(table, rows, *marker["summary"]["window"])
        if flags is not None:
            rows = rows.append_column("in_window", flags)
    return rows


def _renamed_fields(kind: str) -> dict[str, str]:
    """Return today's names of a record kind's fields, by their earlier ones."""
    entries = [entry for renames in RENAMES.values() for entry in renames.fields.items()]
    return {old: new for kinds, names in entries if kind in kinds.split() for old, new in names.items()}


def _rename_values(rows: pa.Table, name: str, renamed: dict[str, str]) -> pa.Table:
    column = rows[name]
    for old, new in renamed.items():
        column = pc.if_else(pc.equal(column, old), new, column)
    return rows.set_column(rows.column_names.index(name), name, column)


def _in_window(table: str, rows: pa.Table, start: float, end: float) -> pa.Array | pa.ChunkedArray | None:
    if table == "outcomes":  # it never had other pairs
        return pa.repeat(True, len(rows))
    if table in _INTERVAL_TABLES:
        return pc.and_(pc.less(rows["up"], end), pc.greater_equal(rows["down"], start))
    if table in _TIME_COLUMNS:
        times = rows[_TIME_COLUMNS[table]]
        return pc.and_(pc.greater_equal(times, start), pc.less(times, end))
    return None
