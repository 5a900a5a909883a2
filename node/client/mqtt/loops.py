"""Detects messages that circle through the mesh and another path between the brokers. No I/O; times are in seconds.

A path with MQTT 3.1.1, such as Mosquitto's default bridge, strips the mark by which a bridge knows a forwarded message.
The message then looks like a client's repetition, so only its timing gives it away.
"""

import math
from dataclasses import dataclass

from roamcast.node.client.mqtt.message import Message
from roamcast.node.util.containers import BoundedDict

MAX_MESSAGES = 4096  # distinct ones remembered
MAX_LAP = 5.0  # A message that comes again after this many seconds counts as a new one.
FIRST_TEST = 10  # The number of equal messages at which they are first tested.
BACKOFF = 4  # The factor by which that number grows when a client turns out to be the source.
REST = 30.0  # s between such a test and the next
PAUSES = (0.2, 1.0, 0.2, 1.0)  # s; they differ by more than the laps do, so that no client's rhythm matches them all
MAX_SPREAD = 0.5  # s between the shortest and the longest lap
MIN_GAP = 0.1  # A copy that follows another within these seconds was already under way when the pause began.
JITTER = 0.15  # s by which a lap may exceed the longest so far


def _key(message: Message) -> int:
    return hash((message.topic, message.payload))


@dataclass
class _Series:
    """The arrivals of one message."""

    latest: float
    count: int = 1
    test_at: int = FIRST_TEST
    shortest_gap: float = math.inf
    longest_gap: float = 0.0


class PauseTest:
    """Tells a circling message from a client's repetitions: only the former comes later if the bridge pauses."""

    def __init__(self) -> None:
        self.has_found_loop = False
        self._series: BoundedDict[int, _Series] = BoundedDict(MAX_MESSAGES)
        self._suspect: _Series | None = None
        self._pauses: list[float] = []  # the current one, and those to come
        self._ends_at = -math.inf

    def on_message(self, message: Message, now: float, can_pause: bool) -> float:
        """Note a message from the broker, and return for how long the bridge should stop forwarding."""
        if now > self._ends_at:
            self._suspect = None
        series = self._series.get(_key(message))
        if series is None or now - series.latest > MAX_LAP:
            self._series.put(_key(message), _Series(now))
            return 0.0
        self._series.put(_key(message), series)
        gap = now - series.latest
        series.latest = now
        if series is self._suspect:
            return self._judge(series, gap)
        series.count += 1
        series.shortest_gap = min(series.shortest_gap, gap)
        series.longest_gap = max(series.longest_gap, gap)
        is_due = series.count >= series.test_at and now >= self._ends_at + REST
        is_regular = series.longest_gap - series.shortest_gap <= MAX_SPREAD
        if not (is_due and is_regular and can_pause):
            return 0.0
        series.test_at = series.count * BACKOFF
        self._suspect = series
        self._pauses = list(PAUSES)
        return self._pause(series)

    def _judge(self, series: _Series, gap: float) -> float:
        if gap < MIN_GAP:
            return 0.0
        pause = self._pauses[0]
        earliest = max(series.shortest_gap + 0.9 * pause, series.longest_gap + pause / 2)
        latest = series.longest_gap + pause + JITTER
        if not earliest <= gap <= latest:
            self._suspect = None
            return 0.0
        del self._pauses[0]
        if self._pauses:
            return self._pause(series)
        self._suspect = None
        self.has_found_loop = True
        return 0.0

    def _pause(self, series: _Series) -> float:
        pause = self._pauses[0]
        self._ends_at = series.latest + 2 * (pause + series.longest_gap)
        return pause


class Echoes:
    """Counts the broker's messages that equal one which the bridge has just given it.

    With three gateways, or a stream of messages, the copies multiply faster than a pause can show.
    """

    def __init__(self) -> None:
        self.topic = ""  # of the latest echo
        self._count = 0
        self._delivered_at: BoundedDict[int, float] = BoundedDict(MAX_MESSAGES)

    def on_delivery(self, message: Message, now: float) -> None:
        self._delivered_at.put(_key(message), now)

    def on_message(self, message: Message, now: float) -> None:
        if now - self._delivered_at.get(_key(message), -math.inf) <= MAX_LAP:
            self._count += 1
            self.topic = message.topic

    def take_count(self) -> int:
        """Return the number of echoes since the last call."""
        count, self._count = self._count, 0
        return count
