"""Estimates the age of a message from a timestamp of another host, whose clock is not synchronized with this one."""

from collections import deque

from roamcast.node.util.containers import BoundedDict

# A sample counts for this many seconds, which cover several heartbeats and little drift of the clocks.
WINDOW = 60.0
# The clocks of this many nodes are tracked.
MAX_CLOCKS = 1024


class RemoteClocks:
    """Takes the fastest recent event of each node for instantaneous, like LEDBAT's base delay (RFC 6817, 2.4.2)."""

    def __init__(self) -> None:
        # By node and epoch: the arrival times and clock offsets (s) that may yet be the minimum. Both ascend.
        self._samples: BoundedDict[str, deque[tuple[float, float]]] = BoundedDict(MAX_CLOCKS)

    def local_time(self, event_id: str, timestamp: float, arrived_at: float) -> float:
        """Learn from an event, and return its publisher's `timestamp` on the local clock. All times are in seconds.

        The result is at most `arrived_at`, and is too late by the delay of the fastest event.
        """
        incarnation = event_id.rpartition(".")[0]
        samples = self._samples.get(incarnation) or deque()
        self._samples.put(incarnation, samples)
        offset = arrived_at - timestamp
        while samples and samples[-1][1] >= offset:
            samples.pop()
        samples.append((arrived_at, offset))
        while samples[0][0] < arrived_at - WINDOW:
            samples.popleft()
        _, smallest_offset = samples[0]
        return timestamp + smallest_offset
