"""The broker's side of roaming: attachment, filters, publications and absence of clients.

Source: cugola-murphy-picco-mobile-environment, section 4. The messages between brokers are in handoff.py.
"""

import math
from collections.abc import Sequence
from functools import partial
from typing import cast

from roamcast.node import schema, wire
from roamcast.node.config import implementations
from roamcast.node.core.base import capacity
from roamcast.node.core.base.component import Component, LinkHandlers
from roamcast.node.core.base.interfaces import FilterObserver, Neighborhood, Radio, SessionRouter, SourceRouting
from roamcast.node.core.link.discovery.neighbor import MAX_KEEPALIVE_INTERVALS
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.core.link.reliable.channels import ChannelManager
from roamcast.node.core.overlay.tree import Tree
from roamcast.node.core.parts.host import PartHost
from roamcast.node.core.roaming.buffer import Entry, record_dropped
from roamcast.node.core.roaming.expected_clients import ExpectedClients
from roamcast.node.core.roaming.handoff import Handoff, Handoffs
from roamcast.node.core.roaming.handoff_part import HandoffProtocol, Move
from roamcast.node.core.roaming.keepalive import ALIVE_BEACONS, DigestCheck, state_digest
from roamcast.node.core.roaming.mesh_handoff import MeshHandoffs
from roamcast.node.core.roaming.previous_brokers import last_serial, listed_in
from roamcast.node.core.roaming.session import Phase, Session
from roamcast.node.core.roaming.solicitation import SolicitationResponder
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId, NodeId, Peer, Route

MAX_PATH = schema.bound("ATTACHED", "path")
SILENT_ALIVES = 3.25  # keepalive periods, with jitter, after which a client counts as away


