"""The transfer of a handoff: a client's new broker B2 fetches the events that a previous broker B1 has buffered.

The handoff protocol (node/handoff/) decides when B2 fetches, and when it serves the client. The steps are those of
JEDI's moveIn (cugola-murphy-picco-mobile-environment, section 4):

    1. B2 propagates the subscriptions, and buffers the events they bring   Sessions._on_want
    2. B2 asks B1 to stop (STOP)                                            fetch, _send_stop
    3. B1 stops buffering and removes the subscriptions                     _stop_session
    4. B1 forwards its buffer in batches (HANDED, FETCH)                    _send_batch, _accept_batch
    5. B2 merges both buffers and serves the client                         _settle, serve

STOP follows the subscriptions through the tree's FIFO channels, so every event reaches at least one buffer. It takes
the tree path to B1, and is flooded if that path is unknown, broken or silent. Replies take the reverse route.

B1 keeps its events until a final FETCH confirms them, so a client can move on during a handoff. B2 recovers from any
lost message by repeating STOP. If B2 serves the client without B1's buffer, backfill makes up for that.

With `handoff = false`, only step 1 remains. B1 keeps its session until it expires, or until the client returns.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Protocol

from roamcast.node import schema, wire
from roamcast.node.core.base.component import HopHandlers, LinkHandlers, RoutedHandlers
from roamcast.node.core.base.interfaces import LocalNode, Radio, SessionRouter
from roamcast.node.core.link.reliable.channels import ChannelManager
from roamcast.node.core.overlay.tree import Tree
from roamcast.node.core.roaming.buffer import Entry, record_dropped
from roamcast.node.core.roaming.previous_brokers import PreviousBroker, last_serial, listed_in
from roamcast.node.core.roaming.session import Session
from roamcast.node.core.routing.propagation import REPAIR_WINDOW
from roamcast.node.types import LinkId, NodeId, Peer, Route, is_valid_route_record, route_index, tree_path
from roamcast.node.util.containers import BoundedDict, SeenSet
from roamcast.node.wire.events import unwrap_event
from roamcast.node.wire.stamp import with_uncertainty

BATCH_BYTES = 16384  # of events in one HANDED
BATCH_EVENTS = 64  # a larger event goes alone
MAX_ROUTE = schema.bound("STOP", "route")
MAX_PREVIOUS = schema.bound("STOP", "previous_brokers")
ADOPTER_SEARCHES = (0.0, 1.0, 3.0)  # Times of the STOPs that look for an adopted session, in units of `handoff_wait`.
SEARCH_TIME = 0.125  # of `handoff_wait`; a broker that is still in the tree answers a flooded STOP sooner
MAX_SEEN_STOPS = 1024  # for duplicate detection
MIN_BUFFERS = 64  # in transit to this broker, and from it; `max_devices` if that is more
MAX_RETRY_DELAY = 16.0  # s between two STOPs of one handoff, at most


@dataclass(slots=True)
class StoppedBuffer:
    """The events that a previous broker keeps until the new broker confirms them."""

    token: bytes
    epoch: int
    attach_sequence: int  # of the latest STOP
    events: list[Entry]
    expires_at: float


@dataclass(slots=True)
class Transfer:
    """The new broker's progress in fetching from one previous broker."""

    broker: NodeId
    session: int
    events: list[Entry] = field(default_factory=list)
    serial: int = 0  # of the next event; rejected events count too
    bytes: int = 0
    outcome: str = ""  # fetched, unknown or abandoned; empty while pending


