"""Joins the parts of the management protocol on one device."""

from collections.abc import Awaitable, Callable

import trio

from roamcast.extensions.deployment.fleet.management.collection import Collection
from roamcast.extensions.deployment.fleet.management.dissemination import Dissemination
from roamcast.extensions.deployment.fleet.management.endpoint import (
    Advertisement,
    Block,
    BlockRequest,
    Endpoint,
    Poll,
    Status,
)
from roamcast.extensions.deployment.fleet.management.store import CommandStore


class ManagementProtocol:
    """Runs in `nursery`. The other arguments are those of `Collection` and `Dissemination`."""

    def __init__(
        self,
        nursery: trio.Nursery,
        endpoint: Endpoint,
        store: CommandStore,
        sample: Callable[[], Awaitable[bytes]],
        on_command: Callable[[], object],
        interval: float,
    ) -> None:
        self.collection = Collection(endpoint, sample, interval)
        self.dissemination = Dissemination(endpoint, store, on_command)
        self._nursery = nursery
        self._endpoint = endpoint
        nursery.start_soon(self.collection.run)
        nursery.start_soon(self.dissemination.advertise)
        nursery.start_soon(self.dissemination.download)

    def datagram_received(self, datagram: bytes, address: str) -> None:
        """Handle any bytes from the network."""
        match message := self._endpoint.decode(datagram, address):
            case Poll():
                self._nursery.start_soon(self.collection.on_poll, message, address)
            case Status():
                self.collection.on_status(message)
            case Advertisement():
                self.dissemination.on_advertisement(message, address)
            case BlockRequest():
                self.dissemination.on_request(message, address)
            case Block():
                self.dissemination.on_block(message, address)
