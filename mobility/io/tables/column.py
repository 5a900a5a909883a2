"""A column of a table, and the numbers in it. The decimal mark is chosen once for all its cells."""

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import batched, chain, islice, pairwise
from operator import indexOf
from pathlib import Path

import numpy as np

from roamcast.mobility.io.textfile import MAX_MAGNITUDE, TraceError
from roamcast.mobility.io.values import quote, scaled

MISSING = frozenset(("", "NA", "N/A", "n/a", "#N/A", "NaN", "nan", "null", "NULL", "None"))
BLOCK = 2048  # cells
_BLANKS = " \u00a0\u202f'’"  # separate thousands beside either mark


def _number(mark: str, thousands: str) -> re.Pattern[str]:
    address = r"(?:\d+\.){3}\d+$"  # 192.168.100.200 is no number
    whole = rf"\d+|[1-9]\d?\d?(?:[{thousands}{_BLANKS}]\d\d\d)+"
    return re.compile(rf"(?!{address})[-+−]?(?:(?:{whole})(?:[{mark}]\d*)?|[{mark}]\d+)(?:[eE][-+]?\d+)?", re.ASCII)


_NUMBERS = {".": _number(".", ","), ",": _number(",", ".")}  # by decimal mark
_TO_PLAIN = {".": str.maketrans("−", "-", f",{_BLANKS}"), ",": str.maketrans("−,", "-.", f".{_BLANKS}")}


class Cells:
    """Texts in one buffer, which is read in blocks. A list takes seven times the memory, and is slower to translate."""

    def __init__(self, cells: Iterable[str] = ()) -> None:
        self._data = bytearray()
        self._bounds = [0]  # of the blocks
        self.extend(cells)

    def __iter__(self) -> Iterator[str]:
        return self.translated({})

    def extend(self, cells: Iterable[str]) -> None:
        """Add texts. They lose any NUL, which separates them."""
        for block in batched(cells, BLOCK):
            text = "\0".join(block)
            if text.count("\0") >= len(block):
                text = "\0".join(cell.replace("\0", "") for cell in block)
            self._data += text.encode(errors="replace")
            self._bounds.append(len(self._data))

    def translated(self, table: Mapping[int, int | None]) -> Iterator[str]:
        blocks = (self._data[start:end].decode() for start, end in pairwise(self._bounds))
        return chain.from_iterable((block.translate(table) if table else block).split("\0") for block in blocks)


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

    @property
    def given(self) -> Iterator[str]:
        """The cells that are not missing."""
        return (cell for cell in self.cells if cell not in MISSING)

    @cached_property
    def first(self) -> str:
        """The first cell that is not missing, or "0"."""
        return next(self.given, "0")

    @cached_property
    def shapes(self) -> set[str]:
        """The given cells with 1 for each digit above 0. They are few, and therefore quick to match."""
        return self._all_shapes - MISSING

    @cached_property
    def _all_shapes(self) -> set[str]:
        return set(self.cells.translated(str.maketrans("23456789", "11111111")))

    @property
    def is_complete(self) -> bool:
        """Whether no cell is missing."""
        return self._all_shapes.isdisjoint(MISSING)

    @cached_property
    def marks(self) -> list[str]:
        """The decimal marks with which all given cells are numbers."""
        return [mark for mark, number in _NUMBERS.items() if all(map(number.fullmatch, self.shapes))]

    def where(self, test: Callable[[str], object]) -> np.ndarray:
        """Return whether each cell passes a test."""
        return np.fromiter(map(bool, map(test, self.cells)), bool)

    def mapped(self, change: Callable[[str], str]) -> Column:
        """Return the column with its given cells changed."""
        return replace(self, cells=Cells(cell if cell in MISSING else change(cell) for cell in self.cells))

    def sampled(self, step: int) -> Column:
        """Return the column with its first row, and every row that is a multiple of `step` further down."""
        return replace(self, cells=Cells(islice(self.cells, 0, None, step)), lines=self.lines[::step])

    def without(self, suffix: str) -> Column:
        """Return the column without these characters, and blanks, at the end of its numbers."""
        return self if self.marks else self.mapped(lambda cell: cell.rstrip(suffix + _BLANKS))

    def error(self, cell: str, hint: str) -> TraceError:
        """Return the error for the first cell with this text."""
        return self.error_in(indexOf(self.cells, cell), hint)

    def error_in(self, row: int, hint: str) -> TraceError:
        found = f"found {quote(next(islice(self.cells, row, None)))} in the column {quote(self.heading)}"
        return TraceError(self.path, self.lines[row], f"{found}; {hint}")

    def refuse(self, is_wrong: np.ndarray, hint: str) -> None:
        """Raise TraceError for the first wrong row, if there is one."""
        if is_wrong.any():
            raise self.error_in(int(is_wrong.argmax()), hint)

    def scaled(self, numbers: np.ndarray, unit: float) -> np.ndarray:
        """Multiply the column's numbers by `unit`. Raises TraceError beyond `MAX_MAGNITUDE`."""
        self.refuse(np.abs(numbers) > MAX_MAGNITUDE / unit, f"expected a number within +-{MAX_MAGNITUDE / unit:g}")
        return scaled(numbers, unit)

    def require(self, values: np.ndarray) -> np.ndarray:
        """Return the column's values. Raises TraceError if one is NaN."""
        self.refuse(np.isnan(values), "expected a value")
        return values

    def parsed(self, values: np.ndarray, hint: str) -> np.ndarray:
        """Return the column's values. Raises TraceError if one is NaN although its cell is given."""
        if np.isnan(values).any():
            self.refuse(np.isnan(values) & ~self.where(MISSING.__contains__), hint)
        return values

    def plain(self, mark: str) -> Iterator[str]:
        """Return the numbers as Python writes them, and "nan" for missing ones. Raises TraceError."""
        if mark not in self.marks:
            cell = next(cell for cell in self.given if not _NUMBERS[mark].fullmatch(cell))
            notation = f" with the decimal mark {quote(mark)}, as in the other cells" if is_numeric(cell) else ""
            raise self.error(cell, f"expected a number{notation}")
        needs_translation = {*map(ord, "".join(self.shapes))} & _TO_PLAIN[mark].keys()
        cells = self.cells.translated(_TO_PLAIN[mark] if needs_translation else {})
        return cells if self.is_complete else ("nan" if cell in MISSING else cell for cell in cells)

    def decimal_mark(self, others: Iterable[Column], separator: str) -> str:
        """Return the decimal mark that the cells show, or else the table's `others`. Raises TraceError.

        Only a column of numbers such as 950 and 1,050 fits both marks.
        """
        if len(self.marks) < 2:  # without any, `plain` will name the cell that differs from the majority
            return max(_NUMBERS, key=lambda mark: sum(map(bool, map(_NUMBERS[mark].fullmatch, self.shapes))))
        signs = {*"".join(self.shapes)} & {*_NUMBERS}
        if not signs:
            return "."
        shown = {other.marks[0] for other in others if len(other.marks) == 1}
        if len(shown) == 1:
            return shown.pop()
        if signs == {"."} and separator != ";":  # the point is the norm, except where semicolons make room for commas
            return "."
        marked = next(cell for cell in self.given if "." in cell or "," in cell)
        readings = [f'decimal = "{mark}" for {float(marked.translate(_TO_PLAIN[mark])):g}' for mark in _NUMBERS]
        raise self.error(marked, f"it can be read in two ways, so use {', or '.join(readings)}")
