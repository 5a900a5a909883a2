"""The public interface for routing strategies (docs/reference/strategies.md).

A plug-in needs no other import from Roamcast.
"""

from roamcast.node.core.routing.services import BaseStrategy, SubscriptionStrategy
from roamcast.node.environment import Timer
from roamcast.node.filters import Filter
from roamcast.node.strategies.mesh.base import MeshStrategy
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.strategies.mesh.relays import select_relays
from roamcast.node.strategies.mesh.subscribers import Subscribers
from roamcast.node.strategies.unicast.base import UnicastStrategy
from roamcast.node.strategies.unicast.packets import DataPacket
from roamcast.node.types import EventId, SendFailure
from roamcast.node.util.containers import BoundedDict

__all__ = [
    "BaseStrategy",
    "BoundedDict",
    "DataPacket",
    "Event",
    "EventId",
    "Filter",
    "MeshStrategy",
    "SendFailure",
    "Subscribers",
    "SubscriptionStrategy",
    "Timer",
    "UnicastStrategy",
    "select_relays",
]
