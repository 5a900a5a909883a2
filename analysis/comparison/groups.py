"""Group runs by their scenario keys. Runs that differ only in their seed are the samples of one *setting*."""

import difflib
import json
import math
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from roamcast import validity
from roamcast.analysis.comparison.confidence import Estimate, Repetition, estimate
from roamcast.analysis.definitions.messages import enumerate_briefly
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.catalog import STUDY_KEYS, RunSummary, distinct, join_names
from roamcast.analysis.io.schema import column_name
from roamcast.diagnostics import Diagnostic

# The keys with these prefixes make no other setting.
IGNORED_KEYS = ("run.seed", "run.name", "run.journal", "run.capture", "run.fidelity.", "run.ignore_warnings")
# Other keys tend to follow these, so they make the best labels.
LEADING_KEYS = ("run.world", "middleware.system", "node.strategy")
HASH_KEYS = ("sha256.", "parts.")  # The keys with these prefixes hold the hashes of input files and plug-ins.
MAX_LABEL = 48  # characters
MAX_REPEATS = 3  # diagnostics with one code
type Runs = Sequence[RunSummary]


@dataclass(frozen=True)
class RunGroup:
    """Runs under a short label."""

    label: str
    members: Runs  # a run that studies share occurs once for each study

    @cached_property
    def runs(self) -> Runs:
        """Each run once."""
        return distinct(self.members)

    @property
    def seeds(self) -> list[int]:
        return list(dict.fromkeys(run.seed for run in self.runs))

    @property
    def repetitions(self) -> list[Repetition]:
        """The seeds, or the input files if those are the repetitions."""
        return list(dict.fromkeys(run.repetition for run in self.runs))

    def values(self, metric: str) -> dict[Repetition, float]:
        """Return a metric by repetition, without NaN. The runs of one repetition are not independent, and averaged."""
        samples = defaultdict(list)
        for run in self.runs:
            if not math.isnan(value := run.metrics.get(metric, math.nan)):
                samples[run.repetition].append(value)
        return {repetition: math.fsum(values) / len(values) for repetition, values in samples.items()}

    def estimate(self, metric: str) -> Estimate:
        """Return a metric's mean over the repetitions."""
        return estimate(self.values(metric).values())


def runs_of(groups: Iterable[RunGroup]) -> list[RunSummary]:
    """Return the runs of all these groups, in their order."""
    runs: list[RunSummary] = []
    for group in groups:
        runs += group.runs
    return runs


def have_labels(runs: Runs) -> bool:
    """Return whether all runs belong to the named curves of a study."""
    return all(run.has_label for run in runs)


def resolve_keys(runs: Runs, names: str | Iterable[str]) -> list[str]:
    """Return the dotted keys for names such as `churn.uptime`, `churn_uptime` or `uptime`. Raises AnalysisError."""
    if isinstance(names, str):
        names = [names]
    known = [*STUDY_KEYS, *_all_keys(runs)]
    keys = []
    for name in names:
        matches = [key for key in known if name in (key, column_name(key))]
        matches = matches or [key for key in known if key.endswith(f".{name}")]
        if len(matches) > 1:
            matches = [key for key in matches if len(partition(runs, [key])) > 1] or matches
            # A study's `workload.publish.count` is also the scenario's `workload.publish[0].count`.
            matches = [key for key in matches if "[" not in key or re.sub(r"\[\d+\]", "", key) not in matches]
        if not matches and any(name in run.metrics for run in runs):
            varying = " or ".join(factors(runs)[:5]) or "node.reconcile"
            raise AnalysisError(f"{name}: is a metric, which differs by seed; give a scenario key such as {varying}")
        if len(matches) != 1:
            choices = matches or difflib.get_close_matches(name, known, 1) or factors(runs) or ["node.reconcile"]
            problem = "matches several keys" if matches else "not a scenario key of these runs"
            raise AnalysisError(f"{name}: {problem}; did you mean {' or '.join(choices[:5])}?")
        keys += matches
    return list(dict.fromkeys(keys))


