"""Find run directories, and read the summaries of analysed runs from warehouses and studies."""

import difflib
import math
import os
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from roamcast.analysis.definitions.registry import SAFETY
from roamcast.analysis.errors import AnalysisError, file_errors
from roamcast.analysis.io import earlier_runs, membership, study_table
from roamcast.analysis.io.filesystem import AnyPath, PathLike, as_path, expand
from roamcast.analysis.io.membership import Member
from roamcast.analysis.io.run import REPORT_FILE
from roamcast.analysis.io.schema import TABLES
from roamcast.analysis.io.warehouse import RunTables, Warehouse, is_record_kind, is_warehouse
from roamcast.analysis.io.warehouse import table_names as warehouse_tables
from roamcast.diagnostics import Diagnostic
from roamcast.migrations import tables as migrations
from roamcast.topologies.scenario.file_names import placeholders
from roamcast.topologies.scenario.keys import PAIRS

MAX_DEPTH = 3  # of the search for runs, as in runs/PROTOCOL/RATE/SEED
STUDY_KEYS = ("study", "setting", "label")  # A study gives these to its runs, besides the keys of their scenarios.
RUN_KEY = "run_id"  # selects a run like a key, but is no part of a setting
FORMAT_KEY = "stored.format"
# A study may vary one end of a range, as with `mobility.maxspeed`. This gives the range's key and the end's index.
_HALVES = {
    f"mobility.{name}": (f"mobility.{pair}", index) for pair, names in PAIRS.items() for index, name in enumerate(names)
}


@dataclass(frozen=True)
class RunSummary:
    """The settings and metrics of one analysed run. A run that studies share has a summary for each of them."""

    run_id: str
    name: str  # of the scenario
    seed: int
    keys: Mapping[str, Any] = field(repr=False)  # the resolved scenario and its provenance, by dotted key
    metrics: Mapping[str, float] = field(repr=False)  # NaN where the run has no value
    setting: str = ""  # the label within a study
    title: str = ""
    version: str = ""  # of the Roamcast that recorded the run
    diagnostics: Sequence[Diagnostic] = ()
    invalid_because: Sequence[str] = ()
    tables: RunTables | None = None  # None if only a study's runs.parquet is available
    path: AnyPath | None = None  # the run directory, unless a sweep discarded it
    report: AnyPath | None = None
    files: Mapping[str, str] = field(default_factory=dict, repr=False)  # its input files; `keys` has their families
    repetition_keys: frozenset[str] = field(default=frozenset(), repr=False)  # vary within a setting, as a seed does
    pooled_files: str = field(default="", repr=False)  # set if files are the repetitions (comparison/repetitions.py)
    study: str = ""
    study_folder: str = field(default="", repr=False)  # tells studies of the same name apart
    study_values: Mapping[str, Any] = field(default_factory=dict, repr=False)  # of the keys that the study sets
    marker: Mapping[str, Any] = field(default_factory=dict, repr=False, compare=False)  # of its tables

    def __str__(self) -> str:
        return str(self.path) if self.path and not self.setting else f"{self.setting or self.name}, seed {self.seed}"

    @property
    def place(self) -> tuple[str, str]:
        """The study and the id, which together tell the summaries of a shared run apart."""
        return self.study, self.run_id

    def has_results_of(self, other: RunSummary) -> bool:
        """Return whether the metrics that both runs have are equal. Other code, or real time, gives other results."""
        for key in self.metrics.keys() & other.metrics.keys():
            own, theirs = self.metrics[key], other.metrics[key]
            if own != theirs and not math.isnan(own) and not math.isnan(theirs):
                return False
        return True

    @property
    def repetition(self) -> int | str:
        """The name of the independent sample to which the run belongs. It pairs the runs of different settings."""
        return self.pooled_files or self.seed

    @property
    def has_label(self) -> bool:
        """Whether the run belongs to a labeled table of [[settings]] that runs a grid, and thus to a named curve."""
        return bool(self.value("label") != self.setting)

    def value(self, key: str) -> Any:
        """Return the value of a dotted key, or None. `label` is `setting` without the values of the study's grid."""
        if key == "label":
            return study_table.label_of(self.setting)
        return getattr(self, key) if key in (*STUDY_KEYS, RUN_KEY) else self.keys.get(key)


