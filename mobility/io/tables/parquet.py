"""Reads the rows of a Parquet file as text, which keeps every digit and lets CSV and Parquet share one reader."""

from pathlib import Path
from typing import Any

from roamcast.mobility.io import textfile
from roamcast.mobility.io.tables.delimited import Rows
from roamcast.mobility.io.textfile import FormatMismatch, TraceError, open_bytes


def read_rows(path: Path, types: dict[int, set[type]], max_rows: int) -> Rows:
    """Yield the column names as row 0, and then the cells of each row. Raises TraceError.

    `types` gets the columns of strings, by position.
    """
    import pyarrow as pa  # slow to import
    import pyarrow.parquet as pq

    with open_bytes(path) as stream:
        data = stream.read()
    if b"\0PAR1PAR1" in data:  # pyarrow would read the rows of the first file by the footer of the last
        raise TraceError(path, None, "found several Parquet files joined into one; give a folder that holds them")
    max_size = min(textfile.MAX_BYTES, max(textfile.RATIO_EXEMPT_BYTES, textfile.MAX_GZIP_RATIO * len(data)))
    try:
        file = pq.ParquetFile(pa.BufferReader(data), page_checksum_verification=True)
        size = sum(file.metadata.row_group(k).total_byte_size for k in range(file.num_row_groups))
        if file.metadata.num_rows > max_rows or size > max_size:
            raise TraceError(path, None, "the table is too large when unpacked; split it, or save it as CSV")
        for position, stored in enumerate(file.schema_arrow.types):
            if "string" in str(stored):  # also large ones, and dictionaries of them
                types[position] = {str}
        yield 0, file.schema_arrow.names
        batches = file.iter_batches(2048, use_threads=False)
        yield from enumerate((row for batch in batches for row in zip(*map(_to_text, batch.columns))), 1)
    except pa.ArrowException, OSError, ValueError:
        raise FormatMismatch(path, None, "not a Parquet file, or a damaged one; create it again") from None


def _to_text(column: Any) -> list[str]:
    if getattr(column.type, "tz", None):  # stored in UTC
        column = column.view(f"timestamp[{column.type.unit}]")
    if str(column.type).startswith("duration"):
        return ["" if cell is None else str(cell.total_seconds()) for cell in column.to_pylist()]
    try:
        return [cell or "" for cell in column.cast("string").to_pylist()]
    except ValueError, NotImplementedError:  # a list or a geometry, in a column that is seldom needed
        return list(map(str, column.to_pylist()))
