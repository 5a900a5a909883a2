"""The pauses that BonnMotion writes as comments. Each says where a host is, so it shows a leg that was lost."""

from __future__ import annotations

import re
from array import array
from collections import defaultdict
from collections.abc import Iterator, Mapping

import numpy as np

from roamcast.mobility.trajectory import Trajectory

_NUMBER = r"(-?\d{1,20}(?:\.\d{1,30})?(?:E-?\d{1,2})?)"
_PAUSE = re.compile(rf'# \$ns_ at {_NUMBER} "\$node_\((\d{{1,9}})\) setdest {_NUMBER} {_NUMBER}(?: \S{{1,60}})? 0\.0"')
_APART = 1.0  # m


class Pauses:
    def __init__(self) -> None:
        self._of: dict[str, array[float]] = defaultdict(lambda: array("d"))  # host -> rows of line, time, x, y

    def take(self, number: int, line: str) -> None:
        """A comment, and the number of its line."""
        if found := _PAUSE.match(line):
            self._of[found[2]].extend((number, float(found[1]), float(found[3]), float(found[4])))

    def notes(self, ways: Mapping[str, Trajectory]) -> Iterator[str]:
        """A note on the first pause that its host is not at."""
        for name, rows in self._of.items():
            if (way := ways.get(name)) is None:
                continue
            lines, times, x, y = np.reshape(rows, (-1, 4)).T
            at_x, at_y = (np.interp(times, way.times, way.points[:, axis]) for axis in (0, 1))
            apart = np.hypot(x - at_x, y - at_y)
            if len(far := np.flatnonzero(apart > _APART)):
                yield (
                    f"at {times[far[0]]:.6g} s, host {name} is {apart[far[0]]:,.0f} m from where the comment in line "
                    f"{lines[far[0]]:.0f} has it pause; lines may be missing"
                )
                return
