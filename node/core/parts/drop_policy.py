"""The interface of a drop policy, which the setting `cache_eviction` selects."""

from abc import abstractmethod
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from roamcast.node.core.base.event_cache import CachedEvent
from roamcast.node.core.parts.part import Part
from roamcast.node.filters import Attributes
from roamcast.node.schema.plugins import PluginCrash
from roamcast.node.types import EventId


class StoredEvent(NamedTuple):
    """An event in the store of a node. Times are by that node's clock."""

    id: EventId
    attributes: Attributes
    size: int  # bytes that it takes in the store
    hops: int  # links that it has crossed
    published_at: float  # s; an estimate
    expires_at: float  # s; the end of its lifetime, or else of the time for which the node keeps it


class DropPolicy(Part):
    """Decides which event a full store drops. It has the members of `Part`."""

    @abstractmethod
    def choose_victim(self, stored: Sequence[StoredEvent]) -> StoredEvent:
        """Return one of these events, which are in the order of their arrival. Called until there is room. Required."""


def choose_entry(policy: DropPolicy, entries: Iterable[CachedEvent]) -> CachedEvent:
    """Return the policy's victim. Raises PluginCrash if it was not among the candidates."""
    candidates = list(entries)
    views = tuple(map(_view, candidates))
    victim = policy.choose_victim(views)
    for view, entry in zip(views, candidates, strict=True):
        if view is victim:
            return entry
    name = type(policy).__name__
    raise PluginCrash(f"{name}.choose_victim returned {victim!r:.60}; expected one of the events that it was given")


def _view(entry: CachedEvent) -> StoredEvent:
    event = entry.event
    return StoredEvent(
        EventId(*entry.key), event.attributes, entry.size, event.hop_count, entry.published_at, entry.expires_at
    )
