"""Backends execute one run in a worker process, and return its metrics.

MEASURE counts the main metrics during the simulation. ANALYSE records the run, and computes every metric and table.
The evaluations add their own backends.
"""

from __future__ import annotations

import copy
import json
import math
import os
import shutil
import signal
import tempfile
import threading
import time
import tomllib
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from types import FrameType
from typing import Any, NamedTuple

import tomli_w

from roamcast import topologies
from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.analysis.report.means import without_nan
from roamcast.diagnostics import Diagnostic
from roamcast.emulation import rundir, runner, worlds
from roamcast.emulation.observe import observe
from roamcast.emulation.worlds.base import WorldError
from roamcast.emulation.worlds.sim.involvement import Involvement
from roamcast.experiments.studies import inputs
from roamcast.experiments.studies.engine import INPUT_ROOT, Params, Result
from roamcast.field.hardware_in_the_loop import with_devices
from roamcast.node.schema.plugins import PluginCrash, PluginError
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.file_names import FileNames
from roamcast.topologies.scenario.keys import split_key
from roamcast.util.checksums import fingerprint
from roamcast.util.source_digest import RESULT_PACKAGES, source_digest

TIMEOUT = 4 * 3600  # s per run; enough for the classic 900 s with 50 busy hosts on a slow machine
MAX_ATTEMPTS = 3  # of a run that is not valid
# The captures that a run records only for its own analysis take at most this many bytes, over all hosts.
MAX_TEMPORARY_CAPTURES = 1 << 30
_SCRATCH = "roamcast-run-"  # prefix of temporary folders, followed by the user id and the process id


class Backend(NamedTuple):
    """A simulator. `run` must be a module-level function, because Spark pickles it."""

    run: Callable[[Params], Result]
    packages: tuple[str, ...] = RESULT_PACKAGES  # the folders of roamcast whose code determines the result

    @property
    def code(self) -> str:
        """The digest of the source code, which identifies results of other versions."""
        return source_digest(self.packages)

    def execute(self, params: Params) -> Result:
        """Return the result of a run and `code`. After an exception or TIMEOUT, the key "failed" holds the reason."""
        code = self.code
        try:
            with _time_limit(TIMEOUT):
                result = self.run(params)
        except (PluginCrash, PluginError) as error:
            result = {"parameters": params, "failed": str(error)}
        except Exception as error:  # the other runs continue
            result = {"parameters": params, "failed": f"{type(error).__name__}: {error}"}
        except _Timeout:
            result = {"parameters": params, "failed": f"it took more than {TIMEOUT} s"}
        return result | {"code": code}


class _Timeout(BaseException):
    """Derives from BaseException so that a simulator's own handlers do not catch it."""


@contextmanager
def _time_limit(seconds: int) -> Iterator[None]:
    """Raise _Timeout after `seconds`. Only the main thread can receive the signal."""

    def on_alarm(number: int, frame: FrameType | None) -> None:
        raise _Timeout

    if threading.current_thread() is not threading.main_thread():
        yield
        return
    previous = signal.signal(signal.SIGALRM, on_alarm)
    signal.alarm(seconds)
    try:
        yield
    finally:
        signal.alarm(0)
        signal.signal(signal.SIGALRM, previous)


def warnings(scenario: Scenario) -> list[Diagnostic]:
    """Return the scenario's warnings, including those about keys that need a run directory."""
    unused = [f"run.{key}" for key in ("journal", "capture_limit") if getattr(scenario.run, key)]
    return [
        *runner.warnings(scenario),
        *(Diagnostic("unused-key", key, "has no effect without a run directory") for key in unused),
    ]


def measure_keys(values: dict[str, Any]) -> dict[str, Any]:
    """Measure a scenario given as dotted keys. Raises ScenarioError."""
    scenario = topologies.build(tables_of(values))
    return {"parameters": values} | measure_scenario(scenario, warnings(scenario))


