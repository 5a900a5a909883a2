"""The public interfaces for handoffs of roaming clients (docs/reference/parts.md), and the built-in parts.

jedi     the paper's handoff, on the broker
beacons  the choice of a broker by its beacons, on the client

They use only the names below, so a copy of either runs as a plug-in.
"""

from roamcast.node.core.roaming.broker_selection import BrokerStatus
from roamcast.node.core.roaming.handoff_part import HandoffProtocol, Move, SessionStatus
from roamcast.node.core.roaming.selection_part import BrokerSelection
from roamcast.node.filters import Filter

__all__ = ["BrokerSelection", "BrokerStatus", "Filter", "HandoffProtocol", "Move", "SessionStatus"]
