"""The Spark data source `pcap`: captures as a DataFrame with the columns of `captures.decode.COLUMNS`.

    pcap_source.register(spark)
    frames = spark.read.format("pcap").load("s3://lab/runs/first/captures")  # a file or a folder

Python data sources get no column pruning from Spark, so `.schema(...)` may name a subset of the columns. Defects of a
file appear in the column `malformed`.
"""

from __future__ import annotations

import json
import weakref
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple
from uuid import uuid4

import pyarrow as pa
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql.pandas.types import from_arrow_schema, to_arrow_schema
from pyspark.sql.types import StructType

from roamcast.analysis.captures import decode, pcap
from roamcast.analysis.captures.airtime import DefaultRates
from roamcast.analysis.captures.datagrams import Secrets
from roamcast.analysis.captures.files import Capture, capture_name, list_captures
from roamcast.analysis.io.filesystem import as_path
from roamcast.analysis.spark import versions

try:
    from pyspark.sql.datasource import DataSource, DataSourceReader, InputPartition
except ImportError:
    versions.require("reading captures")
    raise

MIN_PARTITION_BYTES = 4 << 20
_registered: weakref.WeakSet[SparkSession] = weakref.WeakSet()


class Scan(NamedTuple):
    """The captures of one run, and how to read them."""

    run_id: str
    paths: dict[str, str]  # by capture name
    rates: Sequence[Any] = ()  # the fields of DefaultRates
    sent_only: Sequence[int] = ()  # hosts whose datagrams are read only from their own capture


class PcapDataSource(DataSource):
    """Options: `path`, or `scans` (a JSON list of `Scan`); `numPartitions`, a hint for inputs of medium size."""

    secrets: Secrets = ()

    @classmethod
    def name(cls) -> str:
        return "pcap"

    def schema(self) -> StructType:
        return from_arrow_schema(decode.SCHEMA)

    def reader(self, schema: StructType) -> PcapReader:
        if unknown := sorted(set(self.options) - {"path", "scans", "numpartitions"}):
            raise ValueError(f"pcap: unknown option {unknown[0]}; give load() one capture or folder")
        if "scans" in self.options:
            scans = [Scan(*fields) for fields in json.loads(self.options["scans"])]
        else:
            scans = [Scan("", {name: str(path.resolve()) for name, path in _find(self.options.get("path", "."))})]
        return PcapReader(scans, to_arrow_schema(schema), int(self.options.get("numPartitions", 8)), self.secrets)


class PcapReader(DataSourceReader):
    """Splits large files, and packs small ones into shared partitions."""

    def __init__(self, scans: Sequence[Scan], schema: pa.Schema, parallelism: int, secrets: Secrets = ()) -> None:
        self._secrets = secrets
        self._scans = scans
        self._schema = schema
        self._parallelism = parallelism

    def partitions(self) -> list[InputPartition]:
        splits = []
        sizes = []
        for index, scan in enumerate(self._scans):
            for name, location in scan.paths.items():
                path = as_path(location)
                size = path.stat().st_size
                for split in pcap.split_file(path, size):
                    splits.append((index, name, split))
                    sizes.append((split.end or size) - split.start)
        target = min(max(sum(sizes) // self._parallelism + 1, MIN_PARTITION_BYTES), pcap.SPLIT_BYTES)
        # Keeping the order keeps a run's captures together, so that they share the cache of decoded datagrams.
        partitions: dict[int, InputPartition] = {}
        position = 0
        for item, size in zip(splits, sizes, strict=True):
            partitions.setdefault((position + size // 2) // target, InputPartition([])).value.append(item)
            position += size
        return list(partitions.values())

    def read(self, partition: InputPartition) -> Iterator[pa.RecordBatch]:
        decoded = pa.schema([field for field in self._schema if field.name != "run_id"])
        for index, name, split in partition.value:
            scan = self._scans[index]
            packets = pcap.read_packets(split)
            if scan.sent_only:
                packets = decode.drop_senders(packets, {host for host in scan.sent_only if str(host) != name})
            for batch in decode.decode_frames(packets, name, DefaultRates(*scan.rates), decoded, self._secrets):
                yield batch.append_column("run_id", pa.repeat(scan.run_id, len(batch))).select(self._schema.names)


def register(spark: SparkSession) -> None:
    """Make the format `pcap` available in a session."""
    if spark not in _registered:
        spark.dataSource.register(PcapDataSource)
        _registered.add(spark)


def read_scans(
    spark: SparkSession, scans: Sequence[Scan], schema: pa.Schema, parallelism: int, secrets: Secrets = ()
) -> DataFrame:
    """Return the frames of many runs: `run_id`, then the columns of `schema`."""
    register(spark)
    source = _register_with_keys(spark, secrets) if secrets else "pcap"
    reader = spark.read.format(source).schema(from_arrow_schema(pa.schema([("run_id", pa.string()), *schema])))
    return reader.load(scans=json.dumps(scans), numPartitions=parallelism)


def _register_with_keys(spark: SparkSession, keys: Secrets) -> str:
    """Register a format that holds the keys, and return its name. Options would appear in Spark's plans and logs."""
    unique_name = f"pcap_{uuid4().hex}"

    class DecryptingSource(PcapDataSource):
        secrets = keys

        @classmethod
        def name(cls) -> str:
            return unique_name

    spark.dataSource.register(DecryptingSource)
    return unique_name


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
