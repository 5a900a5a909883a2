"""The keepalive between a client and its broker: ALIVE, answered by SERVED.

The client probes periodically, and at once when a beacon is missing, events stall or its link has come up. It
retries until the silence is too unlikely for a broker in range, given the measured beacon loss.

While it retries, the client asks other brokers to answer (solicitation.py). A needless move loses no event, so with
such an alternative the client gives up sooner. On a saturated channel it does neither: queues explain a short silence
there, and a move adds to the load.

ALIVE carries a digest of the client's filters. The channel of a client that only subscribes is idle, so nothing else
would reveal that the two ends disagree.
"""

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import auto
from typing import NamedTuple

from roamcast.node import wire
from roamcast.node.core.base.interfaces import Radio
from roamcast.node.core.link.channel_load import ChannelLoad
from roamcast.node.core.link.discovery.neighbor import FALSE_TIMEOUT_PROBABILITY, MAX_PROBES
from roamcast.node.core.link.unicast.relay import ACK_TIMEOUTS
from roamcast.node.core.roaming.broker_selection import BrokerSelector
from roamcast.node.core.roaming.solicitation import Solicitor
from roamcast.node.core.routing.table import FilterHash, digest_of
from roamcast.node.environment import Timer
from roamcast.node.types import NodeId, Peer
from roamcast.node.util.fsm import State, Transitions, transition

ALIVE_BEACONS = 4  # beacon intervals between probes
MAX_TRIES = 32  # per probe; about 5 s
# A client leaves for a broker that has answered after at least this many unanswered tries, about 135 ms.
TRIES_WITH_ALTERNATIVE = 3
# Its own broker must then be in range with at most this probability.
NEEDLESS_MOVE_PROBABILITY = 1e-3
# After the link has come up, the client has probably joined another cell. It then waits only this many seconds for its
# broker, which are a few round trips, before it leaves for one that has answered.
WAIT_AFTER_LINK_UP = 0.01
# Clients that miss the same beacon spread their probes over this share of `hello_interval`.
PROBE_JITTER = 0.1
DIGEST_BYTES = 8
MAX_MISMATCHES = 3  # consecutive; a single ALIVE may cross a change of filters


class Phase(State):
    IDLE = auto()  # the client is not attached
    WAITING = auto()  # for the next probe
    PROBING = auto()


TRANSITIONS: Transitions[Phase] = {
    Phase.IDLE: {Phase.WAITING},
    Phase.WAITING: {Phase.PROBING, Phase.IDLE},
    Phase.PROBING: {Phase.WAITING, Phase.PROBING, Phase.IDLE},
}


class _Target(NamedTuple):
    """The attachment that is being kept alive."""

    broker: Peer
    link_token: int


