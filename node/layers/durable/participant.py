"""The log and the durable subscribers of one broker or roaming client, and its heartbeats (DDSI-RTPS 2.5, 8.4.2.2).

A node is *silent* until it has an *audience*: a durable subscriber of its own, or a heartbeat of a node with one within
ABSENCE. With an audience, it sends heartbeats if it has published or has subscribers. A network without durable
subscriptions thus sends nothing. Events are logged in either state, and a request waits for the commit of all events
before it.
"""

import math
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.base.group_commit import Database
from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.base.layer import Layer
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.core.routing.local_clients import LocalClients, RequestError, StorageUnavailableError
from roamcast.node.environment import Timer
from roamcast.node.filters import Filter, parse
from roamcast.node.layers.durable import greeting
from roamcast.node.layers.durable.chain_table import ChainTable
from roamcast.node.layers.durable.cursor import Cursor
from roamcast.node.layers.durable.filter_spread import MAX_NAMED, FilterSpread
from roamcast.node.layers.durable.log import PublicationLog
from roamcast.node.layers.durable.log_server import LogServer
from roamcast.node.layers.durable.program import Claim, Lag
from roamcast.node.layers.durable.saved_parts import SavedParts
from roamcast.node.layers.durable.scheduler import FetchScheduler
from roamcast.node.layers.durable.subscriber import Context, OnUpdate, Subscriber
from roamcast.node.layers.signatures import Signatures
from roamcast.node.storage import Opened, StorageError
from roamcast.node.types import NodeId, Peer
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.ratelimit import Rate, TokenBucket
from roamcast.node.wire.options import is_best_effort

# Two heartbeats are at most this many seconds apart. Each one is a flood, so a shorter interval costs airtime, while a
# longer one delays the discovery of a lost final event.
HEARTBEAT_INTERVAL = 15.0
# A node counts as absent after this many seconds without a heartbeat, which allow for the loss of one.
ABSENCE = 2.5 * HEARTBEAT_INTERVAL
# A triggered heartbeat waits up to this many seconds, so that causes that come together share one flood.
TRIGGER_DELAY = 0.5
# A stopping node waits for requests until it has had none for this many seconds, which allows for two retries.
LINGER = 3.0
# Heartbeats are triggered at most at this rate, per second. It allows for the few causes at a start, and in the long
# run adds at most half to the periodic floods.
TRIGGERS = Rate(burst=3, per_second=1 / 30)
# A heartbeat states its age up to this many ms, as its schema allows.
MAX_HEARTBEAT_AGE = 0xFFFF
# The error for a publisher ends with this advice.
STORAGE_ADVICE = "free some space on the node's disk if it is full"

Message = wire.Heartbeat | wire.DurableFilters | wire.LogRequest | wire.LogReply


