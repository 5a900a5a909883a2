"""Run scenarios and studies from Python. `roamcast.analysis.api` has the results."""

# The slow libraries are imported only for type checkers, so `inspect.signature` could not evaluate their names.
from __future__ import annotations

import copy
import os
import sys
import tempfile
import threading
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from roamcast import analysis, topologies
from roamcast.analysis.spark import versions
from roamcast.emulation import rundir, runner
from roamcast.emulation.workload.validation import WorkloadError
from roamcast.topologies import ScenarioError
from roamcast.topologies.scenario import examples, inheritance, loader
from roamcast.topologies.scenario import study as studies
from roamcast.topologies.scenario.file_names import FamilyError
from roamcast.util.operating_system import require_linux

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

    from roamcast.analysis import Results
    from roamcast.emulation.worlds.base import Notify, Report
    from roamcast.experiments.studies.advice import Advice, Draft
    from roamcast.experiments.studies.engine import Progress
    from roamcast.experiments.studies.study import SweepResults

FilePath = str | os.PathLike[str]
MAX_KEPT_SEEDS = 1000  # for `run`, where each seed has a run directory


class Scenario:
    """A validated, immutable scenario. Its sections are attributes, as in `scenario.run.duration`.

        Scenario("park-12", churn={"uptime": 60, "downtime": 10})
        Scenario("my.toml", {"node.reconcile": "path"})
        Scenario(run={"duration": 60}, hosts={"count": 10}, mobility={"area": [300, 300]})

    A file's name may have [placeholders](study-file.md#families-of-files), as in `outages/{group}-{seed}.csv`. Until
    they name a file, only `sweep` and `run` validate the scenario, and its sections cannot be read.

    Args:
        base: A TOML file, or the name of a shipped scenario.
        values: Values by dotted key, which override those of `base`. Paths are relative to the current folder.
        **sections: The same, as one dict per section.

    Raises:
        ScenarioError: With one line per problem.
    """

    def __init__(self, base: FilePath | None = None, values: Mapping[str, Any] = {}, /, **sections: Any) -> None:
        self._path = Path(Path(base or "scenario").name)
        self._layers = [] if base is None else _read_layers(_locate(base))
        self._override({**values, **sections})

    def replace(self, values: Mapping[str, Any] = {}, /, **sections: Any) -> Scenario:
        """Return a copy with other values. Defaults that depend on them, such as `run.window`, follow."""
        scenario = copy.copy(self)
        scenario._override({**values, **sections})
        return scenario

    def to_toml(self) -> str:
        """Return the scenario with all its defaults, as a file for `roamcast run`."""
        return self._resolved.to_toml()

    def __getattr__(self, name: str) -> Any:
        if name not in topologies.Scenario.model_fields:
            raise AttributeError(f"a scenario has no section {name!r}")
        return getattr(self._resolved, name)

    def __repr__(self) -> str:
        if isinstance(self._state, FamilyError):
            return f"<Scenario {self._path.stem}: with a family of files>"
        return f"<Scenario {self.run.name}: {len(self._resolved.names)} hosts, {self.run.duration:g} s>"

    @property
    def _resolved(self) -> topologies.Scenario:
        if isinstance(self._state, FamilyError):
            raise self._state
        return self._state

    def _override(self, values: Mapping[str, Any]) -> None:
        values = _plain(values)
        self._state: topologies.Scenario | FamilyError
        try:
            self._state = loader.extend(self._path, self._layers, values)
            runner.check(self._state)
        except FamilyError as error:  # a sweep's grid and seeds may yet choose the files
            self._state = error
        except WorkloadError as error:
            raise ScenarioError(str(error).splitlines()) from None
        layer = inheritance.override_layer(values, inheritance.merge_layers(self._layers), "override")
        self._layers = [(self._path, layer), *self._layers]


