"""Loads a scenario: reads its files, merges them, applies the defaults and validates the result."""

import difflib
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Any

from pydantic import TypeAdapter, ValidationError

from roamcast import toml_file
from roamcast.migrations.formats import NewerFormatError
from roamcast.migrations.runs import upgrade_scenario_file
from roamcast.mobility import TraceError
from roamcast.mobility.io.detect import format_of
from roamcast.topologies.scenario import defaults, earlier_runs, examples, file_names, host_references, inheritance
from roamcast.topologies.scenario.errors import ScenarioError, format_problem, show
from roamcast.topologies.scenario.groups import inherit_area, subtables
from roamcast.topologies.scenario.inputs import ns2_traffic
from roamcast.topologies.scenario.inputs.error import InputError
from roamcast.topologies.scenario.inputs.traces import read_trace
from roamcast.topologies.scenario.keys import Tables
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.aliases import Aliases
from roamcast.topologies.scenario.schema.run import Run
from roamcast.topologies.scenario.schema_errors import from_validation
from roamcast.topologies.scenario.validation.scenario import find_obstacle_problems, find_problems

MAX_BASES = 16
MAX_ERRORS = 10_000  # with more schema errors, only the first MAX_ROWS items of each list are reported
MAX_ROWS = 1000
BASE = "base"


def load(path: str | Path, overrides: Mapping[str, Any] = {}) -> Scenario:
    """Return the validated scenario of a TOML file and its bases, or of a shipped example (`examples.locate`).

    `overrides` replace the file's values, under dotted keys (`{"run.seed": 3}`) or as tables. Raises ScenarioError with
    one line per problem.
    """
    path = Path(path)
    return extend(path, read_layers(path), overrides)


def extend(
    path: Path,
    files: Sequence[tuple[Path, Tables]],
    values: Mapping[str, Any],
    source: str = "override",
    placeholders: Mapping[str, Any] = {},
) -> Scenario:
    """Return the scenario of the layers `files`, overridden by `values`. Raises ScenarioError.

    Paths in `values` are relative to `path`, and errors in their keys name `source`. `placeholders` has the values,
    besides the seed, that file names may contain.
    """
    layers = with_overrides(path, files, values, source)
    tables, names = merge_and_name_files(layers, placeholders)
    try:
        scenario = build(tables, path)
    except ScenarioError as error:
        raise inheritance.locate_problems(error, layers) from None
    scenario.set_replaced_lists(inheritance.replaced_lists(files))
    scenario.set_file_names(names)
    scenario.set_layers(layers)
    return scenario


def with_overrides(
    path: Path, files: Sequence[tuple[Path, Tables]], values: Mapping[str, Any], source: str
) -> list[tuple[Path, Tables]]:
    """Return the layers `files` below a new one with `values`, as for `extend`. Raises ScenarioError."""
    return [(path, inheritance.override_layer(values, inheritance.merge_layers(files), source)), *files]


def merge_and_name_files(
    layers: Sequence[tuple[Path, Tables]], placeholders: Mapping[str, Any]
) -> tuple[Tables, file_names.FileNames]:
    """Return the merged tables, with the placeholders of their file names filled, and those names.

    Raises ScenarioError, but reads no input file.
    """
    tables = inheritance.merge_layers(layers)
    owners = {}
    for path, layer in reversed(layers):
        for key, table, last in file_names.path_values(layer):
            # The paths of a shipped example were made absolute, whereas overrides are relative to the user's folder.
            owners[key] = examples.locate(path) if Path(table[last]).is_absolute() else path
    if _has_count_of_replaced_model(layers, owners.get("mobility.trace")):
        tables["hosts"].pop("count", None)
    run = tables.get("run")
    seed = Run.model_fields["seed"].default
    if isinstance(run, dict):
        seed = run.get("seed", seed)
    return tables, file_names.resolve(tables, owners, {**placeholders, file_names.SEED: seed})


def _has_count_of_replaced_model(layers: Sequence[tuple[Path, Tables]], trace_owner: Path | None) -> bool:
    """Return whether hosts.count comes from a base whose mobility model another file replaces with a trace."""
    for path, layer in layers:
        if isinstance(layer.get("hosts"), dict) and "count" in layer["hosts"]:
            mobility = layer.get("mobility")
            has_model = isinstance(mobility, dict) and "trace" not in mobility
            return has_model and trace_owner not in (None, path, examples.locate(path))
    return False


