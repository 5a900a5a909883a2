"""Make before break: exchange a fading tree link for a better one while it still works.

The exchange is from jaeger-self-managing-thesis, section 4.4; its use for fading radio links is ours.

1. The child end of a weak link broadcasts SCOUT with its root path. A parent that misses the child's beacons prompts
   this with FADING, because the child cannot detect that loss.
2. A neighbor outside the child's subtree with a clearly better link replies with SPARE: the cycle that it would close.
3. Without a reply, a second SCOUT also travels down the subtree, so that the new link may start there.
4. The child picks the best spare link. Its end in the subtree starts the exchange, on TAKE_SPARE if it is a descendant.

Hysteresis and exponential backoff prevent flapping. A link that breaks first is repaired as usual.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Protocol

from roamcast.node import wire
from roamcast.node.component import Component
from roamcast.node.interfaces import (
    Broadcaster,
    Exchanger,
    Neighborhood,
    SourceRouting,
    TreeView,
)
from roamcast.node.link.quality import Quality, QualityEstimator
from roamcast.node.types import LinkId, NodeId, Peer, Route, is_valid_route_record, tree_path
from roamcast.node.util.containers import ExpiringSet
from roamcast.node.util.timers import PeriodicTimer

HYSTERESIS = 0.3  # quality by which a spare link must exceed the weak one: 3 dB
MIN_QUALITY = -0.3  # of a spare link
HOP_PENALTY = 0.1  # quality per additional hop to the leader
MAX_REACH = 3  # hops below the weak link at which a spare link may start
MAX_CYCLE = 64  # brokers
MAX_SPARES = 16  # replies per search
REPLY_TIMEOUT = 0.02  # s per hop of the search
JITTER = 0.004  # s, so that the receivers of a broadcast do not collide
MAX_BACKOFF = 16  # beacon intervals between two searches for one link
MAX_FORWARDED = 32  # remembered SCOUTs


class Tree(TreeView, Protocol):
    """This node's position in the tree."""

    @property
    def root_path(self) -> Route: ...

    @property
    def links(self) -> Mapping[NodeId, LinkId]:
        """Open tree links by their far end."""


@dataclass(slots=True)
class _Backoff:
    """The earliest time (s) of the next search for a tree link, and the delay after it."""

    due: float = 0.0
    delay: int = 1  # beacon intervals


@dataclass(slots=True)
class _Search:
    """A search for a replacement of the link to the parent."""

    link: LinkId
    quality: Quality
    reach: int = 0
    spares: list[tuple[float, Route]] = field(default_factory=list)  # score, cycle

    @property
    def min_quality(self) -> float:
        return max(self.quality.value + HYSTERESIS, MIN_QUALITY)


