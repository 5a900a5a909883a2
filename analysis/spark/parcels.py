"""Shuffles Arrow tables in serialized form, because Java's conversion to rows and back costs more than any kernel.

A *parcel* is a row of PARCELS. It holds some rows of one named table, for one group of one capture set.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping

import numpy as np
import pyarrow as pa
from pyspark.sql import DataFrame
from pyspark.sql.pandas.types import from_arrow_schema

from roamcast.analysis.captures.columns import Tables, stable_hashes

PARCELS = pa.schema({"capture_set": pa.int32(), "group": pa.int32(), "name": pa.string(), "rows": pa.binary()})


def pack(number: int, tables: Tables, groups: int, keys: Mapping[str, str], to_all: bool = False) -> pa.Table:
    """Divide the tables of a capture set among groups. `keys` has the column that decides for each table, if any.

    The first group gets every table, even without rows, and with `to_all` so does each group.
    """
    parcels = []
    for name, table in tables.items():
        assigned = np.zeros(len(table), np.int64)
        if groups > 1 and name in keys:
            assigned = stable_hashes(table[keys[name]]) % groups
            table = table.take(np.argsort(assigned, kind="stable"))
        start = 0
        for group, count in enumerate(np.bincount(assigned, minlength=groups).tolist()):
            if count or to_all or group == 0:
                rows = _serialize(table.slice(start, count))
                parcels.append({"capture_set": number, "group": group, "name": name, "rows": rows})
            start += count
    return pa.Table.from_pylist(parcels, PARCELS)


def unpack(parcels: Iterable[Mapping[str, object]]) -> Tables:
    """Return the tables in parcels."""
    pieces = defaultdict(list)
    for parcel in parcels:
        pieces[str(parcel["name"])].append(pa.ipc.open_stream(parcel["rows"]).read_all())
    return {name: pa.concat_tables(tables).combine_chunks() for name, tables in pieces.items()}


def exchange(
    parcels: DataFrame, tasks: int, kernel: Callable[[int, int, Tables], pa.Table], result: pa.Schema = PARCELS
) -> DataFrame:
    """Shuffle parcels, and call `kernel` with the capture set, the number and the tables of each group."""

    def apply(group: pa.Table) -> pa.Table:
        rows = group.to_pylist()
        return kernel(rows[0]["capture_set"], rows[0]["group"], unpack(rows))

    keys = "capture_set", "group"
    return parcels.repartition(tasks, *keys).groupBy(*keys).applyInArrow(apply, from_arrow_schema(result))


def _serialize(table: pa.Table) -> bytes:
    sink = pa.BufferOutputStream()
    with pa.ipc.new_stream(sink, table.schema) as writer:
        writer.write_table(table)
    return bytes(sink.getvalue())
