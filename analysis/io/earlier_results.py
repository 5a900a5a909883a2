"""Keep the results that an earlier release stored in a run directory, before an analysis replaces them.

Today's analysis may lack a record that it needs for a number, so it cannot stand in for the earlier one.
"""

import json
import math
import shutil
from collections.abc import Iterator, Mapping
from typing import Any

from roamcast.analysis.io import analyser
from roamcast.analysis.io.filesystem import AnyPath, write_atomic
from roamcast.analysis.io.locks import LOCK_FILE
from roamcast.analysis.io.run import REPORT_FILE, SUMMARY_FILE, Run
from roamcast.diagnostics import Diagnostic
from roamcast.migrations import metrics
from roamcast.migrations import tables as migrations

FOLDER_PREFIX = "results-v"  # followed by the version of the tables, and by the release if that is known


def keep(run: Run, tables_version: int, marker: migrations.Marker | None = None) -> None:
    """Copy the run's tables, report and summary into a folder of their own, if another release made them.

    `marker` is that of the run's own tables, if it has any. Raises OSError.
    """
    summary = _read_summary(run.path)
    version = min(tables_version, migrations.version_of_summary(summary)) if summary else tables_version
    if marker:
        release = analyser.release(marker)
        is_of_other_release = not analyser.is_this_release(marker)
    else:  # a study has the tables of its runs, which it analysed as it recorded them
        release = ""
        is_of_other_release = bool(summary) and run.manifest.get("roamcast") not in (None, analyser.this_release())
    folder = run.path / f"{FOLDER_PREFIX}{version}-{release}".removesuffix("-")
    is_earlier = version < migrations.TABLES.version or is_of_other_release
    if not is_earlier or (folder / SUMMARY_FILE).is_file():
        return
    _copy(run.tables, folder / run.tables.name)
    _copy(run.path / REPORT_FILE, folder / REPORT_FILE)
    if summary:  # last, because it says that the copy is complete
        write_atomic(folder / SUMMARY_FILE, (run.path / SUMMARY_FILE).read_bytes())


def check(run: Run, numbers: Mapping[str, float]) -> Iterator[Diagnostic]:
    """Name the metrics that only the kept results have. `numbers` has today's, with NaN for undefined ones."""
    for folder in run.path.glob(f"{FOLDER_PREFIX}*"):
        stored = metrics.rename(_read_summary(folder).get("numbers", {}))
        lacking = [key for key, value in stored.items() if value is not None and math.isnan(numbers.get(key, math.nan))]
        if lacking:
            message = f"today's definitions give no value for {', '.join(lacking)}"
            yield Diagnostic("earlier-format", "", message, f"the stored values are in {folder.name}/{SUMMARY_FILE}")


def _read_summary(folder: AnyPath) -> dict[str, Any]:
    """Return nothing for a missing or damaged file."""
    try:
        return dict(json.loads((folder / SUMMARY_FILE).read_bytes()))
    except FileNotFoundError, NotADirectoryError, TypeError, ValueError:
        return {}


def _copy(source: AnyPath, target: AnyPath) -> None:
    if source.is_dir():
        for entry in source.iterdir():
            _copy(entry, target / entry.name)
    elif source.is_file() and source.name != LOCK_FILE:
        target.parent.mkdir(parents=True, exist_ok=True)
        with source.open("rb") as original, target.open("wb") as copy:
            shutil.copyfileobj(original, copy)
