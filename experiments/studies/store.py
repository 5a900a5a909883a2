"""The key of a run, and the lock on the folder of an evaluation or a study."""

import fcntl
import hashlib
import json
import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.locks import flock
from roamcast.util import sudo
from roamcast.util.atomic_write import TEMP_SUFFIX, check_destination

_TEMPORARY = re.compile(rf"\.[0-9a-f]+{re.escape(TEMP_SUFFIX)}")


def key(parameters: dict[str, Any]) -> str:
    """Return the file stem of a run, which is a hash of its parameters."""
    return hashlib.sha256(json.dumps(parameters, sort_keys=True, default=repr).encode()).hexdigest()[:20]


def remove_temporary_files(folder: Path) -> None:
    """Remove the partial files of a process that was killed while writing."""
    for path in folder.iterdir():
        if _TEMPORARY.fullmatch(path.name):
            path.unlink(missing_ok=True)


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
        if not flock(file.fileno(), fcntl.LOCK_EX | fcntl.LOCK_NB):
            raise AnalysisError(f"{out}: another process is using it; wait until it ends, or give another `out=`")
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
