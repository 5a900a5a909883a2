"""The work of `roamcast capture frames` and `ingest`. Both check all paths first, and raise AnalysisError."""

from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pyarrow.parquet as pq

from roamcast.analysis.captures import checks, store, text
from roamcast.analysis.captures.datagrams import Secrets
from roamcast.analysis.captures.files import CAPTURE_FILE, Capture, CaptureSet, capture_name
from roamcast.analysis.captures.pcap import format_error
from roamcast.analysis.captures.summary import CaptureSummary
from roamcast.analysis.definitions.messages import enumerate_briefly
from roamcast.analysis.errors import AnalysisError, file_errors
from roamcast.analysis.io import run as runs
from roamcast.analysis.io.filesystem import AnyPath, PathLike, expand
from roamcast.analysis.io.warehouse import input_fingerprint, run_tables
from roamcast.analysis.quality.run_files import check_files
from roamcast.analysis.spark import capture_jobs
from roamcast.analysis.spark.scheduling import analyse_runs
from roamcast.analysis.spark.session import running_jobs
from roamcast.diagnostics import Diagnostic, warnings
from roamcast.util.stages import stage

FILES = "captures"  # the run id of captures that are given without a run
type GetSession = Callable[[], Any]  # returns the SparkSession; called only if there is work


def frames(
    paths: Sequence[PathLike], get_session: GetSession, out: Path | None = None, secrets: Secrets = ()
) -> Iterator[str]:
    """Analyse captures and runs, and yield the lines of the report. `out` is a new folder for the complete tables."""
    sets = [captures._replace(secrets=secrets) for captures in find_capture_sets(paths)]
    if out is not None and out.exists():
        raise AnalysisError(f"{out}: exists already; choose another folder with --out, or remove it")
    if out is not None and not out.parent.is_dir():
        raise AnalysisError(f"{out}: there is no folder {out.parent}; create it, or choose another with --out")
    with stage("start Spark"):
        spark = get_session()
    for status in analyse_runs(spark, [captures.run for captures in sets if captures.run]):
        if status.error:
            yield checks.problem("", f"the records are not compared: {status.error}").format()
    with running_jobs(spark):
        summaries = capture_jobs.summarize(spark, sets, None if out else text.MAX_ROWS + 1)
    reports = [(summary, _notes(summary)) for summary in summaries]
    if out is not None:
        _write_tables(reports, out)
    for summary, notes in reports:
        yield from text.format_summary(summary, notes)
    if out is not None:
        yield f"All rows: {out}"


def ingest(paths: Sequence[PathLike], get_session: GetSession, secrets: Secrets = ()) -> Iterator[str]:
    """Update the tables of runs, including `frames`, and yield status lines. Failed runs raise after all others."""
    sets = _read_runs([path for pattern in paths for path in expand(pattern)])
    sets = [captures._replace(secrets=secrets) for captures in sets]
    statuses = analyse_runs(get_session, [captures.run for captures in sets if captures.run])
    analysed = [(captures, status) for captures, status in zip(sets, statuses, strict=True) if not status.error]
    if pending := [captures for captures, _ in analysed if captures.captures and not store.is_usable(captures)]:
        _ingest_frames(get_session(), pending)
    for captures, status in analysed:
        marker = store.read_marker(captures) or {}
        if status.state == "unchanged" and captures not in pending:
            yield f"{status.path}: nothing has changed since it was ingested"
        elif marker:
            yield f"{status.path}: records, and {marker['frames']:,} frames of {len(captures.captures)} captures"
        else:
            yield f"{status.path}: records, and no captures"
        rows = [*store.own_tables(captures).read("warnings").to_pylist(), *marker.get("warnings", ())]
        yield from dict.fromkeys(warning.format() for warning in warnings(map(Diagnostic.from_dict, rows)))
    if errors := [status.error for status in statuses if status.error]:
        raise AnalysisError("; ".join(errors))


