"""A planned stop: the broker drains its sessions and links, and goes on forwarding meanwhile. Times are real seconds.

1. The attached roaming clients move to other brokers, while the tree is still unchanged (drain_sessions.py).
2. The layers that can do so hand the tree links over, until the broker is a leaf. Otherwise its neighbors repair.
3. A neighbor adopts the remaining sessions.
4. The broker waits until its neighbors have acknowledged all messages, and durable subscribers have fetched its last
   events.
"""

from collections.abc import Callable, Iterable

from roamcast.node.core.base.interfaces import Neighborhood
from roamcast.node.core.base.layer import Layer
from roamcast.node.core.link.reliable.channels import ChannelManager
from roamcast.node.core.routing.strategy import Strategy
from roamcast.node.environment import Runtime
from roamcast.node.layers.durable.participant import DurableParticipant
from roamcast.node.layers.planned_stop.drain_sessions import SessionDrain

DEADLINE = 5.0  # Seconds after which the broker stops in any case: half of its systemd unit's timeout.
MOVE_DEADLINE = 1.0  # Seconds after which step 2 begins in any case.
LINK_DEADLINE = 4.0  # Seconds after which step 3 begins in any case.
SETTLING_TIME = 0.3  # Seconds in which the other brokers of the last exchange commit. A reset would abort them.
REPAIR_TIME = 1.0  # Seconds for which a mesh broker stays, so that neighbors can request its last events.
POLL_INTERVAL = 0.01  # Seconds between two checks of the progress.


class PlannedStop:
    """Runs the steps, and then calls `done` as the last action of an input."""

    def __init__(
        self,
        env: Runtime,
        neighbors: Neighborhood,
        channels: ChannelManager,
        routing: Strategy,
        sessions: SessionDrain,
        layers: Iterable[Layer],
        durable: DurableParticipant,
        done: Callable[[], object],
    ) -> None:
        self._env = env
        self._channels = channels
        self._routing = routing
        self._sessions = sessions
        self._layers = list(layers)
        self._durable = durable
        self._done = done
        self._started_at = env.now()
        self._min_duration = REPAIR_TIME if not routing.is_on_tree() and neighbors.two_way else 0.0

    def start(self) -> None:
        self._durable.prepare_stop()
        self._sessions.begin()
        for layer in self._layers:
            layer.begin_stop()
        self._poll()

    def _poll(self) -> None:
        elapsed = self._env.now() - self._started_at
        if not self._advance(elapsed):
            self._min_duration = max(self._min_duration, elapsed + SETTLING_TIME)
        is_finished = elapsed >= self._min_duration and self._is_drained()
        if (not is_finished or self._durable.is_needed()) and elapsed + POLL_INTERVAL < DEADLINE:
            self._env.call_later(POLL_INTERVAL, self._poll)
            return
        links = max(len(self._routing.links) - 1, 0)
        self._env.record("planned_stop", seconds=round(elapsed, 6), links=links, timed_out=not is_finished)
        self._done()

    def _advance(self, elapsed: float) -> bool:
        """Continue steps 1 to 3, and return whether they are complete."""
        if elapsed < MOVE_DEADLINE and not self._sessions.have_clients_moved():
            return False
        links_done = all(layer.hand_over_links() for layer in self._layers)
        if elapsed < LINK_DEADLINE and not links_done:
            return False
        return self._sessions.transfer() and links_done

    def _is_drained(self) -> bool:
        channels = self._channels
        return not self._sessions.is_sending() and all(channels.is_drained(one.link) for one in channels.channels())
