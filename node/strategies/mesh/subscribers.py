"""A bounded table of other nodes' subscriptions."""

from collections.abc import Iterable, Iterator, Mapping
from typing import cast

from roamcast.node.core.base import capacity
from roamcast.node.filters import Filter, Index
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.ratelimit import RateLimiter

# The table holds this many nodes, which bounds the memory that forged ids can take.
MAX_SUBSCRIBERS = 4096
# These filters match every event. They stand in for filters that do not fit.
WILDCARD = (Filter(),)


class Subscribers(Mapping[int, tuple[Filter, ...]]):
    """The filters of other nodes, by node id.

    A node whose filters do not fit counts as subscribed to everything. Beyond 4,096 nodes, the one that was updated
    longest ago is forgotten. Both cases record `limit_reached`.
    """

    def __init__(self, limiter: RateLimiter) -> None:
        self._limiter = limiter
        self._filters: BoundedDict[int, tuple[Filter, ...]] = BoundedDict(MAX_SUBSCRIBERS)
        self._quota = capacity.FilterQuota(capacity.TABLE_FILTERS)
        self._index = Index()

    def __getitem__(self, node: int) -> tuple[Filter, ...]:
        return self._filters[node]

    def __iter__(self) -> Iterator[int]:
        return iter(self._filters)

    def __len__(self) -> int:
        return len(self._filters)

    def update(self, node: int, filters: Iterable[Filter]) -> None:
        """Replace a node's filters. Without any, the node is removed."""
        filters = tuple(dict.fromkeys(filters))
        if filters == self._filters.get(node):
            self._filters.move_to_end(node)
            return
        self.remove(node)
        if not filters:
            return
        if len(self) >= MAX_SUBSCRIBERS:
            self._limiter.limit_reached("subscribers", MAX_SUBSCRIBERS)
            self.remove(next(iter(self)))
        self._add(node, filters)
        if exceeded := self._quota.exceeded_by(*WILDCARD):
            self._limiter.limit_reached("subscriber_filters", exceeded[1], exceeded[0])
            self.remove(node)
            self._add(node, WILDCARD)

    def remove(self, node: int) -> None:
        """Forget a node, if it is known."""
        for subscription in self._filters.pop(node, ()):
            self._quota.remove(subscription)
            self._index.remove(subscription, node)

    def matching(self, event: Event) -> list[int]:
        """Return the nodes with a filter that matches the event, sorted."""
        return sorted(cast("set[int]", self._index.match(event.attributes)))

    def _add(self, node: int, filters: tuple[Filter, ...]) -> None:
        self._filters.put(node, filters)
        for subscription in filters:
            self._quota.add(subscription)
            self._index.add(subscription, node)