def partition(runs: Runs, keys: Sequence[str]) -> list[list[RunSummary]]:
    """Split runs by the values of `keys`, in the order of first appearance."""
    parts = defaultdict(list)
    for run in runs:
        parts[tuple(format_value(run.value(key)) for key in keys)].append(run)
    return list(parts.values())


def varying_keys(runs: Runs) -> list[str]:
    """Return the keys that can affect a metric and have several values, except those that vary within a setting."""
    if not runs:
        return []
    repetition_keys = frozenset.intersection(*{run.repetition_keys for run in runs})
    varying = []
    for key in _all_keys(runs):
        if key.startswith(IGNORED_KEYS) or key in repetition_keys:
            continue
        first = runs[0].value(key)
        if any(run.value(key) != first for run in runs):
            varying.append(key)
    return sorted(varying, key=lambda key: (key not in LEADING_KEYS, key.startswith(HASH_KEYS)))


def factors(runs: Runs, given: Sequence[str] = ()) -> list[str]:
    """Return keys that, together with `given`, distinguish all settings.

    A key is left out if the earlier ones determine its value, as `run.duration` determines `run.window`.
    """
    keys: list[str] = []
    count = len(partition(runs, given))
    for key in varying_keys(runs):
        if (refined := len(partition(runs, [*given, *keys, key]))) > count:
            keys.append(key)
            count = refined
    return keys


def group_runs(runs: Runs, keys: Sequence[str]) -> list[RunGroup]:
    """Split runs by `keys`. The labels are a study's if those fit, and otherwise the keys' values."""
    parts = partition(runs, keys)
    if not keys:
        return [RunGroup("", part) for part in parts]
    for choices in _candidate_labels(parts, keys, runs):
        labels = [label for choice in choices for label in choice]
        has_one_each = all(len(choice) == 1 for choice in choices)
        are_distinct = len(set(labels)) == len(labels)
        if has_one_each and are_distinct and "" not in labels:
            return [RunGroup(label, part) for label, part in zip(labels, parts, strict=True)]
    return [RunGroup(f"setting {number}", part) for number, part in enumerate(parts, 1)]


def _candidate_labels(parts: Sequence[Runs], keys: Sequence[str], runs: Runs) -> Iterator[list[set[str]]]:
    """Yield the ways to label the parts, the best first. Each gives a set of labels for every part."""
    descriptions = []
    for part in parts:
        values = [describe_value(part[0], key, runs) for key in keys]
        descriptions.append(", ".join(values))
    if "study" in keys:  # a study's own labels do not name the study
        yield [{description} for description in descriptions]
    yield [_study_names(part, "label") for part in parts]
    yield [_study_names(part, "setting") for part in parts]
    if all(len(description) <= MAX_LABEL for description in descriptions):
        yield [{description} for description in descriptions]
    yield [{run.name for run in part} for part in parts]


def _study_names(runs: Runs, key: str) -> set[str]:
    """Return the runs' values of `label` or `setting`. If each study has one name for them all, join these names."""
    names = {(run.study, run.value(key)) for run in runs}
    if len(names) == len({run.study for run in runs}) and all(name for _, name in names):
        return {join_names(name for _, name in names)}
    return {name for _, name in names}


def format_value(value: object) -> str:
    """Return a scenario value as text. Equal numbers give equal texts."""
    if hasattr(value, "tolist"):  # a NumPy value from one of our DataFrames
        value = value.tolist()
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(format_value, value))}]"
    if isinstance(value, float):
        return f"{value:.15g}"
    if isinstance(value, str):
        return value
    return "unset" if value is None else json.dumps(value, default=str)


def spellings(value: object) -> list[str]:
    """Return the texts that stand for a value, shortest first. The range [10, 10] can also be written as 10."""
    if isinstance(value, list) and len(value) == 2 and value[0] == value[1]:
        return [format_value(value[0]), format_value(value)]
    return [format_value(value)]


