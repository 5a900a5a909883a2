"""The result files of evaluations.

Each run has one file, written atomically: the line `roamcast-overlay 1 SHA256`, then the result as JSON. The digest
covers the JSON, so a truncated or edited file is detected and its run is repeated.
"""

import hashlib
import json
from enum import Enum, auto
from pathlib import Path
from typing import Any

from roamcast.analysis.errors import AnalysisError
from roamcast.experiments.studies.store import remove_temporary_files
from roamcast.util.atomic_write import check_destination, write_atomic

# The name and version of the file format, for all backends.
FORMAT = "roamcast-overlay 1"


class CorruptResult(ValueError):
    """A result file whose digest does not match, or that belongs to another run."""


class Miss(Enum):
    """The reason why a run has no result to reuse."""

    ABSENT = auto()
    CORRUPT = auto()
    FAILED = auto()
    OTHER_CODE = auto()


def read(path: Path) -> dict[str, Any]:
    """Return a stored result. Raises FileNotFoundError or CorruptResult."""
    head, _, body = path.read_text(encoding="utf-8", errors="replace").partition("\n")
    if head != f"{FORMAT} {hashlib.sha256(body.removesuffix(chr(10)).encode()).hexdigest()}":
        raise CorruptResult(f"{path.name}: its digest does not match")
    result = json.loads(body)
    if not isinstance(result, dict) or result.get("key", path.stem) != path.stem:
        raise CorruptResult(f"{path.name}: not the result of this run")
    return result


def write(path: Path, result: dict[str, Any]) -> None:
    """Store a result atomically. Raises OSError."""
    body = json.dumps(result, separators=(",", ":"), default=str)  # TOML has dates
    write_atomic(path, f"{FORMAT} {hashlib.sha256(body.encode()).hexdigest()}\n{body}\n")


def lookup(path: Path, code: str | None) -> dict[str, Any] | Miss:
    """Return a stored result if it can be reused, or else the reason to execute its run.

    `code` is the backend's source digest, or None to accept a result of any code. Raises AnalysisError.
    """
    try:
        result = read(path)
    except FileNotFoundError:
        return Miss.ABSENT
    except CorruptResult:
        return Miss.CORRUPT
    except OSError as error:
        raise AnalysisError(f"{path}: cannot be read: {error.strerror}") from None
    if "failed" in result:
        return Miss.FAILED
    return result if code in (None, result.get("code")) else Miss.OTHER_CODE


def results_folder(out: Path) -> Path:
    """Return the folder of an evaluation's result files, and create it. `out` must be locked. Raises OSError."""
    folder = out / "results"
    if folder.is_symlink():
        check_destination(folder)
    folder.mkdir(exist_ok=True)
    remove_temporary_files(folder)
    return folder.resolve()
