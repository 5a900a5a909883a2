"""The words with which tables say that a host or a link is up or down."""

import re
from typing import Literal

import numpy as np

from roamcast.mobility.io.tables.column import Column

type Ending = Literal["stop", "crash"]

# These states are events, so a host that was up has restarted.
BOOTS = ("boot", "booted", "start", "started")
# These say the same of a host that has no earlier row.
RESTARTS = ("reboot", "rebooted", "restart", "restarted")
_STOPS = "shutdown stop stopped poweroff leave left".split()
_CRASHES = "crash crashed fail failed failure faultstart".split()
ENDINGS: dict[str, Ending] = {**dict.fromkeys(_STOPS, "stop"), **dict.fromkeys(_CRASHES, "crash")}
# These words say under any heading whether something works, and the flags only under one such as "online".
PLAIN = "up down online offline available unavailable alive dead".split()
FLAGS = "1 0 true false yes no on off".split()
_UP = "up 1 true yes on online available alive ok join joined add connected restored recovered faultend".split()
_DOWN = "down 0 false no off offline unavailable dead remove disconnected".split()
IS_UP = dict.fromkeys([*_UP, *BOOTS, *RESTARTS], True) | dict.fromkeys([*_DOWN, *ENDINGS], False)


def word(state: str) -> str:
    """Return a cell as the words here are spelled."""
    return re.sub(r"[\W_]", "", state.lower())


def down_rows(column: Column) -> np.ndarray:
    """Return whether each cell says that something is down. Any other word leaves it up."""
    down = {cell for cell in set(column.cells) if not IS_UP.get(word(cell), True)}
    return column.where(down.__contains__)
