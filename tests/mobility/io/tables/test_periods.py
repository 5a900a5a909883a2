"""Periods within periods, and missed polls."""

from pathlib import Path
from random import Random

import pytest

from roamcast.mobility import Options, TraceError
from roamcast.mobility.io.base import Source
from roamcast.mobility.io.tables.periods import Span, before_silences, flatten, poll_interval


@pytest.mark.seeds(3)
def test_the_shortest_period_holds_in_any_order_unless_two_contradict(seed):
    rng = Random(seed)
    source = Source(Path("x"), (), Options())
    for _ in range(100):
        spans = [Span(*sorted(rng.sample(range(12), 2)), rng.choice("ab"), line) for line in range(rng.randint(1, 4))]
        rivals = [(a, b) for a in spans for b in spans if a.value != b.value]
        if any(a[:2] == b[:2] or a.start < b.start < a.end < b.end for a, b in rivals):
            with pytest.raises(TraceError, match="contradicts"):
                flatten(source, "ann", spans)
            continue
        flat = flatten(source, "ann", spans)
        for time in range(12):
            holding = sorted((span.end - span.start, span.value) for span in spans if span.start <= time < span.end)
            assert [span.value for span in flat if span.start <= time < span.end] == [v for _, v in holding[:1]]


def test_polls_are_regular_but_for_their_silences():
    times = [0, 10.5, 20, 29.8, 60, 70]
    assert poll_interval([times], 6) == 10
    assert (poll_interval([times], 7), poll_interval([[0, 3, 20, 28, 60, 61]], 6)) == (None, None)
    assert [list(before_silences(times, 10, last)) for last in (72, 80)] == [[3], [3, 5]]
