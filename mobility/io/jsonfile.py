"""Reads a JSON file, with errors that name the file and the line."""

import json
from pathlib import Path
from typing import Any

from roamcast.mobility.io.textfile import TraceError, open_bytes

MAX_JSON_BYTES = 1 << 24  # JSON is parsed in memory, at many times its size


def read_json(path: Path) -> Any:
    """Return the content of a plain or compressed JSON file. Raises TraceError."""
    with open_bytes(path) as stream:
        data = stream.read(MAX_JSON_BYTES + 1)
    if len(data) > MAX_JSON_BYTES:
        raise TraceError(path, None, f"found more than {MAX_JSON_BYTES >> 20} MiB of JSON; export a smaller part")
    try:
        return json.loads(data.decode("utf-8-sig"))
    except UnicodeDecodeError:
        raise TraceError(path, None, "found text that is not UTF-8; save the file as UTF-8") from None
    except json.JSONDecodeError as error:
        problem = f"found invalid or truncated JSON at column {error.colno}; export the file again"
        raise TraceError(path, error.lineno, problem) from None
    except RecursionError, ValueError:
        raise TraceError(path, None, "found extremely deep nesting or long numbers; export the file again") from None
