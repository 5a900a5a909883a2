"""The advertisements of a node's local clients (jaeger-self-managing-thesis, section 3.4.2).

The routing learns of each distinct filter once. After its last client has withdrawn it, a filter *lingers* for one to
two replay windows. A program can therefore advertise, publish and exit at once: subscriptions still find their way here
and fetch the event by replay. And advertising and withdrawing the same filter in a loop sends nothing new.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection

from roamcast.node import capacity
from roamcast.node.filters import Filter
from roamcast.node.interfaces import PUBLISHERS, Advertiser, FilterObserver, LocalNode


class Advertising:
    def __init__(self, endpoint: LocalNode, routing: Advertiser | None) -> None:
        """Without `routing`, advertisements stay on this node."""
        self._env = endpoint.env
        self._linger = endpoint.config.replay_window
        self._routing = routing
        self._of: dict[str, dict[Filter, None]] = {}  # by client, in order
        self._holders: Counter[Filter] = Counter()  # 0 while the filter lingers
        self._quota = capacity.FilterQuota(capacity.CLIENT_ADVERTISEMENTS)  # of `_holders`
        self._timed: dict[Filter, bool] = {}  # filters with a running timer: whether withdrawn again since it was set
        self._watcher: FilterObserver = lambda *_: None

    def watch(self, watcher: FilterObserver) -> None:
        self._watcher = watcher
        if self._routing is not None:
            for offered in self._holders:
                watcher(PUBLISHERS, offered, True)

    def of(self, client: str) -> Collection[Filter]:
        """A live view of the client's advertisements."""
        return self._of.get(client, ())

    def exceeded_by(self, offered: Filter) -> tuple[str, int] | None:
        """Return the unit and value of a limit that the advertisement would exceed, or None."""
        return None if offered in self._holders else self._quota.exceeded_by(offered)

    def add(self, client: str, offered: Filter) -> None:
        """Add a filter that the client does not advertise yet."""
        self._of.setdefault(client, {})[offered] = None
        if self._routing is not None and offered not in self._holders:
            self._routing.advertise(offered)
            self._watcher(PUBLISHERS, offered, True)
        if offered not in self._holders:
            self._quota.add(offered)
        self._holders[offered] += 1

    def refresh(self) -> None:
        """Renew every advertisement, including those that linger."""
        if self._routing is not None:
            for offered in self._holders:
                self._routing.advertise(offered)

    def remove(self, client: str, offered: Filter) -> None:
        """Remove a filter that the client advertises."""
        del self._of[client][offered]
        if not self._of[client]:
            del self._of[client]
        self._holders[offered] -= 1
        if self._holders[offered]:
            return
        if self._routing is None:
            del self._holders[offered]
            self._quota.remove(offered)
        elif offered in self._timed:
            self._timed[offered] = True  # a new timer each time would let a client fill the world's timer queue
        else:
            self._set_timer(self._routing, offered)

    def _set_timer(self, routing: Advertiser, offered: Filter) -> None:
        self._timed[offered] = False
        self._env.call_later(self._linger, lambda: self._expired(routing, offered))

    def _expired(self, routing: Advertiser, offered: Filter) -> None:
        if self._timed.pop(offered):
            self._set_timer(routing, offered)
        elif not self._holders[offered]:
            del self._holders[offered]
            self._quota.remove(offered)
            routing.unadvertise(offered.hash)
            self._watcher(PUBLISHERS, offered, False)
