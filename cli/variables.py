"""Environment variables that look like ours and that nothing reads, and variables that no shell has expanded."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from difflib import get_close_matches

PREFIX = "ROAMCAST_"
READ = ("CONTROL", "GUEST", "METRICS", "MOBILITY", "PARTS")  # people set these
OURS = ("ADDRESS", "HOST", "INTERFACE", "RUN", "GUEST_SHARES", "INSIDE_GUEST", "MININET")  # a run sets these
_UNEXPANDED = re.compile(r"\$\{\w+\}|\$\(.+\)|\$[A-Za-z_]\w*$")


def unread(variables: Iterable[str], options: Mapping[str, object]) -> Iterator[str]:
    """A note for each name that nearly is one of ours, or is that of an option which was left out. Any other belongs
    to somebody's own scripts. `options`: of the command, by their names."""
    for variable in sorted(variables):
        name = variable.removeprefix(PREFIX)
        if name == variable or name in (*READ, *OURS):
            continue
        if near := get_close_matches(name.upper(), READ, 1, 0.8):
            yield f"{variable}: no such environment variable; did you mean {PREFIX}{near[0]}?"
        elif (value := options.get(name.lower(), True)) is None or value is False:
            yield f"{variable}: has no effect, because options are not read from the environment; give the option"


def unexpanded(text: str) -> Iterator[str]:
    """A note on a text of the command line that has a shell's variable in it, as single quotes leave it."""
    if found := _UNEXPANDED.search(text):
        yield f"{found[0][:60]} is taken literally; a shell expands it only outside single quotes"
