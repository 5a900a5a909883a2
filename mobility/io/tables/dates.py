"""Calendar dates in the notations of spreadsheets, databases and loggers. pandas reads them."""

import re
from collections.abc import Sequence

import numpy as np

from roamcast.mobility.io.tables.column import SHAPE, Cells

# Such as 01/02/2026, which has two readings.
NUMERIC_DATE = re.compile(r"^(?!\d{4}).*?(?<![\d/:-])(\d\d?)[-/](\d\d?)[-/]\d\d")
_YEAR_LAST = re.compile(r"(?<![\d./:-])(\d\d?)([-/.])(\d\d?)\2(\d{4}|\d\d)(?!\d)")
_FILLER = re.compile(r"_|(?:UTC|GMT)(?=[-+]\d)", re.IGNORECASE)  # pandas would invert UTC+2, as POSIX does
_DAY = re.compile(r"\d{4}[-/.]\d\d?[-/.]\d|\d{8}|\d\W*[A-Za-z]{3,}\W+\d\d|[A-Za-z]{3,}\W+\d.*\d{4}")
_CLOCK = re.compile(r"(?<![+\d])\d\d?:\d\d")
_YEAR_1000 = -3.06e10  # s; pandas puts a date without a year into the year 1


def unix_times(cells: Cells, day_first: bool = False, format: str | None = None) -> np.ndarray:
    """Return dates as s since 1970, and NaN for other cells. Without a zone, they are in UTC.

    `day_first` is for dates such as 01/02/2026. Dates with points always begin with the day.
    """
    import pandas as pd  # slow to import

    parts = [np.empty(0)]
    for block in cells.blocks:
        texts = block.split("\0") if format else _unambiguous(block, day_first)
        moments = pd.to_datetime(texts, format=format or "mixed", utc=True, errors="coerce")
        parts.append(np.where(moments.isna(), np.nan, moments.as_unit("us").asi8 / 1e6))
    seconds = np.concatenate(parts)
    return np.where(seconds > _YEAR_1000, seconds, np.nan)


def _unambiguous(block: str, day_first: bool) -> Sequence[str | None]:
    """Return a block's cells with the year first, and None for those that pandas would complete or take apart."""

    def year_first(date: re.Match[str]) -> str:
        first, mark, second, year = date.groups()
        day, month = (first, second) if day_first or mark == "." else (second, first)
        century = "" if len(year) == 4 else "19" if year >= "69" else "20"  # as in POSIX
        return f"{century}{year}-{month:0>2}-{day:0>2}"

    shapes = set(block.translate(SHAPE).split("\0"))
    if any(map(_FILLER.search, shapes)) or any(map(_YEAR_LAST.search, shapes)):
        block = _YEAR_LAST.sub(year_first, _FILLER.sub(" ", block))
        shapes = set(block.translate(SHAPE).split("\0"))
    cells = block.split("\0")
    if refused := {shape for shape in shapes if not _is_whole(shape)}:
        return [None if cell.translate(SHAPE) in refused else cell for cell in cells]
    return cells


def _is_whole(shape: str) -> bool:
    """Return whether a cell has a day, and colons in its time. pandas takes the end of 10-00-10 for a zone."""
    return bool(_DAY.search(shape) and (_CLOCK.search(shape) or len(re.findall(r"\d+", shape)) <= 3))