class Keepalive:
    """Probes a client's broker, and calls `on_timeout` once if it stops answering.

    `on_suspected` gets the broker whenever the first try of a probe has gone unanswered.
    """

    def __init__(
        self,
        endpoint: Radio,
        selector: BrokerSelector,
        solicitor: Solicitor,
        load: ChannelLoad,
        on_timeout: Callable[[], object],
        digest: Callable[[], bytes],
        on_suspected: Callable[[NodeId], None] = lambda broker: None,
    ) -> None:
        self._endpoint = endpoint
        self._env = endpoint.env
        self._config = endpoint.config
        self._selector = selector
        self._solicitor = solicitor
        self._load = load
        self._on_timeout = on_timeout
        self._digest = digest
        self._on_suspected = on_suspected
        self._phase = Phase.IDLE
        self._target: _Target | None = None
        self._timer: Timer | None = None
        self._tries = 0
        self._probing_since = 0.0
        self._follows_link_up = False  # the current probe does
        self._urgent_timeout: float | None = None  # s for each try, if events have stalled
        self._jitter = 0.0  # s after a beacon's deadline

    def start(self, broker: Peer, link_token: int) -> None:
        self._target = _Target(broker, link_token)
        self._schedule_probe()

    def stop(self) -> None:
        self._target = None
        self._enter(Phase.IDLE)

    def poll(self) -> None:
        """Probe as soon as the broker's beacon is missing. Call this twice per `hello_interval`."""
        if self._phase is not Phase.WAITING or self._target is None:
            return
        node = self._target.broker.node
        delay = self._selector.beacon_deadline(node) + self._jitter - self._env.now()
        if delay >= self._config.hello_interval / 2:
            return
        if self._load.is_saturated():
            if self._selector.is_suspected(node):
                self._probe()
        elif delay > 1e-9:
            self._env.call_later(delay, self.poll)
        else:
            self._probe()

    def on_unanswered_data(self, sent_at: float) -> None:
        """Probe if the broker has been silent since the data was sent (s)."""
        if self._phase is not Phase.WAITING or self._target is None:
            return
        heard_at = self._selector.heard_at(self._target.broker.node)
        if heard_at < sent_at and not self._load.is_saturated():
            self._probe()

    def on_stall(self, timeout: float) -> None:
        """Probe in haste, because events have stopped flowing. Each try waits for `timeout` seconds."""
        if self._phase is Phase.WAITING and not self._load.is_saturated():
            self._solicitor.start()
            self._probe(urgent_timeout=timeout)
        elif self._phase is Phase.PROBING:
            self._urgent_timeout = timeout

    def on_link_up(self) -> None:
        """Probe anew, because earlier tries may not have left the client."""
        if self._target is not None:
            self._probe(follows_link_up=True)

    def on_available(self) -> None:
        """Prepare to leave at once if another broker answers in a new cell."""
        if self._phase is Phase.PROBING and self._follows_link_up:
            remaining = self._probing_since + WAIT_AFTER_LINK_UP - self._env.now()
            self._env.call_later(max(remaining, 0.0), self._move_if_silent)

    def on_served(self, sender: Peer, message: wire.Served) -> None:
        if self._target == _Target(sender, message.link_token) and self._phase is Phase.PROBING:
            self._solicitor.stop()
            self._schedule_probe()

    def _enter(self, phase: Phase) -> None:
        self._phase = transition(TRANSITIONS, self._phase, phase)
        if self._timer is not None:
            self._timer.cancel()

    def _schedule_probe(self) -> None:
        self._enter(Phase.WAITING)
        self._jitter = self._env.random.uniform(0.0, PROBE_JITTER * self._config.hello_interval)
        delay = ALIVE_BEACONS * self._config.hello_interval * self._env.random.uniform(0.9, 1.1)
        self._timer = self._env.call_later(delay, self._probe)

    def _probe(self, follows_link_up: bool = False, urgent_timeout: float | None = None) -> None:
        self._enter(Phase.PROBING)
        self._urgent_timeout = urgent_timeout
        self._follows_link_up = follows_link_up
        self._tries = 0
        self._probing_since = self._env.now()
        self._send_alive()

    def _send_alive(self) -> None:
        assert self._target is not None
        broker, link_token = self._target
        if self._should_move(broker.node) or self._is_unreachable(broker.node):
            self._give_up(broker.node)
            return
        timeout = self._timeout() * self._env.random.uniform(0.85, 1.15)
        self._tries += 1
        self._timer = self._env.call_later(timeout, self._send_alive)
        is_suspected = self._tries == 2 and self._is_silent(broker.node)
        if is_suspected and not self._load.is_saturated():
            self._solicitor.start()  # first, because the radio's retries of ALIVE would hold it up
        alive = wire.Alive(link_token, self._digest())
        if self._urgent_timeout is not None and 1 < self._tries <= MAX_PROBES:
            self._endpoint.send_once(broker.node, alive)
        else:
            self._endpoint.unicast(broker.node, alive)
        if is_suspected:
            self._on_suspected(broker.node)

    def _timeout(self) -> float:
        """Return how long (s) the next try waits for its answer."""
        if self._urgent_timeout is not None and self._tries < MAX_PROBES:
            return self._urgent_timeout
        stage = min(self._tries, len(ACK_TIMEOUTS) - 1)  # the last timeout repeats
        return ACK_TIMEOUTS[stage]

    def _move_if_silent(self) -> None:
        if self._phase is not Phase.PROBING or self._target is None:
            return
        node = self._target.broker.node
        if self._should_move(node):
            self._give_up(node)

    def _give_up(self, node: NodeId) -> None:
        self._selector.give_up(node, self._probing_since)
        self.stop()
        self._on_timeout()

    def _should_move(self, node: NodeId) -> bool:
        """Return whether the broker has probably gone, while another one has answered."""
        if not self._is_silent(node) or not self._selector.has_alternative(node):
            return False
        if self._follows_link_up:
            return self._env.now() - self._probing_since >= WAIT_AFTER_LINK_UP - 1e-9
        tries = self._tries if self._urgent_timeout is None else self._tries + 1  # a stall counts as one
        if tries < TRIES_WITH_ALTERNATIVE:
            return False
        probability = self._selector.silence_probability(node, tries)
        return probability <= NEEDLESS_MOVE_PROBABILITY and not self._load.is_saturated()

    def _is_silent(self, node: NodeId) -> bool:
        return self._selector.heard_at(node) <= self._probing_since

    def _is_unreachable(self, node: NodeId) -> bool:
        if self._tries < MAX_PROBES:
            return False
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

    position: int = 0  # of the channel, after the last message that changes the client's digest
    compared_at: float = -math.inf
    mismatches: int = 0

    def fails(self, matched: bool, now: float) -> bool:
        """Count a comparison, and return whether too many in a row have failed."""
        self.compared_at = now
        self.mismatches = 0 if matched else self.mismatches + 1
        return self.mismatches >= MAX_MISMATCHES
