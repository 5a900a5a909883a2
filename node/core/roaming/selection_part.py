"""The base class of a roaming client's choice of a broker, and the radio that its services use.

The built-in choice is in node/handoff/. The client knows only this class.
"""

from collections.abc import Callable
from functools import partial
from typing import Protocol

from roamcast.node import wire
from roamcast.node.core.base.interfaces import Radio
from roamcast.node.core.link.unicast.source_route import SourceRouter
from roamcast.node.core.parts.part import Part
from roamcast.node.core.roaming.broker_selection import BrokerSelector, BrokerStatus
from roamcast.node.filters import Filter
from roamcast.node.types import NodeId, SendFailure


class SelectingNode(Protocol):
    """The interface of `RoamingNode` for its choice of a broker."""

    @property
    def broker(self) -> NodeId | None: ...
    def filters(self) -> tuple[Filter, ...]: ...
    def change_broker(self, to: NodeId | None, announce: bool) -> None: ...


class BrokerSelection(Part):
    """Decides, on a roaming client, which broker to attach to and when to leave it. It has the members of `Part`.

    Whatever it decides, the client leaves a broker that has stopped answering, and avoids one that has refused it.

    A client sends no beacons and has no `neighbors`, so the hooks for those are not called. It exchanges messages with
    the `HandoffProtocol` of brokers in range. One with `on_failure` is sent until it is acknowledged. Any other is sent
    once, and must fit into a datagram of about 1,100 bytes.
    """

    # ---- what it is asked and told
    def choose_broker(self, brokers: list[BrokerStatus]) -> int | None:
        """Return the `node` of one of these brokers, of which there is at least one, or None to wait. Required.

        Called while the client has no broker: twice per `hello_interval`, and whenever the choice may have changed.
        """
        raise NotImplementedError

    def on_broker_check(self, broker: int) -> None:
        """Called twice per `hello_interval` while the client is attached to `broker`."""

    def on_broker_suspected(self, broker: int) -> None:
        """Called when the client's broker has not answered a probe. The client keeps probing, and asks for others."""

    def on_attached(self, broker: int) -> None:
        """Called when a broker has accepted the client."""

    def on_detached(self, broker: int, reason: str) -> None:
        """Called after the client has left or lost its broker. `reason` is that of the record `device_detached`."""

    # ---- what it reads
    @property
    def broker(self) -> int | None:
        """The broker that the client is attached to, or None."""
        return self.__roaming_node.broker

    @property
    def subscriptions(self) -> tuple[Filter, ...]:
        """The distinct filters of the client."""
        return self.__roaming_node.filters()

    def brokers(self) -> list[BrokerStatus]:
        """Return the brokers that the client can attach to: they are in range, and have not refused it lately."""
        return self.__selector.eligible()

    def status_of(self, broker: int) -> BrokerStatus | None:
        """Return what the client knows of any broker that it has heard, or None."""
        return self.__selector.status_of(broker)

    # ---- what it can do
    def move(self, to: int | None = None, announce: bool = True) -> None:
        """Leave the present broker, if any, for `to`. Unless that is among `brokers` then, `choose_broker` decides.

        With `announce`, the client first tells its broker, and waits up to 0.25 s for the answer. That broker then
        stops sending at once. No event is lost either way.
        """
        self.__roaming_node.change_broker(to, announce)

    # ---- the node's side
    def _attach_node(self, client: SelectingNode, selector: BrokerSelector) -> None:
        self.__roaming_node = client
        self.__selector = selector


class SelectionTransport:
    """Implements `parts.part.Transport` for a client.

    Attributes:
        router: Sends the messages that need an acknowledgement. A client has one if its part has messages.
    """

    def __init__(self, endpoint: Radio, selector: BrokerSelector) -> None:
        self._endpoint = endpoint
        self._selector = selector
        self.router: SourceRouter | None = None

    def broadcast(self, message: wire.Message) -> bool:
        fits = self._fits(message)
        if fits:
            self._endpoint.broadcast(message)
        return fits

    def broadcast_once(self, message: wire.Message) -> bool:
        return self.broadcast(message)

    def send(
        self, node: NodeId, message: wire.Message, retransmit: bool, on_failure: Callable[[SendFailure], None] | None
    ) -> bool:
        if self._selector.incarnation(node) is None:  # a real host may not know the address
            self._endpoint.dropped("not_relayed")
            if on_failure is not None:
                self._endpoint.env.call_later(0.0, partial(on_failure, SendFailure.NO_ACK))
            return False
        if on_failure is not None and self.router is not None:
            return self.router.send_direct(node, message, on_failure)
        fits = self._fits(message)
        if fits:
            self._endpoint.unicast(node, message)
        return fits

    def _fits(self, message: wire.Message) -> bool:
        if not wire.fits(message):
            self._endpoint.limiter.limit_reached("strategy_message_bytes", wire.MAX_BODY, "at a roaming client")
            return False
        return True
