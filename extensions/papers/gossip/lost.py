"""The lost buffer: the tags of the events that local clients have missed.

Source: costa-epidemic-reliability, section 4.2 and figure 3 (LostBuffer).
"""

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from roamcast.extensions.papers.gossip.counters import EventTag
from roamcast.node.types import Epoch, NodeId
from roamcast.node.util.containers import BoundedDict

MAX_LOSSES = 4096


@dataclass(slots=True)
class Loss:
    """The state of one missing event."""

    detected_at: float  # s
    rounds: int = 0  # gossip messages that named the event
    requested_at: float = -math.inf  # s; push only


class LostBuffer:
    """Losses, oldest first. An entry stays until its event arrives, `timeout` seconds pass, or it is evicted."""

    def __init__(self, timeout: float, now: Callable[[], float]) -> None:
        self._timeout = timeout
        self._now = now
        self._losses: BoundedDict[EventTag, Loss] = BoundedDict(MAX_LOSSES)

    def __len__(self) -> int:
        self._expire()
        return len(self._losses)

    def add(self, tag: EventTag) -> None:
        self._expire()
        if tag not in self._losses:
            self._losses.put(tag, Loss(self._now()))

    def resolve(self, tags: Iterable[EventTag]) -> Loss | None:
        """Remove the tags of a received event. Return their combined loss, or None if the event was not missing."""
        if losses := [self._losses.pop(tag) for tag in tags if tag in self._losses]:
            return Loss(min(loss.detected_at for loss in losses), max(loss.rounds for loss in losses))
        return None

    def patterns(self) -> list[bytes]:
        self._expire()
        return list(dict.fromkeys(tag[0] for tag in self._losses))

    def publishers(self) -> list[tuple[NodeId, Epoch]]:
        self._expire()
        return list(dict.fromkeys(tag[1:3] for tag in self._losses))

    def of_pattern(self, key: bytes) -> list[EventTag]:
        return [tag for tag in self._losses if tag[0] == key]

    def of_publisher(self, source: NodeId, epoch: Epoch) -> list[EventTag]:
        return [tag for tag in self._losses if tag[1:3] == (source, epoch)]

    def count_round(self, requested: Iterable[EventTag]) -> None:
        for tag in requested:
            self._losses[tag].rounds += 1

    def remove_pattern(self, key: bytes) -> None:
        for tag in self.of_pattern(key):
            del self._losses[tag]

    def _expire(self) -> None:
        cutoff = self._now() - self._timeout
        while self._losses and next(iter(self._losses.values())).detected_at < cutoff:
            self._losses.popitem(last=False)
