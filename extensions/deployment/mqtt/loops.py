"""Keeps messages from circling between brokers that have bridges of their own, *uplinks*. No I/O; times are in seconds.

An uplink with MQTT 3.1.1, Mosquitto's default, strips the mark of a forwarded message, which leaves only its topic and
payload. A *copy* is a message from the mesh whose equal the broker has just had from elsewhere. Two sites may also send
the same by chance, so copies are left out only on a topic with evidence of two paths:

- Both brokers announce an uplink, and a copy has come before any message that came by the mesh alone.
- Or a *trial* has shown a circle. The bridge holds a repeated copy back, several times. Only a circle falls silent
  each time, and resumes with each release.

A circle through one-way uplinks brings no copies, and looks like a client that asks again after each reply. Its
messages are delivered, with one notice.
"""

import math
from dataclasses import dataclass

from roamcast.extensions.deployment.mqtt.message import Message
from roamcast.node.util.containers import BoundedDict

MAX_MESSAGES = 1 << 14  # distinct ones remembered
MAX_TOPICS = 4096
UPLINK_DELAY = 0.5  # for which a message from the mesh waits for its copy from an uplink
COPY_TIME = 5.0  # by which that copy may precede the message's publication in the mesh
MAX_LAP = 0.8  # Equal messages within this time may be the laps of a circle.
TRIAL_LAPS = 4  # before the first trial; each further one waits for twice as many
NOTICE_LAPS = 64
# A message with QoS 0 survives each of these holds. No fixed period fits them all, and chance seldom fits so many.
HOLDS = (2.0, 1.0) * 3
LAP_MARGIN = 0.2  # by which a lap may exceed the earlier ones
EARLY_TIME = 0.3  # by which another bridge in the circle may release before this one


def key_of(topic: str, payload: bytes) -> int:
    return hash((topic, payload))


@dataclass(slots=True)
class _Laps:
    """The arrivals of equal messages from the mesh."""

    latest_at: float
    count: int = 1
    longest: float = 0.0  # between two of them
    next_trial: int = TRIAL_LAPS
    has_copies: bool = False
    cut_until: float = -math.inf


@dataclass(slots=True)
class _Trial:
    key: int
    began_at: float  # the current round
    lap: float  # at most
    round: int = 0
    has_released: bool = False

    @property
    def release_at(self) -> float:
        return self.began_at + HOLDS[self.round]

    @property
    def deadline(self) -> float:
        return self.release_at + self.lap


@dataclass(slots=True)
class _Topic:
    has_two_paths: bool | None = None
    waits: bool = True  # the latest message was a copy
    unmatched: tuple[int, float] | None = None  # a delivered message whose copy may yet come, and the time
    trial: _Trial | None = None
    is_reported: bool = False


