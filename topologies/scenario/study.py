"""A study: one scenario in several settings, each with the same seeds. Reads the study file and checks every run of it.

base = "park-12.toml"                   # a scenario, which any of a scenario's keys in this file override
seeds = "1-10"
mobility.trace = "scen-{speed}-{seed}"  # a family of files (file_names.py)

[grid]                                  # every combination of these values, for each [[settings]] table if any
node.hello_interval = [0.5, 1.0, 2.0, 4.0]
speed = [1, 10, 20]                     # a parameter, which only chooses files

[stop]                                  # no more seeds once the interval of a metric is narrow in every setting
metric = "ratio"
half_width = 0.01
"""

import difflib
import itertools
import json
import math
import re
import tomllib
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from pydantic import Field, ValidationError

from roamcast.node.schema import secret
from roamcast.topologies.scenario import examples, file_names, inheritance, loader
from roamcast.topologies.scenario.errors import ScenarioError, show
from roamcast.topologies.scenario.file_names import MissingFileError
from roamcast.topologies.scenario.keys import (
    duplicate_key,
    flatten,
    has_secret,
    is_path_key,
    split_key,
)
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.base import Section
from roamcast.topologies.scenario.schema.mobility import Trace
from roamcast.topologies.scenario.schema_errors import describe_key, from_validation

MAX_SETTINGS = 1_000  # each is checked before the first run
MAX_SEEDS = 1_000_000  # seeds in one list
MAX_SEED = 2**63 - 1
_SEED_RANGE = re.compile(r"([0-9]{1,20})(?:-([0-9]{1,20}))?", re.ASCII)
SEEDS_HINT = 'give numbers and ranges, such as "1-30" or "1,4,10-12"'
MAX_RUNS = 100_000
MAX_LABEL_LENGTH = 80  # characters
RESERVED = {  # keys that a setting cannot have, with the reason
    **dict.fromkeys(("run.seed", "run.name"), "all settings run the same seeds, under the study's name"),
    **dict.fromkeys(
        ("run.journal", "run.capture", "run.capture_limit"),
        "it changes no number, and a sweep keeps the same files for all settings",
    ),
}
TABLES = ("grid", "settings", "seeds", "stop")  # a file with one of these is a study
# A parameter has the unit of the key of the same name in one of these tables.
PARAMETER_SECTIONS = ("mobility", "radio", "churn", "workload")
type Layers = Sequence[tuple[Path, dict[str, Any]]]  # a scenario's file and its bases


class Stop(Section):
    """[stop]: add seeds until the confidence interval is narrow enough in every setting."""

    metric: str = Field(min_length=1, max_length=64, description="key of the metric that decides when to stop")
    half_width: float = Field(
        gt=0, description="target half-width of the 95 % confidence interval, in the metric's unit"
    )
    least: int = Field(5, ge=3, le=1_000_000, description="seeds to run per setting before the first check")


class StudyFile(Section):
    """The keys of a study file. It may also contain a scenario's keys, which hold for all settings."""

    base: str | None = Field(
        None, min_length=1, description="a scenario to start from: a path relative to this file, or an example's name"
    )
    seeds: Any = Field(description='the seeds of each setting, such as `"1-30"`, `"1,4,10-12"` or `[1, 2, 3]`')
    grid: dict[str, Any] | None = Field(None, description="lists of values by key: every combination is a setting")
    settings: list[dict[str, Any]] | None = Field(
        None, description="one table of values per setting, with an optional `label`; each runs the whole grid"
    )
    stop: Stop | None = Field(None, description="rule for ending the study before all seeds have run")


class Setting(NamedTuple):
    """One combination of values, and the resulting scenario."""

    label: str
    values: Mapping[str, Any]  # dotted key -> value, as it is written
    scenario: Scenario  # of the first seed
    by_seed: Mapping[int, Scenario] = {}  # empty unless each seed has its own input files

    def scenario_of(self, seed: int) -> Scenario:
        """Return the scenario with the input files of a seed. The caller sets run.seed."""
        return self.by_seed.get(seed, self.scenario)

    @property
    def scenarios(self) -> list[Scenario]:
        """The scenario of each set of input files."""
        return list(self.by_seed.values()) or [self.scenario]


