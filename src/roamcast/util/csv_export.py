"""Writes every CSV file, so that a spreadsheet takes no text for a formula.

Text that begins like a formula gets an apostrophe in front, as OWASP advises. Numbers stay as they are.
"""

import csv
import io
import re
from collections.abc import Iterable
from functools import lru_cache
from typing import TYPE_CHECKING, TextIO

if TYPE_CHECKING:
    import pandas as pd

# Text with apostrophes before the sign gets one more, so that `unescape` can tell it from an escaped cell.
_FORMULA = re.compile(r"'*\s*[-+=@]")
_NUMBER = re.compile(r"[-+](?:(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][-+]?[0-9]+)?|inf)")

type Rows = Iterable[Iterable[object]]


def write(file: TextIO, rows: Rows) -> None:
    """Write rows to an open file. None becomes an empty cell."""
    escaped = ([escape(cell) if isinstance(cell, str) else cell for cell in row] for row in rows)
    csv.writer(file, lineterminator="\n").writerows(escaped)


def from_rows(rows: Rows) -> str:
    """Return the text of a file with these rows."""
    text = io.StringIO()
    write(text, rows)
    return text.getvalue()


def from_frame(frame: pd.DataFrame) -> str:
    """Return the text of a file with a frame's headings and rows. Missing values become empty cells."""
    cells = frame.astype(object).where(frame.notna(), None)
    return from_rows([frame.columns, *cells.itertuples(index=False, name=None)])


@lru_cache(maxsize=4096)  # a trace repeats its hosts' names in millions of rows
def escape(text: str) -> str:
    """Return the cell for a text."""
    return f"'{text}" if _FORMULA.match(text) and not _NUMBER.fullmatch(text) else text


def unescape(cell: str) -> str:
    """Return the text for which `escape` gives this cell."""
    return cell[1:] if cell.startswith("'") and escape(cell[1:]) == cell else cell