class DurableParticipant(Layer):
    """Logs the publications of `clients`, and serves their durable subscriptions. Requests raise RequestError.

    `send` takes a message for other nodes, with best effort. For its result, see `FetchScheduler`. A relay passes the
    filters of other nodes on.
    """

    def __init__(
        self,
        node: LocalNode,
        database: Database,
        clients: LocalClients,
        signatures: Signatures | None,
        send: Callable[[Message], bool],
        budget: RecoveryBudget,
        is_relay: bool,
    ) -> None:
        super().__init__()
        self._node = node
        self._env = node.env
        self._database = database
        self._clients = clients
        self._send = send
        self._budget = budget
        self.log = PublicationLog(database, node.local.epoch, node.config.log_bytes)
        self._chains = ChainTable(node.limiter)
        self._spread = FilterSpread(node, self._chains, database.uptime, send, is_relay)
        self._server = LogServer(node.local, database, self.log, self._chains, signatures)
        self._scheduler = FetchScheduler(
            node, lambda request: self._send_to(request.publisher, request), budget, self._subscriber_count
        )
        self._ctx = Context(
            node=node,
            uptime=database.uptime,
            scheduler=self._scheduler,
            parts=SavedParts(database),
            locator=clients.locator,
            on_filters_changed=self._spread.changed,
        )
        self._subscribers: dict[str, Subscriber] = {}
        self._heartbeats: BoundedDict[NodeId, tuple[wire.Heartbeat, float]] = BoundedDict(capacity.DURABLE_PUBLISHERS)
        self._subscriber_heard_at = -math.inf  # s
        self._subscriber_heartbeat: wire.Heartbeat | None = None  # the latest of a node with subscribers
        self._news_at = -math.inf  # s, when the log last had events of which subscribers may not know
        self._needed_until = -math.inf  # s
        self._triggers = TokenBucket(TRIGGERS, self._env.now())
        self._timer: Timer | None = None
        self._heartbeat_at = math.inf  # s
        self._greeting = greeting.NONE  # of the next heartbeat
        self._neighbors = 0  # two-way ones of a broker
        self._contact_at = -math.inf  # s, when this node last ceased to be alone
        database.on_open.append(self._recall_events)
        if not is_relay:  # a broker's messages come through its router
            self.hop_handlers = dict.fromkeys((wire.Heartbeat, wire.DurableFilters), self._on_message)
            self.session_handlers = dict.fromkeys((wire.Heartbeat, wire.LogRequest, wire.LogReply), self._on_message)

    # ---- publishers
    def _recall_events(self, opened: Opened) -> None:
        """Let the links reach into the previous epoch, so that a restart costs the subscribers no request."""
        if self.log.sequence == 0:
            self._chains.restore(self.log.previous_events())

    def published(self, event: wire.Event) -> wire.Event:
        """Store a local publication, and return the event to route. Raises StorageUnavailableError."""
        # A best-effort event gets no row. The silences of the next event cover its number.
        if is_best_effort(event):
            return event
        if self._database.error is not None:
            raise StorageUnavailableError(f"cannot store the event ({self._database.error}); {STORAGE_ADVICE}")
        is_first = not self.log.has_published
        self.log.append(event, self._database.now())
        self._news_at = self._env.now()
        if is_first:
            self.trigger_heartbeat()
        return self._chains.stamp(event, self._database.uptime())

    def _mark_restore(self) -> None:
        """Log a marker that tells all subscribers of forgotten events, also those that have never heard of them."""
        if not self.log.has_marker and self._database.error is None:
            self.log.append_marker(self._clients.take_number(), self._database.now())
            self._chains.match_all(self.log.sequence, self._database.uptime())
            self._news_at = self._env.now()
            self.trigger_heartbeat()

    def _answer(self, request: wire.LogRequest, end: int, error: StorageError | None) -> None:
        if self._database.is_open:
            with suppress(StorageError):  # the database handles the error, and the subscriber asks again
                self._send_to(request.subscriber, self._server.reply(request, committed=0 if error else end))

    # ---- subscribers
    def resume(self, client: str, on_update: OnUpdate, max_wait: float | None = None) -> None:
        """Make the future subscriptions of an attached client durable. `on_update` must not re-enter the node.

        Later events wait `max_wait` (real s) for a missing one, by default `stream.MAX_WAIT`.
        """
        subscriber = Subscriber(self._ctx, client, self._spread.new_filters(), on_update, max_wait)
        self._clients.make_durable(client, subscriber)
        self._subscribers[client] = subscriber
        self._spread.open(subscriber.filters)
        self.trigger_heartbeat()
        subscriber.seek(Cursor(self._node.local.node))
        for publisher, (heartbeat, _) in self._heartbeats.items():
            if heartbeat.sequence is not None:
                self._seek(subscriber, Cursor(publisher), must_fetch=self._is_present(publisher, ABSENCE))

    def _seek(self, subscriber: Subscriber, cursor: Cursor, must_fetch: bool = True) -> None:
        """Open a stream, which learns of the last heartbeat, because the publisher may never send another."""
        subscriber.seek(cursor, must_fetch)
        latest = self._heartbeats.get(cursor.publisher)
        if latest is not None and latest[0].sequence is not None:
            subscriber.stream(cursor.publisher).end.heartbeat_received(*latest)

    def subscriber(self, client: str) -> Subscriber:
        """Return a client that has resumed."""
        if client not in self._subscribers:
            raise RequestError("found a client that has not resumed; send resume first")
        return self._subscribers[client]

    def seek(self, client: str, cursor: str) -> None:
        """Continue from the cursor of an earlier update."""
        subscriber = self.subscriber(client)
        try:
            self._seek(subscriber, Cursor.decode(cursor))
        except ValueError:
            raise RequestError(f"cursor: found {cursor!r:.60}; expected a cursor as a node has sent it") from None

    def claim(self, client: str, subscription: Filter | str, claim: Claim) -> Claim:
        """Deliver the outstanding events of a subscription that has ended; see `Subscriber.claim`."""
        if isinstance(subscription, str):
            subscription = parse(subscription)
        accepted = self.subscriber(client).claim(subscription, claim)
        if accepted is None:
            raise RequestError(f"number: found {claim.number}; repeat each claim once, in the order of their numbers")
        return accepted

    def lags(self) -> dict[str, list[Lag]]:
        """Return each durable subscriber's lags. This node counts as a publisher once it has published."""
        hidden = None if self.log.has_published else self._node.local.node
        return {
            client: [lag for lag in subscriber.lags() if lag.publisher != hidden]
            for client, subscriber in self._subscribers.items()
        }

    def detached(self, client: str) -> None:
        if client in self._subscribers:
            subscriber = self._subscribers.pop(client)
            subscriber.close()
            self._spread.close(subscriber.filters)

    # ---- messages
    def received(self, message: Message) -> None:
        """Handle a message for this node."""
        if isinstance(message, wire.Heartbeat):
            self._heartbeat_received(message)
        elif isinstance(message, wire.DurableFilters):
            self._spread.received(message)
        elif isinstance(message, wire.LogReply):
            self._scheduler.reply_received(message, self._database.uptime())
        elif self._node.limiter.allow("log_requests"):
            if message.subscriber != self._node.local.node:
                self._needed_until = self._env.now() + LINGER
            if self._server.reveals_restore(message):
                self._mark_restore()
            self._database.when_committed(partial(self._answer, message, self.log.end))

    def _on_message(self, sender: object, message: Message) -> None:
        self.received(message)

    def _send_to(self, destination: NodeId, message: Message) -> bool:
        if destination != self._node.local.node:
            return self._send(message)
        self._env.call_later(0.0, partial(self.received, message))
        return True

    # ---- a short life, as of a sensor that wakes, publishes and ends
    def greeting(self) -> list[wire.Message]:
        """Return the messages that tell a new roaming client or neighbor whether any node has durable subscribers."""
        copy = self._audience_copy()
        return [] if copy is None else [copy]

    def _audience_copy(self) -> wire.Heartbeat | None:
        if self._subscriber_heartbeat is None or not self._has_audience():
            return None
        silence = 0.0 if self._subscribers else self._real(self._env.now() - self._subscriber_heard_at)
        age = min(int(silence * 1000), MAX_HEARTBEAT_AGE)
        return self._subscriber_heartbeat._replace(age=age, route=(), greeting=greeting.COPY)

    def admitted(self, absence: float) -> None:
        """Send a heartbeat at once if one is about to leave, so that it precedes a roaming client's buffered events."""
        if absence >= greeting.NEW_CONTACT:
            self._contact_began()
        self.trigger_heartbeat()
        if self._heartbeat_at <= self._env.now() + TRIGGER_DELAY:
            self._send_heartbeat()

    def prepare_stop(self) -> None:
        """Announce the end of a log that has recent events, and let subscribers fetch them; see `is_needed`."""
        now = self._env.now()
        if self.log.has_published and self._has_remote_audience() and now - self._news_at < HEARTBEAT_INTERVAL:
            self._needed_until = now + LINGER
            self._send_heartbeat()

    def is_needed(self) -> bool:
        """Return whether a subscriber may be about to send a request."""
        return self._env.now() < self._needed_until

    # ---- a new contact (greeting.py)
    def neighbor_up(self, peer: Peer) -> None:
        """Greet a neighbor that may come from another partition."""
        self._neighbors += 1
        if self._neighbors == 1:
            self._contact_began()
        if not self._is_present(peer.node, HEARTBEAT_INTERVAL):
            self.trigger_heartbeat()
        has_audience = self._is_present(peer.node, ABSENCE) and self._heartbeats[peer.node][0].epoch == peer.epoch
        copy = None if has_audience else self._audience_copy()
        if copy is not None and self._budget.has_spare_room():
            self._send(copy)

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        self._neighbors -= 1

    def subscribed(self, hop: str, filters: list[Filter], resumes: bool) -> None:
        if resumes and self._neighbors:
            self._greet(greeting.QUESTION, greeting.DELAY)

    def _contact_began(self) -> None:
        self._contact_at = self._env.now()
        self._greet(greeting.QUESTION if self._subscribers else greeting.ANSWER, greeting.DELAY)
        for subscriber in self._subscribers.values():
            subscriber.contact_began()

    def _greet(self, kind: bytes, max_delay: float) -> None:
        """Send the next heartbeat as a greeting, within `max_delay` (s), if there is need and room."""
        has_news = self._has_audience() and (self.log.has_published or kind == greeting.QUESTION)
        if not has_news or not self._budget.has_spare_room():
            return
        if self._greeting != greeting.QUESTION:
            self._greeting = kind
        if self._heartbeat_at > self._env.now() + max_delay:
            self._schedule_heartbeat(max_delay)

    # ---- heartbeats

    def _is_present(self, node: NodeId, within: float) -> bool:
        return node in self._heartbeats and self._env.now() - self._heartbeats[node][1] <= within

    def _heartbeat_received(self, heartbeat: wire.Heartbeat) -> None:
        source = heartbeat.source
        previous = self._heartbeats[source][0] if self._is_present(source, ABSENCE) else None
        if source == self._node.local.node or (previous is not None and previous.nonce == heartbeat.nonce):
            return
        heard_at = self._env.now()
        if heartbeat.greeting == greeting.COPY:
            if self._has_remote_audience():  # the copy may be older than a heartbeat that has already arrived
                return
            heard_at -= heartbeat.age / 1000 / self._node.config.time_scale  # or copies would keep an audience for ever
        self._heartbeats.put(source, (heartbeat._replace(silences=b""), heard_at))
        self._keep_chains(heartbeat)
        self._spread.heartbeat_received(heartbeat)
        if heartbeat.versions:
            is_awaited = heartbeat.greeting == greeting.QUESTION
            if not self._has_remote_audience():
                self._news_at = self._env.now()
                is_awaited = is_awaited or self._env.now() - self._contact_at < greeting.NEW_CONTACT
            self._subscriber_heard_at = heard_at
            self._subscriber_heartbeat = heartbeat._replace(silences=b"")
            if is_awaited:
                self._greet(greeting.ANSWER, greeting.JITTER)
            if previous is None or previous.epoch != heartbeat.epoch or not previous.versions:
                self._greet_subscriber(heartbeat)
        self._notify_streams(heartbeat)

    def _greet_subscriber(self, heartbeat: wire.Heartbeat) -> None:
        """Tell a subscriber that has just appeared of this log. A quiet channel has room for more than TRIGGERS."""
        self.trigger_heartbeat()
        is_waiting = self._heartbeat_at > self._env.now() + TRIGGER_DELAY
        if is_waiting and self.log.has_published and self._budget.may_speculate():
            # Every publisher greets the subscriber, and every neighbor repeats each greeting.
            airtime = self._budget.load.broadcast_airtime(wire.encoded_size(heartbeat))
            _, hosts = self._budget.load.senders()
            self._budget.charge_speculative(airtime * hosts * len(self._heartbeats))
            self._schedule_heartbeat(TRIGGER_DELAY)

    def _keep_chains(self, heartbeat: wire.Heartbeat) -> None:
        is_complete = len(heartbeat.versions) < MAX_NAMED
        generations = [generation for generation, _ in heartbeat.versions] if is_complete else None
        self._chains.host_heard(heartbeat.source, generations, self._database.uptime(), self._real(HEARTBEAT_INTERVAL))

    def _real(self, seconds: float) -> float:
        return seconds * self._node.config.time_scale

    def _subscriber_count(self) -> int:
        """Return the number of nodes with durable subscribers, including this one."""
        present = (one for source, (one, _) in self._heartbeats.items() if self._is_present(source, ABSENCE))
        return 1 + sum(bool(heartbeat.versions) for heartbeat in present)

    def _notify_streams(self, heartbeat: wire.Heartbeat) -> None:
        if heartbeat.sequence is not None:
            for subscriber in self._subscribers.values():
                stream = subscriber.stream(heartbeat.source)
                stream.heartbeat_received(heartbeat)
                self._scheduler.heartbeat_received(stream)
                if heartbeat.greeting:
                    self._scheduler.hurry(stream)

    def trigger_heartbeat(self) -> None:
        """Send the next heartbeat early, if any subscriber needs heartbeats."""
        now = self._env.now()
        if not self._has_audience() or self._heartbeat_at <= now + TRIGGER_DELAY:
            return
        if self._triggers.try_consume(1, now) or self._heartbeat_at == math.inf:
            self._schedule_heartbeat(TRIGGER_DELAY)

    def _has_audience(self) -> bool:
        return bool(self._subscribers) or self._has_remote_audience()

    def _has_remote_audience(self) -> bool:
        return self._env.now() - self._subscriber_heard_at <= ABSENCE

    def _schedule_heartbeat(self, max_delay: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        delay = max_delay * self._env.random.uniform(0.8, 1.0)
        self._heartbeat_at = self._env.now() + delay
        self._timer = self._env.call_later(delay, self._send_heartbeat)

    def _send_heartbeat(self) -> None:
        self._heartbeat_at = math.inf
        kind, self._greeting = self._greeting, greeting.NONE
        if not self._has_audience():
            return
        self._schedule_heartbeat(HEARTBEAT_INTERVAL)
        has_published = self.log.has_published
        if not has_published and not self._subscribers:
            return
        heartbeat = wire.Heartbeat(
            source=self._node.local.node,
            epoch=self._node.local.epoch,
            nonce=self._env.random.getrandbits(32),
            versions=self._spread.versions(),
            sequence=self.log.sequence if has_published else None,
            previous=self.log.previous,
            age=0,
            route=(),
            greeting=kind,
        )
        if self._subscribers:
            self._subscriber_heartbeat = heartbeat
        self._keep_chains(heartbeat)
        if has_published:
            now = self._database.uptime()
            silences = self._chains.for_heartbeat(self.log.sequence, heartbeat.nonce, now, now - self._real(ABSENCE))
            heartbeat = heartbeat._replace(silences=silences)
        self._send(heartbeat)
        self._notify_streams(heartbeat)