class Study(NamedTuple):
    """A validated study."""

    path: Path
    name: str
    keys: tuple[str, ...]  # the keys that vary, in the order of the file
    settings: tuple[Setting, ...]
    seeds: tuple[int, ...]
    stop: Stop | None
    layers: Layers  # what it was built from: its own keys without `base`, and then the scenario's layers

    @property
    def runs(self) -> int:
        """The number of runs, unless the stopping rule ends the study early."""
        return len(self.settings) * len(self.seeds)

    @property
    def parameters(self) -> list[str]:
        """The `keys` that only choose input files."""
        return [key for key in self.keys if any(key in one.scenario.file_names.parameters for one in self.settings)]


def is_study(path: Path) -> bool:
    """Return whether a TOML file is a study and not a scenario. Raises ScenarioError if it cannot be read."""
    return not loader.read(examples.locate(path)).keys().isdisjoint(TABLES)


def load(path: str | Path, overrides: Mapping[str, Any] = {}) -> Study:
    """Read a study and check all its runs. Raises ScenarioError with every problem found, one line each.

    `overrides` are values by dotted key for all settings.
    """
    file = examples.locate(path)
    return build(file, loader.read(file), overrides=overrides)


def build(path: Path, tables: dict[str, Any], base: Layers = (), overrides: Mapping[str, Any] = {}) -> Study:
    """Return the study of `tables`, as `load` does. If given, `base` replaces the files of the base scenario."""
    if not any(name in tables for name in TABLES):
        raise ScenarioError(
            [
                f"{path}: found no seeds, no grid and no settings; "
                "give a study (docs/reference/study-file.md), not a scenario; "
                "to repeat a scenario, give `roamcast run` several seeds"
            ]
        )
    shared = {name: table for name, table in tables.items() if name in Scenario.model_fields}
    try:
        file = StudyFile.model_validate({name: value for name, value in tables.items() if name not in shared})
    except ValidationError as error:
        problems, _, more = from_validation(path, error, StudyFile)
        raise ScenarioError(problems, more) from None
    seeds = _read_seeds(path, file.seeds)
    settings = _expand_settings(path, file, len(seeds))
    if file.stop is not None and file.stop.least > len(seeds):
        raise ScenarioError.at(
            path, "stop.least", f"{file.stop.least} with {len(seeds)} seeds", "give as many seeds or more"
        )
    if file.base is not None and not base:
        base = loader.read_bases(path, file.base)
    if not base and not shared:
        raise ScenarioError.at(path, "base", "nothing", "give a scenario's file, or the scenario's keys in this file")
    layers = [(path, shared), *base]
    if overrides:
        layers = loader.with_overrides(path, layers, overrides, "override")
    keys = tuple(dict.fromkeys(key for _, values in settings for key in values))
    builder = _SettingBuilder(path, layers, keys, seeds)
    own = {name: value for name, value in tables.items() if name in TABLES}
    return Study(path, path.stem, keys, tuple(builder.build_all(settings)), seeds, file.stop, _below(own, layers))


def of_scenario(scenario_of: Callable[[int], Scenario], seeds: str) -> Study:
    """Return the study of one setting without a label, given its scenario by seed. Raises ScenarioError."""
    numbers = _read_seeds(Path("scenario"), seeds)
    setting = _setting("", {}, scenario_of, numbers)
    name = setting.scenario.run.name
    layers = setting.scenario.layers or [(Path("scenario"), tomllib.loads(setting.scenario.to_toml()))]
    return Study(Path(name), name, (), (setting,), numbers, None, _below({"seeds": seeds}, layers))


def _below(own: dict[str, Any], layers: Layers) -> Layers:
    """Return a scenario's layers with a study's own keys in the first one. Other empty layers are left out."""
    (path, first), *bases = layers
    return [(path, own | first), *((base, tables) for base, tables in bases if tables)]


def describe(key: str) -> tuple[str, str]:
    """Return the unit and the description of a study's key, which may be a parameter. Either may be empty."""
    if "." in key:
        return describe_key(key, Scenario)
    units = [describe_key(f"{section}.{key}", Scenario)[0] for section in PARAMETER_SECTIONS]
    return next(filter(None, units), ""), "a parameter in the names of the input files"


