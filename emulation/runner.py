"""Run a scenario in its world and write a run directory.

Ctrl-C and a full disk stop a run cleanly and keep its records. A second Ctrl-C aborts at once.
"""

import json
import os
import shlex
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import asdict
from pathlib import Path
from typing import Any

from roamcast import mobility
from roamcast.diagnostics import Diagnostic
from roamcast.emulation import corruption, overview, rundir, watchdog, worlds
from roamcast.emulation.middleware import registry
from roamcast.emulation.radio.propagation import TRUTH_INTERVAL
from roamcast.emulation.records import DiskFull, is_disk_full
from roamcast.emulation.rundir import RunDirectory
from roamcast.emulation.workload import lint as workload_lint
from roamcast.emulation.workload import validation
from roamcast.emulation.worlds.base import Notify, Refusal, Report, Run, World, WorldError
from roamcast.mobility import plugins
from roamcast.mobility.io.tables import links
from roamcast.mobility.io.trace import CONTACTS, MOVEMENTS
from roamcast.node.broker import plugins as node_plugins
from roamcast.node.config import NodeConfig
from roamcast.node.schema import config
from roamcast.node.schema.plugins import PARTS
from roamcast.topologies import Scenario
from roamcast.topologies.scenario import lint
from roamcast.topologies.scenario.inputs import publications
from roamcast.topologies.scenario.inputs.churn import churn
from roamcast.topologies.scenario.schema.churn import SESSIONS
from roamcast.topologies.scenario.schema.mobility import NoPositions, PluginModel, Trace
from roamcast.topologies.scenario.schema.obstacles import FOOTPRINTS
from roamcast.topologies.scenario.schema.radio import LINK_EXISTS
from roamcast.topologies.scenario.schema.worlds import TOPOLOGY
from roamcast.util.metric_plugins import METRIC_PLUGINS
from roamcast.util.stages import stage


def check(scenario: Scenario) -> None:
    """Run the validation that needs the node package. Raises WorkloadError, or PluginError for a bad plug-in."""
    node_plugins.check(NodeConfig(**scenario.node.model_dump()))
    validation.check(scenario)
    registry.selected(scenario)


def warnings(scenario: Scenario) -> list[Diagnostic]:
    """Return the warnings about a valid scenario, except those in run.ignore_warnings. Raises mobility.TraceError."""
    if scenario.imported is not None:  # The other checks predict what our nodes would do.
        return lint.select(list(scenario.input_warnings()), scenario.run.ignore_warnings or ())
    candidates = [
        *lint.check(scenario),
        *overview.warnings(scenario),
        *workload_lint.check(scenario),
        *corruption.warnings(scenario),
    ]
    return lint.select(candidates, scenario.run.ignore_warnings or ())


def run(
    scenario: Scenario,
    out: Path | None = None,
    progress: Report | None = None,
    notify: Notify = lambda message: None,
    world: World | None = None,
    input_root: str = "",
) -> Path:
    """Run a scenario and return its run directory, whose manifest holds the outcome.

    `progress` is called for each second of the run, and `notify` with messages for the user. `world` overrides the
    scenario's, for example with a guest. Raises WorkloadError, TraceError, RunDirError or WorldError if the run cannot
    start. A run that fails later keeps its records. See RunDirectory for `input_root`.
    """
    check(scenario)
    world = world or worlds.named(scenario.run.world)
    world.check(scenario)
    with stage("compute the movement"):
        movement = scenario.movement()
    run = world.prepare(scenario, movement, progress, notify)
    path = out or rundir.default_path(scenario.run.name, scenario.run.seed)
    trace = MOVEMENTS if movement.links is None else CONTACTS
    log = f"publications.{publications.format_of(Path(scenario.workload.log))}" if scenario.workload.log else ""
    directory = RunDirectory(
        path,
        scenario.to_toml(trace, log, FOOTPRINTS, TOPOLOGY, SESSIONS),
        world=scenario.run.world,
        now=run.now,
        input_root=input_root,
        warnings=[asdict(warning) for warning in warnings(scenario)],
        **_input_manifest(scenario),
        **_movement_manifest(scenario, movement),
    )
    outcome = rundir.FAILED
    reason = None
    refused = False
    stack = ExitStack()
    try:
        stack.enter_context(watchdog.watch(path))
        archive_plugins(scenario, directory)
        _write_trace(movement, path / trace)
        if scenario.workload.log is not None:
            directory.copy(Path(scenario.workload.log), log)
        if scenario.churn is not None and scenario.churn.trace is not None:
            directory.copy(Path(scenario.churn.trace), SESSIONS)
        if scenario.obstacles is not None:
            directory.copy(Path(scenario.obstacles.file), FOOTPRINTS)
        if scenario.topology is not None:
            directory.copy(Path(scenario.topology), TOPOLOGY)
        with stage("run"), _stop_on_interrupt(run):
            run.run(directory)
        outcome = rundir.INTERRUPTED if run.stopping else rundir.COMPLETE
    except DiskFull as error:
        outcome = rundir.DISK_FULL
        reason = str(error)
    except WorldError as error:
        reason = str(error)
        refused = isinstance(error, Refusal)
        if not run.begun:
            raise
    except KeyboardInterrupt:
        outcome = rundir.INTERRUPTED
        raise
    except BaseException as error:
        reason = f"{type(error).__name__}: {error}"
        raise
    finally:
        with stack:
            truth = {"link_exists": LINK_EXISTS, "looked_every": TRUTH_INTERVAL}
            directory.finish(outcome, run.now(), reason, **run.manifest_entries(), truth=truth)
        if refused:
            directory.discard()
    return path


