"""A column of a table, and the numbers in it. The decimal mark is chosen once for all its cells."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import batched, chain
from pathlib import Path
from typing import Any

import numpy as np

from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import quote

MISSING = frozenset(("", "NA", "N/A", "n/a", "#N/A", "NaN", "nan", "null", "NULL", "None"))
BLOCK = 2048  # cells
_BLANKS = " \u00a0\u202f'’"  # separate thousands beside either mark


def _number(mark: str, thousands: str) -> re.Pattern[str]:
    address = r"(?:\d+\.){3}\d+$"  # 192.168.100.200 is no number
    whole = rf"\d+|[1-9]\d?\d?(?:[{thousands}{_BLANKS}]\d\d\d)+"
    return re.compile(rf"(?!{address})[-+−]?(?:(?:{whole})(?:[{mark}]\d*)?|[{mark}]\d+)(?:[eE][-+]?\d+)?", re.ASCII)


_NUMBERS = {".": _number(".", ","), ",": _number(",", ".")}  # by decimal mark
_TO_PLAIN = {".": str.maketrans("−", "-", f",{_BLANKS}"), ",": str.maketrans("−,", "-.", f".{_BLANKS}")}
SHAPE = str.maketrans("23456789", "11111111")


class Cells(Sequence[str]):
    """Texts, joined in blocks. A list takes seven times the memory, and is slower to translate. Indexing is slow."""

    def __init__(self, cells: Iterable[str] = ()) -> None:
        self.blocks = list(map("\0".join, batched(cells, BLOCK)))

    def __len__(self) -> int:
        return BLOCK * (len(self.blocks) - 1) + self.blocks[-1].count("\0") + 1 if self.blocks else 0

    def __iter__(self) -> Iterator[str]:
        return self.translated({})

    def __getitem__(self, row: Any) -> Any:
        return self.blocks[row // BLOCK].split("\0")[row % BLOCK]

    def translated(self, table: Mapping[int, int | None]) -> Iterator[str]:
        return chain.from_iterable((block.translate(table) if table else block).split("\0") for block in self.blocks)


def is_numeric(cell: str) -> bool:
    """Return whether a cell is a number with either decimal mark."""
    return any(number.fullmatch(cell) for number in _NUMBERS.values())


@dataclass(frozen=True)
class Column:
    """The stripped cells under one heading."""

    path: Path
    heading: str
    unit: str | None  # as `headings.unit_in` returns it
    cells: Cells
    lines: Sequence[int]
    types: Collection[type] = ()  # of the given cells, as far as the file stores them

    def error(self, cell: str, hint: str) -> TraceError:
        """Return the error for the first cell with this text."""
        return self.error_in(list(self.cells).index(cell), hint)

    def error_in(self, row: int, hint: str) -> TraceError:
        found = f"found {quote(self.cells[row])} in the column {quote(self.heading)}"
        return TraceError(self.path, self.lines[row], f"{found}; {hint}")

    def without(self, suffix: str) -> Column:
        """Return the column without these characters, and blanks, at the end of its numbers."""
        suffix += _BLANKS
        return replace(self, cells=Cells(cell if cell in MISSING else cell.rstrip(suffix) for cell in self.cells))

    @cached_property
    def given(self) -> Cells:
        """The cells that are not missing."""
        if MISSING.isdisjoint(self.cells):
            return self.cells
        return Cells(cell for cell in self.cells if cell not in MISSING)

    @cached_property
    def first(self) -> str:
        """The first cell that is not missing, or "0"."""
        return next(iter(self.given), "0")

    @cached_property
    def shapes(self) -> set[str]:
        """The given cells with 1 for each digit above 0. They are few, and therefore quick to match."""
        return set(self.given.translated(SHAPE))

    @cached_property
    def marks(self) -> list[str]:
        """The decimal marks with which all given cells are numbers."""
        return [mark for mark, number in _NUMBERS.items() if all(map(number.fullmatch, self.shapes))]

    def plain(self, mark: str) -> Iterator[str]:
        """Return the numbers as Python writes them, and "nan" for missing ones. Raises TraceError."""
        if mark not in self.marks:
            cell = next(cell for cell in self.given if not _NUMBERS[mark].fullmatch(cell))
            notation = f" with the decimal mark {quote(mark)}, as in the other cells" if is_numeric(cell) else ""
            raise self.error(cell, f"expected a number{notation}")
        cells = self.cells
        if len(self.given) < len(cells):
            cells = Cells("nan" if cell in MISSING else cell for cell in cells)
        return cells.translated(_TO_PLAIN[mark])

    def require(self, values: np.ndarray) -> np.ndarray:
        """Return the column's values. Raises TraceError if one is NaN."""
        for row in np.flatnonzero(np.isnan(values)).tolist():
            raise self.error_in(row, "expected a value")
        return values

    def decimal_mark(self, others: Sequence[Column], separator: str) -> str:
        """Return the decimal mark that the cells show, or else the table's `others`. Raises TraceError.

        Only a column of numbers such as 950 and 1,050 fits both marks.
        """
        if not self.marks:  # `plain` will name the cell that differs from the majority
            return max(_NUMBERS, key=lambda mark: sum(map(bool, map(_NUMBERS[mark].fullmatch, self.given))))
        if len(self.marks) == 1:
            return self.marks[0]
        text = "".join(self.shapes)
        if "." not in text and "," not in text:
            return "."
        shown = {other.marks[0] for other in others if len(other.marks) == 1}
        if len(shown) == 1:
            return shown.pop()
        if "," not in text and separator != ";":  # the point is the norm, except where semicolons make room for commas
            return "."
        marked = next(cell for cell in self.given if "." in cell or "," in cell)
        readings = [f'decimal = "{mark}" for {float(marked.translate(_TO_PLAIN[mark])):g}' for mark in _NUMBERS]
        raise self.error(marked, f"it can be read in two ways, so use {', or '.join(readings)}")
