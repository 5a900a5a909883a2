"""What a trace holds besides what is read. A reader knows what it reads and what is harmless; the rest goes here.

No list of dangerous words is ever complete, so nothing here asks what a comment or an attribute may mean.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from pathlib import Path

from roamcast.mobility.io.values import quoted

_SHOWN = 6  # names in the note
_LONGEST = 200  # characters of a comment that may be harmless
_SPELLINGS = {"t": "t|time", "id": "id|node|host", "lat": "lat|latitude", "lon": "lon|longitude"}
_UNITS = {"t": "s", "x": "m", "y": "m", "z": "m"}


class Unread:
    """Counts what is passed over in one trace, for one note."""

    def __init__(self) -> None:
        self._count = 0
        self._first: dict[Path, int] = {}  # a file, and its first such line; 0 if it has no lines
        self._names: dict[str, None] = {}
        self._commented = False

    def add(self, path: Path, line: int, kind: str, name: str) -> None:
        """One thing, such as the "attribute" named "ele"."""
        self._count += 1
        if not self._first or line < self._first.get(path, 0):
            self._first[path] = line
        if len(self._names) <= _SHOWN and not (kind == "comment" and self._commented):  # they would hide the others
            self._names[f"{kind} {quoted(name)}"] = None
            self._commented |= kind == "comment"

    def comment(self, path: Path, line: int, text: str, usual: re.Pattern[str] | None = None) -> None:
        """A `#` comment, unless it has no word or number, or all of it is `usual`."""
        text = text.strip().lstrip("#").strip()
        if any(map(str.isalnum, text)) and not (usual and len(text) <= _LONGEST and usual.fullmatch(text)):
            self.add(path, line, "comment", text)

    def notes(self, trace: Path) -> list[str]:
        """The note, if there is something to say."""
        if not self._first:
            return []
        [(path, line)] = self._first.items()
        place = ", ".join([quoted(path.name)] * (path != trace) + [f"line {line}"] * bool(line))
        names = ", ".join(list(self._names)[:_SHOWN]) + ", ..." * (len(self._names) > _SHOWN)
        return [f"not read ({self._count}{f', the first: {place}' if place else ''}): {names}"]


def heading(*columns: Iterable[str]) -> re.Pattern[str]:
    """A comment that names the columns just as they are read, such as `t x y` or `time [s], x [m], y [m]`.

    Each of `columns` is one way to name them.
    """

    def column(name: str) -> str:
        unit = rf"(?: ?\[{_UNITS[name]}\]| ?\({_UNITS[name]}\)|_{_UNITS[name]})?" if name in _UNITS else ""
        return f"(?:{_SPELLINGS.get(name) or re.escape(name)}){unit}"

    return re.compile("|".join(r"[\s,;]+".join(map(column, names)) for names in columns), re.IGNORECASE)
