"""Compares each run with the stored run of the same scenario and seed.

A seed fixes the movement and the workload, so pairs remove most of the variance. Still, any change to the node shifts
its random timers, and one run can then take another course. So no single run decides: a metric fails by its mean over
all runs, or by a larger change on every seed of one scenario.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from statistics import fmean, geometric_mean
from typing import NamedTuple

from tests.baseline.runs import Results

SAFETY = ("twice", "unpublished", "unsubscribed")  # counts of wrong deliveries


class Criterion(NamedTuple):
    """A metric with its limits. A *change* is the points lost for a share, and otherwise the factor of growth."""

    label: str
    key: str
    overall_limit: float  # for the mean change of all runs
    scenario_limit: float  # for the smallest change among one scenario's seeds
    is_share: bool = False

    def changes(self, baseline: Results, current: Results) -> dict[str, list[float]]:
        """Return the change of each current run, by scenario."""
        found = defaultdict(list)
        for (scenario, seed), metrics in current.items():
            old = baseline[scenario, seed][self.key]
            new = metrics[self.key]
            found[scenario].append(100 * (old - new) if self.is_share else new / old)
        return found

    def mean(self, changes: Iterable[float]) -> float:
        return fmean(changes) if self.is_share else geometric_mean(changes)

    def overall(self, changes: dict[str, list[float]]) -> float:
        return self.mean(map(self.mean, changes.values()))

    def format(self, change: float) -> str:
        return f"{-change:+z.1f} points" if self.is_share else f"{change:.2f} times"


# The limits lie above the changes that other random timers cause in an unchanged node.
CRITERIA = (
    Criterion("delivery", "ratio_to_bound", overall_limit=1.0, scenario_limit=3.0, is_share=True),
    Criterion("airtime", "airtime_share", overall_limit=1.12, scenario_limit=1.5),
    Criterion("median latency", "latency_median", overall_limit=1.3, scenario_limit=3.0),
    Criterion("p95 latency", "latency_p95", overall_limit=1.5, scenario_limit=3.0),
)


def violations(results: Results) -> Iterator[str]:
    """Yield the faults that no seed excuses."""
    for (scenario, seed), metrics in results.items():
        if not metrics["ratio_to_bound"] > 0:
            yield f"{scenario}, seed {seed}: nothing was delivered"
        for key in SAFETY:
            if metrics[key]:
                yield f"{scenario}, seed {seed}: safety is violated, {key} = {metrics[key]:g}"


def regressions(baseline: Results, current: Results) -> Iterator[str]:
    """Yield a line for each exceeded limit."""
    for criterion in CRITERIA:
        changes = criterion.changes(baseline, current)
        checks = [("over all runs", criterion.overall(changes), criterion.overall_limit)]
        for scenario, by_seed in changes.items():
            checks.append((f"in {scenario}, on its best seed", min(by_seed), criterion.scenario_limit))
        for scope, change, limit in checks:
            if change > limit:
                yield f"{criterion.label} {scope}: {criterion.format(change)}; the limit is {criterion.format(limit)}"


def table(baseline: Results, current: Results) -> str:
    """Return the mean changes, with a row for each scenario."""
    rows = defaultdict(list)
    for criterion in CRITERIA:
        changes = criterion.changes(baseline, current)
        rows["scenario"].append(criterion.label)
        for scenario, by_seed in changes.items():
            rows[scenario].append(criterion.format(criterion.mean(by_seed)))
        rows["all"].append(criterion.format(criterion.overall(changes)))
    return "\n".join(name.ljust(12) + "".join(cell.rjust(16) for cell in cells) for name, cells in rows.items())
