"""Short forms of the operations on Arrow tables that the kernels share."""

import zlib
from collections.abc import Iterable
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

type Column = pa.Array | pa.ChunkedArray
type Tables = dict[str, pa.Table]  # by name

COUNT: tuple[list[str], str] = ([], "count_all")  # for `aggregate`


def aggregate(table: pa.Table, keys: list[str], **columns: tuple[Any, str]) -> pa.Table:
    """Group by `keys`. Each of `columns` is an input column and the name of Arrow's aggregate function."""
    return table.group_by(keys, use_threads=False).aggregate(list(columns.values())).rename_columns([*keys, *columns])


def each(function: str, names: Iterable[str]) -> dict[str, tuple[str, str]]:
    """Return the arguments with which `aggregate` applies one function to several columns, and keeps their names."""
    return {name: (name, function) for name in names}


def with_columns(table: pa.Table, **columns: Column) -> pa.Table:
    """Add or replace columns."""
    return pa.table(dict(zip(table.column_names, table.columns, strict=True)) | columns)


def stack(*tables: pa.Table) -> pa.Table:
    """Concatenate tables. A column is null in the rows of a table that lacks it."""
    return pa.concat_tables(tables, promote_options="default")


def explode(table: pa.Table, name: str) -> pa.Table:
    """Return a row for each struct in a column of lists. Its fields replace the columns of the same names."""
    lists = table[name].combine_chunks()
    fields = pa.Table.from_struct_array(lists.flatten())
    parents = table.drop_columns(name).take(pc.list_parent_indices(lists))
    return with_columns(parents, **dict(zip(fields.column_names, fields.columns, strict=True)))


def only(condition: Column, values: Column) -> Column:
    """Return the values where the condition holds, and null elsewhere."""
    return pc.if_else(condition, values, pa.scalar(None, values.type))


def mask(flags: Column) -> np.ndarray:
    """Return a writable array, in which null is false."""
    return np.array(flags.fill_null(False), dtype=bool)


def stable_hashes(values: pa.ChunkedArray) -> np.ndarray:
    """Return a number for each integer or text. Python's own hash differs between processes."""
    if pa.types.is_integer(values.type):
        return np.asarray(values.fill_null(0))
    texts = values.combine_chunks().dictionary_encode()
    hashes = [zlib.crc32(text.encode()) for text in texts.dictionary.to_pylist()]
    return np.array(hashes, np.int64)[texts.indices.to_numpy()]
