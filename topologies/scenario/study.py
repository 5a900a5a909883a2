"""A study: one scenario in several settings, each with the same seeds. Reads the study file and checks every run of it.

base = "park-12.toml"                   # the scenario, relative to the study's file
seeds = "1-10"

[grid]                                  # every combination of these values, for each [[settings]] table if any
node.hello_interval = [0.5, 1.0, 2.0, 4.0]

[stop]                                  # no more seeds once the interval of a metric is narrow in every setting
metric = "ratio"
half_width = 0.01
"""

from __future__ import annotations

import itertools
import json
import math
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from pydantic import Field, ValidationError

from roamcast.node.schema import secret
from roamcast.topologies.scenario import examples, loader
from roamcast.topologies.scenario.errors import ScenarioError, from_validation, show
from roamcast.topologies.scenario.keys import (
    duplicate_key,
    flatten,
    has_secret,
    split_key,
)
from roamcast.topologies.scenario.loader import extend
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.base import Section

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
Layers = Sequence[tuple[Path, dict[str, Any]]]  # a scenario's file and its bases


class Stop(Section):
    """[stop]: add seeds until the confidence interval is narrow enough in every setting."""

    metric: str = Field(min_length=1, max_length=64, description="key of the metric that decides when to stop")
    half_width: float = Field(
        gt=0, description="target half-width of the 95 % confidence interval, in the metric's unit"
    )
    least: int = Field(5, ge=3, le=1_000_000, description="seeds to run per setting before the first check")


class StudyFile(Section):
    """The keys of a study file."""

    base: str = Field(min_length=1, description="the scenario: a path relative to this file, or an example's name")
    seeds: Any = Field(description='seeds of each setting, such as "1-30"')
    grid: dict[str, Any] | None = Field(None, description="lists of values by key: every combination is a setting")
    settings: list[dict[str, Any]] | None = Field(
        None, description="one table of values per setting, with an optional `label`; each runs the whole grid"
    )
    stop: Stop | None = Field(None, description="rule for ending the study before all seeds have run")


class Setting(NamedTuple):
    """One combination of values, and the resulting scenario."""

    label: str
    values: Mapping[str, Any]  # dotted key -> value, as it is written
    scenario: Scenario  # complete; each run replaces its seed


class Study(NamedTuple):
    """A validated study."""

    path: Path
    name: str
    keys: tuple[str, ...]  # the keys that vary, in the order of the file
    settings: tuple[Setting, ...]
    seeds: tuple[int, ...]
    stop: Stop | None

    @property
    def runs(self) -> int:
        """The number of runs, unless the stopping rule ends the study early."""
        return len(self.settings) * len(self.seeds)


def is_study(path: Path) -> bool:
    """Return whether a TOML file is a study and not a scenario. Raises ScenarioError if it cannot be read."""
    return not loader.read(examples.locate(path)).keys().isdisjoint(TABLES)


def load(path: str | Path) -> Study:
    """Read a study and check all its settings. Raises ScenarioError with every problem found, one line each."""
    file = examples.locate(path)
    return build(file, loader.read(file))


def build(path: Path, tables: dict[str, Any], base: Layers | None = None) -> Study:
    """Return the study of `tables`, as `load` does. If given, `base` replaces the files of the base scenario."""
    if not any(name in tables for name in TABLES):
        raise ScenarioError(
            [
                f"{path}: found no seeds, no grid and no settings; "
                "give a study (docs/how-to/simulate/sweeps.md), not a scenario; "
                "to repeat a scenario, give `roamcast run` several seeds"
            ]
        )
    try:
        file = StudyFile.model_validate(tables)
    except ValidationError as error:
        problems, _, more = from_validation(path, error, StudyFile)
        raise ScenarioError(problems, more) from None
    seeds = _read_seeds(path, file.seeds)
    settings = _expand_settings(path, file, len(seeds))
    if file.stop is not None and file.stop.least > len(seeds):
        raise ScenarioError.at(
            path, "stop.least", f"{file.stop.least} with {len(seeds)} seeds", "give as many seeds or more"
        )
    return Study(
        path,
        path.stem,
        tuple(dict.fromkeys(key for _, values in settings for key in values)),
        tuple(_build_settings(path, base or loader.read_bases(path, file.base), settings, seeds[0])),
        seeds,
        file.stop,
    )


def of_scenario(scenario: Scenario, seeds: str) -> Study:
    """Return the study whose only setting is the scenario, without a label. Raises ScenarioError for bad seeds."""
    path = Path(scenario.run.name)
    return Study(path, scenario.run.name, (), (Setting("", {}, scenario),), _read_seeds(path, seeds), None)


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
    if file.grid is None and file.settings is None:
        raise ScenarioError([f"{path}: found no grid and no settings; give [grid], tables [[settings]], or both"])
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
    labelled = [(label if label is not None else _label(setting, short), setting) for label, setting in values]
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
        if not isinstance(value, list):
            raise ScenarioError.at(path, f"grid.{key}", show(value), "give a list of values, [..]")
        if not value:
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
                f"expected a string of 1 to {MAX_LABEL_LENGTH} characters",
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
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False, default=str)


def _build_settings(
    path: Path, layers: Layers, settings: Sequence[tuple[str, dict[str, Any]]], seed: int
) -> Iterator[Setting]:
    """Yield each setting with its scenario. Raises ScenarioError, also for two equivalent settings."""
    known: dict[str, str] = {}
    for label, values in settings:
        scenario = extend(path, layers, values | {"run.seed": seed}, str(path))
        first = known.setdefault(scenario.model_dump_json(), label)
        if first != label:
            raise ScenarioError(
                [
                    f"{path}: found two equivalent settings, {show(first)} and {show(label)}: they make the same "
                    "scenario; leave one out"
                ]
            )
        yield Setting(label, values, scenario)
