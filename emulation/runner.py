"""Runs a scenario in the world it names and leaves a run directory behind.

Ctrl-C stops a run in order: what was recorded is kept. So does a full disk. The second Ctrl-C
does not wait.
"""

from __future__ import annotations

import json
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import asdict
from pathlib import Path
from typing import Any

from roamcast import mobility
from roamcast.diagnostics import Diagnostic
from roamcast.emulation import corruption, rundir, watchdog, worlds
from roamcast.emulation.radio.propagation import TRUTH_INTERVAL
from roamcast.emulation.records import DiskFull, is_disk_full
from roamcast.emulation.rundir import RunDirectory
from roamcast.emulation.workload import lint as workload_lint
from roamcast.emulation.workload import validation
from roamcast.emulation.worlds.base import Refusal, Report, Run, Say, World, WorldError
from roamcast.mobility import plugins
from roamcast.mobility.io.trace import CONTACTS, MOVEMENTS
from roamcast.node import trial
from roamcast.node.config import NodeConfig
from roamcast.node.schema import config
from roamcast.topologies import Scenario, lint
from roamcast.topologies.churn import churn
from roamcast.topologies.schema.mininet import TOPOLOGY
from roamcast.topologies.schema.mobility import Outside, Trace
from roamcast.topologies.schema.obstacles import FOOTPRINTS
from roamcast.topologies.schema.radio import LINK_EXISTS
from roamcast.util.stages import stage

LOG = "publications.csv"  # in a run directory: the log that is replayed


def check(scenario: Scenario) -> None:
    """Check what topologies cannot without the node. Raises WorkloadError, and OutsideError for parts from outside that
    do not fit."""
    trial.check(NodeConfig(**scenario.node.model_dump()))
    validation.check(scenario)


def warnings(scenario: Scenario) -> list[Diagnostic]:
    """Return the warnings about a valid scenario, except those in run.ignore_warnings. Raises mobility.TraceError."""
    candidates = [*lint.check(scenario), *workload_lint.check(scenario), *corruption.warnings(scenario)]
    return lint.select(candidates, scenario.run.ignore_warnings or ())


def run(
    scenario: Scenario,
    out: Path | None = None,
    progress: Report | None = None,
    say: Say = lambda sentence: None,
    world: World | None = None,
) -> Path:
    """Run a scenario to its end, Ctrl-C or a full disk; returns the run directory.

    `manifest.json` there says which of them it was. `progress` hears of every second of the run, `say`
    what a person should know before a run in real time begins. The records of a run that failed midway are kept,
    and the manifest says why it failed. Raises WorkloadError, mobility.TraceError and rundir.RunDirError before
    anything has started, and WorldError for a run that did not even begin. `world` replaces the one that the
    scenario names, for example to run it in a guest.
    """
    check(scenario)
    world = world or worlds.named(scenario.run.world)
    world.check(scenario)
    with stage("compute the movement"):
        movement = scenario.movement()
    run = world.prepare(scenario, movement, progress, say)
    path = out or rundir.default_path(scenario.run.name, scenario.run.seed)
    trace = MOVEMENTS if movement.links is None else CONTACTS
    directory = RunDirectory(
        path,
        scenario.to_toml(trace, LOG, FOOTPRINTS, TOPOLOGY),
        world=scenario.run.world,
        now=run.now,
        warnings=[asdict(warning) for warning in warnings(scenario)],
        **_about(scenario, movement),
    )
    outcome, reason, refused = rundir.FAILED, None, False
    watch = ExitStack()
    try:
        watch.enter_context(watchdog.watched(path))
        _keep_parts(scenario, directory)
        _write_trace(movement, path / trace)
        if scenario.workload.log is not None:
            directory.copy(Path(scenario.workload.log), LOG)
        if scenario.obstacles is not None:
            directory.copy(Path(scenario.obstacles.file), FOOTPRINTS)
        if scenario.topology is not None:
            directory.copy(Path(scenario.topology), TOPOLOGY)
        with stage("run"), _stop_on_interrupt(run):
            run.run(directory)
        outcome = rundir.INTERRUPTED if run.stopping else rundir.COMPLETE
    except DiskFull as error:
        outcome, reason = rundir.DISK_FULL, str(error)
    except WorldError as error:
        reason, refused = str(error), isinstance(error, Refusal)
        if not run.begun:
            raise
    except KeyboardInterrupt:
        outcome = rundir.INTERRUPTED
        raise
    except BaseException as error:
        reason = f"{type(error).__name__}: {error}"
        raise
    finally:
        with watch:
            truth = {"link_exists": LINK_EXISTS, "looked_every": TRUTH_INTERVAL}
            directory.finish(outcome, run.now(), reason, **run.told(), truth=truth)
        if refused:
            directory.discard()
    return path


def _about(scenario: Scenario, movement: mobility.Movement) -> dict[str, object]:
    """The manifest's entries about the movement, if they apply."""
    found: dict[str, object] = {}
    if isinstance(scenario.mobility, Trace):
        found["trace"] = Path(scenario.mobility.trace).name
    if (trace := scenario.trace()) is not None and trace.units:
        found["trace_units"] = trace.units
    if movement.origin is not None:
        found["origin"] = movement.origin._asdict()
    if never_up := churn(scenario.faults, movement).never_up():
        found["never_up"] = never_up
    return found


def _keep_parts(scenario: Scenario, directory: RunDirectory) -> None:
    """What came from outside the checkout: its name and SHA-256 in the manifest, its text in the folder `parts`. Raises
    DiskFull, and OutsideError for a file that is not what was loaded any more."""
    found = {f"node.{key}": part for key, part in config.from_outside(scenario.node.model_dump()).items()}
    given: dict[str, dict[str, object]] = {}  # by key: what only the manifest has
    if isinstance(scenario.mobility, Outside):
        found["mobility.name"] = plugins.models()[scenario.mobility.name]
        parameters = json.loads(json.dumps(scenario.mobility.parameters, default=str))  # a date of TOML is none of JSON
        given["mobility.name"] = {"parameters": parameters}
    for key, part in found.items():
        if (code := plugins.code(part)) != part.sha256:
            given.setdefault(key, {})["code"] = code
    if found:
        directory.manifest["parts"] = [{"key": key, **given.get(key, {}), **part.told()} for key, part in found.items()]
    for part in found.values():
        name, text = part.file.name, part.text()
        if any(other.file.name == name and other.sha256 != part.sha256 for other in found.values()):
            name = f"{part.file.stem}-{part.sha256[:8]}{part.file.suffix}"
        directory.keep(f"parts/{name}", text)


def _write_trace(movement: mobility.Movement, path: Path) -> None:
    """The movement that hosts follow, into the run directory. Raises DiskFull."""
    try:
        mobility.write(movement.replace(names=list(map(str, range(len(movement))))), path)  # the scenario has the names
    except mobility.TraceError as error:
        cause = error.__cause__
        if isinstance(cause, OSError) and is_disk_full(cause):
            raise DiskFull(f"{error.path.name}: {cause.strerror}") from None
        raise


@contextmanager
def _stop_on_interrupt(run: Run) -> Iterator[None]:
    """Ctrl-C or SIGTERM sets `run.stopping`, which ends the run in order; a second one does what it always does."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    usual: dict[int, Callable[..., Any] | signal.Handlers] = {
        signal.SIGINT: signal.default_int_handler,
        signal.SIGTERM: signal.SIG_DFL,
    }

    def stop(*_: object) -> None:
        run.stopping = True
        for number, handler in usual.items():
            signal.signal(number, handler)

    before = {number: signal.signal(number, stop) for number in usual}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
