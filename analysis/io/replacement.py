"""Replace a run's results, so that an interruption at any point leaves either the earlier ones or the new ones.

An analysis writes a *draft* of the tables into the run's staging folder, where readers do not look. One write of the
commit marker then makes the draft the run's tables. This marker lists the draft's files, and readers find each of them
either in the draft or in its place. Once all have been moved, the marker is written again without the list.

This needs no lock and no atomic rename, which object stores lack. All functions raise OSError.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple

from roamcast.analysis.io import unfinished
from roamcast.analysis.io.filesystem import move, remove, remove_tree, write_atomic
from roamcast.analysis.io.run import SUMMARY_FILE, Run
from roamcast.analysis.io.warehouse import DRAFTED, SWEEP, RunTables, Warehouse


class Outputs(NamedTuple):
    """What an analysis has made besides the draft of its tables."""

    marker: dict[str, Any]
    report: str | None  # HTML


@contextmanager
def drafting(tables: RunTables) -> Iterator[RunTables]:
    """Yield an empty draft of the tables. It is discarded unless the caller commits it."""
    _clean_up(tables)
    try:
        yield tables.draft
    except BaseException:
        with suppress(OSError):  # the first error says more
            _clean_up(tables)
        raise


def commit(run: Run, tables: RunTables, outputs: Outputs, superseded: Sequence[RunTables] = ()) -> None:
    """Make the draft the run's tables, and replace its summary and its report.

    `superseded` are the tables of earlier contents of the run directory, which have other ids.
    """
    marker = dict(outputs.marker)
    if SWEEP in (earlier := tables.marker() or {}):  # or the next sweep would repeat the run
        marker[SWEEP] = earlier[SWEEP]
    files = {table: [path.name for path in tables.draft.files(table)] for table in tables.draft.stored_tables()}
    # With other inputs, the run counts as changed, so the next command repeats whatever is left undone below.
    tables.write_marker(marker | {DRAFTED: files, "inputs": f"unfinished-{marker['inputs']}"})

    for other in superseded:
        other.clear()
    warehouse = Warehouse(tables.root)
    if tables.is_inside(run):  # `compaction.updating` guards the other warehouses
        warehouse.begin_update([*files, *tables.stored_tables()])
        warehouse.keep_only(tables)
    _move_files(tables, files)
    if outputs.report is None:
        tables.report_path(run).unlink(missing_ok=True)
    else:
        write_atomic(tables.report_path(run), outputs.report)
    if tables.owns(run):
        write_atomic(run.path / SUMMARY_FILE, json.dumps(marker["summary"], indent=1) + "\n")
    if tables.is_inside(run):
        warehouse.end_update()
    tables.commit(**marker)


def clean_up(warehouse: Warehouse) -> None:
    """Complete or discard the drafts that interrupted analyses have left. No other process may write meanwhile."""
    for tables in warehouse.with_staging():
        _clean_up(tables)


def _clean_up(tables: RunTables) -> None:
    marker = tables.marker() or {}
    if DRAFTED in marker:
        _move_files(tables, marker.pop(DRAFTED))
        tables.write_marker(marker)
    remove_tree(tables.staging)


def _move_files(tables: RunTables, files: Mapping[str, Sequence[str]]) -> None:
    """Leave exactly these files of the draft in the run's folders. Some may be there already."""
    for table in tables.stored_tables():
        if table not in files:
            remove_tree(tables.folder(table))
            continue
        for path in unfinished.contents(tables.folder(table)):
            if path.name not in files[table]:
                remove(path)
    for table in files:
        for path in tables.draft.files(table):
            move(path, tables.folder(table) / path.name)