def parse_seeds(text: str) -> tuple[int, ...]:
    """Return the seeds of a string such as "1,4,10-12", in that order. Raises ValueError with a hint."""
    spans = []
    for part in text.split(","):
        if not (match := _SEED_RANGE.fullmatch(part.strip())):
            raise ValueError(f"found {show(text)}; {SEEDS_HINT}")
        if re.search(r"\b0[0-9]", part):  # the 000 of 1-1,000
            raise ValueError(
                f"found {show(text)}, with a leading zero; write each number without it and without commas"
            )
        first, last = int(match[1]), int(match[2] or match[1])
        if last < first:
            raise ValueError(f'found the range "{part.strip()}", which runs backwards; give "{last}-{first}"')
        if last > MAX_SEED:
            raise ValueError(f"found seed {last}; expected at most {MAX_SEED}")
        spans.append(range(first, last + 1))
    if (count := sum(map(len, spans))) > MAX_SEEDS:
        raise ValueError(f"found {count:,} seeds; give at most {MAX_SEEDS:,}")
    seeds = tuple(seed for span in spans for seed in span)
    if len(set(seeds)) < len(seeds):
        duplicate = next(seed for index, seed in enumerate(seeds) if seed in seeds[:index])
        raise ValueError(f"found seed {duplicate} twice; give each once")
    return seeds


def _read_seeds(path: Path, given: object) -> tuple[int, ...]:
    if isinstance(given, list) and given and all(type(seed) is int and 0 <= seed <= MAX_SEED for seed in given):
        given = ",".join(map(str, given))
    if not isinstance(given, str):
        raise ScenarioError.at(
            path, "seeds", show(given), f"{SEEDS_HINT}, or a list of whole numbers from 0 to {MAX_SEED}"
        )
    try:
        return parse_seeds(given)
    except ValueError as error:
        raise ScenarioError([f"{path}: seeds: {error}"]) from None


def _expand_settings(path: Path, file: StudyFile, seed_count: int) -> list[tuple[str, dict[str, Any]]]:
    """Return (label, values) for each setting. Raises ScenarioError."""
    try:
        for key in itertools.chain(file.grid or (), *(file.settings or ())):
            split_key(key)
    except ScenarioError as error:
        raise ScenarioError([f"{path}: {error}"]) from None
    points = [{}] if file.grid is None else _expand_grid(path, file.grid, seed_count)
    listed = [(None, {})] if file.settings is None else _expand_list(path, file.settings, seed_count)
    _check_size(path, len(listed) * len(points), seed_count)
    varied = [key for key, value in points[0].items() if any(point[key] != value for point in points)] or [*points[0]]
    values = [
        (
            f"{label}: {_label({key: point[key] for key in varied}, _short_keys(varied))}"
            if label and point
            else label,
            _unique_values(path, [*setting.items(), *point.items()]),
        )
        for label, setting in listed
        for point in points
    ]
    keys = list(dict.fromkeys(key for _, setting in values for key in setting))
    for key in (key for _, setting in values for key, _ in flatten(setting)):
        if key in RESERVED:
            raise ScenarioError.at(path, key, "a value for each setting", f"leave it out; {RESERVED[key]}")
    if any(has_secret(setting) for _, setting in values):
        hint = f'give "" or "{secret.PLACEHOLDER}", because a study\'s table shows its values'
        raise ScenarioError.at(path, "node.secret", "a secret", hint)
    short = _short_keys(keys)
    common = [key for key, value in points[0].items() if is_path_key(key) and key not in varied]
    labelled = []
    for label, setting in values:
        shown = {key: value for key, value in setting.items() if key not in common}
        labelled.append((label or _label(shown, short), setting))
    duplicates = [label for label, count in Counter(label for label, _ in labelled).items() if count > 1]
    if duplicates:
        raise ScenarioError.at(
            path, "settings", f"two with the label {show(duplicates[0])}", "give each its own, or leave one out"
        )
    return labelled


def _expand_grid(path: Path, grid: Mapping[str, Any], seed_count: int) -> list[dict[str, Any]]:
    lists = _unique_values(path, flatten(grid), nested=False)
    if not lists:
        raise ScenarioError.at(path, "grid", "nothing in it", "give a key of the scenario with a list of values")
    for key, value in lists.items():
        if is_path_key(key) and isinstance(value, str):
            lists[key] = [value]
        elif not isinstance(value, list):
            hint = "give a list of values, [..], or move a value for all settings above [grid]"
            raise ScenarioError.at(path, f"grid.{key}", show(value), hint)
        elif not value:
            raise ScenarioError.at(path, f"grid.{key}", "an empty list", "give at least one value")
    _check_size(path, math.prod(map(len, lists.values())), seed_count)
    return [_unique_values(path, zip(lists, chosen, strict=True)) for chosen in itertools.product(*lists.values())]


