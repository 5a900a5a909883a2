"""Make before break: a tree link whose quality falls is exchanged for a better one while it still works.

The exchange is that of jaeger-self-managing-thesis, section 4.4; using it for fading radio links is ours. The child end
of a weak link (`quality`) broadcasts a SCOUT with its root path. A neighbor on the other side of the weak link that
hears it clearly better answers with a SPARE: the cycle that their link would close, from the two root paths. If none
answers, a second SCOUT also travels REACH hops down the child's subtree, so that the new link may start there. The
child picks the best spare link, and its near end starts the exchange. A parent that misses a child's beacons says so
(FADING), because the child cannot hear that.

Nothing here can harm the tree: the exchange checks the cycle, and a link that breaks first is repaired as usual. Two
rules prevent flapping: a spare link must be BETTER than the weak one, and each search for one link doubles the pause
before the next.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Protocol

from roamcast.node import wire
from roamcast.node.interfaces import (
    Broadcaster,
    Exchanger,
    HopHandlers,
    Neighborhood,
    RoutedHandlers,
    SourceRouting,
    TreeView,
)
from roamcast.node.link.quality import Quality, QualityEstimator
from roamcast.node.types import LinkId, NodeId, Peer, Route, is_valid_route_record, tree_path
from roamcast.node.util.containers import ExpiringSet
from roamcast.node.util.timers import PeriodicTimer

BETTER = 0.3  # quality by which a spare link must exceed the weak one: 3 dB
USABLE = -0.3  # quality that a spare link needs in any case
HOP = 0.1  # quality that one hop more to the leader must make up for
REACH = 3  # hops below the weak link at which a spare link may start
CYCLE = 64  # brokers in a cycle
SPARES = 16  # answers that are kept
WAIT = 0.02  # s for answers, and as much again for each hop of reach
JITTER = 0.004  # s, so that those who heard one broadcast do not all send at once
LONGEST_PAUSE = 16  # beacon intervals between two searches for one link
PASSED = 32  # scouts that were passed on and are remembered
PERCENT = 100  # qualities travel in hundredths, counted down from 1


class Tree(TreeView, Protocol):
    """This node's place in the tree."""

    @property
    def root_path(self) -> Route: ...

    @property
    def links(self) -> Mapping[NodeId, LinkId]:
        """Open tree links by their far end."""


@dataclass(slots=True)
class _Watched:
    """A tree link, and when this node may next act on it."""

    link: LinkId
    due: float = 0.0
    pause: int = 1  # beacon intervals


@dataclass(slots=True)
class _Search:
    """The search for a spare for the link to the parent."""

    link: LinkId
    quality: Quality
    reach: int = 0
    spares: list[tuple[float, Route]] = field(default_factory=list)  # merit, cycle

    @property
    def least(self) -> float:
        return max(self.quality.value + BETTER, USABLE)


