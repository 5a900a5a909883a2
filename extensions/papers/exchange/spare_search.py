"""The search for a spare radio link that can replace the link to the parent, by a planned exchange.

1. The child end sends SCOUT with its root path. Its descendants rebroadcast SCOUT, up to the reach of the search.
2. A neighbor outside the child's subtree with a good enough link replies with SPARE: the cycle that it would close.
3. The child picks the best spare link. Its end in the subtree starts the exchange, on TAKE_SPARE if it is a descendant.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange.interfaces import Exchanger
from roamcast.node.core.base.component import Component
from roamcast.node.core.base.interfaces import Neighborhood, Radio, SourceRouting
from roamcast.node.core.link.quality import QualityEstimator
from roamcast.node.tree.tree import RootedTree
from roamcast.node.types import LinkId, NodeId, Peer, Route, is_valid_route_record, tree_path
from roamcast.node.util.containers import ExpiringSet

MIN_QUALITY = -0.3  # of a spare link
HOP_PENALTY = 0.1  # quality per additional hop to the leader
MAX_CYCLE = 64  # brokers
MAX_SPARES = 16  # replies per search
REPLY_TIMEOUT = 0.02  # s per hop of the search
JITTER = 0.004  # s, so that the receivers of a broadcast do not collide
MAX_FORWARDED = 32  # remembered SCOUTs
MAX_REACH = 32  # Most hops below the child end at which a spare link may start.


class Scope(NamedTuple):
    """The extent of one SCOUT."""

    reach: int  # hops down the subtree
    timeout: float  # s to collect replies
    neighbors: tuple[NodeId, ...] = ()  # if any, SCOUT is unicast to these alone


@dataclass(slots=True)
class _Search:
    link: LinkId
    min_quality: float
    scopes: list[Scope]  # still to try
    done: Callable[[Route | None], None]
    exchanged: Callable[[str], None] | None
    spares: list[tuple[float, Route]] = field(default_factory=list)  # score, cycle


class SpareSearch(Component):
    """Runs this node's search, and replies to those of other nodes while `offers_spares` is set."""

    def __init__(
        self,
        endpoint: Radio,
        neighbors: Neighborhood,
        source_router: SourceRouting,
        tree: RootedTree,
        qualities: QualityEstimator,
        exchanger: Exchanger,
    ) -> None:
        super().__init__()
        self._endpoint = endpoint
        self._neighbors = neighbors
        self._source_router = source_router
        self._tree = tree
        self._qualities = qualities
        self._exchanger = exchanger
        self._env = endpoint.env
        self._local = endpoint.local.node
        self.offers_spares = True
        self._search: _Search | None = None
        # Only frequent searches can be confused with those of an earlier incarnation.
        self._request = self._env.random.getrandbits(16) if endpoint.config.make_before_break == "on" else 0
        self._forwarded: ExpiringSet[tuple[NodeId, int]] = ExpiringSet(MAX_FORWARDED)
        self.hop_handlers = {wire.Scout: self._scout_received}
        self.routed_handlers = {wire.Spare: self._spare_received, wire.TakeSpare: self._take_spare_received}

    # ---- the child end ----
    @property
    def is_idle(self) -> bool:
        """Whether a search may start."""
        return self._search is None and not self._exchanger.busy and not self._tree.status().repairing

    def replace_link(
        self,
        link: LinkId,
        min_quality: float,
        scopes: list[Scope],
        done: Callable[[Route | None], None],
        exchanged: Callable[[str], None] | None = None,
    ) -> None:
        """Try the scopes until a spare link is found, and exchange the parent `link` for it. A leaf tries only one.

        `done` receives the cycle before the exchange starts, or None. `exchanged` receives the outcome of an exchange
        that this node starts itself.
        """
        self._search = _Search(link, min_quality, scopes, done, exchanged)
        self._request = (self._request + 1) & 0xFFFF
        self._send_scout(self._search)

    def switch_parent(self, neighbors: tuple[NodeId, ...], done: Callable[[str], None]) -> None:
        """Exchange the parent link for a direct link to one of these neighbors; see `Repair.switch_parent`."""
        parent = self._tree.status().parent
        asked = tuple(node for node in neighbors if node in self._neighbors.two_way and node not in self._tree.links)

        def searched(cycle: Route | None) -> None:
            if cycle is None:
                done("no_spare")

        if parent is None or not self.is_idle:
            done("busy")
        elif not asked:
            done("no_spare")
        else:
            scope = Scope(0, REPLY_TIMEOUT * (1 + len(asked)), asked)
            self.replace_link(self._tree.links[parent], MIN_QUALITY, [scope], searched, done)

    def _send_scout(self, search: _Search) -> None:
        scope = search.scopes.pop(0)
        scout = wire.Scout(self._request, self._tree.root_path, 0, scope.reach, encode_quality(search.min_quality))
        for neighbor in scope.neighbors:
            self._endpoint.unicast(neighbor, scout)
        if not scope.neighbors:
            self._endpoint.broadcast(scout)
        self._env.call_later(scope.timeout, lambda: self._select_spare(search))

    def _spare_received(self, route: Route, message: wire.Spare) -> None:
        cycle = message.cycle
        search = self._search
        old = len(route) - 2
        if search is None or message.request != self._request:
            self._endpoint.dropped("late")
        elif (
            route != (*cycle[-1:], *cycle[: old + 1])
            or cycle[old + 1 : old + 2] != (search.link.other_end(self._local),)
            or len(set(cycle)) != len(cycle)
        ):
            self._endpoint.dropped("bad_route")
        elif len(search.spares) >= MAX_SPARES:
            self._endpoint.dropped("many_replies")
        else:
            search.spares.append((decode_quality(message.flaw) - HOP_PENALTY * (message.depth + old), cycle))

    def _select_spare(self, search: _Search) -> None:
        parent = self._tree.status().parent
        intact = parent is not None and self._tree.links[parent] == search.link
        if intact and not search.spares and search.scopes and len(self._tree.links) > 1:
            self._send_scout(search)
            return
        self._search = None
        cycle = max(search.spares)[1] if intact and search.spares else None
        search.done(cycle)
        if cycle is None:
            return
        if old := cycle.index(self._local):
            self._source_router.send(cycle[old::-1], wire.TakeSpare(self._request, cycle))
        else:
            self._exchanger.exchange(cycle, 0, search.exchanged)

    # ---- other nodes ----
    def _scout_received(self, sender: Peer, message: wire.Scout) -> None:
        path = message.path
        status = self._tree.status()
        if self._local in path[:2] or sender.node not in self._neighbors.two_way or status.repairing:
            return
        if not is_valid_route_record(path[::-1], -1, sender.node) or not message.below <= message.reach <= MAX_REACH:
            self._endpoint.dropped("bad_route")
        elif sender.node == status.parent:
            self._forward_scout(message)
        elif sender.node not in self._tree.links and self._accepts_link():
            self._offer_spare(sender.node, message, status.depth)

    def _accepts_link(self) -> bool:
        return self.offers_spares and len(self._tree.links) < self._endpoint.config.max_links

    def _forward_scout(self, message: wire.Scout) -> None:
        path = self._tree.root_path
        below = message.below + 1
        in_reach = below <= message.reach and below + 1 < len(path)
        if in_reach and self._forwarded.add_if_new((path[below], message.request), self._env.now()):
            self._send_with_jitter(lambda: self._endpoint.broadcast(message._replace(path=path, below=below)))

    def _offer_spare(self, neighbor: NodeId, message: wire.Scout, depth: int) -> None:
        """Reply if the link to `neighbor` is good enough, and the cycle that it closes includes the old link."""
        prefix = message.path[: message.below + 2]
        cycle = tree_path(message.path, self._tree.root_path)
        if len(prefix) < message.below + 2 or cycle[: len(prefix)] != prefix or len(cycle) > MAX_CYCLE:
            return
        quality = self._qualities.of_neighbor(neighbor).value
        if quality >= decode_quality(message.flaw):
            spare = wire.Spare(message.request, cycle, encode_quality(quality), min(depth, 0xFF))
            self._send_with_jitter(lambda: self._source_router.send((self._local, *prefix[:-1]), spare))

    def _send_with_jitter(self, action: Callable[[], None]) -> None:
        if self._endpoint.limiter.allow("scout_replies"):
            self._env.call_later(self._env.random.random() * JITTER, action)
        else:
            self._endpoint.dropped("scout_rate_limit")

    def _take_spare_received(self, route: Route, message: wire.TakeSpare) -> None:
        cycle = message.cycle
        old = len(route) - 1
        if cycle[: old + 1] != route[::-1] or len(cycle) < old + 2 or len(set(cycle)) != len(cycle):
            self._endpoint.dropped("bad_route")
        elif (route[0], message.request) not in self._forwarded:
            self._endpoint.dropped("unsolicited")
        else:
            del self._forwarded[route[0], message.request]
            self._exchanger.exchange(cycle, old)


def encode_quality(quality: float) -> int:
    """Return the `flaw` field: hundredths below a perfect quality of 1."""
    return min(max(round((1.0 - quality) * 100), 0), 0xFF)


def decode_quality(flaw: int) -> float:
    return 1.0 - flaw / 100
