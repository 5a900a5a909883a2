"""The services of every part, and the interface of a drop policy (docs/reference/parts.md)."""

from roamcast.node.core.parts.drop_policy import DropPolicy, StoredEvent
from roamcast.node.core.parts.part import Part, QueueStatus
from roamcast.node.types import BatteryStatus, SendFailure

__all__ = ["BatteryStatus", "DropPolicy", "Part", "QueueStatus", "SendFailure", "StoredEvent"]
