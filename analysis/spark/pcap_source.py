"""The Spark data source `pcap`: captures as a DataFrame with the columns of analysis/captures/decode.py.

    from roamcast.analysis.captures import source
    from roamcast.analysis.spark.session import session
    spark = session()
    source.register(spark)
    frames = spark.read.format("pcap").load("captures")  # a file, or all captures in a folder

What is wrong with a file is in the column `malformed` of its rows; only a path where nothing is, or a folder
with a capture that would count twice or not at all, raises an error. So does any option.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pyarrow as pa
from pyspark.sql import SparkSession
from pyspark.sql.datasource import DataSource, DataSourceReader, InputPartition
from pyspark.sql.pandas.types import from_arrow_schema
from pyspark.sql.types import StructType

from roamcast.analysis.captures import decode
from roamcast.analysis.captures.pcap import Captured, cut, files, name_of


class _Partition(InputPartition):
    def __init__(self, captured: Captured) -> None:
        super().__init__(captured)
        self.captured = captured


class Reader(DataSourceReader):
    def __init__(self, path: str) -> None:
        self._path = path

    def partitions(self) -> list[InputPartition]:
        found, named = files(Path(self._path)), dict[str, Path]()
        for file in found:
            if (twin := named.setdefault(name_of(file), file)) != file:
                raise ValueError(f"{file}: would be one capture with {twin.name}; let them differ before the first dot")
        return [_Partition(captured) for captured in cut(found)]

    def read(self, partition: InputPartition) -> Iterator[pa.RecordBatch]:
        if isinstance(partition, _Partition):
            yield from decode.batches(partition.captured.part, partition.captured.capture)


class Pcap(DataSource):
    @classmethod
    def name(cls) -> str:
        return "pcap"

    def schema(self) -> StructType:
        return from_arrow_schema(decode.SCHEMA)

    def reader(self, schema: StructType) -> Reader:
        path = self.options.get("path")
        if not path:
            raise ValueError("pcap: no path; give load() a capture, or a folder of captures")
        if others := sorted(set(self.options) - {"path"}):
            raise ValueError(f"pcap: found the option {others[0]}, but it has none; give load() the file or folder")
        return Reader(path)


def register(spark: SparkSession) -> None:
    """From here on the session knows the format `pcap`."""
    kind: Any = Pcap
    spark.dataSource.register(kind)