def find(patterns: Iterable[PathLike]) -> Iterator[AnyPath]:
    """Expand wildcards, and replace each other folder with the runs and studies below it. Raises AnalysisError."""
    paths = [path for pattern in patterns for path in expand(pattern)]
    for path in paths:
        if not path.is_dir():
            if len(paths) > 1 and path.exists():  # `runs/*` also matches the figures there
                continue
            problem = "not a folder" if path.exists() else "no such folder"
            raise AnalysisError(f"{path}: {problem}; give run directories, a study or a warehouse")
        if _is_run(path) or is_study(path) or is_warehouse(path):
            yield path
        else:  # without any run inside, the analysis reports what the folder lacks
            with file_errors(path):
                yield from list(_runs_below(path, MAX_DEPTH)) or [path]


def _runs_below(folder: AnyPath, depth: int) -> Iterator[AnyPath]:
    """Yield the run directories and the studies with finished runs down to `depth` levels."""
    children: list[AnyPath] = [*folder.iterdir()]
    for child in sorted(children, key=lambda child: (len(child.name), child.name)):  # s2 before s10
        if child.name.startswith("."):
            continue
        if _is_run(child) or _has_finished_runs(child):
            yield child
        elif depth > 1 and child.is_dir() and not is_study(child) and not is_warehouse(child):
            yield from _runs_below(child, depth - 1)


def _is_run(path: AnyPath) -> bool:
    return (path / "scenario.toml").exists() or (path / "manifest.json").exists()


def _has_finished_runs(path: AnyPath) -> bool:
    """Return whether the folder is a study with results. It lacks its table while a sweep extends it."""
    if (path / study_table.NAME).is_file():
        return True
    return path.is_dir() and is_study(path) and bool(Warehouse(path / study_table.WAREHOUSE).run_ids())


def _has_kept_runs(path: AnyPath) -> bool:
    return (path / study_table.NAME).is_file() and (path / study_table.RUN_DIRECTORIES).is_dir()


def expand_studies(paths: Iterable[AnyPath]) -> Iterator[AnyPath]:
    """Replace each study that has kept all its runs with their directories. Raises AnalysisError."""
    for path in paths:
        runs = read_study(path)[0] if _has_kept_runs(path) else []
        directories = [run.path for run in runs if run.path]
        yield from directories if runs and len(directories) == len(runs) else [path]


def is_study(path: AnyPath) -> bool:
    """Return whether the folder is the output of a sweep."""
    return (path / study_table.NAME).is_file() or (path / study_table.STUDY_FILE).is_file()


def read_run(tables: RunTables) -> RunSummary | None:
    """Return a run's summary from its commit marker, or None if the run is not committed."""
    if (marker := tables.marker()) is None:
        return None
    return summarize(tables, marker)


def summarize(tables: RunTables, marker: Mapping[str, Any]) -> RunSummary:
    """Return a run's summary, given the content of its commit marker."""
    return replace(_summarize(tables.run_id, marker), tables=tables)


def _summarize(run_id: str, marker: Mapping[str, Any]) -> RunSummary:
    marker = migrations.upgrade_marker(marker)
    summary = marker["summary"]
    provenance = marker.get("provenance", {})
    files = marker.get("input_files", {})
    # Earlier keys are preferred for labels, and a file's name says more than the keys that were read from the file.
    leading = {key: value for key, value in provenance.items() if key in files or "." not in key}
    return RunSummary(
        run_id=run_id,
        name=summary["scenario"],
        seed=summary["seed"],
        # A run that was cut short measured another window than its scenario asks for.
        keys=leading | flatten(marker["scenario"]) | {"run.window": summary["window"]} | provenance,
        metrics=stored_metrics(marker),
        setting=marker["setting"],
        title=summary["title"],
        version=f"{marker['version'] or 'unknown'} {(marker['commit'] or '')[:8]}".strip(),
        diagnostics=(*map(Diagnostic.from_dict, summary["diagnostics"]), *earlier_runs.format_note(marker)),
        invalid_because=tuple(summary["invalid_because"]),
        path=as_path(marker["path"]) if marker["path"] else None,
        files=files,
        study=marker.get("study", ""),
        marker=marker,
    )