def values_of(runs: Runs, key: str) -> list[object]:
    """Return each run's value of a key. If all are ranges with equal ends, such as [10, 10], return the numbers."""
    values = [run.value(key) for run in runs]
    is_fixed = not key.endswith(".area") and all(len(spellings(value)) > 1 for value in values if value is not None)
    return [value and value[0] for value in values] if is_fixed else values


def check_runs(runs: Runs) -> list[Diagnostic]:
    """Return the runs' own diagnostics, with repeats condensed, and a warning if their versions differ."""
    if len(runs) == 1:
        return list(runs[0].diagnostics)
    by_code: dict[str, dict[Diagnostic, list[RunSummary]]] = defaultdict(lambda: defaultdict(list))
    for run in runs:
        for item in run.diagnostics:
            if item.code != "unused-key" or not _is_used_elsewhere(item.key, runs):
                by_code[item.code][item].append(run)
    diagnostics = []
    if departures := by_code.pop("left-tree", None):
        diagnostics.append(_summarize_departures(departures, len(runs)))
    for code, items in by_code.items():
        for item, affected in list(items.items())[:MAX_REPEATS]:
            key = item.key
            if len(affected) < len(runs):
                key = f"{enumerate_briefly(affected, 1)}: {key}".removesuffix(": ")
            diagnostics.append(replace(item, key=key))
        if len(items) > MAX_REPEATS:
            diagnostics.append(Diagnostic(code, "", f"{len(items) - MAX_REPEATS} more are in the table `warnings`"))
    if len(versions := {run.version: run for run in runs if run.version}) > 1:
        listed = ", ".join(f"{version} ({run})" for version, run in versions.items())
        diagnostics.append(Diagnostic("mixed-runs", "", f"the runs were made by different versions: {listed}"))
    return diagnostics


def _summarize_departures(departures: dict[Diagnostic, list[RunSummary]], run_count: int) -> Diagnostic:
    """Return one note for all runs that left the tree, because their own notes differ only in times and hosts."""
    count = sum(map(len, departures.values()))
    example, (run, *_) = next(iter(departures.items()))
    message = f"{count} of {run_count} runs gave up the tree. With seed {run.seed}, for example, {example.message}"
    return replace(example, message=message)


def _is_used_elsewhere(key: str, runs: Runs) -> bool:
    """Return whether all runs have the same value of a key, and some use it, as only AODV uses AODV's timers."""
    if any(run.value(key) != runs[0].value(key) for run in runs):
        return False
    return any(("unused-key", key) not in {(item.code, item.key) for item in run.diagnostics} for run in runs)


def check_validity(runs: Runs) -> list[Diagnostic]:
    """Return a warning for each real-time run that its machine disturbed."""
    warnings = []
    for run in runs:
        if run.invalid_because:
            warnings.append(Diagnostic("invalid-run", str(run), f"NOT VALID: {validity.explain(run.invalid_because)}"))
    return warnings


def _all_keys(runs: Runs) -> list[str]:
    return list(dict.fromkeys(key for run in runs for key in run.keys))


def describe_value(run: RunSummary, key: str, runs: Runs) -> str:
    """Return a short text that tells a run's value of a key from those of the other `runs`."""
    value = run.value(key)
    section = key.partition(".")[0]
    name = key.rpartition(".")[2]
    if value and key.startswith(HASH_KEYS):
        versions = [*dict.fromkeys(filter(None, (other.value(key) for other in runs)))]
        return f"{name} {versions.index(value) + 1}" if versions[1:] else name
    if isinstance(value, str) and (key in ("study", "label") or value[:1].isalpha()):
        return value
    if value is None and any(other.startswith(f"{key}[") for other in run.keys):
        return name  # a list of tables, which is empty in other runs
    if value is None and key == "middleware.system":
        return "roamcast"
    if value in (None, []):
        return f"no {name if any(other.startswith(f'{section}.') for other in run.keys) else section}"
    return f"{name}={spellings(value)[0]}"
