"""The progress lines of a run."""

import io
from types import SimpleNamespace

from roamcast.cli import progress


def test_the_estimate_leaves_out_the_start_up(monkeypatch):
    wall_clock = 0
    monkeypatch.setattr(progress, "time", SimpleNamespace(monotonic=lambda: wall_clock))
    stream = io.StringIO()
    with progress._lines(stream) as report:
        for now in range(1, 5):
            wall_clock = 300 + 2 * now
            report(SimpleNamespace(now=now, duration=40, delivered=0))
    assert stream.getvalue() == "4 of 40 s, 0 delivered, 72 s left\n"
