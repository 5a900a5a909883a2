"""The keepalive between a device and its broker: ALIVE, answered by SERVED.

The device probes periodically, and at once when a beacon is missing. It retries until the silence is too unlikely for a
broker in range, given the measured beacon loss.

ALIVE carries a digest of the device's filters. The channel of a device that only subscribes is idle, so nothing else
would reveal that the two ends disagree.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import auto

from roamcast.node import wire
from roamcast.node.base.interfaces import Radio
from roamcast.node.environment import Timer
from roamcast.node.link.discovery.neighbor import FALSE_TIMEOUT_PROBABILITY, MAX_PROBES
from roamcast.node.link.unicast.relay import ACK_TIMEOUTS
from roamcast.node.roaming.broker_selection import BrokerSelector
from roamcast.node.routing.table import FilterHash, digest_of
from roamcast.node.types import NodeId, Peer
from roamcast.node.util.fsm import State, Transitions, transition

ALIVE_BEACONS = 4  # beacon intervals between probes
MAX_TRIES = 32  # per probe; about 5 s
DIGEST_BYTES = 8
MAX_MISMATCHES = 3  # consecutive; a single ALIVE may cross a change of filters


class Phase(State):
    IDLE = auto()  # the device is not attached
    WAITING = auto()  # for the next probe
    PROBING = auto()


TRANSITIONS: Transitions[Phase] = {
    Phase.IDLE: {Phase.WAITING},
    Phase.WAITING: {Phase.PROBING, Phase.IDLE},
    Phase.PROBING: {Phase.WAITING, Phase.IDLE},
}


class Keepalive:
    """Probes a device's broker, and calls `on_timeout` once if it stops answering."""

    def __init__(
        self, endpoint: Radio, selector: BrokerSelector, on_timeout: Callable[[], object], digest: Callable[[], bytes]
    ) -> None:
        self._endpoint = endpoint
        self._env = endpoint.env
        self._config = endpoint.config
        self._selector = selector
        self._on_timeout = on_timeout
        self._digest = digest
        self._phase = Phase.IDLE
        self._target: tuple[Peer, int] | None = None  # broker and link token, while attached
        self._timer: Timer | None = None
        self._tries = 0
        self._probing_since = 0.0

    def start(self, broker: Peer, link_token: int) -> None:
        self._target = broker, link_token
        self._schedule_probe()

    def stop(self) -> None:
        self._target = None
        self._enter(Phase.IDLE)

    def poll(self) -> None:
        """Probe at once if the broker's beacon is overdue. Call this a few times per beacon interval."""
        if self._phase is Phase.WAITING and self._target and self._selector.is_suspected(self._target[0].node):
            self._probe()

    def on_served(self, sender: Peer, message: wire.Served) -> None:
        if self._target == (sender, message.link_token) and self._phase is Phase.PROBING:
            self._schedule_probe()

    def _enter(self, phase: Phase) -> None:
        self._phase = transition(TRANSITIONS, self._phase, phase)
        if self._timer is not None:
            self._timer.cancel()

    def _schedule_probe(self) -> None:
        self._enter(Phase.WAITING)
        delay = ALIVE_BEACONS * self._config.hello_interval * self._env.random.uniform(0.9, 1.1)
        self._timer = self._env.call_later(delay, self._probe)

    def _probe(self) -> None:
        self._enter(Phase.PROBING)
        self._tries = 0
        self._probing_since = self._env.now()
        self._send_alive()

    def _send_alive(self) -> None:
        assert self._target is not None
        broker, link_token = self._target
        if self._tries >= MAX_PROBES and self._is_unreachable(broker.node):
            self.stop()
            self._on_timeout()
            return
        timeout = ACK_TIMEOUTS[min(self._tries, len(ACK_TIMEOUTS) - 1)] * self._env.random.uniform(0.85, 1.15)
        self._tries += 1
        self._timer = self._env.call_later(timeout, self._send_alive)
        self._endpoint.unicast(broker.node, wire.Alive(link_token, self._digest()))

    def _is_unreachable(self, node: NodeId) -> bool:
        elapsed = self._env.now() - self._probing_since
        if not self._selector.is_suspected(node) and elapsed < self._config.channel_give_up:
            return False  # its beacons arrive, so the broker may just be busy
        probability = self._selector.silence_probability(node, self._tries)
        return self._tries >= MAX_TRIES or probability <= FALSE_TIMEOUT_PROBABILITY


def state_digest(filters: Iterable[FilterHash], served: bool) -> bytes:
    """Return the digest that ALIVE carries."""
    return digest_of([*filters, bytes([served])])[:DIGEST_BYTES]


@dataclass(slots=True)
class DigestCheck:
    """A broker's count of digest mismatches during one attachment."""

    position: int = 0  # of the channel, after the last message that changes the device's digest
    compared_at: float = -math.inf
    mismatches: int = 0

    def fails(self, matched: bool, now: float) -> bool:
        """Count a comparison, and return whether too many in a row have failed."""
        self.compared_at = now
        self.mismatches = 0 if matched else self.mismatches + 1
        return self.mismatches >= MAX_MISMATCHES
