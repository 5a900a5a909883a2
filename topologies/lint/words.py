"""The words of notes: which hosts, and how many notes of one kind."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator

from roamcast.topologies.errors import one_line
from roamcast.topologies.scenario import Scenario

MOST_ALIKE = 3  # notes of one kind that are told one by one
MOST_NAMED = 8  # hosts in one line


def few(told: Iterable[str]) -> Iterator[str]:
    """The first notes for each key, and how many more there are; each on one line, whatever names it contains."""
    kinds: Counter[str] = Counter()
    for note in told:
        kind = re.sub("[0-9]+", "", note.partition(": ")[0])
        kinds[kind] += 1
        if kinds[kind] <= MOST_ALIKE:
            yield one_line(note)
    if more := sum(max(times - MOST_ALIKE, 0) for times in kinds.values()):
        yield f"and {more:,} more of this kind; fix these first, then check again"


def named(scenario: Scenario, hosts: Iterable[int]) -> str:
    """host 3 / hosts 0, 1 ("ann") and 4 more"""
    hosts = list(hosts)
    shown = ", ".join(scenario.naming.who(host).removeprefix("host ") for host in hosts[:MOST_NAMED])
    more = f" and {len(hosts) - MOST_NAMED:,} more" if len(hosts) > MOST_NAMED else ""
    return f"host{'s' if len(hosts) != 1 else ''} {shown}{more}"
