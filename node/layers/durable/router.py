"""Relays the messages of durable subscriptions, whatever the routing strategy.

Heartbeats are flooded inside the beacons. A request follows the strategy's path to the publisher if there is one, and
records that path for the reply. Like an event, it tries another neighbor if one fails. Otherwise the request takes a
source route from the heartbeats or from a route discovery, as in DSR (RFC 4728, section 3.1). The route to a roaming
client ends at the roaming client's broker.

A request of this broker or its roaming clients is sent at once if it has a route. Otherwise it is *unrouted* until any
message brings a route, and then *found* until the recovery budget gives it a turn. At most one request per publisher
waits, and a newer one replaces it. The router never repeats a request, because the subscriber does. A broker passes
each search on at most once.
"""

import math
from collections.abc import Callable
from functools import partial

from roamcast.node import schema, wire
from roamcast.node.core.base import capacity
from roamcast.node.core.base.interfaces import ManagedChannels, Neighborhood, Radio
from roamcast.node.core.base.layer import Layer
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.core.link.unicast.source_route import SourceRouter
from roamcast.node.core.routing.strategy import Strategy
from roamcast.node.layers.durable import greeting
from roamcast.node.layers.durable.heartbeat_flood import HeartbeatFlood
from roamcast.node.layers.durable.participant import HEARTBEAT_INTERVAL, Message
from roamcast.node.layers.durable.scheduler import request_airtime
from roamcast.node.types import LinkId, NodeId, Peer, Route, is_valid_route_record
from roamcast.node.util.containers import BoundedDict, SeenSet

# A recorded route has at most this many nodes, as the schema allows.
MAX_ROUTE = schema.bound("HEARTBEAT", "route")
# One search names at most this many publishers, as its schema allows.
MAX_TARGETS = schema.bound("PUBLISHER_SEARCH", "publishers")
# This many searches, and as many requests, are recognized as duplicates. Each ends within moments, so the limit only
# bounds the memory.
MAX_SEEN = 1024
# Two route discoveries of one broker are at least this many seconds apart, like a request and its first retry. Each one
# is a flood.
SEARCH_INTERVAL = 1.0
# A route discovery waits this many seconds for further requests, so that one flood serves all streams of a restarted
# subscriber.
SEARCH_DELAY = 0.1
# This share of the retries discovers a route although the strategy has a path, because that path may end at a relay. A
# higher share would get around such a path sooner, but cause more floods.
SEARCH_SHARE = 0.25
# A broker delays a search that came over a perfect link by up to this many seconds, so that the receivers of one
# broadcast do not collide (RFC 5148). The delay grows with the square of the link's ETX.
SEARCH_JITTER = 0.01
# A link's ETX counts up to this many transmissions per datagram, which bounds that delay at 0.16 s per hop.
MAX_ETX = 4.0
# A broker tries this many next hops for one request. Its tables are then probably outdated.
MAX_NEXT_HOPS = 3


