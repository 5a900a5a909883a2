"""The duration and number of nodes that an ns-2 trace declares, in a header comment or in a .ns_params file."""

import re
from dataclasses import dataclass
from pathlib import Path

from roamcast.mobility.io.ns2 import tcl
from roamcast.mobility.io.textfile import TraceError, read_lines

_HEADER = re.compile(r"\s*#+\s*nodes:\s*(\d{1,9})\s*(?:$|,)(?:.*?\bmax time:\s*([^,\s]+))?", re.IGNORECASE)
_SETDEST_HEADER = re.compile(r"\s*#.*?\bpause: ([0-9]{1,12}\.[0-9]+),.*\bmax x:")
_RANDOM_PAUSES = "pause type: 2"  # uniform, from 0 to twice the given pause
_SETTING = re.compile(r"set\s+(?:\w+\((duration|stop|nn)\)|duration)(?:\s+(.*))?")


@dataclass(frozen=True, slots=True)
class Parameters:
    """The declared values; None for a missing one."""

    nodes: float | None = None
    duration: float | None = None  # s


def parse_header(path: Path, number: int, line: str) -> Parameters | None:
    """Parse the comment of setdest or CORE, `# nodes: 4, max time: 27.0`; return None for other lines."""
    if match := _HEADER.match(line):
        return Parameters(int(match[1]), tcl.parse_number(path, number, match[2]) if match[2] else None)
    return None


def parse_longest_pause(line: str) -> float | None:
    """Return the longest pause (s) in the header of the program setdest, or None for other lines."""
    if not (match := _SETDEST_HEADER.match(line)):
        return None
    pause = float(match[1])
    return 2 * pause if _RANDOM_PAUSES in line else pause


def read(path: Path) -> Parameters:
    """Read BonnMotion's `set val(nn) 50` and `set val(duration) 600.0` if the file exists. Raises TraceError."""
    if not path.is_file():
        return Parameters(None, None)
    values: dict[str, float] = {}
    for number, line in tcl.join_continuations(path, enumerate(read_lines(path), 1)):
        for command in line.partition("#")[0].split(";"):
            if not (match := _SETTING.fullmatch(command.strip())):
                continue
            name = "number of nodes" if match[1] == "nn" else "duration"
            value = tcl.parse_number(path, number, (match[2] or "").strip('"{} '))
            if value < 0:
                raise TraceError(path, number, f"found a {name} of {value:g}; expected 0 or more")
            if values.setdefault(name, value) != value:
                raise TraceError(
                    path, number, f"found a second {name}, {value:g} after {values[name]:g}; keep one of them"
                )
    return Parameters(values.get("number of nodes"), values.get("duration"))