def _expand_list(
    path: Path, settings: Sequence[Mapping[str, Any]], seed_count: int
) -> list[tuple[str | None, dict[str, Any]]]:
    if not settings:
        raise ScenarioError.at(path, "settings", "none", "give a table [[settings]] for each setting")
    _check_size(path, len(settings), seed_count)
    expanded: list[tuple[str | None, dict[str, Any]]] = []
    for index, given in enumerate(settings):
        label = given.get("label")
        if label is not None and not (
            isinstance(label, str) and 0 < len(label) <= MAX_LABEL_LENGTH and label.isprintable()
        ):
            raise ScenarioError.at(
                path,
                f"settings[{index}].label",
                show(label),
                f"expected a string of 1 to {MAX_LABEL_LENGTH} characters, without tabs, line ends or no-break spaces",
            )
        expanded.append(
            (label, _unique_values(path, flatten({key: value for key, value in given.items() if key != "label"})))
        )
    return expanded


def _unique_values(path: Path, values: Iterable[tuple[str, Any]], nested: bool = True) -> dict[str, Any]:
    """Return the values by key, and refuse duplicates such as "a.b" and a.b. `nested` also looks inside tables."""
    pairs = list(values)
    repeated = next((key for key, count in Counter(key for key, _ in pairs).items() if count > 1), None)
    if key := repeated or (duplicate_key(pairs) if nested else None):
        raise ScenarioError.at(path, key, "its value twice", "give it once")
    return dict(pairs)


def _check_size(path: Path, settings: int, seeds: int) -> None:
    if settings * seeds > MAX_RUNS:
        found = f"{settings * seeds:,} runs ({settings:,} settings, {seeds:,} seeds each)"
        raise ScenarioError([f"{path}: found {found}; a study has at most {MAX_RUNS:,}; give fewer"])
    if settings > MAX_SETTINGS:
        raise ScenarioError([f"{path}: found {settings:,} settings; a study has at most {MAX_SETTINGS:,}; give fewer"])


def _short_keys(keys: Sequence[str]) -> dict[str, str]:
    """Map each key to its last part, or to itself if the last part is not unique."""
    last = {key: split_key(key)[-1] for key in keys}
    ends = Counter(last.values())
    return {key: key if ends[name] > 1 else name for key, name in last.items()}


def _label(values: Mapping[str, Any], short: Mapping[str, str]) -> str:
    text = ", ".join(f"{short[key]}={_label_text(value)}" for key, value in values.items()) or "as in the base"
    return text if len(text) <= MAX_LABEL_LENGTH else text[: MAX_LABEL_LENGTH - 3] + "..."


def _label_text(value: object) -> str:
    """Return a string unchanged, and any other value as JSON."""
    if value == math.inf:
        return "inf"
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False, default=str)


def _setting(
    label: str, values: Mapping[str, Any], scenario_of: Callable[[int], Scenario], seeds: Sequence[int]
) -> Setting:
    first = scenario_of(seeds[0])
    if not first.file_names.per_seed:
        return Setting(label, values, first)
    return Setting(label, values, first, {seeds[0]: first} | {seed: scenario_of(seed) for seed in seeds[1:]})


