"""The base class of the brokers in the papers' simulators, which have no radio, acknowledgements or rate limits."""

import math

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base.interfaces import Radio
from roamcast.node.environment import Runtime
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import LinkId, NodeId, Peer, Route


@mypyc_attr(allow_interpreted_subclasses=True)
class OverlayEndpoint(Radio):
    """A node that cannot send datagrams, with the parts of `ManagedChannels` that all simulators share."""

    def __init__(self, node: NodeId, config: NodeConfig, env: Runtime) -> None:
        super().__init__(Peer(node, 1), config, env)
        self.limiter.enforced = False

    def dropped(self, reason: str) -> None:
        self.env.record("dropped", reason=reason)

    def open(self, link: LinkId) -> None:
        """Do nothing: by default, the simulator manages the channels."""

    def close(self, link: LinkId) -> None:
        """Do nothing, as in `open`."""

    def accepts_control(self, link: LinkId) -> bool:
        return True

    def sent_position(self, link: LinkId) -> int:
        """Return 0: only backfill and the digests in beacons read channel positions."""
        return 0

    def received_position(self, link: LinkId) -> int:
        return 0

    def acknowledged_position(self, link: LinkId) -> int:
        return 0


class NoSourceRouting:
    """The `SourceRouting` of a simulator whose protocols send messages only over tree links."""

    def __init__(self) -> None:
        self.last_fragment_at = -math.inf

    def send(self, route: Route, message: wire.Message) -> None:
        raise NotImplementedError("this overlay has no out-of-band channel")
