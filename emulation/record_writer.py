"""The writer of a run's records as JSON Lines. Unlike `records`, it needs the `lab` extra."""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache
from pathlib import Path
from typing import Final

import orjson

from roamcast.emulation.records import BUFFER_BYTES, AppendOnlyFile
from roamcast.node.util import compact_json

_JSON_LINE: Final = orjson.OPT_APPEND_NEWLINE | orjson.OPT_NON_STR_KEYS | orjson.OPT_SERIALIZE_NUMPY


@lru_cache(maxsize=1)  # the receivers of a frame all record the same time
def _rounded(time: float) -> float:
    return round(time, 6)


class RecordWriter:
    """Writer for the records of one node, or of the world (node -1). See node/schema/records.toml."""

    def __init__(self, path: Path, node: int, now: Callable[[], float]) -> None:
        self._file = AppendOnlyFile(path)
        self._lines = bytearray()  # not a list, because orjson allocates kilobytes for each result
        self._node = node
        self._now = now

    def record(self, kind: str, **fields: object) -> None:
        """Append one line: t (s, to the microsecond), node, kind and the fields."""
        line = {"t": _rounded(self._now()), "node": self._node, "kind": kind, **fields}
        try:
            data = orjson.dumps(line, option=_JSON_LINE)
        except TypeError:  # unlike a real node's encoder, orjson refuses named tuples and integers beyond 64 bits
            data = (compact_json.dumps(line) + "\n").encode()
        self._lines += data
        if len(self._lines) >= BUFFER_BYTES:
            self.flush()

    def flush(self) -> None:
        lines = bytes(self._lines)
        self._lines.clear()
        self._file.append(lines)
        self._file.flush()
