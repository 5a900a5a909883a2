"""The interface of a reconciliation protocol: it receives the tree's notices and controls the routing.

cugola-frey-murphy-picco-dynamic-topology, sections III-B and IV. Subscription forwarding compares the filters that each
link should have with those already sent (routing/forwarding.py); the former are a function of the table. A protocol
changes only which filters are held back on a new link and how long the entries of a lost link stay; it never touches
the hops of local clients.

Each protocol is a class without a base class, in one file with its pseudo-code: strawman, timed, notified, informed,
path. Shared behavior is in helper classes, one per file. A protocol owns its helpers and passes them callbacks:

    pending      deferred unsubscriptions for lost links                 timed, notified, informed, path
    flush        FLUSH, sent after a new link's subscriptions            notified, informed, path
    old_end      ACTIVATE, as sent by the endpoint of a lost link        informed, path
    new_end      holds back all filters until ACTIVATE, and some         informed, path
                 until T_s; uses `words` for multipart ACTIVATEs
    reservation  a broker's turn in one reconfiguration path             path

All their state is keyed by the lost link's incarnation (`reconfiguration_id`) or by the new link's, and is discarded with it. A
neighbor that returns before a timer expires is therefore treated as a separate case.

A protocol calls only its `Context`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Generic, NamedTuple, Protocol, TypeVar

from roamcast.node.filters import Filter
from roamcast.node.interfaces import Channels, LinkHandlers, LocalNode, RoutedHandlers, SourceRouting
from roamcast.node.routing.table import FilterHash, SubscriptionTable
from roamcast.node.types import LinkId, NodeId

# reconfiguration path: near old end, ..., near new end, far new end, ..., far old end
Path = tuple[NodeId, ...]

OLD_ENDS = ("old_near", "old_far")
NEW_ENDS = ("new_near", "new_far")
ANNOUNCED = 64  # links that are to open


class Replacement(NamedTuple):
    """The reconfiguration that a link about to open belongs to."""

    reconfiguration_id: LinkId
    path: Path | None


class AllFilters:
    """Contains every filter, including future ones."""

    def __init__(self, local: bool) -> None:
        """With `local`, it also contains the filters of local clients."""
        self.local = local

    def __contains__(self, key: FilterHash) -> bool:
        return True


ALL_FILTERS = AllFilters(local=True)
REMOTE_FILTERS = AllFilters(local=False)


class LinkRouting(Protocol):
    """The link operations of every routing strategy (node/routing/strategy.py): the two in figure 2."""

    def add_link(self, link: LinkId, held: Iterable[FilterHash] | AllFilters = ()) -> None:
        """A link opened: send it all needed filters, except those `held` back until `release`."""

    def remove_link(self, link: LinkId, keep: bool = False) -> None:
        """A link closed: remove its filters from the table. With `keep`, the subscriptions forwarded to other links
        because of them are not withdrawn until `let_go`."""


class Routing(LinkRouting, Protocol):
    """Further operations that subscription forwarding offers reconcilers; see node/routing/subscription.py."""

    reconfiguring: bool

    @property
    def links(self) -> Mapping[LinkId, object]: ...
    def is_needed(self, link: LinkId, key: FilterHash) -> bool: ...
    def release(self, link: LinkId, still: Iterable[FilterHash] = ()) -> None: ...
    def deferred_filters(self, lost: LinkId) -> tuple[Filter, ...]: ...
    def withdraw_deferred(self, lost: LinkId, flush: bool = True) -> None: ...
    def handle_sub(self, link: LinkId, filters: Iterable[Filter], ago: int | None) -> None: ...
    def flush(self) -> None: ...
    def after_announcements(self, action: Callable[[], object]) -> None: ...

    # a FLUSH that rides on subscriptions
    def begin_piggyback(self, reconfiguration_id: LinkId) -> None: ...
    def end_piggyback(self) -> set[LinkId]: ...

    # the steps of a reconfiguration path
    def assume_subscribed(self, link: LinkId, filters: Sequence[Filter], reconfiguration_id: LinkId) -> None: ...
    def confirm_assumed(self, link: LinkId, reconfiguration_id: LinkId) -> None: ...
    def assume_announced(self, link: LinkId, filters: Iterable[Filter]) -> None: ...
    def prune(self, link: LinkId) -> None: ...
    def remove_entries(self, link: LinkId, keys: Iterable[FilterHash]) -> None: ...
    def take_withdrawals(self, link: LinkId, most: int) -> tuple[FilterHash, ...]: ...
    def note_sent(self, link: LinkId) -> None: ...
    def send_snapshot(self, link: LinkId, asked: bool = False) -> None: ...


R_co = TypeVar("R_co", bound=LinkRouting, covariant=True)


class Context(NamedTuple, Generic[R_co]):
    """The collaborators that a protocol may call. The routing owns the table; a protocol only reads it."""

    endpoint: LocalNode
    channels: Channels
    source_router: SourceRouting  # the papers' "out of band"; it may get lost
    routing: R_co
    table: SubscriptionTable


class Reconciler(Protocol):
    link_handlers: LinkHandlers
    routed_handlers: RoutedHandlers

    def lost(self, link: LinkId) -> None: ...
    def gained(self, link: LinkId) -> None: ...
    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Path | None, role: str) -> None:
        """Link `new` replaces `lost`.

        `role` is this node's role: old_near (the seeker), old_far, new_near, new_far or on_path. A node with several
        roles gets one call for each. Called after `lost` at the old ends, and before `gained` at the new ends.
        """

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        """This link will not be replaced."""


def crossing(path: Path, new: LinkId) -> int | None:
    """The index of the near new end, where the path crosses the new link; None if it does not cross it."""
    for at in range(len(path) - 1):
        if {path[at], path[at + 1]} == {new.low, new.high}:
            return at
    return None
