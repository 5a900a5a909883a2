"""The result files of evaluations, and the lock on the folder of an evaluation or a study.

Each run has one file, written atomically: the line `roamcast-overlay 1 SHA256`, then the result as JSON. The digest
covers the JSON, so a truncated or edited file is detected and its run is repeated.
"""

from __future__ import annotations

import fcntl
import hashlib
import json
import re
from collections.abc import Iterator
from contextlib import contextmanager
from enum import Enum, auto
from pathlib import Path
from typing import Any

from roamcast.analysis.errors import AnalysisError
from roamcast.util import sudo
from roamcast.util.atomic_write import TEMP_SUFFIX, check_destination, write_atomic

# The name and version of the file format, for all backends.
FORMAT = "roamcast-overlay 1"
_TEMPORARY = re.compile(rf"\.[0-9a-f]+{re.escape(TEMP_SUFFIX)}")


class CorruptResult(ValueError):
    """A result file whose digest does not match, or that belongs to another run."""


class Miss(Enum):
    """The reason why a run has no result to reuse."""

    ABSENT = auto()
    CORRUPT = auto()
    FAILED = auto()
    OTHER_CODE = auto()


def key(parameters: dict[str, Any]) -> str:
    """Return the file stem of a run, which is a hash of its parameters."""
    return hashlib.sha256(json.dumps(parameters, sort_keys=True, default=repr).encode()).hexdigest()[:20]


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


def remove_temporary_files(folder: Path) -> None:
    """Remove the partial files of a process that was killed while writing."""
    for path in folder.iterdir():
        if _TEMPORARY.fullmatch(path.name):
            path.unlink(missing_ok=True)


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


@contextmanager
def locked_folder(out: Path, kind: str, name: str, product: str) -> Iterator[None]:
    """Create and lock `out`.

    `kind` is "study" or "evaluation", and names the lock file, which holds `name`. `product` names the main output in
    error messages. Raises AnalysisError if the folder is in use or belongs to another name.
    """
    for other in {"evaluation", "study"} - {kind}:
        if (out / other).exists():
            raise AnalysisError(f"{out}: holds the results of another command (its file {other}); give another `out=`")
    try:
        sudo.declare_output(out / "runs")
        out.mkdir(parents=True, exist_ok=True)
        check_destination(out / kind)
        file = (out / kind).open("a+", encoding="utf-8", errors="replace")
    except OSError as error:
        raise AnalysisError(f"{error.filename}: cannot be created: {error.strerror}; give another `out=`") from None
    with file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise AnalysisError(
                f"{out}: another process is using it; wait until it ends, or give another `out=`"
            ) from None
        except OSError:  # a file system that has no locks
            pass
        file.seek(0)
        owner = file.read(1000).strip()
        if owner not in ("", name):
            raise AnalysisError(
                f"{out}: holds the {kind} {owner!r}, whose {product} would be lost; give another `out=`"
            )
        if not owner:
            print(name, file=file, flush=True)
        remove_temporary_files(out)
        yield


def results_folder(out: Path) -> Path:
    """Return the folder of an evaluation's result files, and create it. `out` must be locked. Raises OSError."""
    folder = out / "results"
    if folder.is_symlink():
        check_destination(folder)
    folder.mkdir(exist_ok=True)
    remove_temporary_files(folder)
    return folder.resolve()
