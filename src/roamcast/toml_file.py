"""Decodes every TOML file: scenarios, studies, fleets, node files and keys. It needs only the standard library."""

import json
import re
import tomllib
import unicodedata
from pathlib import Path
from typing import Any

from roamcast.errors import RoamcastError

MAX_BYTES = 12 << 20  # 100,000 positions take 10 MiB in a run's scenario.toml
MAX_KEY_PARTS = 8  # tomllib's memory grows with the square of a key's parts
MAX_DEPTH = 32  # lists and inline tables inside each other; tomllib and the checks after it are recursive
_PART = r"""(?:[\w-]++|"(?:[^"\\\n]|\\.)*+"|'[^'\n]*+')[ \t]*+\.[ \t]*+"""
# Strings and comments are tokens, so that their dots and brackets do not count. Closing quotes are optional, or each
# quote in an unclosed string would start another search to its end.
_TOKEN = re.compile(
    rf"""
    (?P<opening> [\[{{] )
    | (?P<closing> [\]}}] )
    | (?P<long_key> (?<![\w-]) (?:{_PART}){{{MAX_KEY_PARTS}}} )
    | "{{3}} (?:[^"\\]|\\[\s\S]|"(?!""))*+ "{{0,5}}
    | '{{3}} (?:[^']|'(?!''))*+ '{{0,5}}
    | " (?:[^"\\\n]|\\.)*+ "?
    | ' [^'\n]*+ '?
    | \# .*
    """,
    re.VERBOSE,
)
_SHOWN = 60  # characters on each side of a problem
_SECRET = re.compile(r"(?i)secret|passw|token|key|psk|[a-z0-9+/]{24}")
_SLIPS = (  # what stands before the problem, what begins at it, and the advice
    (r"\d$", r",\d", "write a decimal point, as in 0.5, and a list in brackets, as in [0, 5]"),
    (r"\d\.\d+$", r"\.\d|[abgn]\b", "text needs quotes"),
    (
        r"\d ?$",
        r"[A-Za-z%]",
        "write a number without its unit, as in 150; lengths are in m, times in s, and shares from 0 to 1",
    ),
    (r"", r"[-+]?\.\d", "write a digit before the point, as in 0.5"),
    (r"\d$", r"\.(?!\d)", "write a digit after the point, as in 5.0"),
    (r"", r"\(", "write a list in square brackets, as in [400, 400]"),
    (r"^[^=]*$", r":", "write = between a key and its value"),
    (r"", r";|//", "begin a comment with #, and end a line without a semicolon"),
)


class TomlError(RoamcastError, ValueError):
    """A file is not TOML, or is past a limit. The message has the line and the remedy, and quotes no secret."""


def read(path: Path) -> dict[str, Any]:
    """Return the tables of a file. Raises OSError, or TomlError, whose message lacks the path."""
    with path.open("rb") as file:
        data = file.read(MAX_BYTES + 1)
    if len(data) > MAX_BYTES:
        raise TomlError(f"more than {MAX_BYTES >> 20} MiB; give a smaller TOML file, with any movement in a trace")
    return parse(decode(data), shows_line=path.suffix == ".toml")


def decode(data: bytes) -> str:
    """Return the text of a file in UTF-8, or in the UTF-16 that PowerShell's `>` writes. Raises TomlError."""
    try:
        text = data.decode(json.detect_encoding(data))
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        raise TomlError(
            f"line {line}: not UTF-8, but in another encoding such as Windows-1252, or not a text file; "
            "save it as UTF-8"
        ) from None
    return text.replace("\r\n", "\n").replace("\r", "\n")


def parse(text: str, shows_line: bool = False) -> dict[str, Any]:
    """Return the tables of a text. Raises TomlError, which may quote the line if `shows_line` is set."""
    _check_nesting(text)
    try:
        return tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        shown = _shown_line(text, str(error)) if shows_line else ""
        raise TomlError(f"not TOML: {error}{shown}; correct that line{_hint(text, str(error))}") from None
    except ValueError:  # Python refuses to convert thousands of digits
        raise TomlError("found a number with too many digits; shorten it") from None


def _place(text: str, problem: str) -> tuple[list[str], int]:
    """Return the lines up to that of a problem, and its index in the last one."""
    if place := re.search(r"line (\d+), column (\d+)\)$", problem):
        return text.split("\n")[: int(place[1])], int(place[2]) - 1
    lines = text.rstrip().split("\n")  # at the end of the document
    return lines, len(lines[-1])


def _shown_line(text: str, problem: str) -> str:
    """Quote the line of a problem, unless it or the key above it may hold a secret."""
    lines, column = _place(text, problem)
    assignment = next((line for line in reversed(lines) if re.match(r"\s*[\w.-]+\s*=", line)), "")
    if _SECRET.search(lines[-1]) or _SECRET.search(assignment):
        return ""
    part = lines[-1][max(column - _SHOWN, 0) : column + _SHOWN].strip()
    return " in `" + "".join(character if character.isprintable() else "?" for character in part) + "`"


def _hint(text: str, problem: str) -> str:
    """Say what to write for a common slip, or name a character that web pages bring in and that is hard to see."""
    lines, column = _place(text, problem)
    line = lines[-1]
    character = line[column:][:1]
    if line.startswith("```"):
        return " (remove the code fence)"
    if re.match(r"(?i)(true|false)\b", line[column:]):
        return " (write true and false in lower case)"
    if "\\" in line and re.match("Invalid hex value|Unescaped", problem):
        return " (put text with backslashes in single quotes, such as 'C:\\traces')"
    if not character.isascii():
        return f" (the character there is {unicodedata.name(character, 'unknown')}; type it again in ASCII)"
    for before, after, advice in _SLIPS:
        if re.search(before, line[max(column - _SHOWN, 0) : column]) and re.match(after, line[column:]):
            return f" ({advice})"
    return " (text needs quotes)" if problem.startswith("Invalid value") else ""


def _check_nesting(text: str) -> None:
    depth = 0
    for token in _TOKEN.finditer(text):
        if token.lastgroup == "long_key":
            raise _error_at(token, f"found a key of more than {MAX_KEY_PARTS} parts; give one with fewer dots")
        if token.lastgroup == "closing":
            depth -= 1
        elif token.lastgroup == "opening":
            depth += 1
        if depth > MAX_DEPTH:
            raise _error_at(token, f"found lists or tables nested more than {MAX_DEPTH} deep; close or flatten them")


def _error_at(token: re.Match[str], problem: str) -> TomlError:
    line = token.string.count("\n", 0, token.start()) + 1
    return TomlError(f"line {line}: {problem}")
