"""The base class of a broker's handoff protocols: what they read, what they are told, and what they can do.

The built-in one is in node/handoff/. The sessions know only this class.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple, Protocol

from roamcast.node.core.parts.part import Part
from roamcast.node.core.roaming.expected_clients import ExpectedClients
from roamcast.node.core.roaming.handoff import Handoff, Handoffs
from roamcast.node.core.roaming.session import Session
from roamcast.node.filters import Filter
from roamcast.node.types import NodeId, SendFailure


class SessionStatus(NamedTuple):
    """A broker's state for one roaming client."""

    filters: tuple[Filter, ...]
    is_attached: bool  # otherwise the broker buffers the client's events
    buffered: int  # events


class Move:
    """A client's arrival at this broker. Its filters are subscribed, and its events are buffered until `serve`.

    The node writes the records `handoff` and `handoff_wait_ended`. Once the client has attached again, or its session
    has ended, the methods do nothing.

    Attributes:
        client: The client's id.
        previous_brokers: Those that may still buffer events for it, earliest first.
    """

    def __init__(self, handoffs: Handoffs, handoff: Handoff) -> None:
        self._handoffs = handoffs
        self._handoff = handoff
        self.client = handoff.session.client
        self.previous_brokers = list(handoff.transfers)

    @property
    def pending(self) -> list[int]:
        """The previous brokers whose buffers have yet to arrive."""
        return [transfer.broker for transfer in self._handoff.pending]

    def fetch(self) -> None:
        """Make the previous brokers end their sessions and send their buffers. `on_fetch_ended` follows for each.

        The request travels behind the subscriptions, so every event reaches at least one buffer. The node repeats it
        for up to `client_age`. A second call does nothing.
        """
        self._handoffs.fetch(self._handoff)

    def serve(self) -> None:
        """Start to deliver the client's events, and to accept its publications. This calls `fetch` if need be.

        The events fetched so far come first, in the order of each publisher. Those that arrive afterwards are marked
        as late. No event is delivered twice, and a second call does nothing.
        """
        self._handoffs.serve(self._handoff)


class ClientSessions(Protocol):
    """The interface of `Sessions` for a handoff protocol."""

    expected: ExpectedClients

    @property
    def by_client(self) -> Mapping[NodeId, Session]: ...
    def is_client(self, node: NodeId) -> bool: ...
    def end(self, session: Session, reason: str) -> None: ...


class HandoffProtocol(Part):
    """Decides, on a broker, when a roaming client's events are fetched and served. It has the members of `Part`.

    Whatever it decides, no event is delivered twice, and one that has been overtaken is marked as late.

    It exchanges messages with the same part on other brokers, and with the `BrokerSelection` of clients in range. Both
    classes must list the message. To a broker that is no neighbor, `send` acts as `send_routed`. A message for a client
    is sent once, unless it has `on_failure`.
    """

    # ---- what it is told
    def on_client_arrived(self, move: Move) -> None:
        """Called when a client has attached and subscribed. It waits until `move.serve`. Required.

        A client that returns without having been at another broker is served at once instead.
        """
        raise NotImplementedError

    def on_fetch_ended(self, move: Move, previous_broker: int, outcome: str) -> None:
        """Called after a previous broker's events have been merged into the client's buffer.

        `outcome` is "fetched", "unknown" (that broker holds nothing) or "abandoned" (it has not answered).
        """

    def on_search_failed(self, move: Move) -> None:
        """Called when no known path leads to the pending brokers, and none has answered a search of the network.

        They have crashed or are cut off, or the tree is under repair. The node goes on asking them.
        """

    def on_client_left(self, client: int, reason: str) -> None:
        """Called after a client has detached or fallen silent. `reason` is that of the record `session_suspended`."""

    # ---- what it reads
    @property
    def clients(self) -> list[int]:
        """The roaming clients that have a session here, whether they are attached or not, sorted."""
        return sorted(self.__sessions.by_client)

    def session_of(self, client: int) -> SessionStatus | None:
        """Return the state of a client's session, or None if it has none here."""
        session = self.__sessions.by_client.get(client)
        if session is None:
            return None
        return SessionStatus(tuple(session.filters.values()), session.link is not None, len(session.buffer))

    # ---- what it can do, besides the methods of a move
    def subscribe_ahead(self, client: int, filters: Iterable[Filter], seconds: float) -> bool:
        """Draw a client's events to this broker, so that their routes exist when it arrives.

        The subscriptions end when it has arrived, or after `seconds`. Another call replaces them. Nothing is buffered,
        because the client's present broker does that. Returns False if the client has a session here, or if there is
        no room: the limits are those of the sessions.
        """
        return client not in self.__sessions.by_client and self.__sessions.expected.add(client, list(filters), seconds)

    def release(self, client: int) -> None:
        """End the session of a client that is not attached, if any. Its buffered events are lost."""
        session = self.__sessions.by_client.get(client)
        if session is not None and session.link is None:
            self.__sessions.end(session, "released")

    def send(
        self,
        neighbor: int,
        message: Any,
        retransmit: bool = True,
        on_failure: Callable[[SendFailure], None] | None = None,
    ) -> None:
        if neighbor in self.neighbors:
            super().send(neighbor, message, retransmit, on_failure)
        elif self.__sessions.is_client(neighbor):
            super().send(neighbor, message, on_failure is not None, on_failure)
        else:
            self.send_routed(neighbor, message, on_failure)

    # ---- the node's side
    def _attach_sessions(self, sessions: ClientSessions) -> None:
        self.__sessions = sessions
