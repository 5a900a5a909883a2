"""The public interface for repairs of the tree (docs/reference/parts.md), and the built-in ones.

maodv  the paper's repair
etx    our variant, the default, which chooses by link quality

They use only the names below, so a copy of either runs as a plug-in.
"""

from roamcast.node.tree.discovery import RouteRequest
from roamcast.node.tree.repair import NeighborStatus, Repair
from roamcast.node.tree.search import Candidate, Search
from roamcast.node.util.containers import BoundedDict

__all__ = ["BoundedDict", "Candidate", "NeighborStatus", "Repair", "RouteRequest", "Search"]