class MakeBeforeBreak(Component):
    """Monitors this node's tree links, and replies to the searches of other nodes."""

    def __init__(
        self,
        endpoint: Broadcaster,
        neighbors: Neighborhood,
        source_router: SourceRouting,
        tree: Tree,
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
        self._interval = endpoint.config.hello_interval
        self._backoffs: dict[LinkId, _Backoff] = {}  # the tree links at the last check
        self._search: _Search | None = None
        self._request = self._env.random.getrandbits(16)
        self._forwarded: ExpiringSet[tuple[NodeId, int]] = ExpiringSet(MAX_FORWARDED)
        self.hop_handlers = {wire.Scout: self._scout_received}
        self.routed_handlers = {
            wire.Fading: self._fading_received,
            wire.Spare: self._spare_received,
            wire.TakeSpare: self._take_spare_received,
        }

    def start(self) -> None:
        PeriodicTimer(self._env, self._interval, self._check_links).set(self._env.random.random())

    # ---- the ends of a weak link ----
    def _check_links(self) -> None:
        parent = self._tree.status().parent
        self._backoffs = {link: self._backoffs.get(link) or _Backoff() for link in self._tree.links.values()}
        for link, backoff in self._backoffs.items():
            peer = link.other_end(self._local)
            quality = self._qualities.of_link(link)
            if quality.value >= HYSTERESIS and self._env.now() >= backoff.due + backoff.delay * self._interval:
                backoff.delay = 1
            elif quality.value < 0 and peer == parent:
                self._start_search(link, quality)
            elif quality.value < 0 and quality.cause != "signal" and self._try_attempt(backoff):
                self._source_router.send(
                    (self._local, peer), wire.Fading(link.link_token, _encode_quality(quality.value))
                )

    def _try_attempt(self, backoff: _Backoff) -> bool:
        """Return whether the backoff has expired, and if so start a longer one."""
        now = self._env.now()
        if now < backoff.due:
            return False
        backoff.due = now + (backoff.delay - 0.5) * self._interval  # halfway between two checks
        backoff.delay = min(2 * backoff.delay, MAX_BACKOFF)
        return True

    def _fading_received(self, route: Route, message: wire.Fading) -> None:
        link = LinkId.between(self._local, route[0], message.link_token)
        if len(route) != 2 or link not in self._backoffs:
            self._endpoint.dropped("dead_link")
        elif route[0] == self._tree.status().parent:
            self._start_search(link, Quality(min(_decode_quality(message.flaw), 0.0), "parent"))

    def _start_search(self, link: LinkId, quality: Quality) -> None:
        idle = self._search is None and not self._exchanger.busy and not self._tree.status().repairing
        if idle and self._try_attempt(self._backoffs[link]):
            self._search = _Search(link, quality)
            self._request = (self._request + 1) & 0xFFFF
            self._send_scout(self._search)

    def _send_scout(self, search: _Search) -> None:
        flaw = _encode_quality(search.min_quality)
        self._endpoint.broadcast(wire.Scout(self._request, self._tree.root_path, 0, search.reach, flaw))
        self._env.call_later(REPLY_TIMEOUT * (1 + search.reach), lambda: self._select_spare(search))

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
            search.spares.append((_decode_quality(message.flaw) - HOP_PENALTY * (message.depth + old), cycle))

    def _select_spare(self, search: _Search) -> None:
        parent = self._tree.status().parent
        intact = parent is not None and self._tree.links[parent] == search.link
        if intact and not search.spares and not search.reach and len(self._tree.links) > 1:
            search.reach = MAX_REACH
            self._send_scout(search)
            return
        self._search = None
        cycle = max(search.spares)[1] if intact and search.spares else None
        self._env.record(
            "link_fading",
            link=str(search.link),
            quality=round(search.quality.value, 2),
            cause=search.quality.cause,
            cycle=None if cycle is None else list(cycle),
        )
        if cycle is None:
            return
        if old := cycle.index(self._local):
            self._source_router.send(cycle[old::-1], wire.TakeSpare(self._request, cycle))
        else:
            self._exchanger.exchange(cycle, 0)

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
        elif sender.node not in self._tree.links:
            self._offer_spare(sender.node, message, status.depth)

    def _forward_scout(self, message: wire.Scout) -> None:
        path = self._tree.root_path
        below = message.below + 1
        in_reach = below <= message.reach and below + 1 < len(path)
        if in_reach and self._forwarded.add_if_new((path[below], message.request), self._env.now()):
            self._send_with_jitter(lambda: self._endpoint.broadcast(message._replace(path=path, below=below)))

    def _offer_spare(self, neighbor: NodeId, message: wire.Scout, depth: int) -> None:
        """Reply if the link to `neighbor` is good enough, and the cycle that it closes includes the weak link."""
        prefix = message.path[: message.below + 2]
        cycle = tree_path(message.path, self._tree.root_path)
        if len(prefix) < message.below + 2 or cycle[: len(prefix)] != prefix or len(cycle) > MAX_CYCLE:
            return
        quality = self._qualities.of_neighbor(neighbor).value
        if quality >= _decode_quality(message.flaw):
            spare = wire.Spare(message.request, cycle, _encode_quality(quality), min(depth, 0xFF))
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


def _encode_quality(quality: float) -> int:
    """Return the `flaw` field: hundredths below a perfect quality of 1."""
    return min(max(round((1.0 - quality) * 100), 0), 0xFF)


def _decode_quality(flaw: int) -> float:
    return 1.0 - flaw / 100