def measure_scenario(scenario: Scenario, scenario_warnings: Sequence[Diagnostic] = ()) -> dict[str, Any]:
    """Simulate a scenario and return its result.

    `numbers` holds the metrics (None for NaN), `records` the counts by kind, `involved` the number of brokers per
    link lost after the warm-up, `cpu` the time in s, and `diagnostics` the warnings (`notes` as text).
    `sent` counts the messages by type. With workload.flows, `flows` has the main metrics of each flow.
    """
    start = time.process_time()
    collector = MetricsCollector(scenario)
    involvement = None if collector.treeless else Involvement()
    observe(scenario, collector.record, involvement)
    metrics = collector.metrics()
    numbers = {key: None if math.isnan(value) else value for key, value in metrics.items()}
    diagnostics = [*scenario_warnings, *collector.diagnostics()]
    return {
        "numbers": numbers,
        "records": dict(sorted(collector.counts.items())),
        "sent": collector.sent(),
        "flows": list(map(without_nan, collector.by_flow().to_dict("records"))) if scenario.workload.flows else [],
        "link_messages": numbers["messages"],
        "involved": involvement.lost(scenario.run.warm_up) if involvement else [],
        "cpu": round(time.process_time() - start, 3),
        "notes": [str(item) for item in diagnostics if item.code != "left-tree"],  # a sweep prints these as warnings
        "diagnostics": [item.to_dict() for item in diagnostics],
    }


def tables_of(values: dict[str, Any]) -> dict[str, Any]:
    """Convert dotted keys to nested tables."""
    tables: dict[str, Any] = {}
    for key, value in values.items():
        *sections, last = split_key(key)
        table = tables
        for section in sections:
            table = table.setdefault(section, {})
        table[last] = copy.deepcopy(value)  # `build` modifies the tables, but the result repeats the input
    return tables


def run_and_analyse(params: dict[str, Any]) -> dict[str, Any]:
    """Record and analyse params["scenario"]. Return the metrics as `numbers` (None for NaN), and warnings as `notes`.

    With params["folder"], the run directory and all tables are written to that study. Otherwise `files` returns the
    derived tables by their path in a warehouse, so that the worker needs no shared disk. `cpu` is the time in s that
    the run took without its analysis. If the world fails, `failed` has the reason, and `logs` the text of each log.
    """
    from roamcast.analysis.io.run import read
    from roamcast.analysis.io.study_table import RUN_DIRECTORIES, WAREHOUSE
    from roamcast.analysis.io.warehouse import Warehouse, input_fingerprint
    from roamcast.analysis.pipeline.driver import analyse_run

    root = params.get(INPUT_ROOT, "")
    scenario = topologies.build(
        inputs.relocate(params["scenario"], root), replaced_lists=params.get("replaced_lists", ())
    )
    scenario.set_file_names(params.get("file_names", FileNames()))
    run_id = params["run_id"]
    folder = params["folder"]
    # The cost of repairs and handoffs is read from captures, which slow a simulation down only slightly.
    has_repairs = scenario.node.tree != "none" or bool(scenario.workload.roam)
    captures_temporarily = not scenario.run.capture and scenario.run.world == "sim" and has_repairs
    if captures_temporarily:
        limit = MAX_TEMPORARY_CAPTURES // len(scenario.names)
        capturing = scenario.run.model_copy(update={"capture": True, "capture_limit": limit})
        scenario = scenario.model_copy(update={"run": capturing})
    with _scratch_folder() as scratch:
        path = Path(folder, RUN_DIRECTORIES, run_id) if folder else scratch / "run"
        tables = Warehouse(Path(folder or scratch, WAREHOUSE)).partition(run_id)
        tables.clear()
        start = _cpu_time()
        try:
            notes = _record(scenario, path, params.get("virtual_time", False))
        except WorldError as error:  # its message may refer to the logs, which the scratch folder does not keep
            logs = {log.name: log.read_text(errors="replace") for log in sorted(path.glob("*.log"))}
            return {"failed": str(error).replace(f"{path.resolve()}/", ""), "logs": logs}
        cpu = _cpu_time() - start
        if root:  # or the run's settings and warnings would differ from worker to worker
            manifest = path / "manifest.json"
            manifest.write_text(manifest.read_text().replace(json.dumps(root)[1:-1], ""))
        if captures_temporarily:
            _drop_capture_note(path / "manifest.json")
        result = analyse_run(
            path,
            tables,
            study=params.get("study", ""),
            setting=params["setting"],
            keep_records=bool(folder),
            report=params.get("report", False),
        )
        if captures_temporarily and folder:
            _remove_captures(path, params["scenario"]["run"].get("capture_limit"))
            # Without this, the next reader would analyse the run again, and lose the costs.
            tables.commit(**(tables.marker() or {}) | {"inputs": input_fingerprint(read(path))})
        files = [file for file in (scratch / WAREHOUSE).rglob("*") if file.is_file()]
        return {
            "numbers": {key: None if math.isnan(value) else value for key, value in result.numbers.items()},
            "notes": notes + [str(item) for item in result.diagnostics if item.level == "warning"],
            "cpu": round(cpu, 3),
            "version": result.run.manifest.get("roamcast"),
            "commit": result.run.manifest.get("commit"),
            "files": {str(file.relative_to(scratch / WAREHOUSE)): file.read_bytes() for file in files},
        }


