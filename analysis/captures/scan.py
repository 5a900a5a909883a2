"""The reader of all captures: it divides their files among tasks, and reads each task's share. It needs no Spark."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import pyarrow as pa

from roamcast.analysis.captures import decode, pcap
from roamcast.analysis.captures.airtime import DefaultRates
from roamcast.analysis.captures.files import ETHERNET_WORLDS, CaptureSet

# Smaller inputs (bytes) are not worth a task of their own.
MIN_PARTITION_BYTES = 4 << 20


class CaptureSplit(NamedTuple):
    """A part of a capture file, and how to read it."""

    capture: str  # the name in the tables
    file: str
    split: pcap.FileSplit
    size: int  # bytes in the file
    rates: DefaultRates | None  # None for a cable, whose frames take no airtime
    dropped_senders: frozenset[int] = frozenset()  # hosts whose datagrams are left out


def split_captures(captures: CaptureSet, receptions: bool = True) -> list[CaptureSplit]:
    """Divide the files of a capture set into splits with absolute paths. Raises OSError.

    Without `receptions`, datagrams are left out of the receivers' captures if the sender's capture has them all.
    """
    is_complete = captures.run and captures.run.world in ETHERNET_WORLDS and not captures.is_truncated
    hosts = frozenset(captures.hosts if is_complete and not receptions else ())
    wired_hosts = captures.wired_hosts
    splits = []
    for capture in captures.captures:
        size = capture.path.stat().st_size
        others = hosts - {capture.host}
        rates = None if capture.host in wired_hosts else captures.rates
        for split in pcap.split_file(capture.path.resolve(), size):
            length = (split.end or size) - split.start
            splits.append(CaptureSplit(capture.name, capture.path.name, split, length, rates, others))
    return splits


def partition_size(total: int, parallelism: int) -> int:
    """Return the bytes that each task should get of an input of this size (bytes)."""
    return min(max(total // parallelism + 1, MIN_PARTITION_BYTES), pcap.SPLIT_BYTES)


def partition(sizes: Sequence[int], parallelism: int) -> list[list[int]]:
    """Pack splits of these sizes (bytes) into partitions, in order, and return the indices of each."""
    target = partition_size(sum(sizes), parallelism)
    partitions: dict[int, list[int]] = {}
    position = 0
    for index, size in enumerate(sizes):
        partitions.setdefault((position + size // 2) // target, []).append(index)
        position += size
    return list(partitions.values())


def read_split(split: CaptureSplit, schema: pa.Schema = decode.UNDECODED) -> Iterator[pa.RecordBatch]:
    """Yield the frames of a split, as `decode.read_headers` does. Raises OSError."""
    packets = pcap.read_packets(split.split)
    if split.dropped_senders:
        packets = decode.drop_senders(packets, split.dropped_senders)
    return decode.read_headers(packets, split.capture, split.rates, split.file, schema)
