"""Progress displays: a bar or a live table on a terminal, and occasional lines in a log."""

from __future__ import annotations

import shutil
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import TYPE_CHECKING, TextIO

from roamcast.cli.console import is_quiet

if TYPE_CHECKING:
    from roamcast.emulation.worlds.base import Progress, Report

RunCounter = Callable[[int, int, int], None]  # finished, total and failed runs
LOG_LINES = 10
HOST_HEADER = f"{'host':<12} {'state':<9} {'epoch':>5} {'neighbors':>9} {'published':>9} {'delivered':>9} {'unsent':>6}"


def for_run(stream: TextIO) -> AbstractContextManager[Report]:
    """Return a context that yields a callback to display the progress of one run."""
    if is_quiet():
        return nullcontext(lambda progress: None)
    return _bar(stream) if stream.isatty() else _lines(stream)


@contextmanager
def _bar(stream: TextIO) -> Iterator[Report]:
    from tqdm import tqdm

    layout = "{desc}{percentage:3.0f}% |{bar}| {n:.0f}/{total:.0f} s, {postfix[0]} delivered, {remaining} left"
    with tqdm(total=1.0, file=stream, bar_format=layout, postfix=["0"], leave=False, dynamic_ncols=True) as bar:

        def report(progress: Progress) -> None:
            if not bar.n:  # the estimate leaves out the world's start-up
                bar.reset(progress.duration)
            bar.postfix[0] = f"{progress.delivered:,}"
            bar.update(progress.now - bar.n)

        yield report


@contextmanager
def _lines(stream: TextIO) -> Iterator[Report]:
    first: tuple[float, float] | None = None  # wall-clock time and share; the estimate leaves out the world's start-up
    reported = 0.0

    def report(progress: Progress) -> None:
        nonlocal first, reported
        share = progress.now / progress.duration
        first = first or (time.monotonic(), share)
        if share < reported + 1 / LOG_LINES:
            return
        reported = share
        line = f"{progress.now:.0f} of {progress.duration:g} s, {progress.delivered:,} delivered"
        started, initial = first
        if share > initial:
            line += f", {(time.monotonic() - started) * (1 - share) / (share - initial):.0f} s left"
        print(line, file=stream, flush=True)

    yield report


def for_runs(stream: TextIO) -> AbstractContextManager[RunCounter]:
    """Return a context that yields a callback to display how many runs have finished."""
    if is_quiet():
        return nullcontext(lambda done, total, failed: None)
    return _runs_bar(stream) if stream.isatty() else _runs_lines(stream)


@contextmanager
def _runs_bar(stream: TextIO) -> Iterator[RunCounter]:
    from tqdm import tqdm

    layout = "{percentage:3.0f}% |{bar}| {n} of {total} runs{postfix}, {remaining} left"
    with tqdm(total=1, file=stream, bar_format=layout, leave=False, dynamic_ncols=True, delay=0.01) as bar:

        def report(done: int, total: int, failed: int) -> None:
            if done < bar.n or total != bar.total:  # a stopping rule asked for more runs
                bar.reset(total)
            if failed:
                bar.set_postfix_str(f"{failed} failed", refresh=False)
            bar.update(done - bar.n)

        yield report


@contextmanager
def _runs_lines(stream: TextIO) -> Iterator[RunCounter]:
    started = time.monotonic()
    reported = 0.0

    def report(done: int, total: int, failed: int) -> None:
        nonlocal started, reported
        if not done:
            started = time.monotonic()
            reported = 0.0
        elif done / total >= reported + 1 / LOG_LINES or done == total:
            reported = done / total
            left = (time.monotonic() - started) * (total / done - 1)
            print(
                f"{done} of {total} runs{f', {failed} failed' if failed else ''}, {left:.0f} s left",
                file=stream,
                flush=True,
            )

    yield report


@contextmanager
def for_hosts(stream: TextIO, names: list[str]) -> Iterator[Report]:
    """Yield a callback that displays one row per host of a real-time run. A terminal is updated in place."""
    height = 0

    def report(progress: Progress) -> None:
        nonlocal height
        lines = [f"{progress.now:.0f} of {progress.duration:g} s, {progress.delivered:,} delivered", HOST_HEADER]
        rows = [_host_row(name, host) for name, host in zip(names, progress.hosts or (), strict=False)]
        max_rows = shutil.get_terminal_size().lines - len(lines) - 2 if stream.isatty() else len(rows)
        if len(rows) > max_rows:
            rows[max_rows:] = [f"and {len(rows) - max_rows} more hosts"]
        lines += rows
        erase = f"\x1b[{height}F\x1b[J" if stream.isatty() and height else ""
        print(erase + "\n".join(lines), file=stream, flush=True)
        height = len(lines)

    yield report


def _host_row(name: str, host: Mapping[str, object]) -> str:
    return (
        f"{name[:12]:<12} {host['state']:<9} {host['epoch']:>5} {host['neighbors']:>9} {host['published']:>9} "
        f"{host['delivered']:>9} {host['unsent']:>6}"
    )