class Sessions(Component):
    """All sessions of a broker."""

    def __init__(
        self,
        endpoint: Radio,
        neighbors: Neighborhood,
        channels: ChannelManager,
        routing: SessionRouter,
        tree: Tree,
        router: SourceRouting,
        budget: RecoveryBudget,
        parts: PartHost,
    ) -> None:
        super().__init__()
        self._endpoint = endpoint
        self._env = endpoint.env
        self._config = endpoint.config
        self._local = endpoint.local.node
        self._neighbors = neighbors
        self._channels = channels
        self._routing = routing
        self._tree = tree
        self._layers = endpoint.layers
        self._quota = capacity.FilterQuota(capacity.SESSION_FILTERS)
        self.by_client: dict[NodeId, Session] = {}
        self.links: dict[LinkId, Session] = {}
        self.hops: dict[str, Session] = {}
        self.is_stopping = False
        self._sweep_scheduled = False
        self._watcher: FilterObserver = lambda *_: None
        self.handoffs: Handoffs
        if "broadcasts" in self._config.features():
            self.handoffs = MeshHandoffs(endpoint, channels, routing, tree, self, neighbors, router, budget)
        else:
            self.handoffs = Handoffs(endpoint, channels, routing, tree, self)
        self.expected = ExpectedClients(endpoint, routing, self._report_filter)
        self._moves: dict[NodeId, Move] = {}  # the latest of each session
        self.protocol = self._create_protocol(parts)
        self.hop_handlers = {
            **self.handoffs.hop_handlers,
            **SolicitationResponder(endpoint, neighbors, self._accepts_sessions).hop_handlers,
            wire.Attach: self._on_attach,
            wire.Alive: self._on_alive,
            wire.MoveOut: self._on_move_out,
        }
        self.session_handlers: LinkHandlers = {
            wire.Want: self._on_want,
            wire.Unwant: self._on_unwant,
            wire.MoveIn: self._on_move_in,
            wire.Publish: self._on_publish,
        }
        self.link_handlers = self.handoffs.link_handlers
        self.routed_handlers = self.handoffs.routed_handlers

    def _create_protocol(self, parts: PartHost) -> HandoffProtocol:
        protocol = parts.allocate(implementations("handoff_protocol")[self._config.handoff_protocol], "handoff")
        protocol._attach_sessions(self)
        protocol.__init__()
        return cast(HandoffProtocol, protocol)

    def stop(self) -> None:
        """Reset the attached clients, and record their buffered events as dropped."""
        for link, session in self.links.items():
            self._endpoint.unicast(session.client, wire.Reset(link.link_token))
        for session in self.by_client.values():
            record_dropped(self._env, session.client, session.buffer.clear(), "broker_stopped")
        self.handoffs.stop()

    def is_attached(self, client: Peer) -> bool:
        session = self.by_client.get(client.node)
        return session is not None and session.link is not None and session.epoch == client.epoch

    def is_client(self, node: NodeId) -> bool:
        """Return whether a node has a session here, or has been heard without a beacon, as only clients are."""
        is_heard = self._neighbors.heard_at(node) > -math.inf
        return node in self.by_client or (is_heard and self._neighbors.beacon_sequence(node) is None)

    def link_of(self, client: NodeId) -> LinkId | None:
        """Return the channel of an attached client, or None."""
        session = self.by_client.get(client)
        return None if session is None else session.link

    # ---- attaching
    def _on_attach(self, sender: Peer, message: wire.Attach) -> None:
        session = self._session_of(sender, message.link_token)
        if session is not None and session.link is not None and session.attach_sequence == message.attach_sequence:
            self._send_attached(sender.node, message, session.id)  # the first reply was lost
            return
        if not self._endpoint.limiter.allow("attachments"):
            return
        session = self.by_client.get(sender.node)
        refused = self._refusal(sender, message, session)
        if refused:
            self._endpoint.dropped(f"attach_{refused}")
            self._send_attached(sender.node, message, 0, refused)
            return
        if session is not None and (sender.epoch, message.token) != (session.epoch, session.token):
            self.end(session, "restarted")
            session = None
        elif session is not None and self._is_forgone(session, message):
            self.end(session, "unclaimed")
            session = None
        if session is None:
            session = Session(self._endpoint, self._channels, sender.node, sender.epoch, message.token)
            self.by_client[sender.node] = self.hops[session.hop] = session
            session.merge(self.handoffs.reclaim(sender, message))
        else:
            self._resume(session, message)
        self._open(session, message)

    def _is_forgone(self, session: Session, message: wire.Attach) -> bool:
        """Return whether another broker has served the client since, so that the buffer would repeat its events."""
        if self._config.handoff:
            return False
        own = (self._local, session.origin)
        return all(previous.broker not in own for previous in listed_in(message))

    def _session_of(self, client: Peer, link_token: int) -> Session | None:
        """Return the client's session, if its epoch and link token are current."""
        session = self.by_client.get(client.node)
        if session is None or session.epoch != client.epoch or session.link_token != link_token:
            return None
        return session

    def _send_attached(self, client: NodeId, message: wire.Attach, session: int, refused: str = "") -> None:
        path = () if refused else self._root_path()
        self._endpoint.unicast(client, wire.Attached(message.link_token, session, refused, path))

    def _refusal(self, sender: Peer, message: wire.Attach, session: Session | None) -> str:
        """Return the reason why a client may not attach, or "" if it may."""
        if "advertised" in self._endpoint.config.features():  # a handoff does not carry them
            return "advertisements"
        if self.is_stopping:
            return "stopping"
        if sender.node in self._neighbors.two_way:
            return "identity"
        link = LinkId.between(self._local, sender.node, message.link_token)
        if link not in self.links and self._channels.is_open(link):  # for the tree or an exchange
            return "identity"
        if session is None:
            return "" if self._make_room() else "full"
        if self._is_silent(session):  # a stale or forged session must not lock the client out
            return ""
        if message.token != session.token:
            return "identity"
        # Another epoch is a restart, because the link layer accepts only the current incarnation.
        if sender.epoch == session.epoch and message.attach_sequence <= session.attach_sequence:
            return "moved"
        return ""

    def _accepts_sessions(self) -> bool:
        """Return whether a new client would get a session, if need be that of an absent one."""
        if self.is_stopping or "advertised" in self._config.features():
            return False
        return len(self.links) < self._config.max_devices

    def _make_room(self) -> bool:
        """Return whether one more session fits, if need be in place of the one that has been away longest."""
        if len(self.by_client) < self._config.max_devices:
            return True
        away = [session for session in self.by_client.values() if session.link is None]
        if away:
            longest_away = min(away, key=lambda session: session.away_since)
            self.end(longest_away, "evicted")
            return True
        self._endpoint.limiter.limit_reached("max_devices", self._config.max_devices)
        return False

    def _resume(self, session: Session, message: wire.Attach) -> None:
        self._close_channel(session)
        session.buffer.trim(last_serial(message, self._local, session.id))
        session.resumed = True

    def _open(self, session: Session, message: wire.Attach) -> None:
        local = self._local
        session.attach_sequence = message.attach_sequence
        session.link_token = message.link_token
        listed = listed_in(message)
        own = (local, session.origin)
        own_sessions = [previous for previous in listed if previous.broker in own]
        session.origin = None
        session.previous_brokers = tuple(previous for previous in listed if previous.broker not in own)
        session.is_replacement = not session.resumed and bool(own_sessions)
        session.paths = {previous.broker: path for previous, path in zip(listed, message.paths)}
        session.heard_at = session.alive_at = self._env.now()
        session.enter(Phase.REGISTERING)
        session.registered = set()
        session.digest_check = DigestCheck()
        session.link = LinkId.between(local, session.client, message.link_token)
        self.links[session.link] = session
        self._channels.open(session.link, session, owner=self)
        self._env.record(
            "session_opened",
            device=session.client,
            epoch=session.epoch,
            attach_sequence=session.attach_sequence,
            resumed=session.resumed,
            previous_brokers=[previous.broker for previous in session.previous_brokers],
        )
        self._send_attached(session.client, message, session.id)
        for previous in own_sessions:
            if previous.session != session.id:
                self._channels.send([session.link], wire.Settled(previous.broker, previous.session))
        self._schedule_sweep()

    def adopt(self, message: wire.Session) -> Session | None:
        """Return a new session for the absent client of a stopping neighbor, or None if there is no room."""
        if not self._make_room():
            return None
        session = Session(self._endpoint, self._channels, message.device, message.epoch, message.token)
        session.attach_sequence = message.attach_sequence
        session.origin = message.origin
        self.by_client[session.client] = self.hops[session.hop] = session
        self._schedule_sweep()
        return session

    def _schedule_sweep(self) -> None:
        if not self._sweep_scheduled:
            self._sweep_scheduled = True
            self._env.call_later(self._config.hello_interval, self._sweep)

    def _root_path(self) -> Route:
        """Return this broker's position in the tree, which the client passes to its next broker."""
        return self._tree.path_to_root()[:MAX_PATH]

    def _on_move_in(self, link: LinkId, message: wire.MoveIn) -> None:
        """Start the handoff. All of the client's filters have been subscribed by now."""
        session = self.links[link]
        if not session.is_registering:
            self._endpoint.dropped("misplaced")
            return
        outdated = [key for key in session.filters if key not in session.registered]
        self._unsubscribe(session, outdated)
        session.enter(Phase.SERVED if session.is_served else Phase.FETCHING)
        session.absent_since = self._env.now() - min(message.absence / 1000, self._config.client_age)
        self.expected.remove(session.client)
        self.handoffs.begin(session)

    def handoff_began(self, handoff: Handoff) -> None:
        move = self._moves[handoff.session.client] = Move(self.handoffs, handoff)
        self.protocol.on_client_arrived(move)

    def fetch_ended(self, handoff: Handoff, previous_broker: NodeId, outcome: str) -> None:
        move = self._moves.get(handoff.session.client)
        if move is not None:  # or else the protocol has just released the session
            self.protocol.on_fetch_ended(move, previous_broker, outcome)

    def search_failed(self, handoff: Handoff) -> None:
        self.protocol.on_search_failed(self._moves[handoff.session.client])

    def link_lost(self, link: LinkId) -> None:
        self.handoffs.link_lost(link.other_end(self._local))

    def serve(self, session: Session, waited: bool) -> None:
        """Start delivering events and accepting publications. `waited`: the handoff timed out."""
        if session.is_served:
            return
        session.enter(Phase.SERVED_EARLY if session.is_registering else Phase.SERVED)
        if session.link is not None:
            for layer in self._layers:
                for message in layer.greeting():
                    self._channels.send([session.link], message)
            self._channels.send([session.link], wire.Ready(waited))
            session.digest_check.position = self._channels.sent_position(session.link)
        session.send_buffered()
        for layer in self._layers:
            layer.session_served(session.hop, waited)

    # ---- filters and publications
    def subscriptions(self) -> list[tuple[str, Filter]]:
        """Return every (hop, filter), including those of absent and expected clients."""
        pairs = self.expected.subscriptions()
        for hop, session in self.hops.items():
            for subscription in session.filters.values():
                pairs.append((hop, subscription))
        return pairs

    def watch(self, watcher: FilterObserver) -> None:
        self._watcher = watcher
        for hop, subscription in self.subscriptions():
            watcher(hop, subscription, True)

    def _report_filter(self, hop: str, subscription: Filter, is_added: bool) -> None:
        self._watcher(hop, subscription, is_added)

    def _on_want(self, link: LinkId, message: wire.Want) -> None:
        self.subscribe(self.links[link], message.filters)

    def subscribe(self, session: Session, filters: Sequence[Filter]) -> None:
        """Add filters to a session, and deny those beyond the limits."""
        wanted = {subscription.hash: subscription for subscription in filters}
        admitted = []
        denied = []
        for subscription in wanted.values():
            if subscription.hash in session.filters:
                continue
            if not self._admits(session, subscription):
                denied.append(subscription.hash)
                continue
            session.filters[subscription.hash] = subscription
            session.filter_bytes += len(subscription.key)
            self._quota.add(subscription)
            admitted.append(subscription)
        if admitted:
            self._routing.subscribe_all(session.hop, admitted)
        if held := [subscription for key, subscription in wanted.items() if key in session.filters]:
            for layer in self._layers:  # a filter that comes again may have a further subscriber
                layer.subscribed(session.hop, held, False)
        for subscription in admitted:
            self._watcher(session.hop, subscription, True)
        if session.is_registering:
            session.registered |= wanted.keys() & session.filters.keys()
        if denied:
            self._deny(session, denied)

    def _deny(self, session: Session, keys: list[bytes]) -> None:
        self._endpoint.dropped("too_many_filters")
        link = session.link
        if link is not None:
            self._channels.send([link], wire.Denied(tuple(keys)))
            session.digest_check.position = self._channels.sent_position(link)

    def _admits(self, session: Session, subscription: Filter) -> bool:
        """Return whether one more filter fits. At the broker's limits, larger sessions of absent clients give way."""
        if len(session.filters) >= capacity.FILTERS_PER_CLIENT:
            self._endpoint.limiter.limit_reached(
                "device_filters", capacity.FILTERS_PER_CLIENT, f"device {session.client}"
            )
            return False
        while exceeded := self._quota.exceeded_by(subscription):
            unit, limit = exceeded
            self._endpoint.limiter.limit_reached("session_filters", limit, f"{unit}, device {session.client}")
            away = (other for other in self.by_client.values() if other.link is None)
            largest = max([session, *away], key=lambda other: other.filter_bytes)
            if largest is session:
                return False
            self.end(largest, "evicted")
        return True

    def _on_unwant(self, link: LinkId, message: wire.Unwant) -> None:
        self._unsubscribe(self.links[link], list(message.filters))

    def _unsubscribe(self, session: Session, keys: list[bytes]) -> None:
        removed = {key: session.filters.pop(key) for key in keys if key in session.filters}
        if removed:
            self._routing.unsubscribe_all(session.hop, list(removed))
        for key, subscription in removed.items():
            session.registered.discard(key)
            session.filter_bytes -= len(subscription.key)
            self._quota.remove(subscription)
            self._watcher(session.hop, subscription, False)

    def _on_publish(self, link: LinkId, message: wire.Publish) -> None:
        session = self.links[link]
        event = message.event
        if type(event) is not wire.Event or not session.is_served:
            self._endpoint.dropped("misplaced")
        elif (event.source, event.epoch, event.hop_count) != (session.client, session.epoch, 0):
            self._endpoint.dropped("wrong_publisher")
        else:
            self._routing.publish(event)

    # ---- absence
    def _on_alive(self, sender: Peer, message: wire.Alive) -> None:
        session = self._session_of(sender, message.link_token)
        if session is None or session.link is None:
            self._endpoint.reply(sender.node, wire.Reset(message.link_token))
        elif message.digest and self._is_out_of_sync(session, session.link, message.digest):
            self._endpoint.unicast(sender.node, wire.Reset(message.link_token))
            self._mark_away(session, "digest")
        else:
            session.heard_at = session.alive_at = self._env.now()
            self._endpoint.unicast(sender.node, wire.Served(message.link_token, self._root_path()))

    def _is_out_of_sync(self, session: Session, link: LinkId, digest: bytes) -> bool:
        """Return whether the digests have differed for too long. Retransmissions of ALIVE do not count."""
        now = self._env.now()
        check = session.digest_check
        is_retransmitted = now - check.compared_at < 0.75 * ALIVE_BEACONS * self._config.hello_interval
        is_change_in_transit = self._channels.acknowledged_position(link) < check.position
        if is_retransmitted or is_change_in_transit:
            return False
        matched = not session.is_registering and digest == state_digest(session.filters, session.is_served)
        return check.fails(matched, now)

    def _on_move_out(self, sender: Peer, message: wire.MoveOut) -> None:
        session = self._session_of(sender, message.link_token)
        if session is not None:
            if message.leave:
                self.end(session, "left")
            else:
                self._mark_away(session, "device_detached")
        self._endpoint.reply(sender.node, wire.MovedOut(message.link_token))

    def link_message(self, link: LinkId, message: wire.Message) -> None:
        """Handle a message from the channel of a client."""
        if not self._layers.admit(message, link.other_end(self._local)):
            return
        handler = self.session_handlers.get(type(message))
        if handler is None:
            self._endpoint.dropped("misplaced")
        else:
            handler(link, message)

    def link_unanswered(self, link: LinkId, since: float) -> None:
        """Ignore retransmissions: keepalives decide whether a client is away."""

    def link_failed(self, link: LinkId, reason: str) -> None:
        self._mark_away(self.links[link], reason)

    def detach_all(self) -> None:
        """Reset the attached clients, and keep their sessions."""
        for link, session in list(self.links.items()):
            self._endpoint.unicast(session.client, wire.Reset(link.link_token))
            self._mark_away(session, "broker_stopping")

    def _mark_away(self, session: Session, reason: str) -> None:
        """Close the channel, and buffer the client's events until it attaches again."""
        if session.link is None:
            return
        self._close_channel(session)
        session.away_since = self._env.now()
        self._env.record("session_suspended", device=session.client, reason=reason, events=len(session.buffer))
        if not session.filters and not session.buffer:
            self.end(session, "idle")
        # Later, because callers still iterate over the sessions, and the protocol may release one.
        self._env.call_later(0.0, partial(self.protocol.on_client_left, session.client, reason))

    def _close_channel(self, session: Session) -> None:
        if session.link is not None:
            del self.links[session.link]
            self._channels.close(session.link)
            session.link = None
        session.buffer.rewind()

    def _is_silent(self, session: Session) -> bool:
        return self._env.now() - session.heard_at > SILENT_ALIVES * ALIVE_BEACONS * self._config.hello_interval

    def _sweep(self) -> None:
        """Time out silent clients, and expire events and sessions. Runs while there are sessions."""
        now = self._env.now()
        config = self._config
        for session in list(self.by_client.values()):
            session.buffer.expire(now)
            lapsed = now - session.alive_at > MAX_KEEPALIVE_INTERVALS * config.hello_interval
            if session.link is not None and (lapsed or self._is_silent(session)):
                self._mark_away(session, "silent")
            elif session.link is not None and not self._channels.is_open(session.link):
                self._mark_away(session, "superseded")  # a former owner of the link's id has closed it late
            elif session.link is None and now - session.away_since >= config.client_age:
                self.end(session, "expired")
        self._sweep_scheduled = bool(self.by_client)
        if self._sweep_scheduled:
            self._env.call_later(config.hello_interval, self._sweep)

    # ---- the end of a session
    def end(self, session: Session, reason: str) -> None:
        """End a session and drop its buffered events."""
        entries = self.release(session, reason)
        record_dropped(self._env, session.client, entries, reason)

    def release(self, session: Session, reason: str) -> list[Entry]:
        """End a session and return its buffered events."""
        link = session.link
        self._close_channel(session)
        if link is not None and reason != "left":
            # The client has probably gone, and the radio's retries would hold up the handover of its events.
            self._endpoint.send_once(session.client, wire.Reset(link.link_token))
        self._unsubscribe(session, list(session.filters))
        del self.by_client[session.client], self.hops[session.hop]
        self.handoffs.cancel(session)
        self._moves.pop(session.client, None)
        self._env.record(
            "session_closed",
            device=session.client,
            attach_sequence=session.attach_sequence,
            reason=reason,
            events=len(session.buffer),
        )
        return session.buffer.clear()