def stored_metrics(marker: Mapping[str, Any]) -> dict[str, float]:
    """Return the metrics in a commit marker, with NaN where the run has no value."""
    return {key: math.nan if value is None else value for key, value in marker["summary"]["numbers"].items()}


def read_warehouse(root: AnyPath) -> list[RunSummary]:
    """Return the committed runs of a warehouse: each study's in its order, and then the others by name and seed."""
    warehouse = Warehouse(root)
    warehouse.version()  # refuses a newer one
    stored = {run.run_id: run for run in map(read_run, warehouse.partitions()) if run}
    own_folder = str(warehouse.root.parent)
    by_study = defaultdict(list)
    unlisted = dict(stored)
    for study in membership.read_all(warehouse):
        for member in study.members:
            if member.run_id in stored:
                run = _as_member(stored[member.run_id], member)
                by_study[study.study].append(replace(run, study=study.study, study_folder=study.folder or own_folder))
                unlisted.pop(member.run_id, None)
    others = []
    for run in sorted(unlisted.values(), key=lambda run: (run.setting, run.name, run.seed, str(run.path))):
        if run.study:  # its sweep has not finished
            by_study[run.study].append(replace(run, study_folder=own_folder))
        else:
            others.append(run)
    return combine([*map(_with_repetition_keys, by_study.values()), others])


def read_archived_run(path: AnyPath) -> list[RunSummary]:
    """Return the stored results of a run directory that cannot be written, and so not analysed again; or else none."""
    root = path / "tables"
    if not isinstance(root, Path) or os.access(root, os.W_OK) or not is_warehouse(root):
        return []
    report = path / REPORT_FILE
    return [replace(run, path=path, report=report if report.is_file() else None) for run in read_warehouse(root)]


def combine(sources: Iterable[Sequence[RunSummary]]) -> list[RunSummary]:
    """Return the runs of several studies or warehouses, with a name for each study, and comparable keys and metrics."""
    runs = [run for source in sources for run in source]
    folders = defaultdict(set)
    for run in runs:
        if run.study:
            folders[run.study].add(run.study_folder)
    aliases = {key for run in runs for key in run.study_values if key in _HALVES}
    combined = []
    for run in runs:
        if len(namesakes := folders.get(run.study, set())) > 1:
            is_enough = len({as_path(folder).name for folder in namesakes}) == len(namesakes)
            run = replace(run, study=as_path(run.study_folder).name if is_enough else run.study_folder)
        for key in aliases - run.keys.keys():  # or the settings of two studies would differ in this key alone
            pair, index = _HALVES[key]
            if isinstance(values := run.keys.get(pair), list):
                half = {key: values[index]}
                run = replace(run, keys={**run.keys, **half}, study_values={**run.study_values, **half})
        combined.append(run)
    return separate_definitions(combined)


def separate_definitions(runs: Sequence[RunSummary]) -> list[RunSummary]:
    """Return the runs such that no key stands for two definitions of a metric. The earlier one gets another key.

    Runs of several formats also get FORMAT_KEY, so that they are never samples of one setting.
    """
    if len({migrations.version_of(run.marker) for run in runs}) < 2:
        return list(runs)
    renamed = earlier_runs.separate_keys([(run.marker, run.metrics) for run in runs])
    separated = []
    for run, keys in zip(runs, renamed, strict=True):
        run = replace(run, keys={FORMAT_KEY: migrations.version_of(run.marker), **run.keys})
        if keys:
            metrics = {keys.get(key, key): value for key, value in run.metrics.items()}
            run = replace(run, metrics=metrics, diagnostics=(*run.diagnostics, earlier_runs.separation_warning(keys)))
        separated.append(run)
    return separated


