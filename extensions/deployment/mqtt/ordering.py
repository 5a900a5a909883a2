"""Keeps the order of a broker's messages with QoS 0 across topics.

In the mesh, topics take turns, so a small message overtakes a large one. A bridge cannot see which client has sent a
message, and therefore keeps the order within each *group*: the topics that share their first level.

The sending bridge names each message's predecessor. The receiving bridge holds a message until that predecessor has
arrived, but only briefly, because the mesh may have lost it.
"""

import bisect
import math
from dataclasses import dataclass
from typing import NamedTuple

from roamcast.extensions.deployment.mqtt.message import BEST_EFFORT_LIFETIME, Predecessor
from roamcast.node.util.containers import BoundedDict

# A message waits this many seconds for a small predecessor, which covers a few retransmissions.
MIN_WAIT = 0.5
# It also waits for as long as the group's largest recent message takes at this many bytes per second.
SLOW_RATE = 12_500
# The latest messages of this many groups are remembered.
MAX_GROUPS = 4096
# A predecessor whose topic has more bytes is not named, because it might not fit an attribute.
MAX_TOPIC_BYTES = 512


def first_level(topic: str) -> str:
    """Return the first level of a topic. A leading slash belongs to that level."""
    return topic[:1] + topic[1:].partition("/")[0]


@dataclass
class _History:
    """A group's recent messages at the sender. Times are timestamps in microseconds."""

    topic: str
    timestamp: int
    topic_changed_at: float = -math.inf
    largest: int = 0  # bytes
    largest_at: float = -math.inf


class Predecessors:
    """The sender's side."""

    def __init__(self) -> None:
        self._groups: BoundedDict[str, _History] = BoundedDict(MAX_GROUPS)

    def of(self, topic: str, timestamp: int) -> Predecessor | None:
        """Return the message for which this one should wait, if any. `timestamp` is in microseconds."""
        history = self._groups.get(first_level(topic))
        oldest = timestamp - BEST_EFFORT_LIFETIME * 1e6
        if history is None or history.timestamp < oldest or len(history.topic.encode()) > MAX_TOPIC_BYTES:
            return None
        # The mesh keeps the order of a single topic, whose messages should not wait after a loss.
        if topic == history.topic and history.topic_changed_at < oldest:
            return None
        wait = MIN_WAIT + history.largest / SLOW_RATE
        return Predecessor(history.timestamp, round(wait * 1000), "" if history.topic == topic else history.topic)

    def add(self, topic: str, timestamp: int, size: int) -> None:
        """Note that a message with a payload of `size` bytes has entered the mesh."""
        history = self._groups.get(first_level(topic)) or _History(topic, timestamp)
        if topic != history.topic:
            history.topic_changed_at = history.timestamp
        if size >= history.largest or history.largest_at < timestamp - BEST_EFFORT_LIFETIME * 1e6:
            history.largest = size
            history.largest_at = timestamp
        history.topic = topic
        history.timestamp = timestamp
        self._groups.put(first_level(topic), history)


class _Held[T](NamedTuple):
    timestamp: int
    after: int  # the predecessor's timestamp, or 0
    deadline: float  # s
    item: T


class ReorderBuffer[T]:
    """The receiver's side. A `key` stands for one group of one bridge, and times are in seconds."""

    def __init__(self) -> None:
        self._released: BoundedDict[object, int] = BoundedDict(MAX_GROUPS)  # the latest timestamp that has left
        self._held: dict[object, list[_Held[T]]] = {}  # by ascending timestamp
        self.deadline = math.inf  # no item is overdue before this time

    def is_overtaken(self, key: object, timestamp: int) -> bool:
        """Return whether a later message has already left."""
        return timestamp < self._released.get(key, 0)

    def put(self, key: object, timestamp: int, after: int, deadline: float, item: T) -> list[T]:
        """Add an item that follows the timestamp `after`, or 0, and return the items that may leave now."""
        if self.is_overtaken(key, timestamp):
            return [item]
        held = self._held.setdefault(key, [])
        bisect.insort(held, _Held(timestamp, after, deadline, item), key=lambda entry: entry.timestamp)
        items = self._release(key, 0)
        if key in self._held:
            self.deadline = min(self.deadline, deadline)
        return items

    def take_overdue(self, now: float) -> list[T]:
        """Return the items whose deadline has passed, with those that precede them or have waited for them."""
        if now < self.deadline:
            return []
        items = []
        for key, held in list(self._held.items()):
            overdue = [entry.timestamp for entry in held if entry.deadline <= now]
            items += self._release(key, max(overdue, default=0))
        deadlines = (entry.deadline for held in self._held.values() for entry in held)
        self.deadline = min(deadlines, default=math.inf)
        return items

    def _release(self, key: object, up_to: int) -> list[T]:
        held = self._held[key]
        released = self._released.get(key, 0)
        items = []
        while held and (held[0].timestamp <= up_to or held[0].after <= released):
            first = held.pop(0)
            released = first.timestamp
            items.append(first.item)
        self._released.put(key, released)
        if not held:
            del self._held[key]
        return items
