"""The removal of an inner broker: exchange its links until it is a leaf (jaeger-self-managing-thesis, section 4.2.3).

The thesis assumes that any two brokers can link. Over radio, the stopping broker sends REPARENT to a child, which
searches for a spare link out of its subtree (spare_search.py). Every cycle passes the stopping broker, so its children
take turns. A child may move below a sibling, which takes the child along later. A root keeps its last child.
"""

import math
from collections import Counter
from functools import partial

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange.interfaces import Exchanger
from roamcast.extensions.papers.exchange.spare_search import MAX_REACH, MIN_QUALITY, REPLY_TIMEOUT, Scope, SpareSearch
from roamcast.node.config import NodeConfig
from roamcast.node.core.base.interfaces import Channels, HopRelay, LocalNode
from roamcast.node.core.base.layer import Layer
from roamcast.node.tree.tree import Maodv
from roamcast.node.types import LinkId, Route

# The searches of one child. The first asks only its likely parents, because all nodes of a dense cell would reply.
SCOPES = (
    Scope(0, REPLY_TIMEOUT),
    Scope(0, 2 * REPLY_TIMEOUT),
    Scope(3, 4 * REPLY_TIMEOUT),
    Scope(MAX_REACH, 12 * REPLY_TIMEOUT),
)
MAX_FAILURES = len(SCOPES) + 3  # Fruitless searches after which a link counts as irreplaceable. SCOUT can be lost.
TURN_TIME = 0.6  # Seconds that a child has to answer or to start its exchange, on an idle channel.
BUSY_PAUSE = 0.05  # Seconds from the answer of a busy child to the next request.


def drains_links(config: NodeConfig) -> bool:
    """Return whether the settings allow the exchanges of a planned stop."""
    return config.is_active("drain_links") and config.retransmission and not config.is_active("location_tables")


class LinkDrain(Layer):
    """Both roles: the stopping broker, and its child."""

    def __init__(
        self,
        endpoint: LocalNode,
        channels: Channels,
        relay: HopRelay,
        tree: Maodv,
        search: SpareSearch,
        exchanger: Exchanger,
    ) -> None:
        super().__init__()
        self._endpoint = endpoint
        self._env = endpoint.env
        self._channels = channels
        self._relay = relay
        self._tree = tree
        self._search = search
        self._exchanger = exchanger
        self._attempts: Counter[LinkId] = Counter()
        self._failures: Counter[LinkId] = Counter()
        self._asked: LinkId | None = None
        self._turn_ends_at = -math.inf  # s
        self.link_handlers = {wire.Reparent: self._reparent_received, wire.NoSpare: self._no_spare_received}

    # ---- the stopping broker
    def begin_stop(self) -> None:
        """Offer no more spare links to others."""
        self._search.offers_spares = False

    def hand_over_links(self) -> bool:
        """Ask the next child if its turn has come. Return whether no link is left that could be replaced."""
        if self._exchanger.busy:
            return False
        children = [link for link in self._tree.children() if self._failures[link] < MAX_FAILURES]
        if len(self._tree.links) <= 1 or not children:
            return True
        if self._asked not in children or self._env.now() >= self._turn_ends_at:
            link = self._asked = min(children, key=self._attempts.__getitem__)
            self._turn_ends_at = self._env.now() + TURN_TIME * self._relay.slowdown()
            self._channels.send([link], wire.Reparent(min(self._attempts[link], len(SCOPES) - 1)))
            self._attempts[link] += 1
        return False

    def _no_spare_received(self, link: LinkId, message: wire.NoSpare) -> None:
        if link != self._asked:
            self._endpoint.dropped("late")
        elif message.searched:
            self._failures[link] += 1
            self._turn_ends_at = self._env.now()
        else:
            self._turn_ends_at = self._env.now() + BUSY_PAUSE

    # ---- the child
    def _reparent_received(self, link: LinkId, message: wire.Reparent) -> None:
        if link.other_end(self._tree.local) != self._tree.parent or not self._search.is_idle:
            self._channels.send([link], wire.NoSpare(False))
            return
        reach, timeout, _ = SCOPES[min(message.attempt, len(SCOPES) - 1)]
        neighbors = () if message.attempt else tuple(self._tree.parents.alternatives())
        scope = Scope(reach, timeout * self._relay.slowdown(), neighbors)
        self._search.replace_link(link, MIN_QUALITY, [scope], partial(self._search_ended, link))

    def _search_ended(self, link: LinkId, cycle: Route | None) -> None:
        if cycle is None:
            self._channels.send([link], wire.NoSpare(True))
