"""Which flooded events a node repeats when more come than it may send.

A node has one rate for all that it repeats, the same as its neighbors have. So it does not bring them more than they
can pass on, and the choice is made where an attacker is still a neighbor of his own. Within the rate nothing waits.
Beyond it, neighbors take turns in *bands* by age, as in node/shell/turns.py, and within each neighbor's turns so do
the bands of the events' sources. Single sources get no turns: made-up ones would outnumber the true.
"""

from __future__ import annotations

import math
import random
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from roamcast.node import wire
from roamcast.node.bucket import Bucket
from roamcast.node.event import Version, version_of
from roamcast.node.ids import NodeId, Peer
from roamcast.node.memory import Memory
from roamcast.node.schema.words import FLOOD_RATE
from roamcast.node.seams import Sender

REPEATS = 512, 200  # events at once, and per second
JITTER = 0.01  # s a node waits at most before it repeats an event
WAITING = 256  # events that wait for the end of that time
QUEUED = 64  # copies that wait for their turn
OWED = 512  # events that have not been repeated, and that another copy may bring to their turn
SOURCES, SILENCE = 255, 600.0  # sources that have an age; s of silence after which one loses it
PAUSE = 60.0  # s between two records, and between two looks for silent sources


@dataclass
class _Owed:
    event: wire.Event  # the copy that was delivered
    repeated: bool = False


class _Turns:
    """Queues within queues. At each level they take turns, and the longest makes room."""

    def __init__(self) -> None:
        self.size = 0
        self._parts: dict[int, _Turns] = {}
        self._own: list[_Owed] = []

    def add(self, path: Sequence[int], owed: _Owed) -> None:
        self.size += 1
        if path:
            self._parts.setdefault(path[0], _Turns()).add(path[1:], owed)
        else:
            self._own.append(owed)

    def take(self) -> _Owed:
        self.size -= 1
        if self._own:
            return self._own.pop(0)
        part = self._parts.pop(key := next(iter(self._parts)))
        if part.size > 1:
            self._parts[key] = part
        return part.take()

    def drop(self, chance: random.Random) -> _Owed:
        """By chance within a queue, so that no timing of an attacker's can pick the victim."""
        self.size -= 1
        if self._own:
            return self._own.pop(chance.randrange(len(self._own)))
        key, part = max(reversed(self._parts.items()), key=lambda item: item[1].size)
        if part.size == 1:
            del self._parts[key]
        return part.drop(chance)


class _Sources:
    """Who has published for how long."""

    def __init__(self, now: float) -> None:
        self._known: dict[NodeId, tuple[int, float]] = {}  # -> its rank by age, and when it was last heard (s)
        self._swept = now

    def band(self, source: NodeId, now: float) -> int:
        if now - self._swept >= PAUSE:
            staying = [(one, heard) for one, (_, heard) in self._known.items() if now - heard < SILENCE]
            self._known, self._swept = {one: (rank, heard) for rank, (one, heard) in enumerate(staying)}, now
        rank = self._known[source][0] if source in self._known else len(self._known)
        if rank < SOURCES:
            self._known[source] = rank, now
        return (rank + 1).bit_length()


class Repeats:
    def __init__(self, station: Sender, two_way: Mapping[NodeId, Peer], send: Callable[[wire.Event], None]) -> None:
        """`two_way`: the neighbors, the oldest first."""
        self._station, self._env, self._two_way, self._send = station, station.env, two_way, send
        self._bucket = Bucket(*REPEATS, self._env.now())
        self._sources = _Sources(self._env.now())
        self._turns = _Turns()
        self._owed: Memory[Version, _Owed] = Memory(OWED)
        self.waiting = 0
        self._paused = False
        self._recorded = -math.inf

    def add(self, giver: NodeId, event: wire.Event) -> None:
        """A new event has come from a two-way neighbor."""
        self._owed.remember(version_of(event), owed := _Owed(event))
        self._queue(giver, owed)

    def again(self, giver: NodeId, version: Version) -> None:
        """Another copy has come. Otherwise a neighbor who has used up his share could stop events by being first."""
        if version in self._owed:
            self._queue(giver, self._owed[version])

    def _queue(self, giver: NodeId, owed: _Owed) -> None:
        source, now = owed.event.source, self._env.now()
        band = (list(self._two_way).index(giver) + 1).bit_length()
        # a neighbor's own events have no rate, so they stand apart from those that it repeats
        self._turns.add((band, giver, 0 if source == giver else self._sources.band(source, now)), owed)
        if not self._paused:
            self._serve()
        lost = self._turns.size > QUEUED and not self._turns.drop(self._env.random).repeated
        if lost:
            self._station.dropped("not_repeated")
        waits = self._turns.size > 0 and not self._bucket.holds(1, now)  # a delay changes a run's results, too
        if (lost or waits) and now - self._recorded >= PAUSE:
            self._recorded = now
            self._env.record("refused", what=FLOOD_RATE, limit=REPEATS[1])

    def _serve(self) -> None:
        while self._turns.size and self.waiting < WAITING and self._bucket.holds(1, self._env.now()):
            if not (owed := self._turns.take()).repeated:
                self._repeat(owed)
        self._paused = self._turns.size > 0
        if self._paused:
            self._env.call_later(1 / REPEATS[1], self._serve)

    def _repeat(self, owed: _Owed) -> None:
        def send() -> None:
            self.waiting -= 1
            self._send(owed.event)

        owed.repeated = True
        self._owed.pop(version_of(owed.event), None)
        self._bucket.charge(1, self._env.now())
        self.waiting += 1
        self._env.call_later(JITTER * self._env.random.random(), send)
