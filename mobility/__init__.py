"""Host movement: mobility models, trace files, positions and contacts."""

from typing import TYPE_CHECKING

from mobility.contacts import CONTACT, TooDense
from mobility.movement import Movement
from mobility.textfile import TraceError
from mobility.trace import FORMATS, OPTIONS, format_of, looks_like, read, write
from mobility.trajectory import Trajectory

if TYPE_CHECKING:
    from mobility.models.waypoint import random_waypoint
else:

    def __getattr__(name):
        """Load the models on first use: they need pydantic, which reading a trace does not."""
        if name != "random_waypoint":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from mobility.models.waypoint import random_waypoint

        return random_waypoint


__all__ = [
    "CONTACT",
    "FORMATS",
    "OPTIONS",
    "Movement",
    "TooDense",
    "TraceError",
    "Trajectory",
    "format_of",
    "looks_like",
    "random_waypoint",
    "read",
    "write",
]
