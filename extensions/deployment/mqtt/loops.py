"""Keeps messages from circling between brokers that have bridges of their own, *uplinks*. No I/O; times are in seconds.

A circle needs a step through the mesh from one such broker to another, so only those steps are checked. An uplink with
MQTT 3.1.1, Mosquitto's default, strips the mark of a forwarded message, which leaves only its topic and payload.
"""

import math

from roamcast.extensions.deployment.mqtt.message import Message
from roamcast.node.util.containers import BoundedDict

MAX_MESSAGES = 1 << 16  # distinct ones remembered
MAX_TOPICS = 4096
UPLINK_DELAY = 0.5  # Seconds for which a message from the mesh waits for its copy from an uplink.
COPY_TIME = 5.0  # Seconds by which that copy may precede the message's publication in the mesh.
# One-way uplinks can close a circle without bringing a copy. Equal messages within this many seconds may be its laps.
MAX_LAP = 0.8
# This lap is left out, which ends the circle. So is every later power of two, in case several copies circle.
FIRST_CUT = 64


def _key(message: Message) -> int:
    return hash((message.topic, message.payload))


class LoopGuard:
    """Decides which messages from other brokers with uplinks this broker, which has one too, should get."""

    def __init__(self) -> None:
        self._seen_at: BoundedDict[int, float] = BoundedDict(MAX_MESSAGES)
        self._laps: BoundedDict[int, tuple[float, int]] = BoundedDict(MAX_MESSAGES)  # the latest time, and the count
        self._has_copies: BoundedDict[str, bool] = BoundedDict(MAX_TOPICS)  # for the latest message of each topic

    def from_broker(self, message: Message, now: float) -> None:
        """Note a message that no bridge has marked."""
        self._seen_at.put(_key(message), now)

    def delay(self, topic: str) -> float:
        """Return for how long a message from the mesh should wait for `withholds`."""
        return UPLINK_DELAY if self._has_copies.get(topic, True) else 0.0

    def withholds(self, message: Message, published_at: float) -> bool:
        """Note a message from the mesh. Return whether the broker has had it already, or it may be circling."""
        key = _key(message)
        is_copy = self._seen_at.get(key, -math.inf) >= published_at - COPY_TIME
        self._has_copies.put(message.topic, is_copy)
        previous_at, laps = self._laps.get(key, (-math.inf, 0))
        laps = laps + 1 if published_at - previous_at <= MAX_LAP else 1
        self._laps.put(key, (published_at, laps))
        return is_copy or (laps >= FIRST_CUT and laps.bit_count() == 1)