class _SettingBuilder:
    """Makes the scenarios of a study's settings. All methods raise ScenarioError."""

    def __init__(self, path: Path, layers: Layers, keys: Sequence[str], seeds: Sequence[int]) -> None:
        self._path = path
        self._layers = layers
        self._seeds = seeds
        self._short_keys = _short_keys(keys)

    def build_all(self, settings: Sequence[tuple[str, dict[str, Any]]]) -> Iterator[Setting]:
        """Yield a setting for each pair of a label and its values. Two equivalent settings are an error."""
        self._check_parameters([values for _, values in settings])
        self._check_files([values for _, values in settings])
        known: dict[str, str] = {}
        inferred: dict[float, str] = {}  # a trace that gives this duration
        for label, values in settings:
            setting = _setting(label, values, partial(self._scenario, values), self._seeds)
            if "duration" not in inheritance.merge_layers(self._layers_of(values, self._seeds[0])).get("run", {}):
                for scenario in setting.scenarios:
                    inferred.setdefault(scenario.run.duration, scenario.file_names.filled["mobility.trace"])
            if len(inferred) > 1:
                ends = " and ".join(f"{name} after {inferred_end:g} s" for inferred_end, name in inferred.items())
                hint = "give the time for which the traces were generated, so that all runs are equally long"
                raise ScenarioError.at(self._path, "run.duration", f"nothing, and the traces end: {ends}", hint)
            first = known.setdefault(setting.scenario.model_dump_json(), label)
            if first != label:
                found = f"two equivalent settings, {show(first)} and {show(label)}: they make the same scenario"
                raise ScenarioError([f"{self._path}: found {found}; leave one out"])
            yield setting

    def _scenario(self, values: Mapping[str, Any], seed: int) -> Scenario:
        overrides = _overrides(values, seed)
        scenario = loader.extend(self._path, self._layers, overrides, str(self._path), self._placeholders(values))
        scenario.set_file_names(scenario.file_names._replace(parameters=_parameters(values)))
        return scenario

    def _placeholders(self, values: Mapping[str, Any]) -> dict[str, Any]:
        """Return the values that a file name may contain, under their keys and under the keys' last parts."""
        return {**{self._short_keys[key]: value for key, value in values.items()}, **values}

    def _layers_of(self, values: Mapping[str, Any], seed: int) -> Layers:
        return loader.with_overrides(self._path, self._layers, _overrides(values, seed), str(self._path))

    def _check_parameters(self, settings: Sequence[Mapping[str, Any]]) -> None:
        """Refuse a key that is neither the scenario's nor part of a file name."""
        used: dict[str, str] = {}  # the key of a file name, by placeholder
        for values in settings:
            tables = inheritance.merge_layers(self._layers_of(values, self._seeds[0]))
            for key, table, last in file_names.path_values(tables):
                used |= dict.fromkeys(file_names.placeholders(table[last]), key)
        for key, name in self._short_keys.items():
            is_model_key = key == f"mobility.{name}" and name not in Trace.model_fields
            if is_model_key and "mobility.trace" in (used.get(name), used.get(key)):
                hint = f"to choose files by it, write `{name} = [...]` without `mobility.`, and {{{name}}} in the name"
                raise ScenarioError.at(self._path, key, "a key that a trace does not have", hint)
        for name in dict.fromkeys(name for values in settings for name in _parameters(values)):
            if name in ("seed", "seeds"):
                raise ScenarioError.at(self._path, name, "a list of seeds", 'give `seeds = "1-5"` above [grid]')
            if name not in used:
                raise ScenarioError.at(self._path, name, "an unknown key", _unused_parameter_hint(name, used))

    def _check_files(self, settings: Sequence[Mapping[str, Any]]) -> None:
        """Name all missing members of the families of files, before any file is read."""
        missing: dict[tuple[Path, str, Path, str], list[str]] = {}
        for values in settings:
            for seed in self._seeds:
                try:
                    _, names = loader.merge_and_name_files(self._layers_of(values, seed), self._placeholders(values))
                except MissingFileError as error:
                    missing.setdefault(error.family, []).extend(error.names)
                    continue
                if not names.per_seed:
                    break
        errors = [MissingFileError(*family, list(dict.fromkeys(names))) for family, names in missing.items()]
        if errors:
            raise ScenarioError(map(str, errors))


def _parameters(values: Mapping[str, Any]) -> dict[str, Any]:
    """Return the values that are no keys of a scenario: single values under a name without a dot."""
    return {key: value for key, value in values.items() if "." not in key and not isinstance(value, dict | list)}


def _overrides(values: Mapping[str, Any], seed: int) -> dict[str, Any]:
    parameters = _parameters(values)
    return {key: value for key, value in values.items() if key not in parameters} | {"run.seed": seed}


def _unused_parameter_hint(name: str, used: Iterable[str]) -> str:
    if similar := difflib.get_close_matches(name, [other for other in used if other != file_names.SEED], 1):
        return f'did you mean "{similar[0]}", as in the file name?'
    keys = [f"{section}.{name}" for section in (*PARAMETER_SECTIONS, "node", "run", "hosts")]
    if known := [key for key in keys if any(describe_key(key, Scenario))]:
        return f"give a scenario's key with its table, as {known[0]}, or use {{{name}}} in the name of an input file"
    return f"give a scenario's key with its table, such as radio.range, or use {{{name}}} in the name of an input file"