def distinct(runs: Iterable[RunSummary]) -> list[RunSummary]:
    """Return the runs with one summary for a run that studies share, unless they have different results for it."""
    by_id: dict[str, list[RunSummary]] = defaultdict(list)
    kept = []
    for run in runs:
        if not any(map(run.has_results_of, by_id[run.run_id])):
            by_id[run.run_id].append(run)
            kept.append(run)
    return kept


def best_copies(runs: Iterable[RunSummary]) -> list[RunSummary]:
    """Return one summary for each id: the last, unless an earlier one has the same results and also the records."""
    by_id: dict[str, RunSummary] = {}
    for run in runs:
        earlier = by_id.setdefault(run.run_id, run)
        if run.path or not earlier.path or not earlier.has_results_of(run):
            by_id[run.run_id] = run
    return list(by_id.values())


def join_names(names: Iterable[str]) -> str:
    """Return one text for the names that several studies give to the same run, whatever their order."""
    return " | ".join(sorted(set(names) - {""}))


def read_study(folder: AnyPath) -> tuple[list[RunSummary], list[str]]:
    """Return the runs of a study in its order, and one line for each failed run. Raises AnalysisError."""
    warehouse = Warehouse(folder / study_table.WAREHOUSE)
    warehouse.version()  # refuses a newer one
    if not (folder / study_table.NAME).is_file() and _has_finished_runs(folder):
        return _read_unfinished_study(folder), []
    table = study_table.read(folder)
    name = table.study or folder.name
    scenarios = earlier_runs.StoredScenarios(folder, table)
    runs = []
    failed = []
    for row in table.rows:
        description = f"{row.setting}, seed {row.seed}" if row.setting else f"seed {row.seed}"
        if row.failed:
            failed.append(f"{description}: {row.failed}")
        elif row.run_id and (run := read_run(warehouse.partition(row.run_id))):
            member = Member(row.run_id, run.name, row.setting, row.values)
            runs.append(_in_folder(_as_member(run, member), folder))
        else:
            run_id, scenario = scenarios.find(row) or (f"{folder}: {description}", {})
            run = _summarize(run_id, _marker_of_row(row, folder.name, scenario, table.version))
            runs.append(_as_member(run, Member(run_id, run.name, row.setting, row.values)))
    runs = [replace(run, study=name, study_folder=str(folder.resolve())) for run in runs]
    if table.missing:
        runs = _note_unfinished(runs, f"it lacks {table.missing} of its runs")
    return _with_repetition_keys(runs), failed


def _read_unfinished_study(folder: AnyPath) -> list[RunSummary]:
    """Return the finished runs of a sweep that is in progress or was killed."""
    runs = [_in_folder(run, folder) for run in read_warehouse(folder / study_table.WAREHOUSE) if run.study]
    return _note_unfinished(runs, "it is in progress or was killed")


def _note_unfinished(runs: Sequence[RunSummary], reason: str) -> list[RunSummary]:
    warning = Diagnostic("excluded-runs", "", f"the sweep is not complete: {reason}", "let `roamcast sweep` finish")
    return [replace(run, diagnostics=(*run.diagnostics, warning)) for run in runs]


def _in_folder(run: RunSummary, folder: AnyPath) -> RunSummary:
    """Return a study's run with the present paths of its directory and its report, since a study may have moved."""
    is_kept = run.path is not None and run.path.name == run.run_id
    path = folder / study_table.RUN_DIRECTORIES / run.run_id if is_kept else None
    report = path / REPORT_FILE if path and (path / REPORT_FILE).is_file() else None
    return replace(run, path=path, report=report)


