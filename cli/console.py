"""Standard output and standard error of a command.

Results go to stdout, with `print`. Warnings (`warn`), status messages (`info`) and errors go to stderr. Both streams
escape control characters, because names and texts come from other people's frames, records and traces.
"""

import json
import logging
import os
import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, redirect_stdout, suppress
from typing import TextIO, cast

from roamcast.cli.errors import with_flags
from roamcast.errors import RoamcastError

_quiet = False
_warned: set[str] = set()


class OutputError(Exception):
    """Standard output cannot be written."""


def warn(warning: object) -> None:
    """Print "warning: ..." for a Diagnostic or a string, unless this command already printed the same warning."""
    if (text := str(warning).replace("\n", "\\n")) not in _warned:
        _warned.add(text)
        print_error(f"warning: {text}")


def info(message: str) -> None:
    """Print a status message. A message that ends in "..." announces a step, and -q suppresses it."""
    if not message.endswith("..."):
        print_error(f"roamcast: {message}")
    elif not _quiet:
        print_error(message)


def hint(message: str) -> None:
    """Print a suggestion for the next command on stdout, unless -q was given."""
    if not _quiet:
        print(message)


def print_error(line: str) -> None:
    """Print a line on stderr, with flags in place of the API's arguments."""
    print(with_flags(line), file=sys.stderr, flush=True)


def print_lines(lines: Iterable[str]) -> None:
    """Print lines until the reader closes the pipe."""
    for line in lines:
        print(line)
        if not has_reader():
            return


def print_report(text: str) -> None:
    """Print a report on stdout, and its "warning: " lines on stderr, in their original order."""
    for line in text.split("\n"):
        print(line, file=sys.stderr if line.startswith("warning: ") else sys.stdout, flush=True)


def aligned(rows: Iterable[Iterable[object]]) -> list[str]:
    """Return the lines of a table whose columns are aligned on the left."""
    cells = [list(map(str, row)) for row in rows]
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    return ["  ".join(map(str.ljust, row, widths)).rstrip() for row in cells]


def write_bytes(data: bytes) -> None:
    """Write data to stdout unchanged. A terminal gets a line of escaped text instead."""
    if sys.stdout.isatty():
        print(data.decode(errors="replace"), flush=True)
        return
    try:
        while data:  # under PYTHONUNBUFFERED, a disk that fills up takes a part without an error
            data = data[sys.stdout.buffer.write(data) :]
        sys.stdout.buffer.flush()
    except OSError as error:
        cast(_Stdout, sys.stdout)._on_error(error)


def has_reader() -> bool:
    """Return False once the reader of stdout has closed the pipe, as `head` does."""
    return not isinstance(sys.stdout, _Stdout) or sys.stdout.has_reader


def is_quiet() -> bool:
    """Return whether -q was given."""
    return _quiet


def escape(text: str) -> str:
    """Replace unprintable characters, except newlines, with JSON escapes. A line of JSON stays valid."""
    if text.isprintable():
        return text
    return "".join(c if c.isprintable() or c == "\n" else json.dumps(c)[1:-1] for c in text)


def raw(stream: TextIO) -> TextIO:
    """Return a stream without escaping, for displays that move the cursor."""
    return cast(TextIO, _Stream(stream.wrapped, escaped=False)) if isinstance(stream, _Stream) else stream


@contextmanager
def verbosity(quiet: bool = False, verbose: bool = False) -> Iterator[None]:
    """Apply -q and -v, and print the library's log of progress and stage timings accordingly."""
    global _quiet
    _quiet = quiet
    _warned.clear()
    handler = _LogHandler()
    loggers = {
        logging.getLogger("roamcast.stages"): verbose,
        logging.getLogger("roamcast.progress"): sys.stderr.isatty(),
    }
    for logger, enabled in loggers.items():
        logger.setLevel(logging.INFO if enabled else logging.WARNING)
        logger.addHandler(handler)
    try:
        yield
    finally:
        _quiet = False
        _warned.clear()
        for logger in loggers:
            logger.removeHandler(handler)


def protect_stderr() -> None:
    """From now on, escape stderr and ignore its write errors, so that a full log never ends a run."""
    _reopen_closed_streams()
    if not isinstance(sys.stderr, _Stream):
        sys.stderr = _Stream(sys.stderr)


@contextmanager
def safe_stdout() -> Iterator[None]:
    """Escape stdout, and flush it at the end. Write errors raise OutputError, except for a closed pipe."""
    with redirect_stdout(cast(TextIO, _Stdout(sys.stdout))) as stream:
        try:
            yield
        except SystemExit:  # after --help
            stream.flush()
            raise
        except (RoamcastError, KeyboardInterrupt):
            with suppress(OutputError):  # the first error matters more
                stream.flush()
            raise
        stream.flush()


class _LogHandler(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        info(record.getMessage())


class _Stream:
    """A text stream that escapes its output and ignores write errors."""

    def __init__(self, wrapped: TextIO, escaped: bool = True) -> None:
        self.wrapped = wrapped
        self._escaped = escaped

    def __getattr__(self, name: str) -> object:
        return getattr(self.wrapped, name)

    def write(self, text: str) -> int:
        try:
            self.wrapped.write(escape(text) if self._escaped else text)
        except OSError as error:
            self._on_error(error)
        except UnicodeEncodeError as error:
            raise OutputError(f"cannot write the output in {error.encoding}; set PYTHONUTF8=1") from None
        return len(text)

    def writelines(self, lines: Iterable[str]) -> None:
        for line in lines:
            self.write(line)

    def flush(self) -> None:
        try:
            self.wrapped.flush()
        except OSError as error:
            self._on_error(error)

    def _on_error(self, error: OSError) -> None:
        pass


class _Stdout(_Stream):
    has_reader = True

    def _on_error(self, error: OSError) -> None:
        _discard(self.wrapped)
        if not isinstance(error, BrokenPipeError):
            raise OutputError(f"cannot write the output: {error.strerror}; free some space, or send it elsewhere")
        self.has_reader = False


def _discard(stream: TextIO) -> None:
    """Redirect a stream to /dev/null. Otherwise the interpreter fails to flush it on exit, and returns 120."""
    with suppress(OSError, ValueError), open(os.devnull, "wb") as null:
        os.dup2(null.fileno(), stream.fileno())


def _reopen_closed_streams() -> None:
    """Attach closed standard streams to /dev/null, so that no other file gets their descriptors."""
    for descriptor in range(3):
        try:
            os.fstat(descriptor)
        except OSError:
            os.open(os.devnull, os.O_RDWR)  # takes the lowest free descriptor
    for name in ("stdout", "stderr"):
        if getattr(sys, name) is None:
            setattr(sys, name, open(os.devnull, "w", encoding="utf-8"))
