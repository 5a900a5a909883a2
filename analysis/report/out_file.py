"""The file that `--out` names: whether it may be written, and writing it."""

from collections.abc import Sequence
from pathlib import Path

from roamcast.analysis.errors import AnalysisError
from roamcast.util.atomic_write import write_atomic

_RESERVED = {  # the files of a run or a study, by the file that marks its folder
    "scenario.toml": ("manifest.json", "summary.json", "publications.csv", "report.html"),
    "runs.parquet": ("runs.csv", "columns.csv"),
}


def check_name(path: Path, formats: Sequence[str]) -> None:
    """Raise AnalysisError unless `path` is a suitable output file."""
    if path.suffix not in formats:
        raise AnalysisError(f"{path}: unknown file format; end the name with {' or '.join(formats)}")
    if not path.parent.is_dir():
        raise AnalysisError(f"{path}: there is no folder {path.parent}; make it, or choose another")
    if any(path.name in names and path.with_name(mark).exists() for mark, names in _RESERVED.items()):
        raise AnalysisError(f"{path}: belongs to the run or study in that folder; choose another name")


def write_text(path: Path, text: str) -> None:
    """Replace a file atomically. Raises AnalysisError."""
    try:
        write_atomic(path, text)
    except OSError as error:
        raise AnalysisError(f"{path}: cannot be written: {error.strerror}") from None