def run(
    scenario: Scenario | topologies.Scenario | FilePath,
    out: FilePath | None = None,
    *,
    seeds: str | Iterable[int] | None = None,
    jobs: int | None = None,
    progress: Progress | None = None,
    allow_commands: bool = False,
    virtual_time: bool = False,
    spark: SparkSession | None = None,
    master: str | None = None,
    remote: str | None = None,
) -> Results:
    """Record a scenario and analyse it. See `analyse` for `spark`, `master` and `remote`.

    Args:
        scenario: A scenario, or its file.
        out: The run directory to create, or with `seeds` the sweep's folder. By default, a new folder in `runs/`.
        seeds: Such as `range(1, 11)` or `"1-10"`. This is a `sweep` of one setting that keeps its run directories.
        jobs: With `seeds`, as for `sweep`.
        progress: With `seeds`, as for `sweep`.
        allow_commands: Run the scenario's host commands and topology script with your privileges.
        virtual_time: Run `netns`, `hwsim` or `mininet` in a guest kernel. Without `mac80211_hwsim`, the last two do so
            anyway.

    Raises:
        RoamcastError: The scenario is invalid, `out` cannot be used, the world cannot start, or the analysis failed.
    """
    versions.require()
    if seeds is None:
        resolved = _resolve(scenario)
        if resolved.run.world == "sim" and spark is None:
            start_spark(master, remote)
        path = record(resolved, out, allow_commands=allow_commands, virtual_time=virtual_time)
        return analysis.analyse(path, spark=spark, master=master, remote=remote)
    study = studies.of_scenario(partial(_resolve, scenario), _seeds_text(seeds))
    return run_seeds(
        study,
        out,
        jobs=jobs,
        progress=progress,
        allow_commands=allow_commands,
        virtual_time=virtual_time,
        spark=spark,
        master=master,
        remote=remote,
    )


def run_seeds(study: studies.Study, out: FilePath | None, **options: Any) -> SweepResults:
    """Sweep a study of one setting, and keep its run directories. `options` and the errors are those of `sweep`."""
    if study.runs > MAX_KEPT_SEEDS:
        advice = f"give at most {MAX_KEPT_SEEDS:,}, or use a sweep, which keeps only tables"
        raise ScenarioError([f"seeds: found {study.runs:,} runs, each with a run directory; {advice}"])
    keep: Literal["captures", "records"] = "captures" if study.settings[0].scenario.run.capture else "records"
    results = sweep(study, out or rundir.default_path(study.name), keep=keep, **options)
    if not results.runs:
        raise analysis.AnalysisError(f"every run failed; {results.failed[0]}")
    return results


def record(
    scenario: Scenario | topologies.Scenario | FilePath,
    out: FilePath | None = None,
    *,
    allow_commands: bool = False,
    virtual_time: bool = False,
    progress: Report | None = None,
    notify: Notify = lambda message: None,
) -> Path:
    """Run a scenario without analysing it, and return its run directory. This is the first half of `run`.

    `virtual_time` runs a real-time world in a guest kernel. `progress` is called for each second of the run, and
    `notify` with status messages. A run that fails after its start keeps its records.

    Raises:
        RoamcastError: The scenario is invalid, `out` cannot be created, or the world cannot start.
    """
    resolved = _resolve(scenario)
    world = None
    if not allow_commands:
        _refuse_commands(resolved)
    if resolved.run.world != "sim":
        require_linux(f"world {resolved.run.world}")
        from roamcast.emulation.guest.world import choose
        from roamcast.emulation.worlds.real_devices import with_devices

        world = with_devices(choose(resolved.run.world, virtual_time), resolved)
    if resolved.imported is not None:
        from roamcast.experiments.imported.world import ImportedWorld

        world = ImportedWorld()
    return runner.run(resolved, None if out is None else Path(out).expanduser(), progress, notify, world)


def sweep(
    study: Scenario | studies.Study | FilePath,
    out: FilePath | None = None,
    *,
    grid: Mapping[str, Iterable[Any]] | None = None,
    settings: Sequence[Mapping[str, Any]] | None = None,
    seeds: str | Iterable[int] | None = None,
    keep: Literal["tables", "records", "captures"] = "tables",
    jobs: int | None = None,
    progress: Progress | None = None,
    allow_commands: bool = False,
    virtual_time: bool = False,
    spark: SparkSession | None = None,
    master: str | None = None,
    remote: str | None = None,
) -> SweepResults:
    """Run and analyse every setting with every seed, and return the `Results`. Finished runs are reused.

    See `analyse` for `spark`, `master` and `remote`.

    Args:
        study: A scenario, a study's file or a shipped study's name. `grid`, `settings` and `seeds` override the file.
        out: The study's folder. By default, `studies/NAME`.
        grid: The values of each dotted key. Every combination is a setting.
        settings: One dict of values per setting, with an optional `label`. Each runs the whole grid.
        seeds: Such as `range(1, 11)` or `"1-10"`.
        keep: Besides the derived tables, keep the run directories with their `records`, or also with `captures`.
        jobs: The number of parallel runs. By default, one per processor. Runs in real time take turns.
        progress: Called with the numbers of finished, planned and failed runs. By default, they go to stderr.
        allow_commands: As for `run`.
        virtual_time: As for `run`.

    Raises:
        ScenarioError: A setting is invalid. Nothing was started.
        RoamcastError: A world lacks a prerequisite. Nothing was started.
        AnalysisError: Spark failed, or `out` cannot be used. Runs that fail are listed in `Results.failed` instead.
    """
    from roamcast.experiments.studies import study as sweeps

    versions.require()
    if not isinstance(study, studies.Study):
        given = {"grid": grid, "settings": settings, "seeds": None if seeds is None else _seeds_text(seeds)}
        tables = _plain({key: value for key, value in given.items() if value is not None})
        if isinstance(study, Scenario):
            study = studies.build(study._path, tables, study._layers)
        elif studies.is_study(path := _locate(study)):
            study = studies.build(path, loader.read(path) | tables)
        else:
            study = studies.build(Path(path.name), tables, _read_layers(path))
        sweeps.check(study, keep)
        for note in sweeps.side_effects(study):
            print(note, file=sys.stderr)
    if not allow_commands:
        for setting in study.settings:
            _refuse_commands(setting.scenario)
    folder = Path("studies", study.name) if out is None else Path(out).expanduser()
    outcome = sweeps.sweep(study, folder, progress or _print_progress, jobs, master, remote, spark, keep, virtual_time)
    return sweeps.SweepResults(folder, outcome, spark, master, remote)


