"""Analyse one run in the current process, and commit the result to a warehouse."""

import math
from collections.abc import Sequence
from typing import Any

import pyarrow as pa

from roamcast.analysis.errors import file_errors
from roamcast.analysis.io import catalog, replacement, runs_table, warehouse
from roamcast.analysis.io.filesystem import PathLike
from roamcast.analysis.io.provenance import as_written, input_files, provenance, user_scenario
from roamcast.analysis.io.run import Run, read
from roamcast.analysis.io.schema import RUN_TABLES, arrow_schema
from roamcast.analysis.io.warehouse import RunTables
from roamcast.analysis.metrics.result import RunResult
from roamcast.analysis.network.timeline import mark_times
from roamcast.analysis.pipeline import stage_plan
from roamcast.analysis.pipeline.tasks import InProcess
from roamcast.analysis.report.text import Summary
from roamcast.migrations import tables as migrations


def analyse_run(
    run: Run | PathLike,
    tables: RunTables | None = None,
    *,
    study: str = "",
    setting: str = "",
    keep_records: bool = True,
    report: bool = False,
    superseded: Sequence[RunTables] = (),
) -> RunResult:
    """Analyse a run without Spark, and replace its `tables` (default: those in the run directory).

    `study` and `setting` name the run in a sweep. `superseded` is as for `replacement.commit`.
    Raises AnalysisError, and then keeps the earlier results.
    """
    run = run if isinstance(run, Run) else read(run)
    with file_errors(run.path):
        tables = tables or warehouse.run_tables(run)
        inputs = warehouse.input_fingerprint(run)
        with replacement.drafting(tables) as draft:
            result = stage_plan.execute(InProcess(), run, draft, lambda result: result)
            names = {"study": study, "setting": setting}
            outputs = complete_draft(result, inputs, **names, keep_records=keep_records, report=report)
            replacement.commit(run, tables, outputs, superseded)
    result.tables = tables
    return result


def complete_draft(
    result: RunResult,
    inputs: str,
    *,
    study: str = "",
    setting: str = "",
    keep_records: bool = True,
    report: bool = False,
) -> replacement.Outputs:
    """Write the remaining tables, and return the marker and the report. `inputs` is the run's `input_fingerprint`."""
    run = result.run
    tables = result.tables
    summary = _summary(result)
    tables.write("messages", result.sent)
    if result.order is not None:
        tables.write("misordered", mark_times(result.order.violations, run.window))
    tables.write("warnings", pa.Table.from_pylist(summary["diagnostics"], arrow_schema("warnings")))
    marker = {
        "path": str(run.path.resolve()) if keep_records else None,
        "inputs": inputs,
        "study": study,
        "setting": setting,
        "scenario": user_scenario(run),
        "hosts": len(run.hosts),
        "as_written": as_written(run),
        "input_files": input_files(run),
        "provenance": provenance(run),
        "version": run.manifest.get("roamcast"),
        "commit": run.manifest.get("commit"),
        "outcome": run.manifest.get("outcome", "running").replace("running", "killed"),
        "summary": summary,
    }
    for table in RUN_TABLES:
        tables.write(table, runs_table.build(table, [catalog.summarize(tables, marker)]).drop_columns("run_id"))
    page = None
    if report:
        from roamcast.analysis.report import html  # slow to import

        page = html.render(result)
    if not keep_records:
        tables.drop_records()
    return replacement.Outputs(marker, page)


def _summary(result: RunResult) -> dict[str, Any]:
    """Return the content of summary.json."""
    run = result.run
    summary = Summary.of_run(result)
    return {
        "rules": migrations.TABLES.version,
        "title": summary.title,
        "scenario": run.name,
        "world": run.world,
        "seed": run.seed,
        "window": run.window,
        "grace": run.grace,
        "deadline": run.deadline,
        "ended": run.ended,
        "correct": summary.correct,
        "numbers": {key: None if math.isnan(value) else value for key, value in result.numbers.items()},
        "invalid_because": run.invalid_because,
        "notes": summary.notes,
        "infos": summary.infos,
        "diagnostics": [diagnostic.to_dict() for diagnostic in result.diagnostics],
    }
