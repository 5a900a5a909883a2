"""Subscriber pull: reactive gossip with negative digests, routed towards other subscribers of the pattern.

Source: costa-epidemic-reliability, section 4.2 and figure 3, left. Unlike the figure, a broker removes the events that
it has sent from the digest. Otherwise every cache on the route would send them again.
"""

from roamcast.node import wire
from roamcast.node.core.routing.recovery import Context
from roamcast.node.gossip.digest import pack, unpack
from roamcast.node.gossip.pull import Pull
from roamcast.node.types import LinkId


class SubscriberPull(Pull):
    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self.link_handlers |= {wire.SubscriberPull: self._gossip_received}

    def start_round(self) -> bool:
        """startGossipRound: request the lost events of a random local pattern."""
        for key in self._rng.sample(patterns := self.lost.patterns(), len(patterns)):
            if links := self._choose_links(key, (self._local,)):
                digest = pack(tag[1:] for tag in reversed(self.lost.of_pattern(key)))
                self.lost.count_round((key, source, epoch, number) for source, epoch, number in unpack(digest))
                self._channels.send(links, wire.SubscriberPull((self._local,), key, digest))
                return True
        return False

    def _gossip_received(self, link: LinkId, message: wire.SubscriberPull) -> None:
        """handleGossipMsg: a subscriber forwards with probability P_forward, and any other broker always."""
        if not self._accept_gossip(link, message.route, message.lost):
            return
        route = (*message.route, self._local)
        key = message.pattern
        remaining = []
        for identifier in unpack(message.lost):
            source, epoch, number = identifier
            if event := self.cache.get_by_tag((key, source, epoch, number)):
                self._reply(route[::-1], event)
            else:
                remaining.append(identifier)
        if not remaining or (self._is_subscribed(key) and self._rng.random() >= self._config.gossip_forward):
            return
        if links := self._choose_links(key, route):
            self._channels.send(links, wire.SubscriberPull(route, key, pack(remaining)))
