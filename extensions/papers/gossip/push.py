"""Push: proactive gossip with positive digests. Brokers announce their cached events, and subscribers request them.

Source: costa-epidemic-reliability, section 4.1 and figure 2.
"""

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.gossip.base import Gossip
from roamcast.extensions.papers.gossip.digest import Digest, pack, select, unpack
from roamcast.extensions.papers.gossip.lost import MAX_LOSSES, Loss
from roamcast.node.core.routing.recovery import Context
from roamcast.node.types import EventId, LinkId, Route
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.events import AnyEvent, id_of

MAX_DRAWS = 8  # patterns tried per round, until one has cached events and a remote subscriber
FRAGMENTED_REPLY_TIMEOUT = 10.0  # s


class Push(Gossip):
    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self._requested: BoundedDict[EventId, Loss] = BoundedDict(MAX_LOSSES)
        self.link_handlers |= {wire.PushGossip: self._gossip_received}
        self.routed_handlers |= {wire.GossipRequest: self._request_received}

    def start_round(self) -> bool:
        """startGossipRound: announce the cached events of a random pattern, local or not."""
        patterns = list(self._table)
        for key, pattern in self._rng.sample(patterns, min(MAX_DRAWS, len(patterns))):
            links = self._choose_links(key, (self._local,))
            if links and (cached := self.cache.matching(pattern)):
                self._channels.send(links, wire.PushGossip((self._local,), key, pack(select(cached, self._rng))))
                return True
        return False

    def _gossip_received(self, link: LinkId, message: wire.PushGossip) -> None:
        """handleGossipMsg"""
        if not self._accept_gossip(link, message.route, message.digest):
            return
        route = (*message.route, self._local)
        if self._is_subscribed(message.pattern):
            self._request_missing(route[::-1], message.digest)
        if self._rng.random() < self._config.gossip_forward and (links := self._choose_links(message.pattern, route)):
            self._channels.send(links, wire.PushGossip(route, message.pattern, message.digest))

    def _request_received(self, route: Route, message: wire.GossipRequest) -> None:
        """handleReqMsg"""
        if self._accept(route[-2], message.digest):
            for event_id in map(EventId._make, unpack(message.digest)):
                if event := self.cache.get(event_id):
                    self._reply(route[::-1], event)

    def _request_missing(self, route: Route, digest: Digest) -> None:
        """Request the digest's missing events, except those for which another request is outstanding."""
        now = self._env.now()
        timeout = self._config.gossip_interval / 2
        if now - self._source_router.last_fragment_at < timeout:  # large replies are still arriving
            timeout = max(timeout, FRAGMENTED_REPLY_TIMEOUT)
        due: dict[EventId, Loss] = {}
        for event_id in map(EventId._make, unpack(digest)):
            if not self.has_received(event_id):
                loss = self._requested.get(event_id) or Loss(now)
                loss.rounds += 1
                if now - loss.requested_at >= timeout:
                    due[event_id] = loss
        for event_id, loss in due.items():
            loss.requested_at = now
            self._requested.put(event_id, loss)
        if due:
            self._source_router.send(route, wire.GossipRequest(pack(due)))

    def _resolve_loss(self, event: AnyEvent) -> Loss | None:
        loss = self._requested.pop(id_of(event), None)
        return loss if loss and self._env.now() - loss.requested_at <= self._config.lost_patience else None
