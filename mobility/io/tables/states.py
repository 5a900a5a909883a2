"""The words with which tables say that a host or a link is up or down."""

import re
from typing import Literal

import numpy as np

from roamcast.mobility.io.tables.column import Column
from roamcast.mobility.io.tables.headings import name_in

type Ending = Literal["stop", "crash"]

# These states are events, so a host that was up has restarted.
BOOTS = ("boot", "booted", "start", "started")
# These say the same of a host that has no earlier row.
RESTARTS = ("reboot", "rebooted", "restart", "restarted")
_STOPS = "shutdown stop stopped poweroff leave left".split()
_CRASHES = "crash crashed fail failed failure faultstart".split()
ENDINGS: dict[str, Ending] = {**dict.fromkeys(_STOPS, "stop"), **dict.fromkeys(_CRASHES, "crash")}
_ORDERLY = {"clean", "graceful", "orderly", "planned", "scheduled", "normal", "manual"}  # beside a word for a stop
# These words say under any heading whether something works, and the flags only under one such as "online".
PLAIN = "up down online offline available unavailable alive dead".split()
FLAGS = "1 0 true false yes no on off".split()
# Under these headings, a flag that is set says that something is down.
DOWN_HEADINGS = "down isdown offline isoffline dead unavailable disconnected failed".split()
_UP = "up 1 true yes on online available alive ok join joined add connected restored recovered faultend".split()
_DOWN = "down 0 false no off offline unavailable dead remove disconnected".split()
IS_UP = dict.fromkeys([*_UP, *BOOTS, *RESTARTS], True) | dict.fromkeys([*_DOWN, *ENDINGS], False)


def word(state: str) -> str:
    """Return a cell as the words here are spelled."""
    return re.sub(r"[\W_]", "", state.lower())


def ending_in(cell: str) -> Ending | None:
    """Return how a host went down, by a cell such as "kernel crash". A "thermal shutdown" leaves it open."""
    words = set(re.findall(r"[^\W_]+", cell.lower()))
    if not words.isdisjoint(_CRASHES):
        return "crash"
    is_clean = not words.isdisjoint(_STOPS) and words <= {*_STOPS, *_ORDERLY}
    return "stop" if is_clean else ENDINGS.get(word(cell))


def upright(column: Column) -> Column:
    """Return a column with "up" and "down" for flags under a heading such as "offline", and any other as it is."""
    if not name_in(column.heading, DOWN_HEADINGS) or not all(word(cell) in FLAGS for cell in set(column.given)):
        return column
    return column.mapped(lambda flag: "down" if IS_UP[word(flag)] else "up")


def down_rows(column: Column) -> np.ndarray:
    """Return whether each cell says that something is down. Any other word leaves it up."""
    column = upright(column)
    down = {cell for cell in set(column.cells) if not IS_UP.get(word(cell), True)}
    return column.where(down.__contains__)
