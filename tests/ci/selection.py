"""Fits the expensive tests into a budget. Costs are seconds of one of pytest's workers, as in durations.csv."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple

CHANGES_BUDGET = 1500.0  # seconds for the tests whose subject has changed
ROTATION_BUDGETS = {"extended": 400.0, "slow": 400.0, "wifi": 300.0}  # seconds for one shard of each tier


class Case(NamedTuple):
    """One test with one set of parameters."""

    nodeid: str
    tier: str
    cost: float

    @property
    def file(self) -> str:
        return self.nodeid.partition("::")[0]


def affected(cases: Sequence[Case], distances: Mapping[str, int | None], budget: float) -> tuple[list[Case], int]:
    """Return the cases to run for a change, and the number of further ones that the budget leaves to the rotation.

    `distances` holds `changes.distance` by file. The closest come first, and among those the cheapest. The tiers beyond
    the extended one count only at distance 0, behind its tests of that distance.
    """

    def is_affected(case: Case) -> bool:
        return distances[case.file] == 0 or (case.tier == "extended" and distances[case.file] is not None)

    def rank(case: Case) -> tuple:
        return distances[case.file], case.tier != "extended", case.cost, case.nodeid

    candidates = sorted(filter(is_affected, cases), key=rank)
    chosen = []
    for case in candidates:
        if case.cost <= budget:
            budget -= case.cost
            chosen.append(case)
    return chosen, len(candidates) - len(chosen)


def shards(cases: Sequence[Case], budget: float) -> list[list[Case]]:
    """Divide the cases into shards within the budget. A more expensive case is a shard of its own.

    Neighbors stay together, because they often use the same expensive fixture.
    """
    found: list[list[Case]] = []
    cost = math.inf
    for case in sorted(cases):
        if cost + case.cost > budget:
            found.append([])
            cost = 0.0
        found[-1].append(case)
        cost += case.cost
    return found
