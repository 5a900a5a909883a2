"""What a client knows of the brokers in range, for its keepalive and its choice of a broker (node/handoff/).

A broker is eligible after `hello_up` beacons, or for a moment after it has answered a solicitation (solicitation.py).
"""

import math
from typing import NamedTuple

from roamcast.node import wire
from roamcast.node.core.base.interfaces import Neighborhood, Radio
from roamcast.node.core.link.discovery.binding import Binding
from roamcast.node.core.link.discovery.hello import SEQUENCE_MODULUS
from roamcast.node.core.link.discovery.neighbor import Neighbor, clamp_interval
from roamcast.node.types import NodeId, Peer

MAX_CANDIDATES = 256
WINDOW = 16  # beacons that determine the quality
MIN_SLOTS = 8  # a shorter history is padded with losses
RECENT_WINDOW = 4
SIGNAL_GAIN = 0.2  # Weight of a datagram's signal in the moving average.
SIGNAL_RANGE = 20.0  # Decibels from a useless signal to one that carries the fastest unicasts.
MIN_BACKOFF, MAX_BACKOFF = 2.0, 32.0  # s for which a broker that refused or did not answer is avoided
# An answer to a solicitation shows for this many seconds that a broker is in range. That outlasts a few probes.
ANSWER_LIFETIME = 0.25
# A beacon is missing once it is late by this share of its interval. The sender's jitter takes up to a tenth.
BEACON_MARGIN = 0.12


class BrokerStatus(NamedTuple):
    """What a roaming client knows of a broker. A quality is a share of beacons, reduced for a weak signal."""

    node: int
    signal: float | None  # dBm, smoothed; needs "signal" in `uses`, and a radio that reports it
    quality: float  # over its last 16 beacons, or all since it came into range
    proven_quality: float  # likewise, but a history of fewer than 8 beacons is padded with losses
    recent_quality: float  # over its last 4 beacons
    is_present: bool  # its beacon is not overdue, or it has answered
    has_answered: bool  # it has answered a client's call for brokers within the last 0.25 s
    first_heard_at: float  # s; when it came into range


class Candidate:
    """The beacon history of one incarnation of a broker."""

    def __init__(self, entry: Neighbor, now: float) -> None:
        self.entry = entry
        self.beacon_at = now
        self.signal_quality = 1.0
        self._signal: float | None = None  # dBm, smoothed
        self.last_signal: float | None = None  # dBm
        self.slots = 0  # beacons sent since the first one received
        self.avoid_until = -math.inf
        self.backoff = MIN_BACKOFF
        self.given_up_at = -math.inf  # its `heard_at` when the keepalive timed out, or the client's link changed
        self.answered_at = -math.inf  # when it last answered a solicitation

    @property
    def peer(self) -> Peer:
        return self.entry.peer

    def quality(self, now: float, window: int = WINDOW, min_slots: int = MIN_SLOTS) -> float:
        """Return `beacon_share`, reduced for a weak signal."""
        return self.beacon_share(now, window, min_slots) * self.signal_quality

    def beacon_share(self, now: float, window: int, min_slots: int) -> float:
        """Return the share of the last `window` beacons that arrived. Overdue beacons count as lost."""
        intervals = (now - self.beacon_at) / self.entry.interval
        overdue = min(max(int(intervals - 0.25), 0), WINDOW)
        slots = min(max(self.slots + overdue, min_slots), window)
        received = _count_received(self.entry.beacons << overdue, window)
        return received / slots

    def forget_beacons(self, now: float) -> None:
        """Start a new history for a broker that is back in range, whose absence says nothing about the link."""
        self.entry.reset_beacons()
        self.entry.first_heard_at = self.beacon_at = now
        self.slots = 0

    def add_signal(self, signal: int, weak_signal: float) -> None:
        """Update `signal_quality` with the signal (dBm) of a datagram. At `weak_signal`, the quality is a half."""
        self.last_signal = signal
        if self._signal is None:
            self._signal = signal
        else:
            self._signal += SIGNAL_GAIN * (signal - self._signal)
        quality = 0.5 + (self._signal - weak_signal) / SIGNAL_RANGE
        self.signal_quality = min(max(quality, 0.1), 1.0)

    def status(self, now: float) -> BrokerStatus:
        has_answered = self.has_answered(now)
        min_recent_slots = RECENT_WINDOW - 1 if has_answered else 1
        return BrokerStatus(
            node=self.peer.node,
            signal=self._signal,
            quality=self.quality(now, WINDOW, 1),
            proven_quality=self.quality(now),
            recent_quality=self.quality(now, RECENT_WINDOW, min_recent_slots),
            is_present=has_answered or not self.is_suspected(now),
            has_answered=has_answered,
            first_heard_at=self.entry.first_heard_at,
        )

    def has_answered(self, now: float) -> bool:
        return now - self.answered_at < ANSWER_LIFETIME

    def next_beacon_at(self) -> float:
        """Return the due time of the first beacon after the broker's latest datagram."""
        intervals = (self.entry.heard_at - self.beacon_at) // self.entry.interval
        return self.beacon_at + (intervals + 1) * self.entry.interval

    def missed_beacons(self, now: float) -> int:
        """Return the number of beacons that have gone missing since the broker's latest datagram."""
        lateness = (now - self.next_beacon_at()) / self.entry.interval
        return max(math.floor(lateness - BEACON_MARGIN) + 1, 0)

    def is_gone(self, now: float) -> bool:
        return now - self.entry.heard_at > self.entry.timeout or self.entry.heard_at == self.given_up_at

    def is_suspected(self, now: float) -> bool:
        return now - self.entry.heard_at >= 1.25 * self.entry.interval


