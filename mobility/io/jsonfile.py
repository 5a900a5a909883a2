"""Reads a JSON file, with errors that name the file and the line."""

import json
from pathlib import Path
from typing import Any

from roamcast.mobility.io.textfile import TraceError, open_bytes, read_lines

MAX_JSON_BYTES = 1 << 24  # JSON is parsed in memory, at many times its size


def read_json(path: Path, encoding: str | None = None) -> Any:
    """Return the content of a plain or compressed JSON file. Raises TraceError."""
    with open_bytes(path) as stream:
        size = len(stream.read(MAX_JSON_BYTES + 1))
    if size > MAX_JSON_BYTES:
        raise TraceError(path, None, f"found more than {MAX_JSON_BYTES >> 20} MiB of JSON; export a smaller part")
    return parse_json(path, "\n".join(read_lines(path, encoding=encoding)))


def parse_json(path: Path, text: str, first_line: int = 1) -> Any:
    """Return the value of a JSON text that begins in this line of a file. Raises TraceError."""
    try:
        return json.loads(text)
    except json.JSONDecodeError as error:
        problem = f"found invalid or truncated JSON at column {error.colno}; export the file again"
        raise TraceError(path, first_line - 1 + error.lineno, problem) from None
    except RecursionError, ValueError:
        raise TraceError(path, None, "found extremely deep nesting or long numbers; export the file again") from None