def build(tables: dict[str, Any], path: Path = Path("scenario"), replaced_lists: Sequence[str] = ()) -> Scenario:
    """Return the validated scenario of `tables`, which are completed in place. Raises ScenarioError.

    Errors name `path`, and other files are relative to it. `replaced_lists` carries that property over from a scenario
    that was serialized.
    """
    if "devices" in tables and "scenario" in tables:
        raise ScenarioError([f"{path}: a fleet file; use `roamcast fleet`, or give its scenario, {tables['scenario']}"])
    problems, broken = defaults.apply(path, tables, read_trace)
    traffic = None
    try:
        traffic = _expand_traffic_file(path, tables, hosts_known="hosts" not in broken)
    except InputError as error:
        problems.append(format_problem(path, "workload.flows", error.found, error.hint))
        broken.add("workload")
    aliases = Aliases(tables["mobility"])
    if aliases.conflicts:
        problems += [format_problem(path, *conflict) for conflict in aliases.conflicts]
        broken.add("mobility")
    for name, group in subtables(tables.get("groups")).items():
        conflicts = Aliases(group.get("mobility")).conflicts
        problems += [format_problem(path, f"groups.{name}.{key}", found, hint) for key, found, hint in conflicts]
    inherit_area(tables.get("groups"), tables["mobility"])
    more = 0
    try:
        scenario = Scenario.model_validate(tables)
    except ValidationError as error:
        schema_problems, invalid, more = from_validation(path, _limit_errors(error, tables), Scenario)
        problems = schema_problems + problems
        broken = broken | invalid
        scenario = _partial_scenario(tables, broken)
    problems += find_problems(path, scenario, lambda: read_trace(tables["mobility"]), broken)
    if problems := problems or find_obstacle_problems(path, scenario):
        raise ScenarioError((_without_single_index(aliases.as_written(line), tables) for line in problems), more)
    scenario.set_replaced_lists(tuple(replaced_lists))
    scenario.set_traffic_file(traffic)
    return scenario


def _expand_traffic_file(path: Path, tables: Tables, hosts_known: bool) -> ns2_traffic.TrafficFile | None:
    """Replace a file name in workload.flows by the file's flows, and return the file. Raises InputError.

    The scenario then holds the flows itself, so runs, workers and a sweep's cache do not need the file.
    """
    workload = tables["workload"]
    if not isinstance(workload, dict) or not isinstance(name := workload.get("flows"), str):
        return None
    workload["flows"] = []
    if not hosts_known or not isinstance(tables["hosts"], dict):
        return None
    traffic = ns2_traffic.read(path.parent / name, host_references.naming_of(tables["hosts"]))
    workload["flows"] = traffic.flows
    return traffic


def _without_single_index(problem: str, tables: Tables) -> str:
    """Name a single table of flows as it is written, although the schema holds it in a list."""
    is_single = isinstance(tables["workload"], dict) and not isinstance(tables["workload"].get("flows"), list)
    return problem.replace("workload.flows[0]", "workload.flows") if is_single else problem


def _limit_errors(error: ValidationError, tables: dict[str, Any]) -> ValidationError:
    """Revalidate with truncated lists if there are very many errors, because each takes a kilobyte to inspect."""
    if error.error_count() <= MAX_ERRORS:
        return error

    def truncate(value: Any) -> Any:
        if isinstance(value, dict):
            return {key: truncate(item) for key, item in value.items()}
        return [truncate(item) for item in value[:MAX_ROWS]] if isinstance(value, list) else value

    try:
        Scenario.model_validate(truncate(tables))
    except ValidationError as shorter:
        return shorter
    return error  # all errors are beyond MAX_ROWS


def _partial_scenario(tables: Mapping[str, Any], broken: set[str]) -> Scenario:
    """Return a scenario without the broken tables, so that the others can still be checked."""
    valid = {}
    for name, field in Scenario.model_fields.items():
        if name in broken:
            continue
        if name in tables:
            kind: Any = Annotated[(field.annotation, *field.metadata)] if field.metadata else field.annotation
            valid[name] = TypeAdapter(kind).validate_python(tables[name])
        else:
            valid[name] = field.get_default(call_default_factory=True)
    return Scenario.model_construct(**valid)