def run_command(*arguments: str) -> str:
    """Return the shell command `roamcast run ARGUMENTS`, with the variables that name this process's plug-ins."""
    variables = [variable for _, variable, _ in (PARTS, plugins.MODELS, METRIC_PLUGINS) if os.environ.get(variable)]
    assignments = [f"{variable}={shlex.quote(os.environ[variable])}" for variable in variables]
    return " ".join([*assignments, shlex.join(["roamcast", "run", *arguments])])


def _input_manifest(scenario: Scenario) -> dict[str, object]:
    """Return the user's own values of the keys in which the run's scenario.toml refers to its copies of the inputs."""
    names = scenario.file_names
    as_written = dict(names.parameters)
    if isinstance(scenario.mobility, Trace | PluginModel):
        table = scenario.mobility.model_dump(mode="json", exclude_none=True, exclude={"parameters"})
        as_written |= {f"mobility.{key}": value for key, value in table.items()}
    if isinstance(scenario.mobility, Trace):  # for a scenario that was not read from a file
        as_written["mobility.trace"] = Path(scenario.mobility.trace).name
    return {"as_written": as_written | dict(names.written), "input_files": dict(names.filled)}


def _movement_manifest(scenario: Scenario, movement: mobility.Movement) -> dict[str, object]:
    """Return the manifest's entries about the movement."""
    entries: dict[str, object] = {}
    if isinstance(scenario.mobility, Trace):
        entries["trace"] = Path(scenario.mobility.trace).name
    elif isinstance(scenario.mobility, NoPositions) and isinstance(scenario.radio.links, str):
        entries["trace"] = Path(scenario.radio.links).name
    if (trace := scenario.trace()) is not None:
        entries["trace_summary"] = trace.summary(with_speed=False)
        if (speed := movement.mean_speed()) is not None:
            entries["trace_summary"] = f"{entries['trace_summary']}; mean speed {speed:.3g} m/s in the run"
    if movement.origin is not None:
        entries["origin"] = movement.origin._asdict()
    if never_up := churn(scenario.all_faults(), movement).never_up():
        entries["never_up"] = never_up
    return entries


def archive_plugins(scenario: Scenario, directory: RunDirectory) -> None:
    """Store the plug-ins' source and hashes. Raises DiskFull, or PluginError if a file changed since loading."""
    loaded = {f"node.{key}": plugin for key, plugin in config.selected_plugins(scenario.node.model_dump()).items()}
    extra: dict[str, dict[str, object]] = {}  # further manifest fields, by key
    for key in (key.removeprefix("node.") for key in loaded):  # the analysis runs without the plug-ins
        choice = config.keys()[key].choices[getattr(scenario.node, key)]
        traits = {"base": choice.base, "exchanges": "exchanges" in choice.supplies}
        extra[f"node.{key}"] = {name: value for name, value in traits.items() if value}
    if isinstance(scenario.mobility, PluginModel):
        loaded["mobility.name"] = plugins.models()[scenario.mobility.name]
        parameters = json.loads(json.dumps(scenario.mobility.parameters, default=str))  # JSON has no dates
        extra["mobility.name"] = {"parameters": parameters}
    if system := registry.selected(scenario):
        directory.manifest["middleware"] = system.manifest_entry()
        if system.plugin:
            loaded["middleware.system"] = system.plugin
    for key, plugin in loaded.items():
        if (code := plugins.source_digest(plugin)) != plugin.sha256:
            extra.setdefault(key, {})["code"] = code
    if loaded:
        directory.manifest["parts"] = [
            {"key": key, **extra.get(key, {}), **plugin.manifest_entry()} for key, plugin in loaded.items()
        ]
    copies: dict[str, bytes] = {}  # by name, because several plug-ins may share a file or a module
    for plugin in loaded.values():
        copies |= plugin.module_texts()
        name = plugin.file.name
        text = plugin.text()
        if any(other.file.name == name and other.sha256 != plugin.sha256 for other in loaded.values()):
            name = f"{plugin.file.stem}-{plugin.sha256[:8]}{plugin.file.suffix}"
        copies[name] = text
    for name, text in copies.items():
        directory.keep(f"parts/{name}", text)


def _write_trace(movement: mobility.Movement, path: Path) -> None:
    """Write the hosts' movement and their link table into the run directory. Raises DiskFull."""
    table = movement.link_table
    try:
        if table is not None:
            links.write(table, movement.names, path.with_name(links.LINKS))
        if table is None or not table.complete:  # the scenario has the names
            mobility.write(movement.replace(names=list(map(str, range(len(movement))))), path)
    except mobility.TraceError as error:
        cause = error.__cause__
        if isinstance(cause, OSError) and is_disk_full(cause):
            raise DiskFull(f"{error.path.name}: {cause.strerror}") from None
        raise


@contextmanager
def _stop_on_interrupt(run: Run) -> Iterator[None]:
    """Make the first SIGINT or SIGTERM set `run.stopping`. A second signal has its default effect."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    defaults: dict[int, Callable[..., Any] | signal.Handlers] = {
        signal.SIGINT: signal.default_int_handler,
        signal.SIGTERM: signal.SIG_DFL,
    }

    def stop(*_: object) -> None:
        run.stopping = True
        for number, handler in defaults.items():
            signal.signal(number, handler)

    before = {number: signal.signal(number, stop) for number in defaults}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
