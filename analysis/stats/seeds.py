"""Which runs a mean may be taken over: one scenario, of which every seed is another sample.

Two runs whose parameters differ are not samples of one quantity, and one seed run twice is one
sample, because a seed decides all chance: counted twice it would only narrow the interval.
"""

from __future__ import annotations

import json
from collections.abc import Sequence

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io.run import Run
from roamcast.analysis.quality.notes import Info
from roamcast.analysis.stats.groups import (
    FREE,
    clock_of,
    differing,
    fixed,
    must_replay_alike,
    same_scenario,
    unchecked,
    unlike_parts,
)

SEED_ALONE = "a mean needs runs that differ only in their seed"
COMPARE = f"{SEED_ALONE}; `roamcast compare` compares these"
SWEEP = f"{SEED_ALONE}; to compare scenarios, give `roamcast sweep` a study (docs/how-to/sweeps.md)"
FEW = 5  # runs, below which an interval stands on little


def samples(runs: Sequence[Run]) -> tuple[list[Run], list[str]]:
    """The runs to average, one a seed, and notes on what a reader must know of them.

    Raises AnalysisError, naming the first key whose value differs, or the file of which they replayed another one.
    """
    for run in runs[1:]:
        _must_agree(run, runs)
    must_replay_alike(runs, SWEEP)
    kept: dict[int, Run] = {}
    notes = []
    for run in runs:
        if run.seed in kept:
            notes.append(
                f"{run.path} was left out: it has seed {run.seed}, as has {kept[run.seed].path}, "
                "and one seed is one sample"
            )
        else:
            kept[run.seed] = run
    notes += unlike(list(kept.values()))
    if len(kept) < FEW and len(runs) > 1:
        notes.append(
            Info(
                f"{len(kept)} {'runs are' if len(kept) > 1 else 'run is'} few for an interval, which assumes that "
                f"means over seeds are normally distributed; use {FEW} seeds or more"
            )
        )
    return list(kept.values()), notes


def unlike(runs: Sequence[Run]) -> list[str]:
    """Notes on what differs between runs besides their scenarios."""
    ways = {
        "were made by different versions": {_version(run): run for run in runs},
        "used different clocks, so their latencies do not measure the same thing": {clock_of(run): run for run in runs},
    }
    return [
        f"the runs {what}: " + ", ".join(f"{name} ({run.path.name})" for name, run in sorted(found.items()))
        for what, found in ways.items()
        if len(found) > 1
    ] + [*unlike_parts(runs), *unchecked(runs)]


def _must_agree(run: Run, runs: Sequence[Run]) -> None:
    first = runs[0]
    one, other = fixed(first, FREE), fixed(run, FREE)
    for key in differing(one, other)[:1]:
        found, wanted = (json.dumps(keys[key], default=str) if key in keys else "nothing" for keys in (other, one))
        raise AnalysisError(
            f"{run.path / 'scenario.toml'}: {key}: found {found[:60]}, and {wanted[:60]} in {first.path}; {_cure(runs)}"
        )


def _cure(runs: Sequence[Run]) -> str:
    try:
        same_scenario(runs)
    except AnalysisError:
        return SWEEP
    return COMPARE


def _version(run: Run) -> str:
    commit = str(run.manifest.get("commit") or "")[:12]
    return str(run.manifest.get("roamcast") or "unknown") + (f" at {commit}" if commit else "")
