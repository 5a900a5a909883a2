"""The table `frames` in a run's own warehouse. It has its own commit marker, because only `ingest` writes it."""

import json
from typing import Any

import pyarrow as pa

from roamcast.analysis.captures.decode import COMMENTS, SCHEMA, Column
from roamcast.analysis.captures.files import CaptureSet
from roamcast.analysis.io.filesystem import AnyPath, remove_tree, write_atomic
from roamcast.analysis.io.run import Run
from roamcast.analysis.io.warehouse import RunTables, Warehouse, input_fingerprint, read_batches

TABLE = "frames"
MARKER = "_captures.json"  # Parquet readers skip names that start with an underscore
# The view `frames` adds these. They are not stored, because they depend on the run and on its other captures.
VIEW_COLUMNS = (
    Column("t", pa.float64(), "s", "the time in the run, as in the other tables"),
    Column("host", pa.int64(), "", "the capturing host; null for a sniffer"),
    Column(
        "recipient",
        pa.int64(),
        "",
        "the host that has the address in `destination`, or else in `target`; null for a broadcast, and for a host "
        "that sent no Roamcast datagram",
    ),
)


def own_tables(captures: CaptureSet) -> RunTables:
    """Return the tables in the directory of a capture set's run."""
    assert captures.run is not None
    return Warehouse(captures.run.tables).partition(captures.run_id)


def read_marker(captures: CaptureSet) -> dict[str, Any] | None:
    """Return the metadata of the stored frames, or None unless they are complete and current."""
    if captures.run is None or not (path := own_tables(captures).folder(TABLE) / MARKER).is_file():
        return None
    marker: dict[str, Any] = json.loads(path.read_bytes())
    is_complete = marker["files"] == len(own_tables(captures).files(TABLE))
    return marker if is_complete and marker["inputs"] == input_fingerprint(captures.run) else None


def is_usable(captures: CaptureSet) -> bool:
    """Return whether the stored frames can stand in for the captures. Given keys may decrypt more than was stored."""
    return not captures.secrets and read_marker(captures) is not None


def clear(run: Run) -> None:
    """Delete a run's stored frames, under any run id."""
    remove_tree(run.tables / TABLE)


def commit(captures: CaptureSet, inputs: str, **metadata: Any) -> None:
    """Make the stored frames visible. `inputs` is the run's fingerprint from before they were read."""
    tables = own_tables(captures)
    marker = {"inputs": inputs, "files": len(tables.files(TABLE)), **metadata}
    write_atomic(tables.folder(TABLE) / MARKER, json.dumps(marker))


def write_bucket(tables: RunTables, bucket: int, frames: pa.Table) -> None:
    """Write a bucket of frames as one file, which thus has all copies of its datagrams. Raises OSError."""
    with tables.writer(TABLE, SCHEMA, bucket, COMMENTS) as append:
        append(frames)


def read_bucket(path: AnyPath, schema: pa.Schema) -> pa.Table:
    """Return a file of `write_bucket`. `schema` is as for `decode.decode_payloads`. Raises OSError."""
    return pa.concat_tables(read_batches(path, schema.names)).select(schema.names).cast(schema).combine_chunks()
