"""Epidemic recovery: brokers cache events, detect missing ones, and fetch them from other caches by gossip.

Source: costa-epidemic-reliability, sections 4 and 5. The algorithms are `push`, `subscriber_pull`, `publisher_pull` and
`combined`; `base` and `pull` hold their base classes. A *pattern* is the paper's term for a subscription filter, and
is identified by its hash, `key`.

Pull needs the publisher's sequence number for each pattern that an event matches, and publisher pull also needs the
event's route. Both travel in TAGGED_EVENT, which extends EVENT. Push uses plain events, as do local clients.

Each algorithm implements `interfaces.Recovery`.
"""

from collections.abc import Callable, Collection
from dataclasses import dataclass

from roamcast.node.core.base.event_cache import EventCache
from roamcast.node.core.base.interfaces import Channels, LocalNode, RecoveryDelivery, SourceRouting
from roamcast.node.core.routing.duplicates import SeenEvents
from roamcast.node.core.routing.table import SubscriptionTable
from roamcast.node.types import LinkId


@dataclass(frozen=True, kw_only=True)
class Context:
    """The components that an algorithm may call. `table` and `seen` are read-only, and any message may get lost."""

    endpoint: LocalNode
    channels: Channels  # for gossip and counters
    source_router: SourceRouting  # for requests and replies
    table: SubscriptionTable
    seen: SeenEvents  # events published here or received over the tree
    delivery: RecoveryDelivery
    tree_links: Callable[[], Collection[LinkId]]  # returns the open links; needed only with covering
    store: EventCache
