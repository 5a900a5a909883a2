"""Overlay trees, which select the links that routing may use.

A tree reports `gained`, `lost`, `replaced`, `abandoned` and `tree_changed` to its listener
(cugola-frey-murphy-picco-dynamic-topology, section III-A). A reconfiguration is identified by the lost link.
Each end of that link reports `lost` before `replaced`, or neither if it has restarted. A merge reports only `gained`.

This package has the interface of a tree. The MAODV tree is in node/tree/, and the setting `tree` selects others.
"""

from dataclasses import dataclass

from roamcast.node.core.base.interfaces import HopRelay, LocalNode, Neighborhood, Radio, TreeChannels, TreeListener
from roamcast.node.core.parts.host import PartHost

MAX_DEPTH = 255  # the largest depth that a beacon can carry


@dataclass(frozen=True, kw_only=True)
class Context:
    """The components that a tree may call."""

    endpoint: Radio
    neighbors: Neighborhood
    relay: HopRelay
    channels: TreeChannels
    listener: TreeListener
    parts: PartHost | None = None  # for a tree with a replaceable repair


def can_add_link(node: LocalNode, degree: int) -> bool:
    """Return whether `max_links` allows a broker with `degree` links to open another. Record a refusal."""
    if degree < node.config.max_links:
        return True
    node.limiter.limit_reached("max_links", node.config.max_links)
    return False
