"""What holds when, by the periods or the polls of one host or link. The order of the rows does not matter."""

import math
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import pairwise
from statistics import median
from typing import NamedTuple

from roamcast.mobility.io.base import Source
from roamcast.mobility.io.textfile import TraceError

_JITTER = 0.25  # share of the interval by which a poll may come early or late
_REGULAR_SHARE = 2 / 3  # of the steps between polls; the others are silences
_MISSED = 1.75  # intervals without a row, after which a poll has been missed


class Span[Value](NamedTuple):
    """A value that holds from `start` until `end` (s), which may be infinite."""

    start: float
    end: float
    value: Value
    line: int


def flatten[Value](source: Source, subject: str, spans: Iterable[Span[Value]]) -> list[Span[Value]]:
    """Return sorted spans that do not overlap. One that lies within another is an exception to it.

    Raises TraceError for any other overlap of two values. `subject` names their host or link.
    """
    flat: list[Span[Value]] = []
    enclosing: list[Span[Value]] = []
    done = -math.inf  # s: `flat` is complete until then

    def advance(time: float) -> None:
        nonlocal done
        while enclosing:
            inner = enclosing[-1]
            if done < min(inner.end, time):
                flat.append(inner._replace(start=done, end=min(inner.end, time)))
                done = flat[-1].end
            if inner.end > time:
                break
            enclosing.pop()
        done = time

    for span in sorted(spans, key=lambda span: (span.start, -span.end)):
        advance(span.start)
        for outer in enclosing:
            if outer.value != span.value and (span.start < outer.end < span.end or outer[:2] == span[:2]):
                found = f"found a period of {subject} that contradicts another (line {outer.line})"
                source.doubt(TraceError(source.path, span.line, f"{found}; end one where the other begins"))
        enclosing.append(span)
    advance(math.inf)
    return flat


def poll_interval(series: Collection[Sequence[float]], min_polls: int) -> float | None:
    """Return the time (s) between polls from the sorted times of each host or link.

    Return None if it is irregular, or if the usual one has fewer than `min_polls` rows.
    """
    steps = [later - earlier for times in series for earlier, later in pairwise(times) if earlier < later]
    if not steps or median(map(len, series)) < min_polls:
        return None
    interval = median(steps)
    regular = sum(abs(step - interval) <= _JITTER * interval for step in steps)
    return interval if regular >= _REGULAR_SHARE * len(steps) else None


def before_silences(times: Sequence[float], interval: float, last: float) -> Iterator[int]:
    """Yield the index of each sorted time (s) after which a poll is missed, in a log that goes on until `last`."""
    for index, (time, following) in enumerate(pairwise([*times, last + interval])):
        if following - time > _MISSED * interval:
            yield index
