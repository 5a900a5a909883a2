"""The parser that the contact formats share, and their declarations (docs/reference/formats/contacts.md)."""

import re
from array import array
from collections.abc import Collection, Iterator

import numpy as np

from roamcast.mobility.contacts import CONTACT
from roamcast.mobility.io.base import Head, Source
from roamcast.mobility.io.options import SECONDS
from roamcast.mobility.io.samples import MAX_NAME, sort_numerically
from roamcast.mobility.io.tables.containers import head_rows
from roamcast.mobility.io.tables.table import Table, is_value
from roamcast.mobility.io.textfile import MAX_HOSTS, FormatMismatch, TraceError, natural_key, read_lines
from roamcast.mobility.io.values import number, quote
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import ALWAYS, Trajectory

MAX_RECORDS = 3_000_000
NAME = r"(?!-?\d*\.\d+$)[\w.:-]{1,64}"  # a fraction is more likely a time in the wrong column
_NAME_UNDER_HEADING = rf"(?!-?\d*\.\d+$).{{1,{MAX_NAME}}}"
ID = r"0|[1-9][0-9]{0,8}"
DECLARATION_PREFIX = "# roamcast "


def format_declarations(movement: Movement) -> str:
    """Return comment lines that declare the duration, all hosts, and when they are present."""
    lines = [f"duration {movement.duration!r}"]
    for name, trajectory in zip(movement.names, movement.trajectories):
        presence = [] if trajectory.always_present else ["present", *map(repr, trajectory.presence.ravel().tolist())]
        lines.append(" ".join(["host", name, *presence]))
    return "".join(f"{DECLARATION_PREFIX}{line}\n" for line in lines)


def to_microseconds(times: np.ndarray) -> np.ndarray:
    """Round times (s). NumPy's own rounding is not exact for Unix times."""
    return np.array([round(time, 6) for time in times.tolist()])


def named_contacts(movement: Movement) -> list[tuple[str, str, float, float]]:
    """Return (host, host, up, down) of each contact of a contact trace, sorted by up."""
    assert movement.links is not None
    return [(movement.names[i], movement.names[j], up, down) for i, j, up, down in movement.links.tolist()]


def value_rows(head: Head) -> list[list[str]]:
    """Return the first rows of a file below its header, for recognizing its format."""
    rows = list(head_rows(head))
    return rows[1:] if rows and not any(map(is_value, rows[0])) else rows


