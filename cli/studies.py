"""Loading and describing a study for `sweep` and `check`."""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli.console import escape, info, warn
from roamcast.util.phrases import counted

if TYPE_CHECKING:
    from roamcast.topologies.scenario.study import Study

# Each trace gets a line of its own in a study of up to this many.
MAX_LISTED_TRACES = 5


def load(path: Path, keep: str = "tables", overrides: Mapping[str, object] = {}) -> Study:
    """Load and validate a study, and print its inputs and its warnings. Raises RoamcastError."""
    from roamcast.topologies.scenario import study

    return announce(study.load(path, overrides), keep)


def announce(loaded: Study, keep: str) -> Study:
    """Validate a study beyond its schema, print its inputs and its warnings, and return it. Raises RoamcastError."""
    from roamcast.experiments.studies.study import check, side_effects

    for line in _describe_inputs(loaded):
        info(escape(line))
    for warning in check(loaded, keep):
        warn(warning)
    for note in side_effects(loaded):
        info(note)
    return loaded


def describe_size(study: Study) -> str:
    """Return the numbers of settings, seeds and runs as a phrase."""
    settings = counted(len(study.settings), "setting")
    seeds = counted(len(study.seeds), "seed")
    if study.stop:
        return f"{settings}, up to {seeds} each: at most {study.runs:,} runs"
    return f"{settings}, {seeds} each: {study.runs:,} runs"


def _describe_inputs(study: Study) -> Iterator[str]:
    """Yield a summary of each trace if there are few, and a line for each key that names several files."""
    scenarios = [scenario for setting in study.settings for scenario in setting.scenarios]
    names: dict[str, dict[str, None]] = {}  # by key, in the order of the runs
    for scenario in scenarios:
        for key, name in scenario.file_names.filled.items():
            names.setdefault(key, {})[name] = None
    if len(names.get("mobility.trace", ())) <= MAX_LISTED_TRACES:
        yield from dict.fromkeys(filter(None, (scenario.trace_summary() for scenario in scenarios)))
    for key, (first, *others) in names.items():
        if not others:
            continue
        is_per_seed = any(key in scenario.file_names.per_seed for scenario in scenarios)
        use = "each seed has its own" if is_per_seed else "each runs with all seeds"
        yield f"{key}: {len(others) + 1} files, from {first} to {others[-1]}; {use}"
