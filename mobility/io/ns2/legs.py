"""Reads the setdest lines of an ns-2 file in bulk, if they have the form that generators write.

Parsing a million legs one by one in Python would take too long. All other lines are left to tcl.py.
"""

from __future__ import annotations

import functools
import io
import re
from array import array
from collections.abc import Iterable, Iterator
from itertools import compress

import numpy as np

# The columns of an array of legs: x y speed, x y z speed or x y speed status; a missing fourth number is NaN.
COLUMNS = TIME, X, Y, THIRD, FOURTH, LINE = range(6)
BLOCK = 1 << 20  # characters that are best read at a time
_ZEROS = bytes.maketrans(b"123456789", b"0" * 9)  # turns a line into its shape, of which a file has few
_NUMBER = rb"-?0{1,12}(?:\.0{1,30})?"  # always within textfile.FARTHEST
_USUAL = re.compile(rb'\$ns_ at %b "\\?\$node_\(0{1,9}\) setdest((?: %b){3,4})"' % (_NUMBER, _NUMBER))


class Bulk:
    """The legs that `sift` takes out of a file."""

    def __init__(self) -> None:
        self._legs: dict[str, array[float]] = {}  # by node, as written

    def sift(self, blocks: Iterable[list[str]]) -> Iterator[tuple[int, str]]:
        """The lines that still need parsing, with their numbers. A run of legs that were taken leaves a blank line."""
        first, before = 1, ""
        for lines in blocks:
            shapes = "\n".join(lines).encode().translate(_ZEROS).split(b"\n")
            widths = np.fromiter(map(functools.cache(_width), shapes), int)
            for at in (-1, *np.flatnonzero(widths[:-1] == 0).tolist()):
                if (before if at < 0 else lines[at]).endswith("\\"):  # the next line continues it
                    widths[at + 1] = 0
            taken = widths == (width := widths.max(initial=3))
            if taken.any():
                left = self._take(list(compress(lines, taken.tolist())), width, first + np.flatnonzero(taken))
                taken[[number - first for number in left]] = False
            for at in np.flatnonzero(~taken | np.diff(taken, prepend=False)).tolist():
                yield first + at, "" if taken[at] else lines[at]
            first, before = first + len(lines), lines[-1]

    def pop(self, node: str) -> np.ndarray:
        """(k, 6): the legs of a node such as `$node_(3)`, in the order of the file."""
        return np.asarray(self._legs.pop(node, ())).reshape(-1, len(COLUMNS))

    def _take(self, lines: list[str], width: int, numbers: np.ndarray) -> list[int]:
        """Keep the legs, except the first of each node, which introduces it to the parser: return their numbers."""
        nodes, owner, values = _parse(lines, width)
        legs = np.full((len(lines), len(COLUMNS)), np.nan)
        legs[:, : 1 + width], legs[:, LINE] = values, numbers
        left = []
        for node, own in zip(nodes, np.split(legs[np.argsort(owner, kind="stable")], np.bincount(owner).cumsum())):
            if node not in self._legs:
                left.append(int(own[0, LINE]))
                self._legs[node], own = array("d"), own[1:]
            self._legs[node].frombytes(own.tobytes())
        return left


def _width(shape: bytes) -> int:
    """How many numbers follow `setdest` in a usual leg; 0 for any other line."""
    return match[1].count(b" ") if (match := _USUAL.fullmatch(shape)) else 0


def _parse(lines: list[str], width: int) -> tuple[list[str], np.ndarray, np.ndarray]:
    """The nodes of k usual legs, (k,) indices into them, and (k, 1 + width) times and numbers."""
    import pyarrow
    from pyarrow import csv

    numbers = ["time", "x", "y", "third", "fourth"][: 1 + width]
    types = dict.fromkeys(numbers, "float64") | {"node": pyarrow.dictionary(pyarrow.int32(), pyarrow.string())}
    text = "\n".join([*lines, ""]).encode().replace(b'"', b"").replace(b"\\", b"")
    words = ["ns", "at", "time", "node", "setdest", *numbers[1:]]
    [table] = csv.read_csv(
        io.BytesIO(text),
        csv.ReadOptions(column_names=words, use_threads=False, block_size=len(text)),
        csv.ParseOptions(delimiter=" ", quote_char=False),
        csv.ConvertOptions(column_types=types, include_columns=list(types), null_values=[]),
    ).to_batches()
    values = np.column_stack([np.from_dlpack(table[name]) for name in numbers])  # to_numpy would import pandas
    return table["node"].dictionary.to_pylist(), np.from_dlpack(table["node"].indices), values
