"""Mobility models (docs/mobility.md). Each class defines a model's parameters and generates its movement.

To add a model, subclass `Model` and list it in `MODELS`. Scenarios and `roamcast trace generate` both use that table.
"""

from mobility.models.direction import RandomDirection
from mobility.models.gauss_markov import GaussMarkov
from mobility.models.group import ReferencePointGroup
from mobility.models.manhattan import ManhattanGrid
from mobility.models.model import Model, ParameterError
from mobility.models.static import StaticGrid, StaticRandom
from mobility.models.walk import RandomWalk
from mobility.models.waypoint import RandomWaypoint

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