class DurableRouter(Layer):
    """Finds routes, and relays heartbeats, requests and replies.

    `receive` takes the messages for this broker. `session_link` returns an attached roaming client's channel, or None.
    """

    def __init__(
        self,
        endpoint: Radio,
        neighbors: Neighborhood,
        source_router: SourceRouter,
        channels: ManagedChannels,
        budget: RecoveryBudget,
        routing: Strategy,
        session_link: Callable[[NodeId], LinkId | None],
        receive: Callable[[Message], None],
    ) -> None:
        super().__init__()
        self._endpoint = endpoint
        self._env = endpoint.env
        self._local = endpoint.local.node
        self._started_at = self._env.now()
        self._neighbors = neighbors
        self._source_router = source_router
        self._channels = channels
        self._routing = routing
        self._session_link = session_link
        self._receive = receive
        self.heartbeats = HeartbeatFlood(endpoint, neighbors, budget.load)
        self._budget = budget
        self._routes: BoundedDict[NodeId, Route] = BoundedDict(capacity.DURABLE_PUBLISHERS)
        # The broker at which each publisher was last heard of. A broker is its own.
        self._brokers: BoundedDict[NodeId, NodeId] = BoundedDict(capacity.DURABLE_PUBLISHERS)
        self._seen: SeenSet[tuple[NodeId, int]] = SeenSet(MAX_SEEN)
        self._requests: SeenSet[tuple[NodeId, int]] = SeenSet(MAX_SEEN)
        self._unrouted: BoundedDict[NodeId, wire.LogRequest] = BoundedDict(MAX_TARGETS)  # by publisher
        self._found: BoundedDict[NodeId, wire.LogRequest] = BoundedDict(MAX_TARGETS)  # routed, but not yet paid for
        self._targets: SeenSet[NodeId] = SeenSet(MAX_TARGETS)  # of the next search
        self._searched_at = -math.inf  # s
        self._searches: dict[tuple[NodeId, int], float] = {}  # s at which to handle each search that waits
        self.hop_handlers = {
            wire.Heartbeat: self._on_heartbeat,
            wire.DurableFilters: lambda sender, message: receive(message),
            wire.PublisherSearch: self._on_search,
        }
        self.routed_handlers = {
            wire.LogRequest: self._on_request,
            wire.LogReply: self._on_reply,
            wire.PublisherFound: self._on_found,
        }
        self.session_handlers = dict.fromkeys((wire.Heartbeat, wire.LogRequest, wire.LogReply), self._from_client)
        self.session_handlers[wire.DurableFilters] = lambda link, message: receive(message)

    def beacon_messages(self) -> list[wire.Message]:
        return self.heartbeats.beacon_messages()

    def send(self, message: Message) -> bool:
        """Send a message of this broker or of a client, with best effort. Return False if it waits for a route."""
        if isinstance(message, wire.Heartbeat) and message.greeting == greeting.COPY:
            self._broadcast(message)
        elif isinstance(message, wire.Heartbeat):
            self._flood(message._replace(route=()))
            self._receive(message)
        elif isinstance(message, wire.DurableFilters):
            self._budget.load.count_broadcast(wire.encoded_size(message))
            self._endpoint.broadcast(message)
        elif isinstance(message, wire.LogReply):
            self._forward(message.subscriber, message)
        else:
            self._unrouted.pop(message.publisher, None)
            self._found.pop(message.publisher, None)
            if message.is_retry:
                self._routes.pop(message.publisher, None)
            is_search = message.is_retry and self._env.random.random() < SEARCH_SHARE
            if not is_search and self._pass_on((self._local,), message):
                return True
            if not self._forward(message.publisher, message):
                self._search_soon(message)
                return False
        return True

    def _from_client(self, link: LinkId, message: Message) -> None:
        self.send(message)

    def _pass_on(self, route: Route, request: wire.LogRequest, tries: int = MAX_NEXT_HOPS) -> bool:
        """Send a request one hop further on the strategy's path. Return False if the strategy has none."""
        hop = self._routing.neighbor_towards(self._brokers.get(request.publisher, request.publisher))
        if hop is None or hop in route:
            return False
        onward = (*route, hop)
        # This also limits the route's length, by the schema.
        if not wire.fits(wire.Relay(0xFFFFFFFF, wire.Routed((*onward, 0xFFFFFFFF), request))):
            return False
        self._source_router.extend(onward, request, partial(self._hop_failed, onward, request, tries - 1))
        return True

    def _hop_failed(self, route: Route, request: wire.LogRequest, tries: int) -> None:
        self._routing.hop_failed(route[-1])
        if not tries or not self._pass_on(route[:-1], request, tries):
            self._endpoint.dropped("not_relayed")

    def _forward(self, destination: NodeId, message: Message) -> bool:
        """Deliver a message here or send it along a source route. Return False if no route is known."""
        if self._deliver(destination, message):
            return True
        route = self._routes.get(destination)
        if route is None:
            return False
        if route[1] not in self._neighbors.two_way and not isinstance(message, wire.LogReply):
            return False
        self._source_router.send(route, message)
        return True

    def _deliver(self, destination: NodeId, message: Message) -> bool:
        """Deliver a message to this broker or one of its clients. Return False if the destination is neither."""
        if destination == self._local:
            self._receive(message)
            return True
        link = self._session_link(destination)
        if link is not None and self._channels.accepts_control(link):
            self._channels.send([link], message)
        return link is not None

    def _learn(self, node: NodeId, route_here: Route) -> None:
        self._routes.put(node, route_here[::-1])
        self._brokers.put(node, route_here[0])
        if node in self._unrouted:
            self._found.put(node, self._unrouted.pop(node))
            self._budget.request(self._send_found)

    def _send_found(self) -> None:
        while self._found:
            publisher, request = self._found.popitem(last=False)
            self._budget.charge(request_airtime(self._budget.load, request))
            if not self._pass_on((self._local,), request) and (route := self._routes.get(publisher)):
                # The first hop has just answered, although after a restart it may not count as a neighbor yet.
                self._source_router.send_paced(route, request, lambda failure: None)  # the subscriber retries
            if self._found and not self._budget.has_credit():
                self._budget.request(self._send_found)
                return

    def _on_request(self, route: Route, request: wire.LogRequest) -> None:
        # A hop that failed may only have lost its acknowledgement, so a request can come by two paths.
        if not self._requests.add_if_new((request.subscriber, request.request)):
            return
        self._learn(request.subscriber, route)
        if not self._deliver(request.publisher, request):
            self._pass_on(route, request)

    def _on_reply(self, route: Route, reply: wire.LogReply) -> None:
        self._deliver(reply.subscriber, reply._replace(hop_count=len(route) - 1))

    def _is_reversible(self, route: Route, sender: Peer) -> bool:
        return (
            sender.node in self._neighbors.two_way
            and len(route) < MAX_ROUTE
            and is_valid_route_record(route, self._local, sender.node)
        )

    def _on_heartbeat(self, sender: Peer, heartbeat: wire.Heartbeat) -> None:
        if heartbeat.greeting == greeting.COPY:
            self._receive(heartbeat)
            return
        if heartbeat.source == self._local:
            self._check_own(heartbeat)
        if self._is_reversible(heartbeat.route, sender) and self._flood(heartbeat):
            self._learn(heartbeat.source, (*heartbeat.route, self._local))
            self._receive(heartbeat)
        self.heartbeats.heard(sender.node, heartbeat)

    def _flood(self, heartbeat: wire.Heartbeat) -> bool:
        """Pass a heartbeat on. Return False for a duplicate."""
        is_new = self.heartbeats.add_if_new(heartbeat)
        if is_new and heartbeat.greeting and self._budget.has_spare_room():
            self.heartbeats.hurry(heartbeat.source, self._broadcast)
        return is_new

    def _check_own(self, heartbeat: wire.Heartbeat) -> None:
        """Record a heartbeat with this id from another running node, which may be too far away for beacons to show."""
        epoch = self._endpoint.local.epoch
        sent_at = self._env.now() - heartbeat.age / 1000 / self._endpoint.config.time_scale
        # The age leaves out the time in queues, so an earlier incarnation's heartbeat can seem younger than it is.
        is_foreign = heartbeat.epoch != epoch and sent_at > self._started_at + HEARTBEAT_INTERVAL
        if is_foreign and self._endpoint.limiter.should_log(("identity_conflict", self._local)):
            self._env.record("identity_conflict", peer=self._local, epochs=sorted((epoch, heartbeat.epoch)))

    # ---- route discovery
    def _search_soon(self, request: wire.LogRequest) -> None:
        if not self._targets:
            self._schedule_search()
        self._unrouted.put(request.publisher, request)
        self._targets.put(request.publisher, None)

    def neighbor_up(self, peer: Peer) -> None:
        if self._targets and len(self._neighbors.two_way) == 1:
            self._schedule_search()

    def _schedule_search(self) -> None:
        self._env.call_later(max(self._searched_at + SEARCH_INTERVAL - self._env.now(), SEARCH_DELAY), self._search)

    def _search(self) -> None:
        # A restarted broker has no neighbor yet. The first one that comes up starts the search.
        if not self._neighbors.two_way:
            return
        publishers = tuple(publisher for publisher in self._targets if publisher in self._unrouted)
        self._targets.clear()
        if publishers and self._budget.may_speculate():
            self._searched_at = self._env.now()
            self._broadcast(wire.PublisherSearch(self._env.random.getrandbits(32), publishers, (self._local,)))

    def _broadcast(self, message: wire.PublisherSearch | wire.Heartbeat) -> None:
        airtime = self._budget.load.count_broadcast(wire.encoded_size(message))
        # Every neighbor repeats the message, so it counts once for each.
        self._budget.charge_speculative(airtime * (len(self._neighbors.two_way) + 1))
        self._endpoint.broadcast(message)

    def _on_search(self, sender: Peer, search: wire.PublisherSearch) -> None:
        """Delay each copy by its link's loss, so that the copy with the best route wins."""
        if not self._is_reversible(search.route, sender) or (key := (search.route[0], search.nonce)) in self._seen:
            return
        if key not in self._searches and not self._endpoint.limiter.allow("publisher_searches"):
            self._seen.put(key, None)
            return
        etx = MAX_ETX if self._neighbors.is_fading(sender.node) else min(self._neighbors.etx(sender.node), MAX_ETX)
        delay = SEARCH_JITTER * (etx**2 - self._env.random.random())
        if self._env.now() + delay < self._searches.get(key, math.inf):
            self._searches[key] = self._env.now() + delay
            self._env.call_later(delay, partial(self._handle_search, key, search))

    def _handle_search(self, key: tuple[NodeId, int], search: wire.PublisherSearch) -> None:
        if self._searches.pop(key, None) is None:
            return
        self._seen.put(key, None)
        route = (*search.route, self._local)
        self._learn(route[0], route)
        found = tuple(one for one in search.publishers if one == self._local or self._session_link(one) is not None)
        if found:
            self._source_router.send(route[::-1], wire.PublisherFound(found))
        if others := tuple(one for one in search.publishers if one not in found):
            self._broadcast(wire.PublisherSearch(search.nonce, others, route))

    def _on_found(self, route: Route, found: wire.PublisherFound) -> None:
        for publisher in found.publishers:
            self._learn(publisher, route)
