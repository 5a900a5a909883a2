"""What brokers and roaming clients have in common: their local clients, their storage, their parts and their layers."""

from collections.abc import Mapping

from roamcast.node.config import NodeConfig
from roamcast.node.core.base.group_commit import Database
from roamcast.node.core.link.auth.keys import Keyring
from roamcast.node.core.link.auth.signing import SigningKeys
from roamcast.node.core.link.endpoint import Endpoint
from roamcast.node.core.parts.host import PartHost
from roamcast.node.core.routing.local_clients import Deliver, LocalClients
from roamcast.node.filters import Filter
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.storage import Committed
from roamcast.node.types import EventId, Peer
from roamcast.node.wire.options import NO_OPTIONS, EventOptions


@mypyc_attr(allow_interpreted_subclasses=True)
class Node:
    """One incarnation of a node. Inputs are handled one at a time, so a callback must not re-enter it."""

    config: NodeConfig
    endpoint: Endpoint
    local: Peer
    database: Database
    clients: LocalClients
    parts: PartHost

    def flush_records(self) -> None:
        """Record the pending traffic counters, for example because the run ends without `stop`."""
        self.endpoint.flush_records()

    def when_committed(self, done: Committed) -> None:
        """Commit the publications so far without delay, and then call `done`, with the error if there is one."""
        self.database.when_committed(done)

    def rekey(self, keys: Keyring) -> None:
        """Replace the group keys; see `Endpoint.rekey`."""
        self.endpoint.rekey(keys)

    def change_signing(self, signing: SigningKeys) -> None:
        """Replace the signing key and the roster. Raises ValueError if signatures are off."""
        if not self.config.signatures:
            raise ValueError("this node started without signatures; start it again to turn them on")
        for layer in self.endpoint.layers:
            layer.set_keys(signing)

    # ---- inputs from local clients, documented in LocalClients
    def attach(self, client: str, deliver: Deliver, recovered: Deliver | None = None) -> None:
        self.clients.attach(client, deliver, recovered)

    def detach(self, client: str) -> None:
        self.clients.detach(client)
        for layer in self.endpoint.layers:
            layer.detached(client)

    def subscribe(self, client: str, subscription: Filter | str, start: float | None = None) -> Filter:
        parsed = self.clients.subscribe(client, subscription, start)
        for layer in self.endpoint.layers:
            layer.subscribed(client, [parsed], start is not None)
        return parsed

    def unsubscribe(self, client: str, subscription: Filter | str) -> None:
        self.clients.unsubscribe(client, subscription)

    def advertise(self, client: str, advertisement: Filter | str) -> Filter:
        return self.clients.advertise(client, advertisement)

    def unadvertise(self, client: str, advertisement: Filter | str) -> bool:
        return self.clients.unadvertise(client, advertisement)

    def publish(
        self, client: str, attributes: Mapping[str, object], payload: bytes = b"", options: EventOptions = NO_OPTIONS
    ) -> EventId:
        return self.clients.publish(client, attributes, payload, options)