class LoopGuard:
    """Decides which messages from other brokers this broker should get, and when.

    Each passes `on_arrival`, waits for its delay and until the guard `releases` it, and then passes `withholds`.
    """

    def __init__(self) -> None:
        self._seen_at: BoundedDict[int, float] = BoundedDict(MAX_MESSAGES)
        self._laps: BoundedDict[int, _Laps] = BoundedDict(MAX_MESSAGES)
        self._topics: BoundedDict[str, _Topic] = BoundedDict(MAX_TOPICS)

    def from_broker(self, message: Message, now: float) -> None:
        """Note a message that no bridge has marked."""
        key = key_of(message.topic, message.payload)
        self._seen_at.put(key, now)
        state = self._topics.get(message.topic)
        if state is not None and state.unmatched is not None and state.unmatched[0] == key:
            state.unmatched = None

    def on_arrival(self, topic: str, key: int, has_uplinks: bool, now: float) -> float:
        """Note a message from the mesh, and return for how long it should wait for its copy.

        With `has_uplinks`, both brokers announce an uplink.
        """
        state = self._state_of(topic)
        if state.has_two_paths is None and state.unmatched is not None and now > state.unmatched[1] + COPY_TIME:
            state.has_two_paths = False
        laps = self._laps.get(key)
        if laps is not None and state.trial is not None and state.trial.key == key:
            self._continue_trial(state, state.trial, laps, now)
        elif laps is not None and now - laps.latest_at <= (COPY_TIME if laps.has_copies else MAX_LAP):
            self._count_lap(state, key, laps, now)
        else:
            self._laps.put(key, _Laps(now, has_copies=self._seen_at.get(key, -math.inf) >= now - COPY_TIME))
        return UPLINK_DELAY if state.waits and _has_evidence(state, has_uplinks) else 0.0

    def is_on_trial(self, topic: str, now: float) -> bool:
        state = self._topics.get(topic)
        return state is not None and state.trial is not None and now <= state.trial.deadline

    def releases(self, topic: str, key: int, now: float) -> bool:
        """Return whether a message may leave now.

        After the first round, a trial releases one at a time, because they multiply among three or more brokers.
        """
        trial = self._topics[topic].trial if self.is_on_trial(topic, now) else None
        if trial is None or trial.key != key:
            return True
        if now < trial.release_at or (trial.round and trial.has_released):
            return False
        trial.has_released = True
        return True

    def withholds(self, topic: str, key: int, has_uplinks: bool, published_at: float, now: float) -> bool:
        """Return whether a message has come by another path too, or is known to circle."""
        state = self._state_of(topic)
        laps = self._laps.get(key)
        if laps is not None and now < laps.cut_until:
            return True
        state.waits = self._seen_at.get(key, -math.inf) >= published_at - COPY_TIME
        if state.waits and _has_evidence(state, has_uplinks):
            state.has_two_paths = True  # also while an uplink is down
            return True
        if has_uplinks and state.unmatched is None:
            state.unmatched = key, now
        return False

    def take_suspicion(self, topic: str, key: int) -> bool:
        """Return whether a delivered message has repeated like one in a circle. That is true once per topic."""
        laps = self._laps.get(key)
        if laps is None or laps.count < NOTICE_LAPS or self._state_of(topic).is_reported:
            return False
        self._state_of(topic).is_reported = True
        return True

    def _state_of(self, topic: str) -> _Topic:
        if (state := self._topics.get(topic)) is None:
            self._topics.put(topic, state := _Topic())
        return state

    def _count_lap(self, state: _Topic, key: int, laps: _Laps, now: float) -> None:
        laps.count += 1
        laps.longest = max(laps.longest, now - laps.latest_at)
        laps.latest_at = now
        laps.has_copies |= self._seen_at.get(key, -math.inf) >= now - COPY_TIME
        is_free = state.trial is None or now > state.trial.deadline
        if (laps.has_copies or state.has_two_paths) and is_free and laps.count >= laps.next_trial:
            if laps.longest <= MAX_LAP:
                laps.next_trial = 2 * laps.count
                state.trial = _Trial(key, now, MAX_LAP)
            else:
                laps.next_trial = laps.count + TRIAL_LAPS
                laps.longest = 0.0

    def _continue_trial(self, state: _Topic, trial: _Trial, laps: _Laps, now: float) -> None:
        laps.latest_at = now
        if now < min(trial.began_at + trial.lap, trial.release_at - EARLY_TIME):  # it was already under way
            return
        if not trial.release_at - EARLY_TIME <= now <= trial.deadline:
            state.trial = None
        elif trial.round + 1 < len(HOLDS):
            laps.longest = max(laps.longest, now - trial.release_at)
            state.trial = _Trial(trial.key, now, min(laps.longest + LAP_MARGIN, MAX_LAP), trial.round + 1)
        else:
            state.trial = None
            state.has_two_paths = True
            laps.cut_until = now + COPY_TIME


def _has_evidence(state: _Topic, has_uplinks: bool) -> bool:
    return has_uplinks if state.has_two_paths is None else state.has_two_paths