def _count_received(history: int, window: int) -> int:
    """Return how many of the last `window` beacons have arrived. The history's lowest bit is the latest beacon."""
    mask = (1 << window) - 1
    return (history & mask).bit_count()


class BrokerSelector(Neighborhood):
    """Tracks the brokers in range of a client."""

    def __init__(self, endpoint: Radio) -> None:
        super().__init__()
        self._endpoint = endpoint
        self._env = endpoint.env
        self._config = endpoint.config
        self._candidates: dict[NodeId, Candidate] = {}
        self._binding = Binding(endpoint, lambda entry: entry.beacons != 0)

    def accept(self, sender: Peer, counter: int, source: bytes) -> bool:
        """Note a datagram. Return False if it is a replay, or has a stale or conflicting identity."""
        if sender.node == self._endpoint.local.node:
            return False
        candidate = self._candidates.get(sender.node)
        now = self._env.now()
        if candidate is not None and self._is_same_sender(candidate, sender, source):
            has_returned = now - candidate.entry.heard_at > candidate.entry.timeout
            is_accepted = self._binding.accept(candidate.entry, counter)
            if is_accepted and has_returned:
                candidate.forget_beacons(now)
            return is_accepted
        entry = Neighbor(sender, counter, now, self._config.hello_interval, source)
        if candidate is not None and not self._binding.takes_over(entry, candidate.entry):
            return False
        if candidate is None and len(self._candidates) >= MAX_CANDIDATES:
            longest_silent = min(self._candidates, key=self.heard_at)
            del self._candidates[longest_silent]
        self._candidates[sender.node] = Candidate(entry, now)
        return True

    def _is_same_sender(self, candidate: Candidate, sender: Peer, source: bytes) -> bool:
        return candidate.peer == sender and (candidate.entry.source == source or self._endpoint.keyed)

    def on_signal(self, sender: Peer, signal: int) -> None:
        """Note the signal (dBm) of an accepted datagram. Beacons cross links on which unicasts are slow and costly."""
        self._candidates[sender.node].add_signal(signal, self._config.weak_signal)

    def on_hello(self, sender: Peer, hello: wire.Hello) -> None:
        entry = self._candidates[sender.node].entry
        if not self._binding.is_stale_hello(entry, hello.sequence):
            interval = clamp_interval(hello.interval, self._config.hello_interval)
            self._count_beacon(sender, hello.sequence, interval)

    def on_short_beacon(self, sender: Peer, message: wire.News | wire.Beat) -> None:
        entry = self._candidates[sender.node].entry
        sequence = entry.expand_sequence(message.sequence, self._env.now())
        if sequence is not None:
            self._count_beacon(sender, sequence, entry.interval_after(message))

    def _count_beacon(self, sender: Peer, sequence: int, interval: float) -> None:
        candidate = self._candidates[sender.node]
        before = candidate.entry.sequence
        candidate.slots += 1 if before is None else min(sequence - before, WINDOW)
        candidate.entry.count_beacon(sequence, interval, self._config.hello_losses)
        candidate.beacon_at = candidate.entry.beacon_at = self._env.now()

    def on_available(self, sender: Peer) -> None:
        """Note an answer to a solicitation, whichever client has asked."""
        self._candidates[sender.node].answered_at = self._env.now()

    def on_link_up(self, current: NodeId | None) -> None:
        """Forget which other brokers were in range or unresponsive, because the client may be in another cell."""
        for node, candidate in self._candidates.items():
            candidate.avoid_until = -math.inf
            if node != current:
                candidate.given_up_at = candidate.entry.heard_at

    def has_alternative(self, node: NodeId | None) -> bool:
        """Return whether another eligible broker has just answered a solicitation."""
        now = self._env.now()
        return any(other.has_answered(now) for other in self._eligible(now, exclude=node))

    def is_unproven(self, node: NodeId) -> bool:
        """Return whether an answer to a solicitation would make the broker eligible."""
        candidate = self._candidates[node]
        now = self._env.now()
        return now >= candidate.avoid_until and not self._is_eligible(candidate, now)

    def heard_at(self, node: NodeId) -> float:
        """Return the arrival time (s) of the broker's latest datagram, or minus infinity."""
        candidate = self._candidates.get(node)
        return -math.inf if candidate is None else candidate.entry.heard_at

    def beacon_sequence(self, node: NodeId) -> int | None:
        """Return the sequence number of the broker's latest beacon modulo SEQUENCE_MODULUS, or None if unknown."""
        candidate = self._candidates.get(node)
        sequence = None if candidate is None else candidate.entry.sequence
        return None if sequence is None else sequence % SEQUENCE_MODULUS

    def beacon_interval(self, node: NodeId) -> float:
        """Return the longest time (s) between the broker's beacons as it has announced, or else `hello_interval`."""
        candidate = self._candidates.get(node)
        return self._config.hello_interval if candidate is None else candidate.entry.interval

    def beacon_deadline(self, node: NodeId) -> float:
        """Return the time (s) from which a beacon is missing, unless the broker is heard before."""
        candidate = self._candidates.get(node)
        if candidate is None:
            return -math.inf
        return candidate.next_beacon_at() + BEACON_MARGIN * candidate.entry.interval

    def incarnation(self, node: NodeId) -> Peer | None:
        """Return the broker's current incarnation, or None if it is out of range."""
        candidate = self._candidates.get(node)
        if candidate is None or candidate.is_gone(self._env.now()):
            return None
        return candidate.peer

    def eligible(self, exclude: NodeId | None = None) -> list[BrokerStatus]:
        """Return the brokers that a client may try."""
        now = self._env.now()
        return [candidate.status(now) for candidate in self._eligible(now, exclude)]

    def losses(self) -> dict[NodeId, float | None]:
        """Return the share of recent beacons missed from each broker in range, or None before its first beacon."""
        now = self._env.now()
        losses: dict[NodeId, float | None] = {}
        for node, candidate in self._candidates.items():
            if candidate.is_gone(now):
                continue
            if candidate.slots:
                losses[node] = 1 - candidate.beacon_share(now, WINDOW, 1)
            elif candidate.answered_at > -math.inf:  # other clients are heard too, but they never answer
                losses[node] = None
        return losses

    def status_of(self, node: NodeId) -> BrokerStatus | None:
        candidate = self._candidates.get(node)
        return None if candidate is None else candidate.status(self._env.now())

    def last_signal(self, node: NodeId) -> float | None:
        """Return the signal (dBm) of the broker's latest datagram, if the radio reports it."""
        candidate = self._candidates.get(node)
        return None if candidate is None else candidate.last_signal

    def is_suspected(self, node: NodeId) -> bool:
        """Return whether the broker's beacon is overdue."""
        candidate = self._candidates.get(node)
        return candidate is None or candidate.is_suspected(self._env.now())

    def silence_probability(self, node: NodeId, tries: int) -> float:
        """Return the probability that a broker in range stays silent this long and misses `tries` probes."""
        candidate = self._candidates.get(node)
        if candidate is None:
            return 0.0
        loss = candidate.entry.loss
        round_trip_loss = 1 - (1 - loss) ** 2
        missed = candidate.missed_beacons(self._env.now())
        return loss**missed * round_trip_loss**tries

    def give_up(self, node: NodeId, probed_since: float) -> None:
        """Avoid an unresponsive broker: until it is heard again, or with backoff if the link is one-way."""
        candidate = self._candidates.get(node)
        if candidate is not None and (self.is_suspected(node) or candidate.entry.heard_at <= probed_since):
            candidate.given_up_at = candidate.entry.heard_at
        else:
            self.back_off(node)

    def back_off(self, node: NodeId) -> None:
        """Avoid the broker for a time that doubles with each failure."""
        candidate = self._candidates.get(node)
        if candidate is not None:
            candidate.avoid_until = self._env.now() + candidate.backoff
            candidate.backoff = min(2 * candidate.backoff, MAX_BACKOFF)

    def reset_backoff(self, node: NodeId) -> None:
        candidate = self._candidates.get(node)
        if candidate is not None:
            candidate.backoff = MIN_BACKOFF

    def _eligible(self, now: float, exclude: NodeId | None) -> list[Candidate]:
        return [other for node, other in self._candidates.items() if node != exclude and self._is_eligible(other, now)]

    def _is_eligible(self, other: Candidate, now: float) -> bool:
        received = _count_received(other.entry.beacons, self._config.hello_window)
        weight = max(other.entry.interval / self._config.hello_interval, 1.0)  # or a backoff would delay attachments
        is_proven = weight * received >= self._config.hello_up or other.has_answered(now)
        return is_proven and not other.is_gone(now) and now >= other.avoid_until
