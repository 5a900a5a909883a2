"""The packets that a one-to-one protocol routes: events, and the central broker's own messages."""

from functools import cache
from typing import Any, NamedTuple

from roamcast.node.filters import Attributes, Filter
from roamcast.node.strategies.mesh.event import Event

DESTINATION = "to"  # The attribute in which a flow's events name their destination.


class Address(NamedTuple):
    """Identifies a packet to or from the central broker. An acknowledgement has the same one, with the ends swapped."""

    source: int
    destination: int
    epoch: int  # of the node that wants the acknowledgement
    serial: int
    attempt: int  # so that the relays do not take a retry for a packet in a loop

    def swapped(self) -> "Address":
        return Address(self.destination, self.source, self.epoch, self.serial, self.attempt)


class CentralSubscribe(NamedTuple):
    """All subscriptions of a node. They replace its earlier ones."""

    address: Address
    filters: tuple[Filter, ...]
    is_renewal: bool  # an earlier one was confirmed, so a central broker that has lost it resends the events since
    missed: dict[Filter, int]  # the filters of roaming clients that lack the events of the last so many ms
    hop_count: int = 0
    header: bytes = b""  # the routing protocol's


class CentralAck(NamedTuple):
    """Confirms an event or a `CentralSubscribe` from end to end."""

    address: Address
    epoch: int  # the sender's, which reveals a restart
    hop_count: int = 0
    header: bytes = b""


class DataPacket(NamedTuple):
    """A packet for one node: an event, or a message to or from the central broker."""

    source: int  # for a flow, the publisher, which may be a roaming client
    destination: int
    address: Address | None  # internal
    content: Event | CentralSubscribe | CentralAck  # internal

    @property
    def hop_count(self) -> int:
        """The radio hops that the content has crossed, including an event's way to the central broker."""
        return self.content.hop_count


def addressed(address: Address, content: Event | CentralSubscribe | CentralAck) -> DataPacket:
    return DataPacket(address.source, address.destination, address, content)


@cache
def event_header(routing_header: type | None) -> Any:
    """Return the class of all that travels with an event, given the class of the routing protocol's share."""
    routing: Any = routing_header or int
    fields = [("address", Address | None), ("routing", routing | None)]
    return NamedTuple("EventHeader", fields)


def flow_destination(attributes: Attributes) -> int | None:
    """Return the node that an event names as its destination, or None."""
    destination = attributes.get(DESTINATION)
    return destination if type(destination) is int else None


def is_flow_filter(wanted: Filter, node: int) -> bool:
    """Return whether a filter asks for the events that name this node, so that no central broker need know it."""
    return any(condition.name == DESTINATION and condition.test(node) for condition in wanted.constraints)
