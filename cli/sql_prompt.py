"""The prompt of `roamcast sql`, which reads queries from a terminal or a pipe."""

import io
import re
import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress

from roamcast.cli import signals
from roamcast.cli.console import has_reader, info, print_error
from roamcast.cli.errors import USAGE_ERROR
from roamcast.errors import RoamcastError

_COMMENT = r"--[^\n]*|/\*.*?(?:\*/|\Z)"
_QUOTED = r"""'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|`[^`]*`"""
_STATEMENT = re.compile(rf"""((?:{_COMMENT}|{_QUOTED}|[^;'"`])*+);""", re.DOTALL)
_LEADING_COMMENTS = re.compile(rf"(?:\s|{_COMMENT})*", re.DOTALL)


def run(execute: Callable[[str], None]) -> int:
    """Call `execute` with each query until the input ends, also after a RoamcastError. Return the exit code.

    On a terminal, Ctrl-C cancels only the current query. With other input, a failed query gives USAGE_ERROR.
    """
    if isinstance(sys.stdin, io.TextIOWrapper):
        sys.stdin.reconfigure(errors="surrogateescape")  # a query in another encoding must not end the session
    if not sys.stdin.isatty():
        return 0 if _execute_all(execute, lambda prompt: sys.stdin.readline()) else USAGE_ERROR
    with suppress(ImportError):
        import readline  # noqa: F401 (gives `input` line editing and a history)
    info("end each query with a semicolon; SHOW TABLES; lists the tables, and Ctrl-D quits")
    signal.signal(signal.SIGINT, signal.default_int_handler)  # so that only SIGTERM counts for `was_interrupted`
    while True:
        try:
            _execute_all(execute, _read_from_terminal)
            return 0
        except KeyboardInterrupt:
            if signals.was_interrupted():
                raise
            print(file=sys.stderr)


def statements(read_line: Callable[[str], str]) -> Iterator[str]:
    """Yield each statement as soon as its semicolon is read. The last one needs none.

    `read_line` takes a prompt, and returns an empty string at the end of the input.
    """
    text = ""
    while line := read_line("...> " if _code(text) else "sql> "):
        text += line
        if _code(text).rstrip("; \n").lower() in ("exit", "quit"):
            return
        while match := _STATEMENT.match(text):
            text = text[match.end() :]
            if statement := _code(match[1]):
                yield statement
    if statement := _code(text):
        yield statement


def _code(text: str) -> str:
    """Return the text without leading comments and surrounding space."""
    return _LEADING_COMMENTS.sub("", text, count=1).strip()


def _execute_all(execute: Callable[[str], None], read_line: Callable[[str], str]) -> bool:
    """Execute the statements, and return whether all have succeeded."""
    succeeded = True
    for statement in statements(read_line):
        try:
            execute(statement)
        except RoamcastError as error:
            print_error(f"roamcast: {error}")
            succeeded = False
        sys.stdout.flush()
        if not has_reader():
            break
    return succeeded


def _read_from_terminal(prompt: str) -> str:
    try:
        if sys.stdout.isatty():
            return input(prompt) + "\n"
        print(prompt, end="", file=sys.stderr, flush=True)  # `input` would write it among the results
        return input() + "\n"
    except EOFError:
        print(file=sys.stderr)
        return ""
