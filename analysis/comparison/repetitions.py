"""Decide which runs are the independent repetitions behind a confidence interval.

A repetition is a seed, together with any input files of its own. If runs instead combine several files with the same
seeds, the files are the repetitions: the seeds of one file share its movement, and are averaged into one sample.
No other key is ever averaged, because its values are chosen, and an interval over them would mean nothing.
"""

import math
import statistics
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from roamcast.analysis.comparison.groups import RunGroup, Runs, factors, have_labels, partition, varying_keys
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.catalog import distinct
from roamcast.diagnostics import Diagnostic
from roamcast.topologies.scenario.file_names import NO_CHURN, SEED, placeholders
from roamcast.topologies.scenario.keys import PATH_KEYS

# Fewer files than this are different situations rather than repetitions of one.
MIN_FILES = 3
# A warning appears if the standard error over seeds is this many times that over files.
MAX_SEED_ERROR = 2.0


def pool_files(runs: Runs, named: Sequence[str]) -> Runs:
    """Return the runs with their input files as repetitions, except for files that the keys `named` select.

    Without `named`, only traces of movement are pooled, and only if each has a single seed and another key varies.
    """
    file_keys = [key for key in varying_keys(runs) if key not in named and _names_single_files(runs, key)]
    if not file_keys:
        return runs
    others = factors(runs, file_keys)
    has_one_seed = len(partition(runs, factors(runs))) == len(distinct(runs))
    if not named and not (others and has_one_seed and "mobility.trace" in file_keys):
        return runs
    labels = ["label"] if have_labels(runs) else []
    points = partition(runs, [*named, *others, *labels])
    if any(len(partition(point, file_keys)) < MIN_FILES for point in points):
        return runs
    following = frozenset(key for point in points for key in varying_keys(point))
    pooled = []
    for run in runs:
        files = ", ".join(str(run.value(key)) for key in file_keys)
        pooled.append(replace(run, pooled_files=files, repetition_keys=run.repetition_keys | following))
    return pooled


def refuse_averaging(runs: Runs, keys: Sequence[str], remedy: str) -> None:
    """Raise AnalysisError if a group of runs with equal `keys` has several settings. `remedy` may contain `{key}`."""
    if averaged := factors(runs, keys):
        raise AnalysisError(
            f"{', '.join(averaged)}: found several values in one mean, whose interval would hide their differences; "
            f"{remedy.format(key=averaged[0])}"
        )


def describe(runs: Runs) -> str:
    """Return the plural noun for the repetitions, such as "seeds" or "files of mobility.trace"."""
    if any(run.pooled_files for run in runs):
        return f"files of {' and '.join(key for key in PATH_KEYS if key in runs[0].repetition_keys)}"
    return "seeds"


def files_by_seed(runs: Runs) -> list[str]:
    """Return the keys that name another file for each seed."""
    return [key for key in PATH_KEYS if any(SEED in placeholders(str(run.value(key))) for run in runs)]


def check_seeds(groups: Iterable[RunGroup], metrics: Sequence[str]) -> Iterator[Diagnostic]:
    """Yield a warning if files are the repetitions, although a metric depends much more on their shared seeds."""
    for group in groups:
        if not group.runs[0].pooled_files:
            continue
        by_seed = RunGroup(group.label, [replace(run, pooled_files="") for run in group.runs])
        for metric in metrics:
            if _standard_error(by_seed, metric) > MAX_SEED_ERROR * _standard_error(group, metric):
                message = (
                    "varies more between seeds than between files, so its interval over the files is too narrow; "
                    "give each seed its own file, with {seed} in the file name"
                )
                yield Diagnostic("mixed-runs", metric, message)
                return


def _standard_error(group: RunGroup, metric: str) -> float:
    values = list(group.values(metric).values())
    if len(values) < 2:
        return math.nan
    return statistics.stdev(values) / math.sqrt(len(values))


def _names_single_files(runs: Runs, key: str) -> bool:
    names = [run.value(key) for run in runs]
    if key not in PATH_KEYS or NO_CHURN in names:  # a baseline is no repetition
        return False
    return all(isinstance(name, str) and not placeholders(name) for name in names)
