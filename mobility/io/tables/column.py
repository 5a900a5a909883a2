"""A column of a table, and the numbers in it. The decimal mark is chosen once for all its cells."""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import quote

MISSING = frozenset(("", "NA", "N/A", "n/a", "#N/A", "NaN", "nan", "null", "NULL", "None"))
_BLANKS = " \u00a0\u202f'’"  # separate thousands beside either mark


def _number(mark: str, thousands: str) -> re.Pattern[str]:
    address = r"(?:\d+\.){3}\d+$"  # 192.168.100.200 is no number
    whole = rf"\d+|[1-9]\d?\d?(?:[{thousands}{_BLANKS}]\d\d\d)+"
    return re.compile(rf"(?!{address})[-+−]?(?:(?:{whole})(?:[{mark}]\d*)?|[{mark}]\d+)(?:[eE][-+]?\d+)?", re.ASCII)


_NUMBERS = {".": _number(".", ","), ",": _number(",", ".")}  # by decimal mark
_TO_PLAIN = {".": str.maketrans("−", "-", f",{_BLANKS}"), ",": str.maketrans("−,", "-.", f".{_BLANKS}")}
_SHAPE = str.maketrans("23456789", "11111111")


def _translate(cells: list[str], table: Mapping[int, int | None]) -> list[str]:
    """Translate all cells at once, which is several times faster than one by one."""
    return "\0".join(cells).translate(table).split("\0") if cells else []


def is_numeric(cell: str) -> bool:
    """Return whether a cell is a number with either decimal mark."""
    return any(number.fullmatch(cell) for number in _NUMBERS.values())


@dataclass(frozen=True)
class Column:
    """The stripped cells under one heading."""

    path: Path
    heading: str
    unit: str | None  # as `headings.unit_in` returns it
    cells: list[str]
    lines: Sequence[int]
    types: Collection[type] = ()  # of the given cells, as far as the file stores them

    def error(self, cell: str, hint: str) -> TraceError:
        """Return the error for the first cell with this text."""
        return self.error_in(self.cells.index(cell), hint)

    def error_in(self, row: int, hint: str) -> TraceError:
        found = f"found {quote(self.cells[row])} in the column {quote(self.heading)}"
        return TraceError(self.path, self.lines[row], f"{found}; {hint}")

    def without(self, suffix: str) -> Column:
        """Return the column without these characters, and blanks, at the end of its numbers."""
        suffix += _BLANKS
        return replace(self, cells=[cell if cell in MISSING else cell.rstrip(suffix) for cell in self.cells])

    @cached_property
    def given(self) -> list[str]:
        """The cells that are not missing."""
        if MISSING.isdisjoint(self.cells):
            return self.cells
        return [cell for cell in self.cells if cell not in MISSING]

    @cached_property
    def marks(self) -> list[str]:
        """The decimal marks with which all given cells are numbers."""
        shapes = set(_translate(self.given, _SHAPE))  # few, and therefore quick to match
        return [mark for mark, number in _NUMBERS.items() if all(map(number.fullmatch, shapes))]

    def plain(self, mark: str) -> list[str]:
        """Return the numbers as Python writes them, and "nan" for missing ones. Raises TraceError."""
        if mark not in self.marks:
            cell = next(cell for cell in self.given if not _NUMBERS[mark].fullmatch(cell))
            notation = f" with the decimal mark {quote(mark)}, as in the other cells" if is_numeric(cell) else ""
            raise self.error(cell, f"expected a number{notation}")
        cells = self.cells
        if len(self.given) < len(cells):
            cells = ["nan" if cell in MISSING else cell for cell in cells]
        return _translate(cells, _TO_PLAIN[mark])

    def decimal_mark(self, others: Sequence[Column], separator: str) -> str:
        """Return the decimal mark that the cells show, or else the table's `others`. Raises TraceError.

        Only a column of numbers such as 950 and 1,050 fits both marks.
        """
        if not self.marks:  # `plain` will name the cell that differs from the majority
            return max(_NUMBERS, key=lambda mark: sum(map(bool, map(_NUMBERS[mark].fullmatch, self.given))))
        if len(self.marks) == 1:
            return self.marks[0]
        text = "".join(self.given)
        if "." not in text and "," not in text:
            return "."
        shown = {other.marks[0] for other in others if len(other.marks) == 1}
        if len(shown) == 1:
            return shown.pop()
        # Programs write the same number of decimals in all cells, or else no zeros at the end.
        is_uniform = text.count(".") + text.count(",") == len(self.given)
        marked = [cell for cell in self.given if "." in cell or "," in cell]
        if "," not in text:
            if is_uniform or separator != ";":
                return "."
        elif separator == ";" and is_uniform:
            return ","
        elif separator == "," and not is_uniform and any(cell.endswith("0") for cell in marked):
            return "."
        readings = [f'decimal = "{mark}" for {float(marked[0].translate(_TO_PLAIN[mark])):g}' for mark in _NUMBERS]
        raise self.error(marked[0], f"it can be read in two ways, so use {', or '.join(readings)}")
