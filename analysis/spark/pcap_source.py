"""The Spark data source `pcap`: captures as a DataFrame with the columns of `captures.decode.COLUMNS`.

    pcap_source.register(spark)
    frames = spark.read.format("pcap").load("s3://lab/runs/first/captures")  # a file or a folder

Python data sources get no column pruning from Spark, so `.schema(...)` may name a subset of the columns. Defects of a
file appear in the column `malformed`.

`read_sets` gives the same rows for many runs. Unlike a data source it can shuffle, and so decodes a datagram once
however many captures hold it. It also spares the Python processes that Spark starts to plan a data source.
"""

from __future__ import annotations

import math
import weakref
import zlib
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise

import numpy as np
import pyarrow as pa
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql.pandas.types import from_arrow_schema, to_arrow_schema
from pyspark.sql.types import StructType

from roamcast.analysis.captures import decode, scan
from roamcast.analysis.captures.datagrams import HEADER_BYTES, Fields
from roamcast.analysis.captures.files import Capture, CaptureSet, capture_name, list_captures
from roamcast.analysis.io.filesystem import as_path
from roamcast.analysis.spark import versions
from roamcast.analysis.spark.session import parallelism
from roamcast.util.garbage_collection import paused_gc

try:
    from pyspark.sql.datasource import DataSource, DataSourceReader, InputPartition
except ImportError:
    versions.require("reading captures")
    raise

_RUN_ID = pa.field("run_id", pa.string())
# A shuffle key has the index of the capture set above a hash of this many bits.
_HASH_BITS = 32
_registered: weakref.WeakSet[SparkSession] = weakref.WeakSet()


class PcapDataSource(DataSource):
    """Options: `path`; `numPartitions`, a hint for inputs of medium size."""

    @classmethod
    def name(cls) -> str:
        return "pcap"

    def schema(self) -> StructType:
        return from_arrow_schema(decode.SCHEMA)

    def reader(self, schema: StructType) -> PcapReader:
        if unknown := sorted(set(self.options) - {"path", "numpartitions"}):
            raise ValueError(f"pcap: unknown option {unknown[0]}; give load() one capture or folder")
        captures = CaptureSet("", _find(self.options.get("path", ".")))
        return PcapReader(captures, to_arrow_schema(schema), int(self.options.get("numPartitions", 8)))


class PcapReader(DataSourceReader):
    """Splits large files, and packs small ones into shared partitions."""

    def __init__(self, captures: CaptureSet, schema: pa.Schema, parallelism: int) -> None:
        self._captures = captures
        self._schema = schema
        self._parallelism = parallelism

    def partitions(self) -> list[InputPartition]:
        splits = scan.split_captures(self._captures)
        partitions = scan.partition([split.size for split in splits], self._parallelism)
        return [InputPartition([splits[index] for index in indices]) for indices in partitions]

    def read(self, partition: InputPartition) -> Iterator[pa.RecordBatch]:
        for split in partition.value:
            for batch in scan.read_split(split):
                yield decode.decode_payloads(batch, self._schema)


def register(spark: SparkSession) -> None:
    """Make the format `pcap` available in a session."""
    if spark not in _registered:
        spark.dataSource.register(PcapDataSource)
        _registered.add(spark)


