"""Collects and checks the rows of a link table for the readers of all formats."""

import math
from collections.abc import Sequence

from roamcast.mobility.io.base import Source
from roamcast.mobility.io.samples import MAX_SAMPLES, sort_numerically
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.link_table import LinkRow, LinkTable
from roamcast.mobility.movement import Movement


class LinkRows:
    """The rows of one file, whose hosts are known by name."""

    def __init__(self, source: Source) -> None:
        self._source = source
        self._rows: list[LinkRow] = []
        self._hosts: dict[str, int] = {}
        self._lines: dict[str, int] = {}

    def __len__(self) -> int:
        return len(self._rows)

    @property
    def names(self) -> list[str]:
        """The hosts in order of appearance, or of number."""
        return sort_numerically(list(self._hosts))

    def declare(self, line: int, name: str) -> int:
        """Add a host, which need not have a link, and return its number. `line` is 0 if unknown."""
        self._lines.setdefault(name, line)
        return self._hosts.setdefault(name, len(self._hosts))

    def add(
        self, line: int, time: float, sender: str, receiver: str, ratio: float = math.nan, path_loss: float = math.nan
    ) -> None:
        """Add a delivery ratio or a path loss (dB) that holds from `time` (s). Raises TraceError."""
        path = self._source.path
        if path_loss < 0:
            raise TraceError(path, line, f"found a path loss of {path_loss:g} dB; expected 0 or more")
        if len(self._rows) >= MAX_SAMPLES:
            raise TraceError(path, line, f"found more than {MAX_SAMPLES} rows of links; split the table")
        ends = self.declare(line, sender), self.declare(line, receiver)
        if sender == receiver:
            self._source.count("self-loops skipped")
        else:
            self._rows.append((time, *ends, ratio, path_loss))

    def table(self, names: Sequence[str]) -> LinkTable:
        """Return the links among these hosts, which are numbered in this order."""
        numbers = {self._hosts[name]: host for host, name in enumerate(names) if name in self._hosts}
        return LinkTable(self._rows, lines=self._lines).renumbered(numbers)

    def movement(self, is_clock: bool = False) -> Movement:
        """Return the network that consists of these links alone, in the file's own times."""
        table = self.table(self.names)
        movement = Movement.of_link_table(self.names, table, float(table.rows["time"].max(initial=0.0)))
        assert movement.link_table is not None
        movement.link_table.is_clock = is_clock
        return movement
