"""Progress displays: a bar or a live table on a terminal, and occasional lines in a log."""

import shutil
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from typing import TYPE_CHECKING, TextIO

from roamcast.cli.console import is_quiet

if TYPE_CHECKING:
    from roamcast.emulation.worlds.base import Progress, Report

type RunCounter = Callable[[int, int, int], None]  # finished, total and failed runs
type Display = Callable[[float, float, str], None]  # the work done, all work, and a text about them
LOG_LINES = 10
HOST_HEADER = f"{'host':<12} {'state':<9} {'epoch':>5} {'neighbors':>9} {'published':>9} {'delivered':>9} {'unsent':>6}"


@contextmanager
def for_run(stream: TextIO) -> Iterator[Report]:
    """Yield a callback that displays the progress of one run."""
    with _display(stream) as show:
        yield lambda progress: show(progress.now, progress.duration, _describe(progress))


@contextmanager
def for_runs(stream: TextIO) -> Iterator[RunCounter]:
    """Yield a callback that displays how many runs have finished."""

    def report(done: int, total: int, failed: int) -> None:
        failures = f", {failed} failed" if failed else ""
        show(done, total, f"{done} of {total} runs{failures}")

    with _display(stream) as show:
        yield report


def _describe(progress: Progress) -> str:
    return f"{progress.now:.0f} of {progress.duration:g} s, {progress.delivered:,} delivered"


def _display(stream: TextIO) -> AbstractContextManager[Display]:
    if is_quiet():
        return nullcontext(lambda done, total, text: None)
    return _bar(stream) if stream.isatty() else _lines(stream)


@contextmanager
def _bar(stream: TextIO) -> Iterator[Display]:
    from tqdm import tqdm

    layout = "{percentage:3.0f}% |{bar}| {desc}, {remaining} left"
    bar = None

    def show(done: float, total: float, text: str) -> None:
        nonlocal bar
        if bar is None:  # only now, so that the estimate leaves out the start-up
            bar = tqdm(desc=text, total=total, file=stream, bar_format=layout, leave=False, dynamic_ncols=True)
            stack.callback(bar.close)
        bar.set_description_str(text, refresh=False)
        if done < bar.n or total != bar.total:  # a stopping rule asked for more runs
            bar.reset(total)
        bar.update(done - bar.n)

    with ExitStack() as stack:
        yield show


@contextmanager
def _lines(stream: TextIO) -> Iterator[Display]:
    first: tuple[float, float] | None = None  # wall-clock time and share; the estimate leaves out the start-up
    reported = 0.0

    def show(done: float, total: float, text: str) -> None:
        nonlocal first, reported
        share = done / total if done else 0.0
        if first is None or not done:
            first = time.monotonic(), share
            reported = 0.0
        if share < min(reported + 1 / LOG_LINES, 1.0):
            return
        reported = share
        started, initial = first
        if share > initial:
            left = (time.monotonic() - started) * (1 - share) / (share - initial)
            text += f", {left:.0f} s left"
        print(text, file=stream, flush=True)

    yield show


@contextmanager
def for_hosts(stream: TextIO, names: list[str]) -> Iterator[Report]:
    """Yield a callback that displays one row per host of a real-time run. A terminal is updated in place."""
    height = 0

    def report(progress: Progress) -> None:
        nonlocal height
        lines = [_describe(progress), HOST_HEADER]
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