def _remove_captures(path: Path, capture_limit: int | None) -> None:
    """Make a run directory equal to one that was recorded without captures, and with the user's `capture_limit`."""
    shutil.rmtree(path / "captures", ignore_errors=True)
    scenario_file = path / "scenario.toml"
    tables = tomllib.loads(scenario_file.read_text(encoding="utf-8"))
    tables["run"] |= {"capture": False, "capture_limit": capture_limit}
    if capture_limit is None:
        del tables["run"]["capture_limit"]
    scenario_file.write_text(tomli_w.dumps(tables), encoding="utf-8")
    manifest = json.loads((path / "manifest.json").read_text())
    files = {name: digest for name, digest in manifest["files"].items() if not name.startswith("captures/")}
    manifest["files"] = files | {scenario_file.name: fingerprint(scenario_file)}
    (path / "manifest.json").write_text(json.dumps(manifest, indent=1))


def _drop_capture_note(path: Path) -> None:
    """Remove the warning about cut captures from a manifest, since the user has not asked for any captures."""
    manifest = json.loads(path.read_text())
    manifest["notes"] = [note for note in manifest["notes"] if "run.capture_limit" not in note]
    path.write_text(json.dumps(manifest))


def _is_running(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True


def _record(scenario: Scenario, path: Path, virtual_time: bool) -> list[str]:
    """Record a complete and valid run in `path`, and return a note for each invalid attempt. Raises WorldError."""
    world = with_devices(worlds.named(scenario.run.world), scenario)
    if virtual_time:  # this import needs Linux
        from roamcast.emulation.guest.world import GuestWorld

        world = GuestWorld(scenario.run.world, "the sweep needs a guest", paced=False)
    notes: list[str] = []
    for _ in range(MAX_ATTEMPTS):
        shutil.rmtree(path, ignore_errors=True)  # of an earlier attempt
        runner.run(scenario, path, world=world)
        manifest = json.loads((path / "manifest.json").read_text())
        if manifest["outcome"] != rundir.COMPLETE:
            raise WorldError(f"the run ended early: {manifest['outcome']}, {manifest['reason']}")
        if not (reasons := "; ".join(manifest["fidelity"].get("invalid_because") or ())):
            return notes
        notes.append(f"repeated after an invalid attempt: {reasons}")
    raise WorldError(f"not valid in {MAX_ATTEMPTS} attempts: {reasons}")


def _cpu_time() -> float:
    """Return the CPU time in s of this process and its ended children."""
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


@contextmanager
def _scratch_folder() -> Iterator[Path]:
    """Yield a temporary folder, after removing those that killed workers left behind."""
    for stale in Path(tempfile.gettempdir()).glob(f"{_SCRATCH}{os.getuid()}-*"):
        with suppress(OSError, ValueError):
            if stale.lstat().st_uid == os.getuid() and not _is_running(int(stale.name.split("-")[3])):
                shutil.rmtree(stale)
    with tempfile.TemporaryDirectory(prefix=f"{_SCRATCH}{os.getuid()}-{os.getpid()}-") as path:
        yield Path(path)


MEASURE = Backend(measure_keys)
ANALYSE = Backend(run_and_analyse)
