"""Refuses hosts that are too close together for their contacts to be tracked, before their movement is computed."""

import math
from collections.abc import Iterator

import numpy as np
import scipy

from roamcast.mobility import contacts
from roamcast.mobility.models import Model
from roamcast.topologies.scenario.errors import Finding
from roamcast.topologies.scenario.lint.radio import max_range
from roamcast.topologies.scenario.scenario import Scenario
from roamcast.topologies.scenario.schema.mobility import Static


def check(scenario: Scenario) -> Iterator[Finding]:
    """Check the pairs in range at the start of an otherwise valid scenario. Raises mobility.TraceError."""
    count = len(scenario.names)
    if math.comb(count, 2) <= contacts.MAX_PAIRS:
        return
    if (table := scenario.link_table()) is not None and table.complete:
        return
    reach = max_range(scenario)
    pairs = _pairs_of_mobility(scenario, reach)
    for group in scenario.groups.values():
        if isinstance(group.mobility, Model):
            pairs += _pairs_in_area(len(group.hosts), group.mobility, reach)
        elif isinstance(group.mobility, Static):
            pairs += _pairs_at(np.array(group.mobility.positions), reach)
    if pairs > contacts.MAX_PAIRS:
        found = f"{count:,} hosts, of which more than {contacts.MAX_PAIRS:,} pairs are within {reach:.5g} m at once"
        yield "hosts.count", found, "use fewer hosts, a larger area or a shorter range"


def _pairs_of_mobility(scenario: Scenario, reach: float) -> float:
    """Return the pairs among the hosts that follow [mobility]."""
    if isinstance(scenario.mobility, Model):
        return _pairs_in_area(len(scenario.followers), scenario.mobility, reach)
    if isinstance(scenario.mobility, Static):
        return _pairs_at(np.array(scenario.mobility.positions)[: len(scenario.followers)], reach)
    movement = scenario.base_movement()
    if movement.links is not None:
        return 0
    positions = movement.positions(0.0)[: len(scenario.followers)]
    return _pairs_at(positions[~np.isnan(positions[:, 0])], reach)


def _pairs_in_area(count: int, model: Model, reach: float) -> float:
    """Return a low estimate: the hosts are spread evenly, and each hears only the square or cube within its range."""
    half_side = reach / math.sqrt(len(model.sides))
    share = 1.0
    for length in model.sides:
        if length > half_side:
            share *= 1 - (1 - half_side / length) ** 2
    return math.comb(count, 2) * share


def _pairs_at(positions: np.ndarray, reach: float) -> float:
    tree = scipy.spatial.cKDTree(positions)
    return float(tree.count_neighbors(tree, reach) - len(positions)) / 2