def read_sets(
    spark: SparkSession,
    sets: Sequence[CaptureSet],
    schema: pa.Schema,
    with_fields: Fields = True,
    receptions: bool = True,
) -> DataFrame:
    """Return the frames of many runs: `run_id`, then the columns of `schema`. A partition has each run's rows together.

    For the other parameters, see `decode.decode_payloads` and `scan.split_captures`. Raises OSError.
    """
    by_set = [scan.split_captures(captures, receptions) for captures in sets]
    splits = [(number, split) for number, own in enumerate(by_set) for split in own]
    partitions = scan.partition([split.size for _, split in splits], parallelism(spark))
    # A small run goes to few tasks, so that its stored frames make few files.
    buckets = [math.ceil((1 + sum(split.size for split in own)) / scan.MIN_PARTITION_BYTES) for own in by_set]
    run_ids = [captures.run_id for captures in sets]
    secrets = [captures.secrets for captures in sets]
    needed = {*schema.names, "offset", "payload", "bytes"}
    undecoded = pa.schema([field for field in decode.UNDECODED if field.name in needed])

    def read(batches: Iterable[pa.RecordBatch]) -> Iterator[tuple[int, pa.RecordBatch]]:
        for part in (part for batch in batches for part in batch["id"].to_pylist()):
            for number, split in (splits[index] for index in partitions[part]):
                yield from ((number, frames) for frames in scan.read_split(split, undecoded))

    def decode_all(batches: Iterable[tuple[int, pa.RecordBatch]]) -> Iterator[pa.RecordBatch]:
        with paused_gc():
            for number, frames in batches:
                frames = decode.decode_payloads(decode.complete_payloads(frames), schema, secrets[number], with_fields)
                yield frames.add_column(0, _RUN_ID, pa.repeat(run_ids[number], len(frames)))

    def read_with_keys(batches: Iterable[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
        with paused_gc():
            for number, frames in read(batches):
                hashes = _hashes(frames)
                frames = frames.append_column("key", pa.array(number << _HASH_BITS | hashes))
                yield frames.append_column("bucket", pa.array(number << _HASH_BITS | hashes % buckets[number]))

    tasks = spark.range(len(partitions), numPartitions=len(partitions))
    result = from_arrow_schema(schema.insert(0, _RUN_ID))
    if not any(len({split.capture for split in own if not split.dropped_senders}) > 1 for own in by_set):  # no copies
        return tasks.mapInArrow(lambda batches: decode_all(read(batches)), result)
    keyed = from_arrow_schema(pa.schema([*undecoded, ("key", pa.int64()), ("bucket", pa.int64())]))
    rows = tasks.mapInArrow(read_with_keys, keyed)
    if len(partitions) > 1:
        rows = rows.repartition(len(partitions), "bucket")
    return rows.sortWithinPartitions("key").mapInArrow(lambda batches: decode_all(_regroup(batches)), result)


def _hashes(frames: pa.RecordBatch) -> np.ndarray:
    """Return a hash of each frame's datagram header, which all copies share. Other frames spread by their offsets."""
    rows = zip(frames["payload"].to_pylist(), frames["offset"].to_pylist(), strict=True)
    hashes = [zlib.crc32(payload[:HEADER_BYTES] if payload else offset.to_bytes(8)) for payload, offset in rows]
    return np.array(hashes, np.int64)


def _regroup(batches: Iterable[pa.RecordBatch]) -> Iterator[tuple[int, pa.RecordBatch]]:
    """Cut batches that are sorted by `key` so that each has whole keys of one capture set, and yield its index too."""
    rest: list[pa.RecordBatch] = []  # the rows of the latest key, which the next batch may continue
    for batch in batches:
        [frames] = pa.Table.from_batches([*rest, batch]).combine_chunks().to_batches()
        keys = frames["key"].to_numpy()
        starts = sorted({0, *(np.flatnonzero(np.diff(keys >> _HASH_BITS)) + 1), np.searchsorted(keys, keys[-1])})
        for start, end in pairwise(starts):
            yield int(keys[start]) >> _HASH_BITS, frames[start:end]
        rest = [frames[starts[-1] :]]
    for frames in rest:
        yield frames["key"][0].as_py() >> _HASH_BITS, frames


def _find(location: str) -> list[Capture]:
    path = as_path(location)
    if path.is_file():
        return [Capture(capture_name(path.name), path)]
    captures, skipped = list_captures(path)
    if skipped:
        raise ValueError(f"{path / skipped[0]}: a second copy or an unsupported extension; rename, unpack or move it")
    if not captures:
        raise FileNotFoundError(f"{path}: no captures; give a file, or a folder with .pcap, .pcapng or .cap files")
    return captures
