"""What the footer of a Parquet file says besides where the values are: remarks of its writer, counts and extremes."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from typing import Any

from roamcast.mobility.io.values import quoted

# their metadata repeat the types of columns; _PL_ is Polars
_WRITERS = (b"ARROW:", b"PARQUET:", b"pandas", b"org.apache.spark.", b"_PL_CATEGORICAL", b"_PL_ENUM_VALUES")
_FREE: dict[bytes, Callable[[Any], object]] = {  # but these parts hold what a user has attached, such as a unit
    b"pandas": lambda said: said.get("attributes"),
    b"org.apache.spark.sql.parquet.row.metadata": lambda said: any(one.get("metadata") for one in said["fields"]),
}


def remarks(meta: Any, schema: Any) -> Iterator[tuple[str, str]]:
    """The kind and name of all that may change what the columns mean, given pyarrow's FileMetaData and Schema."""
    for entries in (meta.metadata, *(field.metadata for field in schema)):
        for key, value in (entries or {}).items():
            if not key.startswith(_WRITERS) or _has_free_part(key, value):
                yield "metadata", key.decode(errors="replace")
    for field in schema:  # only its stored numbers are read, and those of a period count in its own unit
        stored = (field.metadata or {}).get(b"ARROW:extension:name", b"")  # if its library has not been imported
        if extension := str(getattr(field.type, "extension_name", stored.decode(errors="replace"))):
            yield "column type", extension


def _has_free_part(key: bytes, value: bytes) -> bool:
    try:
        return key in _FREE and bool(_FREE[key](json.loads(value)))
    except (ValueError, LookupError, TypeError, AttributeError, RecursionError):
        return True


def contradiction(meta: Any, group: int, batch: Any) -> str | None:
    """The first column of a batch with values that its row group rules out. Few writers give pages a checksum."""
    for k, column in enumerate(batch.columns):
        chunk = meta.row_group(group).column(k)
        if chunk.physical_type != meta.schema.column(k).physical_type:  # its statistics would abort the process
            return f"two types for the column {quoted(batch.schema.names[k])}"
        if (stated := chunk.statistics) is not None and stated.has_min_max and _beyond(stated, column):
            return f"values in the column {quoted(batch.schema.names[k])} beyond those that the file states"
    return None


def _beyond(stated: Any, column: Any) -> bool:
    """Text counts as bytes, because its extremes may be cut short, and times as numbers, because Python rounds them."""
    import pyarrow as pa  # slow to import
    import pyarrow.compute as pc

    if pa.types.is_dictionary(column.type):
        column = column.dictionary.take(column.indices.unique())
    kind, extremes = column.type, (stated.min_raw, stated.max_raw)
    if pa.types.is_decimal(kind) or pa.types.is_unsigned_integer(kind):
        extremes = stated.min, stated.max
    elif stated.physical_type == "BYTE_ARRAY":
        column = column.cast("large_binary")
    elif pa.types.is_temporal(kind) and stated.physical_type == f"INT{kind.bit_width}":
        column = column.view(f"int{kind.bit_width}")
    elif not (pa.types.is_integer(kind) or kind in (pa.float32(), pa.float64())):
        return False
    found = pc.min_max(column).as_py()
    return found["min"] is not None and bool(found["min"] < extremes[0] or found["max"] > extremes[1])
