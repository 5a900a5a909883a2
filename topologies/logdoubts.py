"""What cells and rows of a log of publications may mean besides what they are read as: spreadsheets and other programs
write truths, missing values and numbers in their own ways.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import chain

import numpy as np

from roamcast.mobility.io.marks import MARKS, clock_times
from roamcast.mobility.io.names import is_rounded
from roamcast.mobility.io.values import Thousands
from roamcast.topologies.errors import show

_TRUTHS = frozenset(("true", "false"))
_MISSING = frozenset(("na", "n/a", "#n/a", "<na>", "nan", "null", "none", "nil", "\\n", "-", "--", "?"))
_FAILED_FORMULA = re.compile(r"#[A-Z][A-Z/0]+[!?]|#NV|Err:\d{3}|#{3,}")  # of spreadsheets
_LIKE_A_NUMBER = re.compile(r"[-+\u2212]?\d[\d.,' \u00a0\u202f]*\s?[%\u00b0]?|0x[0-9a-f]+", re.IGNORECASE)
_QUOTED = re.compile("'.*'|\u201c.*\u201d|\u2018.*\u2019")
_DAMAGE = re.compile("[\0-\x08\x0e-\x1f\x7f\u200b\ufeff\ufffd]")  # of a crash, a join or a wrong encoding
_LINE_END = re.compile("\r\n?|\n")
_LIKE_AN_ID = re.compile(r"\+\d{8,}|\d+E\d\d+")  # a telephone number; hexadecimal digits
SIZE = re.compile(  # of a message, in the name of a column or an attribute
    r"((payload|message|msg|packet|pkt|frame)[ _.]?)?(size|len|length|n?bytes)([ _]?\(?b(ytes)?\)?)?", re.IGNORECASE
)
_LEADING_ZERO = re.compile(r"[+-]?0\d.*")

Cells = Sequence[tuple[int, str]]  # line and text


def of_column(name: str, kind: str, cells: Cells, stated: bool) -> str | None:
    """A sentence about a column. `stated`: its name says its type, so its cells leave nothing open."""
    if kind == "number" and (name.casefold() == "payload" or not stated and SIZE.fullmatch(name)):
        return f"the column {show(name)} is an attribute of the events and adds no bytes, unlike the key payload"
    if stated:
        return None
    if kind == "number":
        doubts = _like_an_id(name, cells) or _spelled_twice(name, cells), _no_data(name, cells), _grouped(name, cells)
        return "; also, ".join(filter(None, doubts)) or None
    if kind != "text":
        return None
    missing = [one for one in cells if one[1].strip().casefold() in _MISSING or _FAILED_FORMULA.fullmatch(one[1])]
    blank = [one for one in cells if one[1] != one[1].strip()]
    for odd, what in (
        (missing, "not as a missing value; leave such a cell empty"),
        (blank, "with its blanks; remove them if they are not meant"),
    ):
        if odd:
            return f"{_cell(name, odd[0])} ({len(odd):,} in all) is read as a text, {what}"
    given = [(line, cell) for line, cell in cells if cell]
    others = [one for one in given if one[1].casefold() not in _TRUTHS]
    if given and not others:
        return f"{_cell(name, given[0])} is read as a text; write true and false for booleans, or call it {name}:text"
    if len(others) < len(given):
        return (
            f"{_cell(name, others[0])} makes all its cells texts, also true and false; correct that cell, or call it "
            f"{name}:text"
        )
    if quoted := [one for one in given if _QUOTED.fullmatch(one[1])]:
        return f'{_cell(name, quoted[0])} is read as a text with its quotes; leave them out, or use "'
    # no address, no version
    if given and all(_LIKE_A_NUMBER.fullmatch(cell) and cell.count(".") < 2 for _, cell in given):
        return f"{_cell(name, given[0])} is read as a text; write numbers such as 1234.5, or call it {name}:text"
    return None


def _may_be_id(cell: str) -> bool:
    """Spreadsheets round numbers of twelve digits or more."""
    return is_rounded(cell) and float(cell) >= 1e11 or _LIKE_AN_ID.fullmatch(cell) is not None


def _like_an_id(name: str, cells: Cells) -> str | None:
    if zero := next(((line, cell) for line, cell in cells if _LEADING_ZERO.fullmatch(cell)), None):
        return (
            f"{_cell(name, zero)} is read as a number, {zero[1].lstrip('+0') or '0'}; call it {name}:text to "
            "keep its zeros"
        )
    if odd_one := next((one for one in cells if _may_be_id(one[1])), None):
        return (
            f"{_cell(name, odd_one)} is read as a number; if it is an id, write all its digits and call the column "
            f"{name}:text, and else {name}:number"
        )
    return None


def _no_data(name: str, cells: Cells) -> str | None:
    """A logger's mark for a missing value, if no other value comes near it."""
    values = [(float(one[1]), one) for one in cells if one[1]]
    others = [0.0, *(value for value, _ in values if value not in MARKS)]
    low, high = 2 * min(others), 2 * max(others)
    if marks := [one for value, one in values if not low <= value <= high]:
        return (
            f"{_cell(name, marks[0])} ({len(marks):,} in all) is read as a number, not as a missing value; leave such "
            f"a cell empty, or call the column {name}:number"
        )
    return None


