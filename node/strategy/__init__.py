"""The public interface for routing strategies (docs/reference/strategies.md).

A plug-in needs no other import from Roamcast, and the strategies in node/mesh use no other.
"""

from roamcast.node.environment import Timer
from roamcast.node.filters import Filter
from roamcast.node.strategy.base import BaseStrategy, SubscriptionStrategy
from roamcast.node.strategy.event import Event
from roamcast.node.strategy.mesh import MeshStrategy
from roamcast.node.strategy.subscribers import Subscribers
from roamcast.node.types import EventId
from roamcast.node.util.containers import BoundedDict

__all__ = [
    "BaseStrategy",
    "BoundedDict",
    "Event",
    "EventId",
    "Filter",
    "MeshStrategy",
    "Subscribers",
    "SubscriptionStrategy",
    "Timer",
]
