"""Compares a run's files with the fingerprints in its manifest. A truncated or swapped file can look intact."""

from contextlib import suppress
from pathlib import Path

from roamcast.analysis.io.filesystem import AnyPath, relative_name
from roamcast.analysis.io.run import Run
from roamcast.util.checksums import fingerprint


def changed_files(run: Run) -> list[str]:
    """Return the names of the files that were changed, and of the record files that were added, after the run."""
    if not (recorded := run.manifest.get("files")):  # a killed run has none
        return []
    changed = [name for log in run.logs if (name := relative_name(log, run.path)) not in recorded]
    for name, expected in recorded.items():
        with suppress(FileNotFoundError):  # captures may be deleted or compressed; other readers report their files
            if expected and not _matches(run.path / name, expected):
                changed.append(name)
    return changed


def _matches(path: AnyPath, expected: str) -> bool:
    """On S3, only the size is compared, because a checksum would download every capture."""
    if not expected.startswith(f"{path.stat().st_size} "):
        return False
    return not isinstance(path, Path) or fingerprint(path) == expected