def advise(
    scenario: Scenario | Draft | FilePath,
    out: FilePath | None = None,
    *,
    seeds: str | Iterable[int] | None = None,
    metric: str | None = None,
    **options: Any,
) -> Advice:
    """Sweep a scenario and [variants of it](../how-to/simulate/advice.md), and return `Results` that rank them.

    They print as what helps, the ranking and the budget. Their `ranking` is a `ComparisonReport`, the most helpful
    variant first, and `metric` the key that ranks them. `options` and the errors are those of `sweep`.

    Args:
        scenario: A scenario, or the file of a scenario or a study. A study's `[[settings]]` replace the variants.
        out: The study's folder. By default, `studies/NAME-advice`.
        seeds: By default, a study's own, or 1 to 10.
        metric: `ratio`, `ratio_all`, `interruption_time`, `latency_mean` or `airtime_per_delivery`. By default,
            `ratio_all`, or `interruption_time` if next to nothing was avoidably lost.
    """
    from roamcast.experiments.studies import advice
    from roamcast.experiments.studies import study as sweeps

    if isinstance(scenario, Scenario):
        scenario = advice.Draft(scenario._path, {}, scenario._layers)
    elif not isinstance(scenario, advice.Draft):
        scenario = advice.Draft.read(Path(scenario).expanduser())
    draft = scenario.with_seeds(None if seeds is None else _seeds_text(seeds))
    sweeps.check(draft.build())
    return advice.advise(draft, partial(sweep, out=out or draft.default_folder, **options), metric)


def import_run(
    publications: FilePath | None = None,
    receptions: FilePath | None = None,
    *,
    captures: FilePath | None = None,
    subscriptions: FilePath | None = None,
    subscribers: str | Iterable[str] | None = None,
    uptime: FilePath | None = None,
    movement: FilePath | None = None,
    range: float | None = None,
    contacts: FilePath | None = None,
    scenario: Scenario | FilePath | None = None,
    system: str | None = None,
    seed: int | None = None,
    clocks: Literal["shared", "separate"] | None = None,
    filter: str | None = None,
    addresses: Mapping[str, Iterable[str]] | None = None,
    values: Mapping[str, Any] = {},
    out: FilePath | None = None,
    spark: SparkSession | None = None,
    master: str | None = None,
    remote: str | None = None,
) -> Results:
    """Make a run of [another system's tables or captures](../how-to/analyse/import.md), and analyse it.

    What the files do not tell is null. See `analyse` for `spark`, `master` and `remote`.

    Args:
        publications: A table with `time`, `host` and `id`, and optionally `destination`, `bytes` and attributes.
        receptions: A table with `time`, `host` and `id`, and optionally `source`.
        captures: In place of both, a folder with a capture for each host.
        subscriptions: A table with `host`, and optionally `topic` or `filter`, `start` and `end`.
        subscribers: In its place, the hosts that wanted everything, or `"all"`.
        uptime: A table of when hosts were up, as for `churn.trace`.
        movement: A trace of positions.
        range: The radio's range in m, which gives the movement a bound.
        contacts: A contact trace, or a table of link quality.
        scenario: One that the experiment has followed. It gives the hosts, the network and the measured window.
        system: What ran, for reports and comparisons.
        seed: The number of this repetition.
        clocks: Whether all hosts read one clock. By default they do, unless times have dates or contradict each other.
        filter: Only matching publications count, as with `"port = 5001"`.
        addresses: The IP addresses of the hosts whose captures do not show them.
        values: Further keys of a scenario, such as `{"run.deadline": 2}`.
        out: The run directory to create. By default, a new folder in `runs/`.

    Raises:
        RoamcastError: A file is malformed or ambiguous, `out` cannot be used, or the analysis failed.
    """
    versions.require()
    options = {
        "publications": publications,
        "receptions": receptions,
        "captures": captures,
        "subscriptions": subscriptions,
        "subscribers": [subscribers] if isinstance(subscribers, str) else subscribers,
        "uptime": uptime,
        "movement": movement,
        "range": range,
        "contacts": contacts,
        "system": system,
        "seed": seed,
        "clocks": clocks,
        "filter": filter,
        "addresses": addresses,
    }
    path = record_import(scenario, options, values, out)
    return analysis.analyse(path, spark=spark, master=master, remote=remote)


