"""Drains a stopping broker of its roaming sessions. Our addition to the handoff of handoff.py.

MOVE_ON asks the attached clients to move, which is an ordinary handoff. The sessions of absent clients, and of those
that hear no other broker, go to a neighbor in SESSION messages. That neighbor buffers from then on, and answers the
STOP of the client's next broker with the status "adopted".

The stopping broker keeps its subscriptions and passes further events on, so the events in transit are covered.
"""

from collections.abc import Callable, Collection

from roamcast.node import wire
from roamcast.node.core.base.interfaces import Channels, LocalNode, Neighborhood
from roamcast.node.core.base.layer import Layer
from roamcast.node.core.link.unicast.source_route import SourceRouter
from roamcast.node.core.roaming.buffer import record_dropped
from roamcast.node.core.roaming.handoff import entries_of, event_batch
from roamcast.node.core.roaming.session import Session
from roamcast.node.core.roaming.sessions import Sessions
from roamcast.node.core.routing.table import batches
from roamcast.node.types import LinkId, NodeId


class SessionDrain(Layer):
    """Both roles: the stopping broker, and the neighbor that adopts its sessions."""

    def __init__(
        self,
        endpoint: LocalNode,
        neighbors: Neighborhood,
        channels: Channels,
        router: SourceRouter,
        tree_links: Callable[[], Collection[LinkId]],
        sessions: Sessions,
    ) -> None:
        super().__init__()
        self._endpoint = endpoint
        self._env = endpoint.env
        self._local = endpoint.local.node
        self._neighbors = neighbors
        self._channels = channels
        self._router = router
        self._tree_links = tree_links
        self._sessions = sessions
        self._asked: list[NodeId] = []  # the clients that have received MOVE_ON
        self._adopter: NodeId | None = None
        self.link_handlers = {wire.Session: lambda link, message: self._received(link.other_end(self._local), message)}
        self.routed_handlers = {wire.Session: lambda route, message: self._received(route[-2], message)}

    # ---- the stopping broker
    def begin(self) -> None:
        """Refuse further clients, and ask the attached ones to move."""
        self._sessions.is_stopping = True
        for link, session in self._sessions.links.items():
            self._asked.append(session.client)
            self._channels.send([link], wire.MoveOn(session.id))

    def have_clients_moved(self) -> bool:
        """Return whether the handoffs of all attached clients have finished."""
        return self._sessions.by_client.keys().isdisjoint(self._asked) and not self._sessions.handoffs.is_handing_over

    def is_sending(self) -> bool:
        """Return whether buffered events are under way, other than in a channel."""
        is_routing = self._adopter is not None and self._router.is_sending(self._adopter)
        return is_routing or self._sessions.handoffs.is_handing_over

    def transfer(self) -> bool:
        """Send a neighbor the remaining sessions and their new events. Return whether all sessions were sent before."""
        if self._adopter is None and self._sessions.by_client:
            tree_neighbors = [link.other_end(self._local) for link in self._tree_links()]
            candidates = tree_neighbors or list(self._neighbors.two_way)
            self._adopter = min(candidates, key=self._neighbors.etx, default=None)
        if self._adopter is None:
            return True
        self._sessions.detach_all()
        sessions = self._sessions.by_client.values()
        were_sent = all(session.is_transferred for session in sessions)
        for session in sessions:
            self._send_session(self._adopter, session)
        return were_sent

    def _send_session(self, adopter: NodeId, session: Session) -> None:
        origin = self._local if session.origin is None else session.origin
        part = wire.Session(session.client, session.epoch, session.attach_sequence, session.token, origin, (), ())
        if not session.is_transferred:
            session.is_transferred = True
            for filters in batches(session.filters.values()):
                self._send(adopter, part._replace(filters=filters))
        entries = session.buffer.clear()
        sent = 0
        while sent < len(entries):
            events = event_batch(entries, sent, self._env.now())
            if not self._send(adopter, part._replace(events=events)):
                break
            sent += len(events)
        record_dropped(self._env, session.client, entries[sent:], "broker_stopped")

    def _send(self, adopter: NodeId, message: wire.Session) -> bool:
        links = [link for link in self._tree_links() if link.other_end(self._local) == adopter]
        if not links:
            return self._router.send_paced((self._local, adopter), message)
        self._channels.send(links, message)
        return True

    # ---- the adopter
    def _received(self, sender: NodeId, message: wire.Session) -> None:
        entries = entries_of(message.events, sender, self._endpoint)
        session = self._sessions.by_client.get(message.device) or self._adopt(sender, message)
        if (
            session is None
            or session.is_transferred
            or (session.epoch, session.token) != (message.epoch, message.token)
        ):
            record_dropped(self._env, message.device, entries, "broker_stopped")
        elif session.link is None:
            self._sessions.subscribe(session, message.filters)
            session.merge(entries)
        else:  # the client has arrived before its session
            session.append_late(entries)

    def _adopt(self, sender: NodeId, message: wire.Session) -> Session | None:
        if "advertised" in self._endpoint.config.features() or not self._endpoint.limiter.allow("attachments"):
            return None
        session = self._sessions.adopt(message)
        if session is not None:
            self._env.record("session_adopted", device=message.device, previous_broker=sender)
        return session