class ContactParser:
    """Collects the contacts of one file. All methods raise TraceError for the line that `rows` yielded last."""

    def __init__(self, source: Source, layout: str) -> None:
        """`layout` describes the fields of a line, such as "HOST HOST START END"."""
        self.source = source
        self.line = 0
        self.duration: float | None = None  # s, if the file declares it
        self._path = source.path
        self._layout = layout
        self._unit = SECONDS[source.options.time_unit or "s"]
        self._ids: dict[str, int] = {}
        self._declared: dict[str, Trajectory] = {}
        self._contacts = array("d")  # i, j, up, down, i, ...
        self._last = -np.inf

    def rows(self) -> Iterator[list[str]]:
        """Yield the words of each line that a simulator has written."""
        for self.line, text in enumerate(map(str.strip, read_lines(self._path)), 1):
            self._check_size(self.line)
            if text.startswith("#"):
                self._read_comment(text)
            elif text:
                yield text.split()

    def add_table(self, table: Table, ups: np.ndarray, downs: np.ndarray) -> None:
        """Add a table with the hosts "a" and "b", whose contacts last from `ups` to `downs` (s)."""
        for self.line, text in table.container.comments.items():
            self._read_comment(text)
        self._last = float(downs.max(initial=self._last))
        names = [*table.columns["a"].cells, *table.columns["b"].cells]
        first_lines = dict(zip(reversed(names), reversed([*table.lines] * 2)))
        ids = {}
        for name in dict.fromkeys(names):
            self.line = first_lines[name]
            ids[name] = self.host(name, _NAME_UNDER_HEADING if table.header else NAME)
        a, b = np.fromiter(map(ids.__getitem__, names), float, len(names)).reshape(2, -1)
        for row in np.flatnonzero(downs < ups).tolist():
            self.line = table.lines[row]
            raise self._order_error(ups[row], downs[row])
        self.source.count("self-contacts skipped", (a == b).sum())
        self._contacts.frombytes(np.column_stack((a, b, ups, downs))[a != b].tobytes())

    def error(self, problem: str) -> TraceError:
        return TraceError(self._path, self.line, problem)

    def layout_error(self) -> FormatMismatch:
        """Return the error for a line with another layout. Nothing is quoted, since the file may not be a trace."""
        return FormatMismatch(self._path, self.line, f"found another kind of line; expected `{self._layout}`")

    def time(self, word: str) -> float:
        """Parse a time, and return it in s."""
        time = number(self._path, self.line, word, self._unit)
        self._last = max(self._last, time)
        return time

    def host(self, name: str, pattern: str = NAME) -> int:
        """Return a host's index for `add`."""
        if name not in self._ids:
            if not re.fullmatch(pattern, name):
                raise self.error(f"found host {quote(name)}; expected a whole number or a name, in `{self._layout}`")
            if len(self._ids) == MAX_HOSTS:
                raise self.error(f"found more than {MAX_HOSTS} hosts; split the trace")
            self._ids[name] = len(self._ids)
        return self._ids[name]

    def add(self, a: int, b: int, up: float, down: float) -> None:
        """Add a contact from `up` to `down` (s)."""
        if down < up:
            raise self._order_error(up, down)
        if a == b:
            self.source.count("self-contacts skipped")
        else:
            self._contacts.extend((a, b, up, down))
            self._check_size(len(self._contacts) // 4)

    def movement(self, exclude: Collection[str] = ()) -> Movement:
        """Return the trace, without the hosts named in `exclude`."""
        if not self._contacts and not (self._declared and self.duration is not None):
            raise FormatMismatch(self._path, None, f"found no contact; expected lines of `{self._layout}`")
        # a written file declares all its hosts, which preserves their order
        names = list(self._declared) if len(self._declared) == len(self._ids) else sorted(self._ids, key=natural_key)
        names = sort_numerically([name for name in names if name not in exclude])
        rank = np.full(len(self._ids), -1)
        rank[[self._ids[name] for name in names]] = np.arange(len(names))
        i, j, up, down = np.frombuffer(self._contacts).reshape(-1, 4).T
        links = np.rec.fromarrays((rank[i.astype(int)], rank[j.astype(int)], up, down), dtype=CONTACT)
        duration = float(down.max(initial=self._last)) if self.duration is None else self.duration
        duration_source = f"from its last record, unless a line `{DECLARATION_PREFIX}duration SECONDS` sets it"
        movement = Movement.of_contacts(
            names, links[(links.i >= 0) & (links.j >= 0)], duration, duration_source=duration_source
        )
        assert movement.links is not None
        self.source.count("contacts of zero length", (movement.links.up == movement.links.down).sum())
        trajectories = [self._declared.get(name, default) for name, default in zip(names, movement.trajectories)]
        return movement.replace(trajectories=trajectories)

    def _order_error(self, up: float, down: float) -> TraceError:
        return self.error(f"found a contact from {up:.15g} s to {down:.15g} s; expected its start, then its end")

    def _check_size(self, records: int) -> None:
        if records > MAX_RECORDS:
            raise self.error(f"found more than {MAX_RECORDS:,} lines or contacts; split the trace")

    def _read_comment(self, text: str) -> None:
        if not text.startswith(DECLARATION_PREFIX):
            return
        match text.removeprefix(DECLARATION_PREFIX).split():
            case ["duration", word] if self.duration is None:
                self.duration = number(self._path, self.line, word)
                if self.duration < 0:
                    raise self.error(f"found a duration of {self.duration:g}; expected 0 s or more")
            case ["host", name, *rest] if name not in self._declared and rest[:1] in ([], ["present"]):
                self.host(name)
                times = [float(t) if t in ("inf", "-inf") else number(self._path, self.line, t) for t in rest[1:]]
                if len(times) % 2 or times != sorted(times):
                    raise self.error("found unpaired or decreasing times; expected `present FROM UNTIL FROM UNTIL ...`")
                self._declared[name] = Trajectory(np.zeros(1), np.zeros((1, 2)), np.array(times if rest else ALWAYS))
            case _:
                raise self.error("found a repeated or unknown declaration; give `duration SECONDS` or `host NAME` once")