class Handoff:
    """The new broker's state for one move of a client."""

    def __init__(self, session: Session, now: float, retry_delay: float) -> None:
        self.session = session
        self.started_at = now
        # A copy, because the client may attach again meanwhile.
        self.stop = wire.Stop(
            session.client, session.epoch, session.attach_sequence, 0, session.token, session.previous_brokers, (), ()
        )
        self.transfers: dict[NodeId, Transfer] = {}  # by the broker that answers
        for previous in session.previous_brokers:
            self.transfers[previous.broker] = Transfer(previous.broker, previous.session)
        self.requests: list[int] = []  # ids of the STOPs sent
        self.flooded = False
        self.seeks_adopter = False
        self.retry_delay = retry_delay  # s

    def brokers_except(self, broker: NodeId) -> tuple[PreviousBroker, ...]:
        """Return the previous brokers that STOP lists, without this one."""
        return tuple(previous for previous in listed_in(self.stop) if previous.broker != broker)

    @property
    def pending(self) -> list[Transfer]:
        return [transfer for transfer in self.transfers.values() if not transfer.outcome]

    @property
    def has_gap(self) -> bool:
        """Whether the buffer of the client's latest session is lost, or has yet to arrive."""
        outcomes = [transfer.outcome for transfer in self.transfers.values()]
        return self.session.is_replacement or (bool(outcomes) and outcomes[-1] != "fetched")


def event_batch(
    entries: Sequence[Entry], start: int, now: float, max_bytes: int = BATCH_BYTES
) -> tuple[wire.Event | wire.Late, ...]:
    """Return the events from index `start` on that fit into one message."""
    events: list[wire.Event | wire.Late] = []
    size = 0
    for entry in entries[start : start + BATCH_EVENTS]:
        event = entry.to_message(now)
        size += len(wire.encode_message(event))
        if events and size > max_bytes:
            break
        events.append(event)
    return tuple(events)


def entries_of(batch: Iterable[wire.Message], sender: NodeId, node: LocalNode, transit: float = 0.0) -> list[Entry]:
    """Return the events of another broker's batch, without those that are forged or malformed.

    The batch was under way for at most `transit` seconds, which the ages of its events leave out.
    """
    entries = []
    for event in batch:
        if not node.layers.admit(event, sender):
            continue
        buffered = unwrap_event(event, node.env.now())
        if buffered is not None:
            buffered = buffered._replace(event=with_uncertainty(buffered.event, transit))
            entries.append(Entry(buffered, node.env.now()))
    return entries


class SessionTable(Protocol):
    """The operations of `Sessions` that a handoff needs."""

    @property
    def by_client(self) -> Mapping[NodeId, Session]: ...
    def serve(self, session: Session, waited: bool) -> None: ...
    def end(self, session: Session, reason: str) -> None: ...
    def release(self, session: Session, reason: str) -> list[Entry]: ...
    def handoff_began(self, handoff: Handoff) -> None: ...
    def fetch_ended(self, handoff: Handoff, previous_broker: NodeId, outcome: str) -> None: ...
    def search_failed(self, handoff: Handoff) -> None: ...