def record_import(
    scenario: Scenario | FilePath | None,
    options: Mapping[str, Any],
    values: Mapping[str, Any] = {},
    out: FilePath | None = None,
    notify: Notify = lambda message: None,
) -> Path:
    """Write the run directory of `import_run`, whose other arguments are the `options`. `notify` gets what was read."""
    from roamcast.experiments.imported import scenario as scenarios
    from roamcast.experiments.imported.world import ImportedWorld
    from roamcast.util.garbage_collection import paused_gc

    layers = []
    if scenario is not None:
        layers = scenario._layers if isinstance(scenario, Scenario) else _read_layers(_locate(scenario))
    given = {scenarios.key_of(name): value for name, value in options.items() if value is not None}
    with tempfile.TemporaryDirectory() as scratch, paused_gc():
        resolved, traffic = scenarios.derive(layers, _plain({**given, **values}), Path(scratch))
        path = None if out is None else Path(out).expanduser()
        return runner.run(resolved, path, notify=notify, world=ImportedWorld(traffic))


def start_spark(master: str | None, remote: str | None) -> None:
    """Import and start Spark in the background, during a simulation. The analysis reports any failure."""

    def start() -> None:
        from roamcast.analysis.spark.session import get_session

        with suppress(Exception):
            get_session(None, master, remote)

    threading.Thread(target=start, daemon=True).start()


def _refuse_commands(scenario: topologies.Scenario) -> None:
    if scenario.topology or scenario.hosts.commands(len(scenario.names)):
        raise ScenarioError(["the scenario starts programs; read them, and pass allow_commands=True if you trust them"])


def _resolve(scenario: Scenario | topologies.Scenario | FilePath, seed: int | None = None) -> topologies.Scenario:
    if isinstance(scenario, topologies.Scenario):
        return scenario
    values = {} if seed is None else {"run.seed": seed}
    return (scenario.replace(values) if isinstance(scenario, Scenario) else Scenario(scenario, values))._resolved


def _read_layers(file: Path) -> list[tuple[Path, dict[str, Any]]]:
    """Return the layers of a scenario with absolute paths, because overrides are relative to the current folder."""
    layers = loader.read_layers(file)
    for path, tables in layers:
        loader.make_paths_absolute(tables, path)
    return layers


def _locate(name: FilePath) -> Path:
    """Return a file of the user's, or else the shipped scenario or study of this name."""
    return examples.locate(Path(name).expanduser())


def _plain(value: Any) -> Any:
    """Convert paths, tuples, ranges and NumPy values to the types that TOML has."""
    if isinstance(value, Mapping):
        return {str(key): _plain(item) for key, item in value.items()}
    if isinstance(value, str | os.PathLike):
        return os.fspath(value)
    if hasattr(value, "tolist"):
        return value.tolist()
    return list(map(_plain, value)) if isinstance(value, Iterable) else value


def _seeds_text(seeds: str | Iterable[int]) -> str:
    if isinstance(seeds, int):
        raise ScenarioError([f'seeds: found {seeds}; give "1-{seeds}" for that many, or [{seeds}] for this one'])
    return seeds if isinstance(seeds, str) else ",".join(map(str, seeds))


def _print_progress(finished: int, planned: int, failed: int) -> None:
    text = f"{finished} of {planned} runs" + (f", {failed} failed" if failed else "")
    print(f"\r{text}", end="\n" if finished == planned else "", file=sys.stderr, flush=True)
