"""Reads the setdest lines of an ns-2 file in bulk, if they have the form that generators write.

Parsing a million legs one by one in Python would take too long. All other lines are left to tcl.py.
"""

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
_NUMBER = rb"-?0{1,12}(?:\.0{1,30})?"  # always within `MAX_MAGNITUDE`
_GENERATED_LEG = re.compile(rb'\$ns_ at %b "\\?\$node_\(0{1,9}\) setdest((?: %b){3,4})"' % (_NUMBER, _NUMBER))


class BulkParser:
    """Extracts the legs in the generators' form from a file."""

    def __init__(self) -> None:
        self._legs: dict[str, array[float]] = {}  # by node, as written

    def extract(self, blocks: Iterable[list[str]]) -> Iterator[tuple[int, str]]:
        """Yield the numbered lines that still need parsing. A run of extracted legs leaves one blank line."""
        first = 1
        before = ""
        for lines in blocks:
            shapes = "\n".join(lines).encode().translate(_ZEROS).split(b"\n")
            widths = np.fromiter(map(functools.cache(_width), shapes), int)
            for index in (-1, *np.flatnonzero(widths[:-1] == 0).tolist()):
                if (before if index < 0 else lines[index]).endswith("\\"):  # the next line continues it
                    widths[index + 1] = 0
            taken = widths == (width := widths.max(initial=3))
            if taken.any():
                remaining = self._store(list(compress(lines, taken.tolist())), width, first + np.flatnonzero(taken))
                taken[[number - first for number in remaining]] = False
            for index in np.flatnonzero(~taken | np.diff(taken, prepend=False)).tolist():
                yield first + index, "" if taken[index] else lines[index]
            first = first + len(lines)
            before = lines[-1]

    def pop(self, node: str) -> np.ndarray:
        """Remove and return the (k, 6) legs of a node such as `$node_(3)`, in file order."""
        return np.asarray(self._legs.pop(node, ())).reshape(-1, len(COLUMNS))

    def _store(self, lines: list[str], width: int, numbers: np.ndarray) -> list[int]:
        """Store the legs, but return the line number of each node's first, which introduces the node to the parser."""
        nodes, owner, values = _parse(lines, width)
        legs = np.full((len(lines), len(COLUMNS)), np.nan)
        legs[:, : 1 + width] = values
        legs[:, LINE] = numbers
        remaining = []
        for node, node_legs in zip(
            nodes, np.split(legs[np.argsort(owner, kind="stable")], np.bincount(owner).cumsum())
        ):
            if node not in self._legs:
                remaining.append(int(node_legs[0, LINE]))
                self._legs[node] = array("d")
                node_legs = node_legs[1:]
            self._legs[node].frombytes(node_legs.tobytes())
        return remaining


def _width(shape: bytes) -> int:
    """Return the count of numbers after `setdest` in a generated leg, and 0 for any other line."""
    return match[1].count(b" ") if (match := _GENERATED_LEG.fullmatch(shape)) else 0


def _parse(lines: list[str], width: int) -> tuple[list[str], np.ndarray, np.ndarray]:
    """Return the nodes of k legs, (k,) indices into the nodes, and (k, 1 + width) times and numbers."""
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
