"""What a command says while it works: how far a run is, or how many of many runs are done, as a bar on a terminal and a
line now and then in a log; and how much of all this is wanted (`-q`, `-v`).

Results go to stdout. Errors, and notes that change what a number means, stay with `-q`.
"""

from __future__ import annotations

import argparse
import logging
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import TYPE_CHECKING, TextIO

if TYPE_CHECKING:
    from roamcast.emulation.worlds.base import Progress, Report

LINES = 10  # of a run whose output is no terminal
STAGES = logging.getLogger("roamcast.stages")  # src/roamcast/util/stages.py
PROGRESS = logging.getLogger("roamcast.progress")  # likewise
_quiet = False


def add_talk(parser: argparse.ArgumentParser) -> None:
    """The options -q and -v, for a command that talks while it works."""
    one = parser.add_mutually_exclusive_group()
    one.add_argument(
        "-q",
        "--quiet",
        action="store_true",
        help="print only results, errors, and notes that affect how to read a number",
    )
    one.add_argument("-v", "--verbose", action="store_true", help="also print each stage and how long it took")


@contextmanager
def talking(args: argparse.Namespace) -> Iterator[None]:
    """Within, a command talks as much as its options say."""
    global _quiet
    _quiet = getattr(args, "quiet", False)
    heard = _Stages() if getattr(args, "verbose", False) else None
    if heard is not None:
        STAGES.addHandler(heard)
        STAGES.setLevel(logging.INFO)
    progress = _Progress()
    PROGRESS.addHandler(progress)
    PROGRESS.setLevel(logging.INFO if sys.stderr.isatty() else logging.WARNING)
    try:
        yield
    finally:
        PROGRESS.removeHandler(progress)
        _quiet = False
        if heard is not None:
            STAGES.removeHandler(heard)


class _Stages(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        print(f"roamcast: {record.getMessage()}", file=sys.stderr, flush=True)


class _Progress(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        say(record.getMessage())


def say(sentence: str) -> None:
    """A sentence about the work on stderr. What is only under way ends with `...`, and -q leaves it out; all else is a
    note."""
    is_work = sentence.endswith("...") and not sentence.startswith("note: ")  # which may end in a shortened text
    if not (_quiet and is_work):
        print(sentence if is_work else f"roamcast: {sentence}", file=sys.stderr, flush=True)


def hint(sentence: str) -> None:
    """What to type next, on stdout; -q leaves it out."""
    if not _quiet:
        print(sentence)


def for_terminal(stream: TextIO) -> AbstractContextManager[Report]:
    """A context whose value takes emulation.world.Progress now and then."""
    if _quiet:
        return nullcontext(lambda progress: None)
    return _bar(stream) if stream.isatty() else _lines(stream)


@contextmanager
def _bar(stream: TextIO) -> Iterator[Report]:
    from tqdm import tqdm

    layout = "{desc}{percentage:3.0f}% |{bar}| {n:.0f}/{total:.0f} s, {postfix[0]} delivered, {remaining} left"
    with tqdm(total=1.0, file=stream, bar_format=layout, postfix=["0"], leave=False, dynamic_ncols=True) as bar:

        def report(progress: Progress) -> None:
            bar.total = progress.duration
            bar.postfix[0] = f"{progress.delivered:,}"
            bar.update(progress.now - bar.n)

        yield report


@contextmanager
def _lines(stream: TextIO) -> Iterator[Report]:
    began = time.monotonic()
    told = 0.0

    def report(progress: Progress) -> None:
        nonlocal told
        share = progress.now / progress.duration
        if share < told + 1 / LINES:
            return
        told = share
        left = (time.monotonic() - began) * (1 / share - 1)
        print(
            f"{progress.now:.0f} of {progress.duration:g} s, {progress.delivered:,} delivered, {left:.0f} s left",
            file=stream,
            flush=True,
        )

    yield report


Counted = Callable[[int, int, int], None]  # runs that ended, of how many, failed ones among them


def for_runs(stream: TextIO) -> AbstractContextManager[Counted]:
    """A context whose value hears of the runs of a sweep, each time that one ends."""
    if _quiet:
        return nullcontext(lambda done, whole, failed: None)
    return _bar_of_runs(stream) if stream.isatty() else _lines_of_runs(stream)


@contextmanager
def _bar_of_runs(stream: TextIO) -> Iterator[Counted]:
    from tqdm import tqdm

    layout = "{percentage:3.0f}% |{bar}| {n} of {total} runs{postfix}, {remaining} left"
    with tqdm(total=1, file=stream, bar_format=layout, leave=False, dynamic_ncols=True) as bar:

        def report(done: int, whole: int, failed: int) -> None:
            if done < bar.n or whole != bar.total:  # the next ones, where a stopping rule asks for more
                bar.reset(whole)
            if failed:
                bar.set_postfix_str(f"{failed} failed", refresh=False)
            bar.update(done - bar.n)

        yield report


@contextmanager
def _lines_of_runs(stream: TextIO) -> Iterator[Counted]:
    began, told = time.monotonic(), 0.0

    def report(done: int, whole: int, failed: int) -> None:
        nonlocal began, told
        if not done:
            began, told = time.monotonic(), 0.0
        elif done / whole >= told + 1 / LINES or done == whole:
            told = done / whole
            left = (time.monotonic() - began) * (whole / done - 1)
            print(
                f"{done} of {whole} runs{f', {failed} failed' if failed else ''}, {left:.0f} s left",
                file=stream,
                flush=True,
            )

    yield report