class Handoffs:
    """A broker's handoffs, in the roles of new broker, relay and previous broker."""

    def __init__(
        self,
        endpoint: Radio,
        channels: ChannelManager,
        routing: SessionRouter,
        tree: Tree,
        sessions: SessionTable,
    ) -> None:
        self._endpoint = endpoint
        self._env = endpoint.env
        self._config = endpoint.config
        self._channels = channels
        self._routing = routing
        self._tree = tree
        self._sessions = sessions
        self._local = endpoint.local.node
        self._active: dict[NodeId, Handoff] = {}
        self._max_buffers = max(self._config.max_devices, MIN_BUFFERS)
        self._stopped: BoundedDict[NodeId, StoppedBuffer] = BoundedDict(self._max_buffers)
        self._seen_stops: SeenSet[wire.Stop] = SeenSet(MAX_SEEN_STOPS)
        # The STOPs that this broker has sent along a tree path, by client and next hop.
        self._unanswered: BoundedDict[tuple[NodeId, NodeId], wire.Stop] = BoundedDict(self._max_buffers)
        # Drawn on first use, so that a network without clients consumes no random numbers here.
        self._request_id: int | None = None
        self.hop_handlers: HopHandlers = {}
        self.routed_handlers: RoutedHandlers = {}
        self.link_handlers: LinkHandlers = {
            wire.Stop: lambda link, message: self._on_stop(link.other_end(self._local), message),
            wire.Handed: lambda link, message: self._on_handed(link.other_end(self._local), message),
            wire.Fetch: lambda link, message: self._on_fetch(link.other_end(self._local), message),
        }

    # ---- the new broker
    def begin(self, session: Session) -> None:
        """Start the handoff of a client whose filters are subscribed, if it needs one."""
        self.cancel(session)
        if not self._config.handoff:
            self._forgo(session)
            return
        if session.resumed and not session.previous_brokers:
            self._sessions.serve(session, False)
            return
        handoff = Handoff(session, self._env.now(), retry_delay=self._config.handoff_wait / 2)
        self._active[session.client] = handoff
        self._sessions.handoff_began(handoff)

    def fetch(self, handoff: Handoff) -> None:
        """Ask the previous brokers for their buffers, unless that has been done."""
        if not self._is_active(handoff) or handoff.requests:
            return
        self._request(handoff)
        if handoff.session.is_replacement:
            self._seek_adopter(handoff, self._local)

    def serve(self, handoff: Handoff) -> None:
        """Serve the client, unless it is served already."""
        session = handoff.session
        self.fetch(handoff)
        if not self._is_active(handoff) or session.is_served:
            return
        timed_out = bool(handoff.pending)
        if handoff.has_gap:
            self._request_backfill(handoff)
            if self._config.backfill_window:
                self._routing.session_missed(session.hop, self._missed_since(session))
        if timed_out or handoff.has_gap:
            session.merge([])  # backfill may have reordered events
        if handoff.transfers:
            self._env.record(
                "handoff_wait_ended",
                device=session.client,
                seconds=round(self._env.now() - handoff.started_at, 6),
                timed_out=timed_out,
                previous_brokers=len(handoff.transfers),
                events=len(session.buffer),
            )
        self._sessions.serve(session, timed_out)

    def _request_backfill(self, handoff: Handoff) -> None:
        session = handoff.session
        for layer in self._endpoint.layers:
            layer.session_missed(session.hop, list(session.filters.values()), self._missed_since(session))

    def _missed_since(self, session: Session) -> float:
        """Return the time (s) from which the client may lack events. Some were under way when it was last served."""
        return max(session.absent_since - REPAIR_WINDOW, self._env.now() - self._config.backfill_window)

    def _forgo(self, session: Session) -> None:
        """Serve the client without its buffered events, and make it forget its previous sessions."""
        if session.link is not None:
            for previous in session.previous_brokers:
                self._channels.send([session.link], wire.Settled(previous.broker, previous.session))
        if session.previous_brokers and self._config.backfill_window:
            self._routing.session_forgone(session.hop, self._missed_since(session))
        self._sessions.serve(session, False)

    def cancel(self, session: Session) -> None:
        """Abandon the session's handoff. Partly fetched buffers remain at their brokers."""
        handoff = self._active.pop(session.client, None)
        if handoff is not None:
            handoff.transfers.clear()  # frees the events; pending timers still refer to the handoff

    def _request(self, handoff: Handoff) -> None:
        """Send STOP, and schedule a retry with exponential backoff."""
        self._send_stop(handoff)
        if handoff.transfers:
            self._env.call_later(handoff.retry_delay, lambda: self._retry(handoff))
            handoff.retry_delay = min(2 * handoff.retry_delay, MAX_RETRY_DELAY)

    def _send_stop(self, handoff: Handoff) -> None:
        """Send the first STOP along the tree paths, if they are known. Flood it otherwise."""
        is_first = not handoff.requests
        request = self._next_request_id()
        handoff.requests.append(request)
        message = handoff.stop._replace(request=request, route=(self._local,))
        paths = self._tree_paths(handoff.session) if is_first else []
        if not paths:
            handoff.flooded = True
            self._flood(message, None, is_nearby=is_first and bool(handoff.transfers))
            if is_first:
                self._await_search(handoff)
        for path in paths:
            self._forward_stop(message._replace(tree_path=path), 0)

    def _await_search(self, handoff: Handoff) -> None:
        """Tell the protocol if the STOP that was just flooded stays unanswered.

        Only a flood that replaces a tree path counts. On an intact path, silence is due to queues.
        """

        def if_unanswered(action: Callable[[Handoff], None]) -> None:
            is_arriving = any(transfer.serial for transfer in handoff.pending)
            if handoff.pending and not is_arriving:
                action(handoff)

        seconds = self._search_time()
        # Events that are backfilled before the client is served still get into their order.
        self._env.call_later(seconds / 2, partial(if_unanswered, self._request_backfill))
        self._env.call_later(seconds, partial(if_unanswered, self._sessions.search_failed))

    def _search_time(self) -> float:
        return SEARCH_TIME * self._config.handoff_wait

    def _on_astray(self, handoff: Handoff) -> None:
        """Flood STOP, because its tree path is broken."""
        if not handoff.flooded and handoff.pending:
            self._send_stop(handoff)
            self._await_search(handoff)

    def link_lost(self, neighbor: NodeId) -> None:
        """Report the STOPs that were waiting for an answer over the tree link to this neighbor."""
        for (client, next_hop), message in list(self._unanswered.items()):
            if next_hop != neighbor:
                continue
            del self._unanswered[client, next_hop]
            way_here = message.route[:-1]
            if way_here:
                self._send_status(message._replace(route=way_here), "astray")
            elif client in self._active:
                self._on_astray(self._active[client])

    def _next_request_id(self) -> int:
        if self._request_id is None:
            self._request_id = self._env.random.getrandbits(32)
        self._request_id = (self._request_id + 1) & 0xFFFFFFFF
        return self._request_id

    def _tree_paths(self, session: Session) -> list[Route]:
        """Return the tree path to each previous broker, or no paths if any is unusable."""
        paths: dict[NodeId, Route] = {}
        for previous in session.previous_brokers:
            its_root_path = session.paths.get(previous.broker, ())
            path = tree_path(self._tree.path_to_root(), its_root_path)
            if not 1 < len(path) <= MAX_ROUTE or self._link_to(path[1]) is None:
                return []
            paths[previous.broker] = path
        return list(paths.values())

    def _link_to(self, node: NodeId) -> LinkId | None:
        """Return the link to a tree neighbor, if all subscriptions have been announced on it."""
        for link in self._routing.synchronized_links():
            if link.other_end(self._local) == node:
                return link
        return None

    def _forward_stop(self, message: wire.Stop, index: int) -> bool:
        """Forward STOP from position `index` of its tree path. Return False if the next link is missing."""
        next_hop = message.tree_path[index + 1]
        link = self._link_to(next_hop)
        if link is not None:
            self._unanswered.put((message.device, next_hop), message)
            self._relay([link], message)
        return link is not None

    def _retry(self, handoff: Handoff) -> None:
        """Repeat STOP, or give up once the previous brokers' buffers must have expired."""
        if not self._is_active(handoff) or not handoff.pending:
            return
        if self._env.now() - handoff.started_at < self._config.client_age:
            self._request(handoff)
            return
        for transfer in handoff.pending:
            self._settle(handoff, transfer, "abandoned")

    def _is_active(self, handoff: Handoff) -> bool:
        return self._active.get(handoff.session.client) is handoff

    def _on_handed(self, previous_hop: NodeId, message: wire.Handed) -> None:
        if any(unwrap_event(event, 0.0) is None for event in message.events):  # may be nested too deeply to relay
            self._endpoint.dropped("misplaced")
            return
        self._unanswered.pop((message.device, previous_hop), None)
        if not self._route(previous_hop, message):
            return
        handoff = self._active.get(message.device)
        if handoff is None or message.request not in handoff.requests:
            self._endpoint.dropped("unsolicited")
            return
        sender = message.route[0]
        transfer = handoff.transfers.get(sender)
        if message.status == "astray":
            self._on_astray(handoff)
        elif message.status == "adopted":
            self._redirect(handoff, origin=message.serial, adopter=sender)
        elif transfer is None or transfer.outcome:
            self._endpoint.dropped("unsolicited")
        elif message.status == "unknown":
            self._settle(handoff, transfer, "unknown")
            self._seek_adopter(handoff, transfer.broker)
        else:
            self._accept_batch(handoff, transfer, message)

    def _seek_adopter(self, handoff: Handoff, origin: NodeId) -> None:
        """Flood STOP a few times, because `origin` may have left the session with a neighbor and restarted."""

        def flood() -> None:
            if handoff.seeks_adopter and self._is_active(handoff):
                self._send_stop(handoff)

        if not handoff.seeks_adopter and self._config.is_active("planned_stop"):
            handoff.seeks_adopter = True
            handoff.stop = handoff.stop._replace(previous_brokers=handoff.brokers_except(origin))
            for delay in ADOPTER_SEARCHES:
                self._env.call_later(delay * self._config.handoff_wait, flood)

    def _redirect(self, handoff: Handoff, origin: NodeId, adopter: NodeId) -> None:
        """Fetch from the broker that has adopted the session of `origin` (drain_sessions.py)."""
        others = handoff.brokers_except(origin)
        if adopter in handoff.transfers or len(others) >= MAX_PREVIOUS:
            return
        is_retrying = bool(handoff.pending)
        replaced = handoff.transfers.pop(origin, Transfer(origin, 0))
        handoff.transfers[adopter] = Transfer(origin, replaced.session)
        handoff.stop = handoff.stop._replace(previous_brokers=(*others, PreviousBroker(adopter, 0, 0)))
        handoff.seeks_adopter = False
        if is_retrying:
            self._send_stop(handoff)
        else:
            self._request(handoff)

    def _accept_batch(self, handoff: Handoff, transfer: Transfer, message: wire.Handed) -> None:
        """Store a batch, and send the FETCH that confirms it and requests the next."""
        complete = False
        if message.serial == transfer.serial:
            transit = self._env.now() - handoff.started_at
            entries = entries_of(message.events, transfer.broker, self._endpoint, transit)
            size = sum(entry.size for entry in entries)
            if not self._has_capacity(transfer, size):
                self._endpoint.dropped("handoff_too_large")
                self._settle(handoff, transfer, "unknown")
                return
            transfer.events += entries
            transfer.serial += len(message.events)
            transfer.bytes += size
            complete = message.last
        way_back = message.route[::-1]
        fetch = wire.Fetch(message.device, handoff.stop.attach_sequence, message.request, transfer.serial, way_back)
        self._forward(fetch, 0)
        if complete:
            self._settle(handoff, transfer, "fetched")

    def _has_capacity(self, transfer: Transfer, size: int) -> bool:
        """Return whether `size` more bytes of fetched events fit, and record the limit if they do not."""
        transfer_limit = 2 * self._config.client_buffer
        total_limit = self._max_buffers * self._config.client_buffer
        if transfer.bytes + size > transfer_limit:
            exceeded = transfer_limit
        elif self._bytes_in_transfer() + size > total_limit:
            exceeded = total_limit
        else:
            return True
        self._endpoint.limiter.limit_reached("handoff_bytes", exceeded, f"broker {transfer.broker}")
        return False

    def _bytes_in_transfer(self) -> int:
        total = 0
        for handoff in self._active.values():
            for transfer in handoff.pending:
                total += transfer.bytes
        return total

    def _settle(self, handoff: Handoff, transfer: Transfer, outcome: str) -> None:
        """Complete a transfer, and move its events into the session."""
        session = handoff.session
        transfer.outcome = outcome
        late = session.is_served
        if late:
            duplicates = session.append_late(transfer.events)
        else:
            duplicates = session.merge(transfer.events)
        self._record(handoff, transfer, duplicates, late)
        transfer.events = []
        if session.link is not None:
            self._channels.send([session.link], wire.Settled(transfer.broker, transfer.session))
        self._sessions.fetch_ended(handoff, transfer.broker, outcome)

    def _record(self, handoff: Handoff, transfer: Transfer, duplicates: int, late: bool) -> None:
        self._env.record(
            "handoff",
            device=handoff.session.client,
            previous_broker=transfer.broker,
            outcome=transfer.outcome,
            events=len(transfer.events),
            bytes=transfer.bytes,
            duplicates=duplicates,
            late=late,
            stop_requests=len(handoff.requests),
            seconds=round(self._env.now() - handoff.started_at, 6),
        )

    # ---- relaying STOP
    def _on_stop(self, previous_hop: NodeId, message: wire.Stop, is_nearby: bool = False) -> None:
        route = message.route
        path = message.tree_path
        traveled = (*route, self._local)
        is_valid = is_valid_route_record(route, self._local, previous_hop) and len(traveled) <= MAX_ROUTE
        has_left_path = bool(path) and path[: len(traveled)] != traveled
        if not is_valid or has_left_path:
            self._endpoint.dropped("bad_route")
            return
        key = message._replace(route=route[:1], tree_path=path[-1:])  # the same, whichever way it has come
        if key in self._seen_stops:
            return
        if not self._endpoint.limiter.allow("handoff_requests", previous_hop):
            self._endpoint.dropped("handoff_rate_limit")
            return
        self._seen_stops.add_if_new(key)
        if path:
            if path == traveled:
                self._apply_stop(message)
            elif not self._forward_stop(message._replace(route=traveled), len(route)):
                self._send_status(message, "astray")
            return
        if len(traveled) < MAX_ROUTE:
            self._flood(message._replace(route=traveled), previous_hop, is_nearby)
        self._apply_stop(message)

    def _flood(self, message: wire.Stop, previous_hop: NodeId | None, is_nearby: bool) -> None:
        """Pass STOP to all other neighbors. `previous_hop` is None at the new broker.

        `is_nearby` marks a first attempt, which may assume that the previous brokers are a few radio hops away.
        """
        routing = self._routing
        if previous_hop is None:
            routing.after_announcements(lambda: self._channels.send(routing.synchronized_links(), message))
        else:
            onward = [link for link in routing.synchronized_links() if link.other_end(self._local) != previous_hop]
            self._relay(onward, message)

    # ---- the previous broker
    def _apply_stop(self, message: wire.Stop) -> None:
        """Apply a STOP to this broker's session or stopped buffer for the client."""
        session = self._sessions.by_client.get(message.device)
        stopped = self._stopped.get(message.device)
        listed = any(previous.broker == self._local for previous in listed_in(message))
        known = session or stopped
        if session is not None and session.is_transferred:
            return
        if known is None or known.token != message.token:
            if session is not None and session.link is not None:
                self._endpoint.limiter.limit_reached("devices_per_id", 1, f"device {message.device}")
            if listed:
                self._send_status(message, "unknown")
        elif self._is_stale(message, known, listed):
            self._endpoint.dropped("late")  # the client has moved on to this broker meanwhile
        elif session is not None and session.origin is not None and session.epoch == message.epoch and not listed:
            self._send_status(message, "adopted", session.origin)
        else:
            if session is not None:
                self._stop_session(session, message, listed)
            self._hand_over(message, listed)

    def _is_stale(self, message: wire.Stop, known: Session | StoppedBuffer, listed: bool) -> bool:
        if message.epoch != known.epoch:
            return listed  # epochs are unordered, but an incarnation that lists this broker is the older one
        if isinstance(known, Session):
            return message.attach_sequence <= known.attach_sequence
        return message.attach_sequence < known.attach_sequence

    def _stop_session(self, session: Session, message: wire.Stop, listed: bool) -> None:
        """End the session, and keep its undelivered events for the new broker."""
        if message.epoch != session.epoch:
            self._sessions.end(session, "restarted")
            return
        if not listed:  # the new broker will not fetch from here
            self._sessions.end(session, "unclaimed")
            return
        session.buffer.trim(last_serial(message, self._local, session.id))
        session.buffer.expire(self._env.now())
        events = self._sessions.release(session, "stopped")
        expires_at = self._env.now() + self._config.client_age
        stopped = StoppedBuffer(session.token, message.epoch, message.attach_sequence, events, expires_at)
        evicted = self._stopped.put(session.client, stopped)
        if evicted is not None:
            oldest_client, oldest_buffer = evicted
            self._drop(oldest_client, oldest_buffer, "evicted")
        self._env.call_later(self._config.client_age, self._expire)

    def _hand_over(self, message: wire.Stop, listed: bool) -> None:
        stopped = self._stopped.get(message.device)
        if stopped is not None and listed:
            stopped.attach_sequence = message.attach_sequence
            self._send_batch(stopped, message.device, message.request, 0, (*message.route, self._local))
        elif listed:
            self._send_status(message, "unknown")
        elif stopped is not None:
            self._drop(message.device, self._stopped.pop(message.device), "unclaimed")

    def _send_batch(self, stopped: StoppedBuffer, client: NodeId, request: int, serial: int, route: Route) -> None:
        """Send the batch that starts at `serial` back along `route`."""
        events = event_batch(stopped.events, serial, self._env.now(), self._batch_bytes())
        last = serial + len(events) >= len(stopped.events)
        self._forward(wire.Handed(client, request, "events", serial, last, events, route[::-1]), 0)

    def _batch_bytes(self) -> int:
        return BATCH_BYTES

    def _send_status(self, message: wire.Stop, status: str, serial: int = 0) -> None:
        route = self._local, *reversed(message.route)
        self._forward(wire.Handed(message.device, message.request, status, serial, True, (), route), 0)

    def _on_fetch(self, previous_hop: NodeId, message: wire.Fetch) -> None:
        if not self._route(previous_hop, message):
            return
        stopped = self._stopped.get(message.device)
        new_broker = message.route[0]
        if stopped is None or stopped.attach_sequence != message.attach_sequence:
            self._endpoint.dropped("unsolicited")
        elif message.serial < len(stopped.events):
            self._send_batch(stopped, message.device, message.request, message.serial, message.route)
        else:
            del self._stopped[message.device]
            self._env.record("handed_over", device=message.device, to=new_broker, events=len(stopped.events))

    def reclaim(self, sender: Peer, message: wire.Attach) -> list[Entry]:
        """Return the stopped buffer of a client that is back before its new broker has fetched it."""
        stopped = self._stopped.pop(sender.node, None)
        if stopped is None:
            return []
        if (stopped.epoch, stopped.token) != (sender.epoch, message.token):
            self._drop(sender.node, stopped, "restarted")
            return []
        return stopped.events

    @property
    def is_handing_over(self) -> bool:
        """Whether a new broker has yet to confirm a stopped buffer."""
        return bool(self._stopped)

    def stop(self) -> None:
        """Record all stopped buffers as dropped."""
        for client, stopped in self._stopped.items():
            self._drop(client, stopped, "broker_stopped")

    def _expire(self) -> None:
        now = self._env.now()
        for client, stopped in list(self._stopped.items()):
            if stopped.expires_at <= now + 1e-9:
                del self._stopped[client]
                self._drop(client, stopped, "expired")

    def _drop(self, client: NodeId, stopped: StoppedBuffer, reason: str) -> None:
        record_dropped(self._env, client, stopped.events, reason)

    # ---- source routing over tree links
    def _route(self, previous_hop: NodeId, message: wire.Handed | wire.Fetch) -> bool:
        """Return True if this broker is the destination. Otherwise forward or drop the message."""
        route = message.route
        index = route_index(route, self._local, previous_hop)
        if not index:
            self._endpoint.dropped("bad_route")
            return False
        is_destination = index + 1 == len(route)
        if not is_destination:
            self._forward(message, index)
        return is_destination

    def _forward(self, message: wire.Handed | wire.Fetch, index: int) -> None:
        """Send a message on from position `index` of its route."""
        link = None
        if index + 1 < len(message.route):
            link = self._link_to(message.route[index + 1])
        self._relay([link], message)

    def _relay(self, links: Sequence[LinkId | None], message: wire.Message) -> None:
        """Send on the links that exist and are not congested. The next STOP makes up for a drop."""
        onward = [link for link in links if link is not None and self._channels.has_room(link)]
        if len(onward) < len(links):
            self._endpoint.dropped("not_relayed")
        if onward and type(message) is wire.Stop:
            self._routing.after_announcements(lambda: self._channels.send(onward, message))
        elif onward:
            self._channels.send(onward, message)
