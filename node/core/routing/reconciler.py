"""The interface between the core and a reconciliation protocol (node/reconcile/)."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from roamcast.node.core.base.component import Component
from roamcast.node.core.base.interfaces import Channels, LocalNode, SourceRouting
from roamcast.node.core.routing.overrides import AllFilters
from roamcast.node.core.routing.table import FilterHash, SubscriptionTable
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId, NodeId

type Path = tuple[NodeId, ...]  # near old end, ..., near new end, far new end, ..., far old end

OLD_ENDS = ("old_near", "old_far")
NEW_ENDS = ("new_near", "new_far")


class LinkRouting(Protocol):
    """The two operations of figure 2, which every routing strategy has."""

    def add_link(self, link: LinkId, held: Iterable[FilterHash] | AllFilters = ()) -> None:
        """Announce the table's filters on a new link, except those `held` back until `release`."""

    def remove_link(self, link: LinkId, keep: bool = False) -> None:
        """Remove a link's entries. With `keep`, defer the resulting unsubscriptions until `withdraw_deferred`."""


class Routing(LinkRouting, Protocol):
    """Further operations that subscription forwarding offers reconcilers; see node/core/routing/subscription.py."""

    reconfiguring: bool

    @property
    def links(self) -> Mapping[LinkId, object]: ...
    def is_needed(self, link: LinkId, key: FilterHash) -> bool: ...
    def release(self, link: LinkId, still_held: Iterable[FilterHash] = ()) -> None: ...
    def deferred_filters(self, lost: LinkId) -> tuple[Filter, ...]: ...
    def withdraw_deferred(self, lost: LinkId, flush: bool = True) -> None: ...
    def handle_sub(self, link: LinkId, filters: Iterable[Filter], ago: int | None) -> None: ...
    def flush(self) -> None: ...
    def after_announcements(self, action: Callable[[], object]) -> None: ...

    # piggybacked FLUSH
    def begin_piggyback(self, reconfiguration_id: LinkId) -> None: ...
    def end_piggyback(self) -> set[LinkId]: ...

    # the steps of a reconfiguration path
    def assume_subscribed(self, link: LinkId, filters: Sequence[Filter], reconfiguration_id: LinkId) -> None: ...
    def confirm_assumed(self, link: LinkId, reconfiguration_id: LinkId) -> None: ...
    def assume_announced(self, link: LinkId, filters: Iterable[Filter]) -> None: ...
    def prune(self, link: LinkId) -> None: ...
    def remove_entries(self, link: LinkId, keys: Iterable[FilterHash]) -> None: ...
    def take_withdrawals(self, link: LinkId, limit: int) -> tuple[FilterHash, ...]: ...
    def note_sent(self, link: LinkId) -> None: ...
    def send_snapshot(self, link: LinkId, asked: bool = False) -> None: ...


@dataclass(frozen=True, kw_only=True)
class Context[R: LinkRouting]:
    """The components that a protocol may call. The table is read-only."""

    endpoint: LocalNode
    channels: Channels
    source_router: SourceRouting  # the paper's out-of-band channel; unreliable
    routing: R
    table: SubscriptionTable


class Reconciler(Component, ABC):
    """A reconciliation protocol, which the routing core notifies of every change of the tree."""

    @abstractmethod
    def lost(self, link: LinkId) -> None:
        """Remove a lost link from the routing."""

    @abstractmethod
    def gained(self, link: LinkId) -> None:
        """Add a new link to the routing."""

    @abstractmethod
    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Path | None, role: str) -> None:
        """Note that `new` replaces `lost`. Called after `lost` at the old ends, and before `gained` at the new ends.

        `role` is old_near, old_far, new_near, new_far or on_path. A broker with several roles gets one call for each.
        """

    @abstractmethod
    def abandoned(self, reconfiguration_id: LinkId) -> None:
        """Note that the lost link will not be replaced."""


class LinksOnly(Reconciler):
    """For a strategy without subscription tables, which has nothing to reconcile."""

    def __init__(self, routing: LinkRouting) -> None:
        super().__init__()
        self._routing = routing

    def lost(self, link: LinkId) -> None:
        self._routing.remove_link(link)

    def gained(self, link: LinkId) -> None:
        self._routing.add_link(link)

    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Path | None, role: str) -> None:
        """Do nothing."""

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        """Do nothing."""
