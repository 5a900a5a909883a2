"""Find run directories, and read the summaries of analysed runs from warehouses and studies."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

import pyarrow as pa

from roamcast.analysis.errors import AnalysisError, file_errors
from roamcast.analysis.io import study_table
from roamcast.analysis.io.filesystem import AnyPath, PathLike, as_path, expand
from roamcast.analysis.io.schema import TABLES
from roamcast.analysis.io.warehouse import REPORT_FILE, RunTables, Warehouse, is_warehouse, read_table
from roamcast.diagnostics import Diagnostic
from roamcast.topologies.scenario.file_names import placeholders

MAX_DEPTH = 3  # of the search for runs, as in runs/PROTOCOL/RATE/SEED


@dataclass(frozen=True)
class RunSummary:
    """The settings and metrics of one analysed run."""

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

    def __str__(self) -> str:
        return str(self.path) if self.path and not self.setting else f"{self.setting or self.name}, seed {self.seed}"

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
        if key in ("setting", "label"):
            return self.setting if key == "setting" else self.setting.partition(": ")[0]
        return self.keys.get(key)


def find(patterns: Iterable[PathLike]) -> Iterator[AnyPath]:
    """Expand wildcards, and replace each other folder with the run directories below it. Raises AnalysisError."""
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
    """Yield the run directories down to `depth` levels. A study that has kept its runs stands for them."""
    children: list[AnyPath] = [*folder.iterdir()]
    for child in sorted(children, key=lambda child: (len(child.name), child.name)):  # s2 before s10
        if child.name.startswith("."):
            continue
        if _is_run(child) or _has_kept_runs(child):
            yield child
        elif depth > 1 and child.is_dir() and not is_study(child) and not is_warehouse(child):
            yield from _runs_below(child, depth - 1)


def _is_run(path: AnyPath) -> bool:
    return (path / "scenario.toml").exists() or (path / "manifest.json").exists()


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
    return (path / study_table.NAME).is_file() or (path / "study").is_file()


def read_run(tables: RunTables) -> RunSummary | None:
    """Return a run's summary from its commit marker, or None if the run is not committed."""
    if (marker := tables.marker()) is None:
        return None
    summary = marker["summary"]
    provenance = marker.get("provenance", {})
    files = marker.get("input_files", {})
    # Earlier keys are preferred for labels, and a file's name says more than the keys that were read from the file.
    leading = {key: value for key, value in provenance.items() if key in files or "." not in key}
    return RunSummary(
        run_id=tables.run_id,
        name=summary["scenario"],
        seed=summary["seed"],
        # A run that was cut short measured another window than its scenario asks for.
        keys=leading | flatten(marker["scenario"]) | {"run.window": summary["window"]} | provenance,
        metrics={key: math.nan if value is None else value for key, value in summary["numbers"].items()},
        setting=marker["setting"],
        title=summary["title"],
        version=f"{marker['version'] or 'unknown'} {(marker['commit'] or '')[:8]}".strip(),
        diagnostics=tuple(map(Diagnostic.from_dict, summary["diagnostics"])),
        invalid_because=tuple(summary["invalid_because"]),
        tables=tables,
        path=as_path(marker["path"]),
        files=files,
    )


def read_warehouse(root: AnyPath) -> list[RunSummary]:
    """Return the committed runs of a warehouse, ordered by setting, scenario name and seed."""
    runs = filter(None, map(read_run, Warehouse(root).partitions()))
    ordered = sorted(runs, key=lambda run: (run.setting, run.name, run.seed, str(run.path)))
    return _with_repetition_keys([run for run in ordered if run.setting]) + [run for run in ordered if not run.setting]


def read_study(folder: AnyPath) -> tuple[list[RunSummary], list[str]]:
    """Return the runs of a study in its order, and one line for each failed run. Raises AnalysisError."""
    warehouse = Warehouse(folder / study_table.WAREHOUSE)
    runs = []
    failed = []
    for row in study_table.read(folder).rows:
        description = f"{row.setting}, seed {row.seed}" if row.setting else f"seed {row.seed}"
        if row.failed:
            failed.append(f"{description}: {row.failed}")
        elif row.run_id and (run := read_run(warehouse.partition(row.run_id))):
            is_kept = run.path is not None and run.path.name == row.run_id
            path = folder / study_table.RUN_DIRECTORIES / row.run_id if is_kept else None
            report = path / REPORT_FILE if path and (path / REPORT_FILE).is_file() else None
            runs.append(replace(_with_study_values(run, row), path=path, report=report))
        else:
            run = RunSummary(f"{folder}: {description}", folder.name, row.seed, row.values, row.numbers, row.setting)
            warnings = [Diagnostic("recording-problem", "", line) for line in row.notes.splitlines()]
            runs.append(replace(run, diagnostics=warnings))
    return _with_repetition_keys(runs), failed


def _with_study_values(run: RunSummary, row: study_table.Row) -> RunSummary:
    """Return the run under its study's label and file names, with the study's keys before the others."""
    keys = {**row.values, **run.keys}
    files = dict(run.files)
    for key, value in row.values.items():
        if key in files:  # a run is reused after its file was renamed
            files[key] = value
        is_family = key in files and placeholders(run.keys[key])
        is_encoded = isinstance(value, str) and not isinstance(run.keys.get(key), str | None)  # such as a list
        if not is_family and not is_encoded:
            keys[key] = value
    return replace(run, setting=row.setting, keys=keys, files=files)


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
    """Return the partition of each run, in order to read `table`. Raises AnalysisError if a run did not keep it."""
    for run in runs:
        if run.tables is None:
            raise AnalysisError(f"{run.run_id}: has metrics but no tables; repeat `roamcast sweep` to create them")
        if run.path is None and table not in TABLES:
            raise AnalysisError(f'{table}: the study kept no records; repeat the sweep with `keep="records"`')
    return [run.tables for run in runs if run.tables]


def runs_table(runs: Sequence[RunSummary]) -> pa.Table:
    """Return the table `runs` with the column `label`. Paths and settings are updated, since users rename both."""
    table = read_table(partitions(runs, "runs"), "runs")
    if len(table) != len(runs):
        raise AnalysisError("files of the table `runs` are missing; delete the tables and analyse the runs again")
    paths = [str(run.path) if run.path else None for run in runs]
    for name, values in (("path", paths), ("setting", [run.setting for run in runs])):
        table = table.set_column(table.column_names.index(name), name, pa.array(values, pa.string()))
    labels = pa.array([run.value("label") for run in runs], pa.string())
    return table.add_column(table.column_names.index("setting") + 1, "label", labels)


def flatten(table: object, prefix: str = "") -> dict[str, Any]:
    """Return nested tables by dotted key. A table in a list has its index in brackets, as in `faults[0].at`."""
    if isinstance(table, dict) and (table or not prefix):
        children = {f"{prefix}.{name}" if prefix else name: child for name, child in table.items()}
    elif isinstance(table, list) and table and isinstance(table[0], dict):
        children = {f"{prefix}[{index}]": child for index, child in enumerate(table)}
    else:
        return {prefix: table}
    return {key: value for name, child in children.items() for key, value in flatten(child, name).items()}
