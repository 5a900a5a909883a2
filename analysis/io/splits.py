"""Divide record files into byte ranges for parallel tasks, and read the lines of those ranges."""

import math
from collections.abc import Iterator, Sequence
from typing import IO, NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.io.filesystem import AnyPath
from roamcast.analysis.io.records import WORLD_NODE, Lines
from roamcast.migrations.runs import RunUpgrade

WORLD_FILE = "world.jsonl"
PARTITION_BYTES = 32 << 20  # input of one task
BLOCK_BYTES = 8 << 20  # parsed at once
MAX_LINE_BYTES = 16 << 20  # a longer line, such as a block of zeros after a power cut, is truncated


class FileSplit(NamedTuple):
    """The lines of a file that begin at a byte offset in [start, end)."""

    path: AnyPath
    owner: int  # the node that wrote the file, or WORLD_NODE
    start: int
    end: int
    skipped_rows: frozenset[int] = frozenset()  # duplicates of earlier lines
    upgrade: RunUpgrade = RunUpgrade()


def file_name(owner: int) -> str:
    """Return the name of a node's record file."""
    return WORLD_FILE if owner == WORLD_NODE else f"{owner}.jsonl"


def partition_files(
    paths: Sequence[AnyPath], max_bytes: int = PARTITION_BYTES, upgrade: RunUpgrade = RunUpgrade()
) -> list[list[FileSplit]]:
    """Divide record files, in order, into one or more partitions of equal size. Raises OSError."""
    sizes = [path.stat().st_size for path in paths]
    room = partition_size = math.ceil(sum(sizes) / max(1, math.ceil(sum(sizes) / max_bytes)))
    partitions: list[list[FileSplit]] = [[]]
    for path, size in zip(paths, sizes, strict=True):
        owner = WORLD_NODE if path.name == WORLD_FILE else int(path.stem)
        start = 0
        while start < size:
            if not room:
                partitions.append([])
                room = partition_size
            end = min(start + room, size)
            partitions[-1].append(FileSplit(path, owner, start, end, upgrade=upgrade))
            room -= end - start
            start = end
    return partitions


def read_blocks(splits: Sequence[FileSplit]) -> Iterator[Lines]:
    """Yield the non-empty lines of the splits, in blocks of about BLOCK_BYTES. The last block may be empty."""
    pieces: list[Lines] = []
    size = 0
    for split in splits:
        first_row = 0
        for chunk in _read_chunks(split):
            text = _upgrade_lines(_split_lines(chunk), split.upgrade)
            rows = np.arange(first_row, first_row + len(text))
            first_row += len(text)
            if split.skipped_rows:
                is_kept = ~np.isin(rows, list(split.skipped_rows))
                text = text.filter(is_kept)
                rows = rows[is_kept]
            pieces.append(Lines(text, np.full(len(rows), split.owner), np.full(len(rows), split.start), rows))
            size += len(chunk)
            if size >= BLOCK_BYTES:
                yield _join(pieces)
                pieces = []
                size = 0
    yield _join(pieces)


def _split_lines(chunk: bytes) -> pa.BinaryArray:
    lines = pc.split_pattern(pa.array([chunk], pa.binary()), b"\n").values
    stripped = pc.ascii_trim(lines.view(pa.string()), " \t\r").view(pa.binary())
    return stripped.filter(pc.not_equal(stripped, b""))


def _upgrade_lines(text: pa.BinaryArray, upgrade: RunUpgrade) -> pa.BinaryArray:
    """Give the records of an earlier format today's names. Only the lines with an old name are parsed."""
    if not upgrade.outdated_line:
        return text
    is_outdated = pc.match_substring_regex(text, upgrade.outdated_line)
    upgraded = map(upgrade.line, text.filter(is_outdated).to_pylist())
    return pc.replace_with_mask(text, is_outdated, pa.array(upgraded, pa.binary()))


def _join(pieces: Sequence[Lines]) -> Lines:
    no_lines = Lines(pa.array([], pa.binary()), *np.zeros((3, 0), np.int64))
    texts, *numbers = zip(no_lines, *pieces, strict=True)
    return Lines(pa.concat_arrays(texts), *map(np.concatenate, numbers))


def _read_chunks(split: FileSplit) -> Iterator[bytes]:
    """Yield the text of a split in chunks of whole lines."""
    with split.path.open("rb") as file:
        if split.start:
            file.seek(split.start - 1)
            _finish_line(file)
        while (remaining := split.end - file.tell()) > 0 and (chunk := file.read(min(BLOCK_BYTES, remaining))):
            yield _mark_invalid_utf8(chunk if chunk.endswith(b"\n") else chunk + _finish_line(file))


def _finish_line(file: IO[bytes]) -> bytes:
    """Advance to the start of the next line, and return the first MAX_LINE_BYTES on the way."""
    head = rest = file.readline(MAX_LINE_BYTES)
    while rest and not rest.endswith(b"\n"):
        rest = file.readline(MAX_LINE_BYTES)
    return head


def _mark_invalid_utf8(chunk: bytes) -> bytes:
    """Replace invalid UTF-8, which Arrow would accept, by a control character that JSON forbids."""
    try:
        chunk.decode()
    except UnicodeDecodeError:
        return chunk.decode(errors="surrogateescape").translate(dict.fromkeys(range(0xDC80, 0xDD00), 1)).encode()
    return chunk
