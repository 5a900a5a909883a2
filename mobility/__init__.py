"""Host movement: mobility models, trace files, positions and contacts."""

from typing import TYPE_CHECKING

from mobility.contacts import CONTACT, TooDense
from mobility.detect import files_of, format_of
from mobility.formats.registry import FORMATS
from mobility.losses import Loss
from mobility.movement import Movement, Trouble
from mobility.options import Options
from mobility.textfile import TraceError
from mobility.trace import read, write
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
    "Loss",
    "Movement",
    "Options",
    "TooDense",
    "TraceError",
    "Trajectory",
    "Trouble",
    "files_of",
    "format_of",
    "random_waypoint",
    "read",
    "write",
]