class MakeBeforeBreak:
    """Watches this node's tree links, and serves the searches of others."""

    def __init__(
        self,
        endpoint: Broadcaster,
        neighbors: Neighborhood,
        source_router: SourceRouting,
        tree: Tree,
        qualities: QualityEstimator,
        exchanger: Exchanger,
    ) -> None:
        self._endpoint, self._neighbors, self._source_router = endpoint, neighbors, source_router
        self._tree, self._qualities, self._exchanger = tree, qualities, exchanger
        self._env, self._local = endpoint.env, endpoint.local.node
        self._interval = endpoint.config.hello_interval
        self._watched: dict[LinkId, _Watched] = {}  # the tree links at the last look
        self._search: _Search | None = None
        self._request = self._env.random.getrandbits(16)
        self._passed: ExpiringSet[tuple[NodeId, int]] = ExpiringSet(PASSED)
        self.hop_handlers: HopHandlers = {wire.Scout: self._scout}
        self.routed_handlers: RoutedHandlers = {
            wire.Fading: self._fading,
            wire.Spare: self._spare,
            wire.TakeSpare: self._take,
        }

    def start(self) -> None:
        PeriodicTimer(self._env, self._interval, self._look).set(self._env.random.random())

    # ---- the ends of a weak link ------------------------------------------------------------------
    def _look(self) -> None:
        parent = self._tree.status().parent
        self._watched = {link: self._watched.get(link) or _Watched(link) for link in self._tree.links.values()}
        for link, watched in self._watched.items():
            far, quality = link.other_end(self._local), self._qualities.of_link(link)
            if quality.value >= BETTER and self._env.now() >= watched.due + watched.pause * self._interval:
                watched.pause = 1
            elif quality.value < 0 and far == parent:
                self._begin(watched, quality)
            elif quality.value < 0 and quality.cause != "signal" and self._is_due(watched):
                self._source_router.send((self._local, far), wire.Fading(link.link_token, _packed(quality.value)))

    def _is_due(self, watched: _Watched) -> bool:
        """Whether the link's pause is over; if so, a longer one begins."""
        now = self._env.now()
        if now < watched.due:
            return False
        watched.due = now + (watched.pause - 0.5) * self._interval  # between two looks, so that none is just too early
        watched.pause = min(2 * watched.pause, LONGEST_PAUSE)
        return True

    def _fading(self, route: Route, message: wire.Fading) -> None:
        watched = self._watched.get(LinkId.between(self._local, route[0], message.link_token))
        if len(route) != 2 or watched is None:
            self._endpoint.dropped("dead_link")
        elif route[0] == self._tree.status().parent:
            self._begin(watched, Quality(min(_unpacked(message.flaw), 0.0), "parent"))

    def _begin(self, watched: _Watched, quality: Quality) -> None:
        idle = self._search is None and not self._exchanger.busy and not self._tree.status().seeking
        if idle and self._is_due(watched):
            self._search = _Search(watched.link, quality)
            self._request = (self._request + 1) & 0xFFFF
            self._ask(self._search)

    def _ask(self, search: _Search) -> None:
        self._endpoint.broadcast(
            wire.Scout(self._request, self._tree.root_path, 0, search.reach, _packed(search.least))
        )
        self._env.call_later(WAIT * (1 + search.reach), lambda: self._choose(search))

    def _spare(self, route: Route, message: wire.Spare) -> None:
        cycle, search, old = message.cycle, self._search, len(route) - 2
        if search is None or message.request != self._request:
            self._endpoint.dropped("late")
        elif (
            route != (*cycle[-1:], *cycle[: old + 1])
            or cycle[old + 1 : old + 2] != (search.link.other_end(self._local),)
            or len(set(cycle)) != len(cycle)
        ):
            self._endpoint.dropped("bad_route")
        elif len(search.spares) >= SPARES:
            self._endpoint.dropped("many_replies")
        else:
            search.spares.append((_unpacked(message.flaw) - HOP * (message.depth + old), cycle))

    def _choose(self, search: _Search) -> None:
        parent = self._tree.status().parent
        intact = parent is not None and self._tree.links[parent] == search.link
        if intact and not search.spares and not search.reach and len(self._tree.links) > 1:
            search.reach = REACH
            self._ask(search)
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

    # ---- the others -------------------------------------------------------------------------------
    def _scout(self, sender: Peer, message: wire.Scout) -> None:
        path, status = message.path, self._tree.status()
        if self._local in path[:2] or sender.node not in self._neighbors.two_way or status.seeking:
            return
        if not is_valid_route_record(path[::-1], -1, sender.node) or not message.below <= message.reach <= REACH:
            self._endpoint.dropped("bad_route")
        elif sender.node == status.parent:
            self._pass_on(message)
        elif sender.node not in self._tree.links:
            self._offer(sender.node, message, status.depth)

    def _pass_on(self, message: wire.Scout) -> None:
        path, below = self._tree.root_path, message.below + 1
        reached = below <= message.reach and below + 1 < len(path)
        if reached and self._passed.add_if_new((path[below], message.request), self._env.now()):
            self._serve(lambda: self._endpoint.broadcast(message._replace(path=path, below=below)))

    def _offer(self, near: NodeId, message: wire.Scout, depth: int) -> None:
        """Answer if the link to `near` is good enough, and the cycle that it closes includes the weak link."""
        way, cycle = message.path[: message.below + 2], tree_path(message.path, self._tree.root_path)
        if len(way) < message.below + 2 or cycle[: len(way)] != way or len(cycle) > CYCLE:
            return
        quality = self._qualities.of_neighbor(near).value
        if quality >= _unpacked(message.flaw):
            spare = wire.Spare(message.request, cycle, _packed(quality), min(depth, 0xFF))
            self._serve(lambda: self._source_router.send((self._local, *way[:-1]), spare))

    def _serve(self, action: Callable[[], None]) -> None:
        if self._endpoint.limiter.allow("scout_replies"):
            self._env.call_later(self._env.random.random() * JITTER, action)
        else:
            self._endpoint.dropped("many_scouts")

    def _take(self, route: Route, message: wire.TakeSpare) -> None:
        cycle, old = message.cycle, len(route) - 1
        if cycle[: old + 1] != route[::-1] or len(cycle) < old + 2 or len(set(cycle)) != len(cycle):
            self._endpoint.dropped("bad_route")
        elif (route[0], message.request) not in self._passed:
            self._endpoint.dropped("unasked")
        else:
            del self._passed[route[0], message.request]
            self._exchanger.exchange(cycle, old)


def _packed(quality: float) -> int:
    return min(max(round((1.0 - quality) * PERCENT), 0), 0xFF)


def _unpacked(flaw: int) -> float:
    return 1.0 - flaw / PERCENT
