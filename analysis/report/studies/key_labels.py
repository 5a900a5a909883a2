"""Scenario keys and their values as a paper prints them: "speed (m/s)", "range = 250 m" and "no churn"."""

import math
import re
from collections.abc import Sequence

from roamcast.analysis.comparison.compare import Comparison
from roamcast.analysis.comparison.groups import HASH_KEYS, Runs, describe_value, factors, group_runs, spellings
from roamcast.analysis.comparison.trends import line_keys
from roamcast.analysis.io.catalog import STUDY_KEYS, RunSummary
from roamcast.topologies.scenario.file_names import NO_CHURN

# These keys have usual names that their last part does not tell.
_NAMES = {
    "pause": "pause time",
    "maxpause": "maximum pause time",
    "minspeed": "minimum speed",
    "maxspeed": "maximum speed",
    "hosts.count": "hosts",
    "churn.uptime": "mean uptime",
    "churn.downtime": "mean downtime",
    "node.reconcile": "reconciliation",
    "workload.subscriptions": "filters per subscriber",
    "workload.flows.count": "flows",
    "workload.publish.count": "publishers",
    "workload.subscribe.count": "subscribers",
}


def name_of(key: str) -> str:
    """Return a key's name in words."""
    last = key.rpartition(".")[2]
    return _NAMES.get(key) or _NAMES.get(key.removeprefix("mobility.")) or last.replace("_", " ")


def unit_of(key: str) -> str:
    """Return a key's unit, or an empty string."""
    from roamcast.topologies.scenario import study  # slow to import, and most tables in a terminal show no key's unit

    return study.describe(key)[0]


def heading(key: str) -> str:
    """Return a key's name with its unit, for a column or an axis."""
    if key == "label":
        return ""
    return f"{name_of(key)} ({unit_of(key)})" if unit_of(key) else name_of(key)


def value_text(run: RunSummary, key: str, runs: Runs) -> str:
    """Return a run's value of a key, for a place under the key's `heading`."""
    value = run.value(key)
    if value in (math.inf, NO_CHURN) and (key == "churn.uptime" or run.files.get("churn.trace") == NO_CHURN):
        return "no churn"
    if value in (None, []) or key.startswith(HASH_KEYS):
        return describe_value(run, key, runs)
    return spellings(value)[0]


def distinguishing_keys(runs: Runs) -> list[str]:
    """Return the keys that tell the settings apart, beginning with `label` if the user has named them."""
    labels = {run.value("label") for run in runs}
    if len(labels) > 1 and not any(_is_generated(run.value("label"), run) for run in runs):
        return ["label", *factors(runs, ["label"])]
    return factors(runs)


def group_names(runs: Runs, keys: Sequence[str]) -> dict[str, str]:
    """Return the printed name of each group of `group_runs`, by the group's label."""
    names = {}
    for group in group_runs(runs, keys):
        run = group.runs[0]
        if "label" in keys or _is_generated(group.label, run):
            names[group.label] = ", ".join(_assignment(run, key, runs) for key in keys)
        else:
            names[group.label] = group.label
    is_unique = len(set(names.values())) == len(names)
    return names if is_unique else {label: label for label in names}


def trend_name(trend: Comparison, runs: Runs) -> str:
    """Return a text such as "trend, pause time (s) 0 to 120: AODV"."""
    key = trend.trend_key
    first, last = (value_text(group.runs[0], key, runs) for group in (trend.left, trend.right))
    line = ", ".join(_assignment(trend.left.runs[0], other, runs) for other in line_keys(runs, key))
    return f"trend, {heading(key)} {first} to {last}: {line}".removesuffix(": ")


def _assignment(run: RunSummary, key: str, runs: Runs) -> str:
    text = value_text(run, key, runs)
    is_word = text[:1].isalpha() and text not in ("true", "false", "inf", "none")
    if key in STUDY_KEYS or is_word:
        return text
    return f"{name_of(key)} = {text} {unit_of(key)}".strip()


def _is_generated(label: str, run: RunSummary) -> bool:
    """Return whether a label lists keys with their values, or is a mere number, and thus is not the user's."""
    if not label or re.fullmatch(r"setting \d+", label):
        return True
    names = re.findall(r"([\w.]+)=", label)
    return any(f".{key}".endswith(f".{name}") for name in names for key in run.keys)