def find_capture_sets(paths: Sequence[PathLike]) -> list[CaptureSet]:
    """Return a capture set for each run directory, and one for all files, which count as sniffers' captures."""
    directories = []
    files = dict[tuple[str, str], Capture]()
    for path in (path for pattern in paths for path in expand(pattern)):
        if not path.is_file():
            if CAPTURE_FILE.fullmatch(path.name):
                raise AnalysisError(f"{path}: no such file; give a capture, or a run directory")
            directories.append(path)
            continue
        name = capture_name(path.name)
        capture = Capture(f"capture {name}" if name.isdecimal() else name, path)  # a number would mean a node
        if (other := files.setdefault((name, capture.piece), capture)) is not capture:
            raise AnalysisError(f"{path} and {other.path} have the same name in the tables; rename one")
    errors = {}
    for _, path in files.values():
        with file_errors(path):
            errors[path] = format_error(path)
    if errors and all(errors.values()) and not directories:  # beside others, a damaged file gets a warning
        path, error = next(iter(errors.items()))
        raise AnalysisError(f"{path}: not a capture ({error}); give a file in the format pcap or pcapng")
    sets = _read_runs(directories)
    for path, captures in zip(directories, sets, strict=True):
        if not captures.captures:
            raise AnalysisError(f"{path}: has no captures; run it with run.capture = true, or give a capture")
    return [*sets, CaptureSet(FILES, list(files.values()))] if files else sets


def _read_runs(paths: Sequence[AnyPath]) -> list[CaptureSet]:
    sets: dict[str, CaptureSet] = {}
    for path in paths:
        with file_errors(path):
            run = runs.read(path)
            if (run_id := run_tables(run).run_id) in sets:
                raise AnalysisError(f"{path}: the same run is given twice; give it once")
            sets[run_id] = CaptureSet.of_run(run, run_id)
    return list(sets.values())


def _ingest_frames(spark: Any, sets: Sequence[CaptureSet]) -> None:
    fingerprints = []
    for run in (captures.run for captures in sets if captures.run):
        with file_errors(run.path):
            store.clear(run)
            fingerprints.append(input_fingerprint(run))
    with running_jobs(spark):
        summaries = capture_jobs.summarize(spark, sets, max_events=0, stores_frames=True)
    for summary, fingerprint in zip(summaries, fingerprints, strict=True):
        captures = summary.captures
        total, _, malformed = summary.counts
        diagnostics = list(checks.check_skipped(captures))
        if malformed:
            files = sorted(summary.tables["malformed"]["file"].unique().to_pylist())
            message = f"{malformed:,} of {total:,} frames are malformed, in {enumerate_briefly(files)}"
            diagnostics.append(checks.problem("captures", message, "see `roamcast capture frames`"))
        if "disagreements" in summary.tables:
            diagnostics += checks.check_disagreements(summary.tables["disagreements"])
        store.commit(captures, fingerprint, frames=total, warnings=[item.to_dict() for item in diagnostics])


def _notes(summary: CaptureSummary) -> list[str]:
    run = summary.captures.run
    diagnostics = []
    invalid = []
    if run:
        diagnostics = warnings(check_files(run))
        invalid = [f"warning: the run is not valid: {reason}" for reason in run.invalid_because]
    diagnostics += checks.check_captures(summary)
    return [*text.describe_rates(summary), *invalid, *(diagnostic.format() for diagnostic in diagnostics)]


def _write_tables(reports: Sequence[tuple[CaptureSummary, list[str]]], out: Path) -> None:
    """Write the tables and notes atomically; with several capture sets, into a subfolder per run id."""
    with file_errors(out), TemporaryDirectory(prefix=f".{out.name}.", dir=out.parent) as temporary:
        staging = Path(temporary, out.name)
        for summary, notes in reports:
            folder = staging / summary.captures.run_id if len(reports) > 1 else staging
            folder.mkdir(parents=True)
            (folder / "notes.txt").write_text("".join(f"{note}\n" for note in notes), encoding="utf-8")
            for name, table in summary.tables.items():
                pq.write_table(text.sort_table(name, table), folder / f"{name}.parquet")
        staging.rename(out)
