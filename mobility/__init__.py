"""Host movement: mobility models, trace files, positions and contacts."""

from mobility.contacts import CONTACT, TooDense
from mobility.detect import files_of, format_of
from mobility.formats.registry import FORMATS
from mobility.losses import Loss
from mobility.models.waypoint import random_waypoint
from mobility.movement import Movement, Trouble
from mobility.options import Options
from mobility.textfile import TraceError
from mobility.trace import read, write
from mobility.trajectory import Trajectory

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
