"""The phases and records that parts define for themselves (docs/reference/parts.md)."""

import json
from contextlib import suppress

import pandas as pd

from roamcast.analysis.io.warehouse import RunTables
from roamcast.analysis.network.intervals import iter_rows
from roamcast.analysis.network.timeline import Window, mark_times


def write_part_tables(tables: RunTables, window: Window) -> None:
    """Write `part_phases` and `part_records`, which a sweep keeps when it drops the records."""
    phases = mark_times(tables.read("part_phase").to_pandas(integer_object_nulls=True), window)
    tables.write("part_phases", phases.assign(began=(phases["t"] - phases["seconds"]).round(6), ended=phases["t"]))
    tables.write("part_records", mark_times(tables.read("part_record").to_pandas(), window))


def records_by_name(records: pd.DataFrame, declared: pd.DataFrame) -> dict[str, pd.DataFrame]:
    """Return `t`, `node` and the fields of each declared class, given `part_record` and `part_declared`."""
    columns = dict(iter_rows(declared[declared["what"] == "record"], "name", "fields"))
    rows: dict[str, list[dict[str, object]]] = {name: [] for name in columns}
    for t, node, name, data in iter_rows(records, "t", "node", "name", "data"):
        with suppress(ValueError, TypeError, KeyError):  # a damaged line
            rows[name].append({"t": t, "node": node, **json.loads(data)})
    return {name: pd.DataFrame(rows[name], columns=["t", "node", *columns[name]]) for name in columns}
