"""The progress lines and bars of a run, and of several."""

import io
from types import SimpleNamespace

from roamcast.cli import progress


def test_the_estimate_leaves_out_the_start_up(monkeypatch):
    wall_clock = 0
    monkeypatch.setattr(progress, "time", SimpleNamespace(monotonic=lambda: wall_clock))
    stream = io.StringIO()
    with progress.for_run(stream) as report:
        for now in range(1, 5):
            wall_clock = 300 + 2 * now
            report(SimpleNamespace(now=now, duration=40, delivered=0))
    assert stream.getvalue() == "4 of 40 s, 0 delivered, 72 s left\n"


def test_the_last_run_gets_a_line_and_a_further_batch_starts_anew(monkeypatch):
    wall_clock = 0
    monkeypatch.setattr(progress, "time", SimpleNamespace(monotonic=lambda: wall_clock))
    stream = io.StringIO()
    with progress.for_runs(stream) as report:
        for done, total, failed in [(0, 40, 0), (1, 40, 0), (39, 40, 0), (40, 40, 1), (0, 2, 0), (1, 2, 0)]:
            wall_clock += 13
            report(done, total, failed)
    lines = ["39 of 40 runs, 1 s left", "40 of 40 runs, 1 failed, 0 s left", "1 of 2 runs, 13 s left"]
    assert stream.getvalue().splitlines() == lines


class Terminal(io.StringIO):
    def isatty(self):
        return True


def test_a_bar_follows_a_new_total_and_is_erased_at_the_end():
    stream = Terminal()
    with progress.for_runs(stream) as report:
        assert stream.getvalue() == ""
        report(0, 4, 0)
        report(0, 6, 0)
    *_, first, second, blank, _ = stream.getvalue().split("\r")
    assert "0 of 4 runs" in first
    assert "0 of 6 runs" in second
    assert blank.isspace()
