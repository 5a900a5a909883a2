"""Mobility models (docs/how-to/simulate/traces.md). Each class defines a model's parameters and generates its movement.

To add a model, subclass `Model` and list it in `MODELS`. Scenarios and `roamcast trace generate` both use that table.
"""

from roamcast.mobility.models.direction import RandomDirection
from roamcast.mobility.models.gauss_markov import GaussMarkov
from roamcast.mobility.models.group import ReferencePointGroup
from roamcast.mobility.models.manhattan import ManhattanGrid
from roamcast.mobility.models.model import Model, ParameterError
from roamcast.mobility.models.static import StaticGrid, StaticRandom
from roamcast.mobility.models.walk import RandomWalk
from roamcast.mobility.models.waypoint import RandomWaypoint

__all__ = [
    "MODELS",
    "GaussMarkov",
    "ManhattanGrid",
    "Model",
    "ParameterError",
    "RandomDirection",
    "RandomWalk",
    "RandomWaypoint",
    "ReferencePointGroup",
    "StaticGrid",
    "StaticRandom",
]

MODELS: dict[str, type[Model]] = {
    model.model_fields["model"].default: model
    for model in (
        RandomWaypoint,
        RandomWalk,
        RandomDirection,
        GaussMarkov,
        ManhattanGrid,
        ReferencePointGroup,
        StaticGrid,
        StaticRandom,
    )
}
