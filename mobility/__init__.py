"""Host movement: mobility models, trace files, positions and contacts."""

from roamcast.mobility.contacts import CONTACT, TooDense
from roamcast.mobility.io.conversion import Loss
from roamcast.mobility.io.detect import files_of, format_of
from roamcast.mobility.io.options import Options
from roamcast.mobility.io.registry import FORMATS
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.trace import read, write
from roamcast.mobility.link_table import LinkTable
from roamcast.mobility.models.waypoint import random_waypoint
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory

__all__ = [
    "CONTACT",
    "FORMATS",
    "LinkTable",
    "Loss",
    "Movement",
    "Options",
    "TooDense",
    "TraceError",
    "Trajectory",
    "files_of",
    "format_of",
    "random_waypoint",
    "read",
    "write",
]