def _marker_of_row(row: study_table.Row, name: str, scenario: Mapping[str, Any], version: int) -> dict[str, Any]:
    """Return what a study's table tells of the commit marker of a run without tables."""
    settings = scenario.get("run", {})
    warnings = [Diagnostic("recording-problem", "", line) for line in row.notes.splitlines()]
    summary = {
        "title": f"{name}, seed {row.seed}",
        "scenario": name,
        "world": settings.get("world"),
        "seed": row.seed,
        "window": settings.get("window"),
        "correct": not any(row.numbers.get(key, 0) > 0 for key in SAFETY),
        "numbers": {key: None if math.isnan(value) else value for key, value in row.numbers.items()},
        "invalid_because": [],
        "diagnostics": [warning.to_dict() for warning in warnings],
    }
    return {
        "schema_version": version,
        "path": None,
        "setting": row.setting,
        "scenario": scenario,
        "version": row.version,
        "commit": row.commit,
        "summary": summary,
    }


def _as_member(run: RunSummary, member: Member) -> RunSummary:
    """Return the run under its study's label and file names, with the study's keys before the others."""
    keys = {**member.values, **run.keys}
    files = dict(run.files)
    for key, value in member.values.items():
        if key in files:  # a run is reused after its file was renamed
            files[key] = value
        is_family = key in files and placeholders(run.keys[key])
        is_encoded = isinstance(value, str) and not isinstance(run.keys.get(key), str | None)  # such as a list
        if not is_family and not is_encoded:
            keys[key] = value
    return replace(run, name=member.name, setting=member.setting, keys=keys, files=files, study_values=member.values)


def _with_repetition_keys(runs: Sequence[RunSummary]) -> list[RunSummary]:
    """Mark the keys that differ between the seeds of a study's setting, such as the flows of each seed's own file."""
    first_runs: dict[tuple[str, str], RunSummary] = {}
    differing: set[str] = set()
    for run in runs:
        first = first_runs.setdefault((run.name, run.setting), run)
        if run.files != first.files or not run.tables:
            differing.update(key for key in {*run.keys, *first.keys} if run.keys.get(key) != first.keys.get(key))
    return [replace(run, repetition_keys=frozenset(differing)) for run in runs]


def partitions(runs: Sequence[RunSummary], table: str) -> list[RunTables]:
    """Return the partition of each run once, in order to read `table`. Raises AnalysisError if a run lacks it."""
    copies = best_copies(runs)
    for run in copies:
        if run.tables is None:
            remedy = "repeat `roamcast sweep` with another `out=` to create them"
            raise AnalysisError(f"{run.study or run.name}: {run}: has metrics but no tables; {remedy}")
        if run.path is None and is_record_kind(table):
            remedy = 'repeat its sweep with `keep="records"`'
            if near := difflib.get_close_matches(table, TABLES, 1, cutoff=0.85):  # `handoff` is a kind of record
                raise AnalysisError(f"{table}: did you mean {near[0]}? For the records of this name, {remedy}")
            raise AnalysisError(f"{table}: the study {run.study or run.name} kept no records; {remedy}")
    return [run.tables for run in copies if run.tables]


def table_names(runs: Sequence[RunSummary]) -> list[str]:
    """Return all tables and kinds of records, including those that only runs of an earlier format have."""
    return warehouse_tables({run.tables.root for run in runs if run.tables and migrations.is_earlier(run.marker)})


def flatten(table: object, prefix: str = "") -> dict[str, Any]:
    """Return nested tables by dotted key. A table in a list has its index in brackets, as in `faults[0].at`."""
    if isinstance(table, dict) and (table or not prefix):
        children = {f"{prefix}.{name}" if prefix else name: child for name, child in table.items()}
    elif isinstance(table, list) and table and isinstance(table[0], dict):
        children = {f"{prefix}[{index}]": child for index, child in enumerate(table)}
    else:
        return {prefix: table}
    flat: dict[str, Any] = {}
    for name, child in children.items():
        flat |= flatten(child, name)
    return flat