def _grouped(name: str, cells: Cells) -> str | None:
    thousands = Thousands({0: show(name)})
    for _, cell in cells:
        thousands.watch([cell])
    return next(thousands.notes(), None)


def _spelled_twice(name: str, cells: Cells) -> str | None:
    """Versions such as 1.1 and 1.10 are one number."""
    first: dict[float, str] = {}
    for line, cell in cells:
        if re.fullmatch(r"\d+\.\d+", cell) and (other := first.setdefault(float(cell), cell)) != cell:
            return f"{_cell(name, (line, cell))} is the same number as {other}; call it {name}:text if they differ"
    return None


def of_lines(table: Sequence[tuple[int, list[str]]], ended: bool) -> Iterator[str]:
    """Lines that may not be the rows that they seem to be. ended: the file's last line has a line end."""
    if several := [(line, lines) for line, row in table if (lines := len(_LINE_END.findall(",".join(row))))]:
        line, lines = several[0]
        yield (
            f"lines {line - lines} to {line} are one row, because a cell in quotes spans them ({len(several):,} such "
            "rows); remove the quotes if each line is a publication"
        )
    if not ended:
        yield "the last line has no line end, so the file may be truncated; add one if the file is complete"


def of_characters(names: list[str], table: Sequence[tuple[int, list[str]]]) -> str | None:
    """A sentence about the first character that nobody sees or types, in the columns' `names` or in a cell."""
    for line, row in chain([(1, names)], table):
        if found := _DAMAGE.search("".join(row)):
            name = next(name for name, cell in zip(names, row) if found[0] in cell)
            return (
                f"line {line} has the character U+{ord(found[0]):04X} in the column {show(name)}, which stays part of "
                "the text; remove it, and check whether the file is damaged there"
            )
    return None


def of_hosts(cells: Cells, hosts: Sequence[int], count: int) -> str | None:
    """A sentence about a name that is also the id of another of the `count` hosts; `hosts` are those of the cells."""
    ids = {str(host): host for host in range(count)}
    for cell, host in zip(cells, hosts):
        if ids.get(cell[1], host) != host:
            return (
                f"{_cell('host', cell)} is read as a name, that of the host with the id {host}; hosts.numbers "
                "does not apply to a log"
            )
    return None


def _cell(name: str, cell: tuple[int, str]) -> str:
    return f"{show(cell[1])} in line {cell[0]} of the column {show(name)}"


def of_rows(table: Sequence[tuple[int, list[str]]], times: Sequence[float], hosts: Sequence[int]) -> Iterator[str]:
    """Times of a clock, rows that stand twice, and rows of a host that step back in time; `times` and `hosts` are those
    of the rows."""
    yield from clock_times(np.unique(times)) if times else ()
    first: dict[tuple[str, ...], int] = {}
    twice = [(line, before) for line, row in table if (before := first.setdefault(tuple(row), line)) != line]
    if twice:
        yield (
            f"{len(twice):,} of its {len(table):,} rows {'is' if len(twice) == 1 else 'are'} the same as another "
            f"(line {twice[0][0]}, like line {twice[0][1]}): each is published"
        )
    last: dict[int, float] = {}
    for (line, _), time, host in zip(table, times, hosts):
        if time < last.get(host, 0.0):
            yield (
                f"line {line} has an earlier time than its host's previous row: rows are published in the order of "
                "their times"
            )
            return
        last[host] = time