def read(path: Path) -> Tables:
    """Return the tables of one TOML file. Raises ScenarioError."""
    try:
        if path.exists() and not path.is_file() and not path.is_dir():  # a pipe or device could block
            raise ScenarioError([f"{path}: not a file; give a scenario file"])
        tables = toml_file.read(path)
        if upgrade_scenario_file(tables, path) < earlier_runs.FIRST_WITHOUT_GUESSES:
            earlier_runs.add_guessed_keys(tables, path)
    except NewerFormatError as error:
        raise ScenarioError([str(error)]) from None
    except FileNotFoundError:
        raise ScenarioError([f"{path}: no such file; {_missing_file_hint(path)}"]) from None
    except OSError as error:
        raise ScenarioError([f"{path}: cannot be read: {error.strerror}; give a scenario file"]) from None
    except toml_file.TomlError as error:
        raise ScenarioError([_trace_problem(path) or f"{path}: {error}"]) from None
    except ValueError as error:  # a name with a zero byte
        raise ScenarioError([f"{path}: cannot be read: {error}; give a scenario in TOML"]) from None
    return tables


def _trace_problem(path: Path) -> str | None:
    """Return the error message for a trace that was given as a scenario, or None for other files."""
    with suppress(TraceError):
        if path.suffix != ".toml" and format_of(path):
            return f"{path}: looks like a trace, not a scenario; `roamcast trace inspect {path}` shows how to use it"
    return None


def _missing_file_hint(path: Path) -> str:
    """Suggest a file with a similar name in the same folder, or else an example."""
    try:
        names = sorted(file.name for file in path.parent.glob("*.toml") if file.name != path.name)
    except OSError, ValueError:
        names = []
    near = difflib.get_close_matches(path.name, names, 1, 0.8)
    if (name := path.name + ".toml") in names:
        near = [name]
    if near:
        return f"did you mean {path.with_name(near[0])}?"
    if near := difflib.get_close_matches(path.stem, examples.scenarios() | examples.studies(), 1, 0.8):
        return f"did you mean the example {near[0]}?"
    return "give a scenario or a study: a file, or a name that `roamcast example` lists"


def read_layers(path: Path) -> list[tuple[Path, Tables]]:
    """Return (path, tables) for a file and then for each of its bases. Raises ScenarioError."""
    file = examples.locate(path)
    tables = read(file)
    if file != path:  # the paths in overrides stay relative to the user's folder
        make_paths_absolute(tables, file)
    base = tables.pop(BASE, None)
    return [(path, tables), *(read_bases(file, base) if base is not None else ())]


def read_bases(path: Path, base: object) -> list[tuple[Path, Tables]]:
    """Return the layers of `base`, which the file `path` extends, with absolute paths. Raises ScenarioError."""
    layers: list[tuple[Path, Tables]] = []
    child = path
    visited = [path.resolve()]
    while base is not None:
        current = _resolve_base(child, base)
        if current.resolve() in visited:
            cycle = [file.name for file in visited[visited.index(current.resolve()) :]]
            raise ScenarioError.at(
                child, BASE, f"a cycle: {' extends '.join([*cycle, cycle[0]])}", "leave out base in one of them"
            )
        if len(visited) > MAX_BASES:
            raise ScenarioError.at(child, BASE, f"more than {MAX_BASES} levels of bases", "give fewer")
        tables = read(current)
        base = tables.pop(BASE, None)
        make_paths_absolute(tables, current)
        layers.append((current, tables))
        visited.append(current.resolve())
        child = current
    return layers


def _resolve_base(child: Path, base: object) -> Path:
    """Return the path of the base that `child` names. Raises ScenarioError."""
    hint = "give the path of a scenario, relative to this file"
    if not isinstance(base, str) or not base or "\0" in base:
        raise ScenarioError.at(child, BASE, show(base), hint)
    path = examples.locate(base, child.parent)
    try:
        if path.resolve().is_file():
            return path
    except OSError, RuntimeError:  # a symlink loop, or too long a name
        pass
    near = _missing_file_hint(path)
    raise ScenarioError.at(
        child, BASE, f"{show(base)}, which is not a file", near if near.startswith("did you mean") else hint
    )


def make_paths_absolute(tables: Tables, path: Path) -> None:
    """Resolve the paths in `tables`, which are relative to the file `path`, in place."""
    for _, table, key in file_names.path_values(tables):
        table[key] = str(path.parent.absolute() / table[key])
