"""Backends execute one run in a worker process, and return its metrics.

MEASURE counts the main metrics during the simulation. ANALYSE records the run, and computes every metric and table.
The evaluations add their own backends.
"""

import copy
import json
import math
import os
import shutil
import signal
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from types import FrameType
from typing import Any, NamedTuple

from roamcast import topologies
from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.analysis.report.means import without_nan
from roamcast.diagnostics import Diagnostic
from roamcast.emulation import rundir, runner, worlds
from roamcast.emulation.observe import observe
from roamcast.emulation.worlds.base import WorldError
from roamcast.emulation.worlds.real_devices import with_devices
from roamcast.emulation.worlds.sim.involvement import Involvement
from roamcast.emulation.worlds.sim.world import Sim
from roamcast.experiments.imported.world import ImportedWorld
from roamcast.experiments.studies import inputs
from roamcast.experiments.studies.engine import INPUT_ROOT, Params, Result
from roamcast.node.schema.plugins import PluginCrash, PluginError
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.file_names import FileNames
from roamcast.topologies.scenario.keys import split_key
from roamcast.util.source_digest import DEVICE_PACKAGES, RESULT_PACKAGES, source_digest

TIMEOUT = 4 * 3600  # s per run; enough for the classic 900 s with 50 busy hosts on a slow machine
MAX_ATTEMPTS = 3  # of a run that is not valid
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
    return runner.warnings(scenario) + unused_keys(scenario)


def unused_keys(scenario: Scenario) -> list[Diagnostic]:
    """Return a warning for each key that is set, but needs a run directory."""
    unused = [f"run.{key}" for key in ("journal", "capture_limit") if getattr(scenario.run, key)]
    return [Diagnostic("unused-key", key, "has no effect without a run directory") for key in unused]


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
    involvement = None if collector.mesh_routing else Involvement()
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

    With params["folder"], the run directory is written to that study, with all tables in its own warehouse. Otherwise
    `files` returns that warehouse without records, by path, so that the worker needs no shared disk. `cpu` is the time
    in s that the run took without its analysis. If the world fails, `failed` has the reason, and `logs` their texts.
    """
    from roamcast.analysis.io.study_table import RUN_DIRECTORIES, WAREHOUSE
    from roamcast.analysis.io.warehouse import Warehouse
    from roamcast.analysis.pipeline.driver import analyse_run

    root = params.get(INPUT_ROOT, "")
    scenario = topologies.build(
        inputs.relocate(params["scenario"], root), replaced_lists=params.get("replaced_lists", ())
    )
    scenario.set_file_names(params.get("file_names", FileNames()))
    run_id = params["run_id"]
    folder = params["folder"]
    with _scratch_folder() as scratch:
        path = Path(folder, RUN_DIRECTORIES, run_id) if folder else scratch / "run"
        warehouse = path / WAREHOUSE
        start = _cpu_time()
        try:
            notes = _record(scenario, path, params.get("virtual_time", False), root)
        except WorldError as error:  # its message may refer to the logs, which the scratch folder does not keep
            logs = {log.name: log.read_text(errors="replace") for log in sorted(path.glob("*.log"))}
            return {"failed": str(error).replace(f"{path.resolve()}/", ""), "logs": logs}
        cpu = _cpu_time() - start
        result = analyse_run(
            path,
            Warehouse(warehouse).partition(run_id),
            study=params.get("study", ""),
            setting=params["setting"],
            keep_records=bool(folder),
            report=params.get("report", False),
        )
        files = [] if folder else [file for file in warehouse.rglob("*") if file.is_file()]
        return {
            "numbers": {key: None if math.isnan(value) else value for key, value in result.numbers.items()},
            "notes": notes + [str(item) for item in result.diagnostics if item.level == "warning"],
            "cpu": round(cpu, 3),
            "files": {str(file.relative_to(warehouse)): file.read_bytes() for file in files},
        }


def _is_running(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True


def _record(scenario: Scenario, path: Path, virtual_time: bool, input_root: str) -> list[str]:
    """Record a complete and valid run in `path`, and return a note for each invalid attempt. Raises WorldError."""
    world = worlds.named(scenario.run.world)
    has_repairs = scenario.node.tree != "none" or bool(scenario.workload.roam)
    if scenario.run.world == "sim" and has_repairs:  # their cost is read from the control messages
        world = Sim(captures_control=True)
    if scenario.imported is not None:
        world = ImportedWorld()
    if scenario.run.world != "sim":  # this import needs Linux
        from roamcast.emulation.guest.world import GuestWorld, choose

        if virtual_time:
            world = GuestWorld(scenario.run.world, "the sweep needs a guest", paced=False)
        else:
            world = with_devices(choose(scenario.run.world, virtual_time=False), scenario)
    notes: list[str] = []
    for _ in range(MAX_ATTEMPTS):
        shutil.rmtree(path, ignore_errors=True)  # of an earlier attempt
        runner.run(scenario, path, world=world, input_root=input_root)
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
ANALYSE_WITH_DEVICES = Backend(run_and_analyse, DEVICE_PACKAGES)


def analysing_backend(scenario: dict[str, Any]) -> Backend:
    """Return the backend for a study's run, given the tables of its scenario."""
    has_devices = any(isinstance(table, dict) and "ssh" in table for table in scenario["hosts"].values())
    return ANALYSE_WITH_DEVICES if has_devices else ANALYSE


def execute_analysis(params: Params) -> Result:
    """Execute a study's run with its backend; see `Backend.execute`."""
    return analysing_backend(params["scenario"]).execute(params)
