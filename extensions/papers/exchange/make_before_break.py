"""Make before break: exchange a fading tree link for a better one while it still works.

The exchange is from jaeger-self-managing-thesis, section 4.4; its use for fading radio links is ours.

The child end of a weak link searches for a clearly better one (spare_search.py): first among its neighbors, then from
its subtree. A parent that misses the child's beacons prompts this with FADING, since the child cannot detect that loss.

Hysteresis and exponential backoff prevent flapping. A link that breaks first is repaired as usual.
"""

from dataclasses import dataclass
from functools import partial

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange.spare_search import (
    MIN_QUALITY,
    REPLY_TIMEOUT,
    Scope,
    SpareSearch,
    decode_quality,
    encode_quality,
)
from roamcast.node.core.base.interfaces import (
    Broadcaster,
    SourceRouting,
)
from roamcast.node.core.base.layer import Layer
from roamcast.node.core.link.quality import Quality, QualityEstimator
from roamcast.node.tree.tree import RootedTree
from roamcast.node.types import LinkId, Route
from roamcast.node.util.timers import PeriodicTimer

HYSTERESIS = 0.3  # quality by which a spare link must exceed the weak one: 3 dB
MAX_REACH = 3  # hops below the weak link at which a spare link may start
MAX_BACKOFF = 16  # beacon intervals between two searches for one link


@dataclass(slots=True)
class _Backoff:
    """The earliest time (s) of the next search for a tree link, and the delay after it."""

    due: float = 0.0
    delay: int = 1  # beacon intervals


class MakeBeforeBreak(Layer):
    """Monitors this node's tree links."""

    def __init__(
        self,
        endpoint: Broadcaster,
        source_router: SourceRouting,
        tree: RootedTree,
        qualities: QualityEstimator,
        search: SpareSearch,
    ) -> None:
        super().__init__()
        self._endpoint = endpoint
        self._source_router = source_router
        self._tree = tree
        self._qualities = qualities
        self._search = search
        self._env = endpoint.env
        self._local = endpoint.local.node
        self._interval = endpoint.config.hello_interval
        self._backoffs: dict[LinkId, _Backoff] = {}  # the tree links at the last check
        self.routed_handlers = {wire.Fading: self._fading_received}

    def start(self) -> None:
        PeriodicTimer(self._env, self._interval, self._check_links).set(self._env.random.random())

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
                    (self._local, peer), wire.Fading(link.link_token, encode_quality(quality.value))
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
            self._start_search(link, Quality(min(decode_quality(message.flaw), 0.0), "parent"))

    def _start_search(self, link: LinkId, quality: Quality) -> None:
        if self._search.is_idle and self._try_attempt(self._backoffs[link]):
            min_quality = max(quality.value + HYSTERESIS, MIN_QUALITY)
            scopes = [Scope(reach, REPLY_TIMEOUT * (1 + reach)) for reach in (0, MAX_REACH)]
            self._search.replace_link(link, min_quality, scopes, partial(self._record, link, quality))

    def _record(self, link: LinkId, quality: Quality, cycle: Route | None) -> None:
        self._env.record(
            "link_fading",
            link=str(link),
            quality=round(quality.value, 2),
            cause=quality.cause,
            cycle=None if cycle is None else list(cycle),
        )
