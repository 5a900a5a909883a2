"""The node that a roaming client runs: the core (core/roaming/node.py) with its layers."""

from collections.abc import Callable

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.auth.keys import Keyring
from roamcast.node.core.link.auth.signing import SigningKeys
from roamcast.node.core.link.endpoint import Decode
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.core.link.unicast.relay import urgent_timeout
from roamcast.node.core.roaming.broker_selection import BrokerSelector
from roamcast.node.core.roaming.node import BaseRoamingNode
from roamcast.node.environment import Environment
from roamcast.node.filters import Filter
from roamcast.node.layers.carry.evictions import EvictionNotices
from roamcast.node.layers.carry.roaming import RoamingValues
from roamcast.node.layers.durable.participant import DurableParticipant
from roamcast.node.layers.durable.program import Claim
from roamcast.node.layers.durable.subscriber import OnUpdate
from roamcast.node.layers.signatures import Signatures
from roamcast.node.layers.stalls import StallDetection
from roamcast.node.types import Epoch, LinkId, NodeId

STOP_DEADLINE = 5.0  # Real seconds after which a client stops although subscribers still fetch, as a broker does.
STOP_POLL_INTERVAL = 0.1  # Seconds between two checks whether a stopping client is still needed.


class RoamingNode(BaseRoamingNode):
    """Has the inputs of `Broker`, so it runs in every world. `keys` and `signing` are as for a broker."""

    def __init__(
        self,
        node: NodeId,
        epoch: Epoch,
        config: NodeConfig,
        env: Environment,
        decode: Decode = wire.decode,
        token: bytes = b"",
        keys: Keyring | None = None,
        signing: SigningKeys | None = None,
    ) -> None:
        super().__init__(node, epoch, config, env, decode, token, keys)
        self.signatures = Signatures(self.endpoint, signing) if config.signatures else None
        budget = RecoveryBudget(self.endpoint, self.load)
        self.durable = DurableParticipant(
            self.endpoint, self.database, self.clients, self.signatures, self.send_to_broker, budget, is_relay=False
        )
        self.install(
            self._create_stall_detection(),
            EvictionNotices(self.clients),
            # A publication gets its revision, is logged, and is signed, in this order.
            RoamingValues(self),
            self.durable,
            self.signatures,
        )

    @property
    def brokers(self) -> BrokerSelector:
        """The table of the brokers in range."""
        return self._selector

    def _create_stall_detection(self) -> StallDetection | None:
        if not self.config.is_active("stall_detection"):
            return None
        return StallDetection(self.endpoint, self._selector, self._monitor, lambda link: True, self._link_stalled)

    def _link_stalled(self, link: LinkId) -> None:
        self._keepalive.on_stall(urgent_timeout(self.config.base_rate, self._monitor, self.env.now()))

    def drain(self, done: Callable[[], object]) -> None:
        """Call `done` once a broker has all events and durable subscribers have fetched, within `STOP_DEADLINE`.

        After `move_out`, the client seeks no broker, and therefore does not wait.
        """
        deadline = self.env.now() + STOP_DEADLINE / self.config.time_scale

        def wait_while(is_busy: Callable[[], bool], then: Callable[[], object]) -> None:
            if is_busy() and self.env.now() + STOP_POLL_INTERVAL < deadline:
                self.env.call_later(STOP_POLL_INTERVAL, lambda: wait_while(is_busy, then))
            else:
                then()

        def linger() -> None:
            self.durable.prepare_stop()
            wait_while(lambda: self.broker is not None and self.durable.is_needed(), done)

        wait_while(lambda: self.unsent > 0 and not self._suspended, linger)

    # ---- inputs from durable subscribers, documented in DurableParticipant
    def resume(self, client: str, on_update: OnUpdate, max_wait: float | None = None) -> None:
        self.durable.resume(client, on_update, max_wait)

    def seek(self, client: str, cursor: str) -> None:
        self.durable.seek(client, cursor)

    def claim(self, client: str, subscription: Filter | str, claim: Claim) -> Claim:
        return self.durable.claim(client, subscription, claim)

    def grant(self, client: str, credit: float) -> None:
        self.durable.subscriber(client).grant(credit)
