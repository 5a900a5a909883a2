"""The message files of The ONE simulator, as its StandardEventsReader defines them: `TIME C ID FROM TO SIZE`."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from roamcast.topologies.scenario.errors import show
from roamcast.topologies.scenario.hosts import Naming
from roamcast.topologies.scenario.inputs.error import InputError

_UNITS = {"": 1, "k": 10**3, "M": 10**6, "G": 10**9, "kiB": 2**10, "MiB": 2**20, "GiB": 2**30}
_TIME = r"\d+\.?\d*(?:[eE][+-]?\d\d?)?"
_EVENT = re.compile(rf"{_TIME}\s+(C|CONN|S|DE|A|DR|R)\s")
_CREATION = re.compile(rf"({_TIME})\s+C\s+(\S+)\s+(\S+)\s+(\S+)\s+(\d{{1,15}})({'|'.join(_UNITS)})(?:\s+\S+)?")


class Message(NamedTuple):
    time: float  # s
    id: str
    source: int
    destination: int
    size: int  # bytes


def is_message_file(path: Path) -> bool:
    """Return whether the file begins with one of The ONE's events."""
    try:
        return next((bool(_EVENT.match(text)) for _, text in _lines(path)), False)
    except OSError:
        return False


def read(path: Path, naming: Naming) -> Iterator[Message]:
    """Yield the created messages. Other events and requests for a response are ignored. Raises InputError."""
    names = set(naming.names or ())
    by_address = {_address(name): name for name in naming.names or ()}

    def host(text: str, line: int) -> int:
        return naming.host_in_line(text if text in names else by_address.get(_address(text), _address(text)), line)

    for line, text in _lines(path):
        if creation := _CREATION.fullmatch(text):
            time, message_id, source, destination, size, unit = creation.groups()
            yield Message(
                float(time), message_id, host(source, line), host(destination, line), int(size) * _UNITS[unit]
            )
        elif not (event := _EVENT.match(text)) or event[1] == "C":
            raise InputError(f"{show(text)} in line {line}", "expected TIME C ID FROM TO SIZE, such as 30 C M1 0 2 50k")


def _address(name: str) -> str:
    """Return a host's number without its group's prefix, since p12 and 12 are the same host in The ONE."""
    return re.sub(r"^\D+(?=\d+$)", "", name)


def _lines(path: Path) -> Iterator[tuple[int, str]]:
    with path.open(encoding="utf-8-sig", errors="replace") as file:
        for line, text in enumerate(map(str.strip, file), 1):
            if text and not text.startswith("#"):
                yield line, text
