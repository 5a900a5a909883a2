"""A device's question whether its broker is still there: ALIVE, which the broker answers with SERVED.

cugola-murphy-picco-mobile-environment, section 4 leaves it to the client to know when it is out of reach. The device
asks every ALIVE_BEACONS beacon intervals, which tells the broker that the device is there, too; and at once when
a beacon is missing. A question is repeated until it is answered, or until the missing beacons and answers are
rarer than FALSE_TIMEOUT_PROBABILITY for a broker in range, by the share of beacons that get lost: then the device is on its own. That
takes MAX_TRIES at most.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import auto

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Runtime, Timer
from roamcast.node.link.neighbor import FALSE_TIMEOUT_PROBABILITY, MAX_PROBES
from roamcast.node.link.relay import ACK_TIMEOUTS
from roamcast.node.roaming.broker_selection import Beacons
from roamcast.node.types import NodeId, Peer
from roamcast.node.util.fsm import State, Transitions, transition

ALIVE_BEACONS = 4  # beacon intervals between two questions
MAX_TRIES = 32  # of one question: 5 s


class Phase(State):
    IDLE = auto()  # the device is not attached
    RESTING = auto()  # until the next question
    ASKING = auto()


TRANSITIONS: Transitions[Phase] = {
    Phase.IDLE: {Phase.RESTING},
    Phase.RESTING: {Phase.ASKING, Phase.IDLE},
    Phase.ASKING: {Phase.RESTING, Phase.IDLE},
}


class Question:
    """Of one device. `say(broker, message)` sends; `unanswered()` is called once, on giving the broker up.
    `digest()` is that of ALIVE."""

    def __init__(
        self,
        config: NodeConfig,
        env: Runtime,
        beacons: Beacons,
        say: Callable[[NodeId, wire.Message], object],
        unanswered: Callable[[], object],
        digest: Callable[[], bytes],
    ) -> None:
        self._config = config
        self._env = env
        self._beacons = beacons
        self._say = say
        self._unanswered = unanswered
        self._digest = digest
        self._phase = Phase.IDLE
        self._of: tuple[Peer, int] | None = None  # the broker, the link token of the channel, while it is not idle
        self._timer: Timer | None = None
        self._tries = 0  # of the question that is open
        self._since = 0.0  # s

    def begin(self, broker: Peer, link_token: int) -> None:
        """The device is attached."""
        self.end()
        self._of = broker, link_token
        self._rest()

    def end(self) -> None:
        """It is so no more."""
        self._of = None
        self._enter(Phase.IDLE)
        self._set(None)

    def look(self) -> None:
        """Ask at once if the broker has been silent for too long. To be called a few times a beacon interval."""
        if self._phase is Phase.RESTING and self._of is not None and self._beacons.is_suspected(self._of[0].node):
            self._set(None)
            self._ask()

    def answered(self, sender: Peer, message: wire.Served) -> None:
        if self._of == (sender, message.link_token) and self._phase is Phase.ASKING:
            self._set(None)
            self._rest()

    def _enter(self, phase: Phase) -> None:
        self._phase = transition(TRANSITIONS, self._phase, phase)

    def _rest(self) -> None:
        self._enter(Phase.RESTING)
        wait = ALIVE_BEACONS * self._config.hello_interval * self._env.random.uniform(0.9, 1.1)
        self._set(self._env.call_later(wait, self._ask))

    def _set(self, timer: Timer | None) -> None:
        """One timer runs at most."""
        if self._timer is not None:
            self._timer.cancel()
        self._timer = timer

    def _ask(self) -> None:
        self._enter(Phase.ASKING)
        self._tries = 0
        self._since = self._env.now()
        self._try()

    def _try(self) -> None:
        if self._of is None:
            return
        broker, link_token = self._of
        if self._tries >= MAX_PROBES and self._is_hopeless(broker.node):
            self.end()
            self._unanswered()
            return
        wait = ACK_TIMEOUTS[min(self._tries, len(ACK_TIMEOUTS) - 1)] * self._env.random.uniform(0.85, 1.15)
        self._tries += 1
        self._timer = self._env.call_later(wait, self._try)
        self._say(broker.node, wire.Alive(link_token, self._digest()))

    def _is_hopeless(self, node: NodeId) -> bool:
        """A broker that is heard is asked for as long as a channel to it would try: it may be busy."""
        if not self._beacons.is_suspected(node) and self._env.now() - self._since < self._config.channel_give_up:
            return False
        return self._tries >= MAX_TRIES or self._beacons.odds(node, self._tries) <= FALSE_TIMEOUT_PROBABILITY
