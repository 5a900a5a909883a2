"""Subscription forwarding: subscriptions spread over the tree, and events follow the reverse paths.

cugola-frey-murphy-picco-dynamic-topology, section II-A and figure 2; cugola-murphy-picco-mobile-environment, section 2.

A link *needs* the filters of all other hops. The broker remembers the filters *announced* on each link (announced.py)
and sends only the difference. Figure 2's rule follows: a link's needs change only with a filter's first and second
subscriber; see `add_entry` and `remove_entry`. Covering and advertisements reduce the announced set (announcer.py),
reconcilers delay changes (overrides.py), and digests repair any disagreement (resync.py).
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import partial

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base.interfaces import Digest
from roamcast.node.core.routing.announcements import barrier
from roamcast.node.core.routing.announcements.announced import WILDCARD, AnnouncedFilters, send_changes
from roamcast.node.core.routing.announcements.announcer import Announcer
from roamcast.node.core.routing.announcements.merged import MergedFilters
from roamcast.node.core.routing.announcements.simple import OwnerAdapter, with_owners
from roamcast.node.core.routing.overrides import ALL_FILTERS, AllFilters, Overrides
from roamcast.node.core.routing.propagation import PropagatingStrategy
from roamcast.node.core.routing.resync import Resync
from roamcast.node.core.routing.route_log import RouteLog, is_replayable
from roamcast.node.core.routing.strategy import Context
from roamcast.node.core.routing.table import FilterHash, Hop, batches
from roamcast.node.environment import Timer
from roamcast.node.filters import Filter
from roamcast.node.filters.cover_index import CoverIndex
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import LinkId, NodeId
from roamcast.node.wire.events import AnyEvent

RETRY_DELAY = 2.0  # s from a withdrawal until full links try again to announce all their filters


@mypyc_attr(allow_interpreted_subclasses=True)
class SubscriptionForwarding(PropagatingStrategy):
    """Simple, identity-based, covering or merging forwarding. Table changes accumulate until `flush` sends them."""

    def __init__(self, ctx: Context, config: NodeConfig | None = None) -> None:
        """`config` replaces the node's `forwarding` and `backfill_window`."""
        config = config or ctx.endpoint.config
        super().__init__(ctx, config.backfill_window)
        forwarding = config.forwarding
        self.announces_unchanged = forwarding == "identity"  # so that a filter's hash leads to its subscribers
        self._covering = forwarding in ("covering", "merging")
        self._merging = forwarding == "merging"
        if self._covering:
            self.table.cover = CoverIndex()
        is_logged = ctx.record_events and is_replayable(config)
        self._route_log = RouteLog(self._env, self.table, self._covering) if is_logged else None
        self._announcers: dict[LinkId, Announcer] = {}
        self._lagging: dict[LinkId, Announcer] = {}  # links whose SUBs wait for the work queue or flow control
        self._barrier = barrier.Barrier(self._env, self._end_waiting)
        self._may_wait = ctx.announcements_may_wait
        self._retry_timer: Timer | None = None
        self._owners: OwnerAdapter | None = None
        if forwarding == "simple":
            self._channels = self._owners = OwnerAdapter(ctx.endpoint, ctx.channels, self.link_handlers)
            self.link_handlers[wire.Owned] = self._owners.received
        self.overrides = Overrides(self.table.quota)
        self.reconfiguring = False  # a lock, held by one planned exchange or one reconfiguration path
        self.unsent: dict[LinkId, AnnouncedFilters] = {}  # the links with changes for `flush`
        self._flush_id: LinkId | None = None
        self._piggybacked: set[LinkId] = set()
        self._resync = Resync(ctx.endpoint, self._channels, self.table, self)
        self.link_handlers |= {
            wire.Sub: self._sub_received,
            wire.Unsub: self._unsub_received,
            wire.Resync: self._resync.request_received,
            wire.Snapshot: self._resync.snapshot_received,
        }

    def _open(self, link: LinkId, missed_since: float | None) -> None:
        if self._merging:
            progressed = partial(self._progressed, link)
            announced: AnnouncedFilters = MergedFilters(
                missed_since, self._announced_quota, self._endpoint.work, progressed
            )
        else:
            announced = AnnouncedFilters(missed_since, self._covering, self._announced_quota)
        self.links[link] = announced
        self._announcers[link] = Announcer(self._endpoint, link, announced, self, self._has_room, self._progressed)

    # ---- tree links, driven by the reconciler
    def add_link(self, link: LinkId, held: Iterable[FilterHash] | AllFilters = ()) -> None:
        """Announce the needed filters on a new link, except those `held` back until `release`."""
        if link in self.links:
            return
        self._open(link, self._missed_since(link))
        self.overrides.hold(link, held)
        if held is not ALL_FILTERS:
            self._announce_needed(link, self.table.hashes())
            self.flush()

    def remove_link(self, link: LinkId, keep: bool = False) -> None:
        """Remove a closed link's entries. With `keep`, their UNSUBs wait for `withdraw_deferred`."""
        if link not in self.links:
            return
        super().remove_link(link)
        self._announcers.pop(link).close()
        self.overrides.remove_link(link)
        self.unsent.pop(link, None)
        self._lagging.pop(link, None)
        self._resync.remove_link(link)
        filters = dict(self.table.filters_of(link))
        if keep:
            self.overrides.defer(link, filters)
        self._remove_all(link, filters)
        self._retry_full_links_later()
        self.flush()

    def release(self, link: LinkId, still_held: Iterable[FilterHash] = ()) -> None:
        """Announce the needed filters that were held back on the link, except those `still_held`."""
        held = self.overrides.release(link)
        if link not in self.links:
            return
        self.overrides.hold(link, still_held)
        self._announce_needed(link, self.table.hashes() if isinstance(held, AllFilters) else sorted(held))
        self.flush()

    def _announce_needed(self, link: LinkId, keys: Sequence[FilterHash]) -> None:
        for key in keys:
            if self.is_needed(link, key):
                self.on_needed(link, self.table.filter(key), self.links[link].missed_since)

    def holds_back(self, link: LinkId) -> bool:
        return bool(self.overrides.held.get(link))

    def deferred_filters(self, lost: LinkId) -> tuple[Filter, ...]:
        """Return the filters of a lost link that have not been withdrawn yet."""
        return tuple(self.overrides.deferred.get(lost, {}).values())

    def withdraw_deferred(self, lost: LinkId, flush: bool = True) -> None:
        """Withdraw a lost link's filters from the links that no longer need them."""
        keys = self.overrides.take_deferred(lost)
        for link in self.links:
            self._withdraw_unneeded(link, keys)
        if flush:
            self.flush()

    def _withdraw_unneeded(self, link: LinkId, keys: Iterable[FilterHash]) -> None:
        for key in [key for key in keys if key in self.links[link].filters]:
            if not self.is_needed(link, key):
                self.overrides.discard_held(link, key)
            self._announcers[link].remove(key)  # even a needed filter may have lost its advertisements
        self._note_changes(link)

    # ---- the steps of a reconfiguration path (node/reconcile/path.py); `flush` ends them
    def assume_subscribed(self, link: LinkId, filters: Sequence[Filter], reconfiguration_id: LinkId) -> None:
        """Add entries as if the peer had subscribed with backfill. Its UNSUBs are ignored until `confirm_assumed`."""
        if link in self.links:
            self.overrides.assume(link, (subscription.hash for subscription in filters), reconfiguration_id)
            since = self._missed_since(link)
            added = [subscription for subscription in filters if self.add_entry(link, subscription, since)]
            self.backfill(link, added, since)

    def confirm_assumed(self, link: LinkId, reconfiguration_id: LinkId) -> None:
        """Note that the peer now knows the entries assumed by this reconfiguration."""
        self.overrides.confirm(link, reconfiguration_id)
        if link in self.links:
            self._resync.changed(link)

    def assume_announced(self, link: LinkId, filters: Iterable[Filter]) -> None:
        """Count filters as announced because the peer has assumed them. Call `prune` once the table is updated."""
        if link in self.links:
            for subscription in filters:
                self.links[link].assume(subscription)

    def prune(self, link: LinkId) -> None:
        """Withdraw the announced filters that the link does not need."""
        announced = self.links.get(link)
        if announced is None:
            return
        unneeded = [key for key in announced.filters if not self.is_needed(link, key)]
        self._withdraw_unneeded(link, unneeded)
        if self._covering:
            self._announcers[link].remove_covered()
        self.unsent[link] = announced

    def remove_entries(self, link: LinkId, keys: Iterable[FilterHash]) -> None:
        """Apply an UNSUB from the link, without flushing."""
        assumed = self.overrides.assumed_of(link)
        keys = [key for key in keys if key != WILDCARD.hash] if link in self._fallback_links else keys
        self._remove_all(link, [key for key in keys if key not in assumed])
        if link in self.links:
            self._resync.changed(link)

    def take_withdrawals(self, link: LinkId, limit: int) -> tuple[FilterHash, ...]:
        """Remove and return up to `limit` unsent withdrawals, so that another message can carry them."""
        return self.links[link].take_withdrawals(limit) if link in self.links else ()

    def note_sent(self, link: LinkId) -> None:
        """Note that a message that changes the peer's entries was just sent."""
        if link in self.links:
            self.links[link].position = self._channels.sent_position(link)

    def send_snapshot(self, link: LinkId, asked: bool = False) -> None:
        """Send all announced filters. Snapshots that the peer `asked` for are rate-limited."""
        if link in self.links:
            (self._resync.reply if asked else self._resync.send)(link)

    def has_unconfirmed(self, link: LinkId) -> bool:
        """Return whether the link has assumed entries that its peer does not know yet."""
        return link in self.overrides.assumed

    # ---- the steps of a link that is replaced while it works
    def add_planned_link(self, link: LinkId) -> None:
        """Like `add_link`, but without backfill, because the peer has missed nothing."""
        self._open(link, None)
        self._announce_needed(link, self.table.hashes())
        self.flush()

    def reset_backfill(self, link: LinkId) -> None:
        """Pass future backfill requests on over this link, because it now leads to other publishers."""
        if (announced := self.links.get(link)) is not None:
            announced.requested_since = dict.fromkeys(announced.with_wildcard(), self._env.now())

    def announce_counters(self, link: LinkId) -> None:
        """Let pull recovery repeat its numbers on a link that was blocked, so that the peer can detect its losses."""
        if self._recovery is not None:
            for key in self.table.filters_of(link):
                self._recovery.link_subscribed(link, key)

    def entries_as_subs(self, link: LinkId) -> list[wire.Message]:
        """Return the SUBs that would give another link the entries of this one."""
        subs = [wire.Sub(batch, None) for batch in batches(self.table.filters_of(link).values())]
        return [with_owners(sub) if self._owners else sub for sub in subs]

    def is_reconciling(self, link: LinkId) -> bool:
        """Return whether a reconciler still withholds or assumes filters on this link."""
        return self.holds_back(link) or self.has_unconfirmed(link)

    def clear_entries(self, link: LinkId) -> None:
        """Withdraw all entries of the link."""
        self._fallback_links.discard(link)
        self._remove_all(link, list(self.table.filters_of(link)))
        self._resync.changed(link)
        self.flush()

    def reannounce(self, link: LinkId, held: Collection[FilterHash], missed: bool) -> None:
        """Send the differences from the filters `held` by the peer. After `missed` events, send all, with backfill."""
        announced = self.links[link]
        announced.reannounce(held, missed, self._missed_since(link) if missed else None)
        self.unsent[link] = announced
        self.flush()

    # ---- FLUSH piggybacked on SUB (node/reconcile/flush.py)
    def begin_piggyback(self, reconfiguration_id: LinkId) -> None:
        """Attach this reconfiguration's FLUSH to the last SUB on each link, until `end_piggyback`."""
        self._flush_id = reconfiguration_id
        self._piggybacked = set()

    def end_piggyback(self) -> set[LinkId]:
        """Return the links on which a SUB carried the FLUSH."""
        links = self._piggybacked
        self._flush_id = None
        self._piggybacked = set()
        return links

    # ---- local clients
    def refresh(self, subscriptions: Iterable[tuple[str, Filter]]) -> None:
        for client, plain in subscriptions:
            self.add_entry(client, self._owners.subscription(client, plain) if self._owners else plain)
        self.flush()

    def unsubscribe_all(self, client: str, keys: Sequence[FilterHash]) -> None:
        self._remove_all(client, [self._owners.key(client, key) for key in keys] if self._owners else keys)
        self.flush()

    # ---- messages from tree neighbors
    def _sub_received(self, link: LinkId, message: wire.Sub) -> None:
        self.handle_sub(link, message.filters, message.since)

    def handle_sub(self, link: LinkId, filters: Iterable[Filter], ago: int | None) -> None:
        """Add a peer's filters, and backfill the last `ago` * SINCE_UNIT seconds unless `ago` is None."""
        if link not in self.links:
            self._endpoint.dropped("dead_link")
            return
        since = self._decode_since(ago)
        filters = [
            subscription
            for subscription in filters
            if self.add_entry(link, subscription, since) or link in self.table.hops_of(subscription.hash)
        ]
        self._resync.changed(link)
        self.flush()
        self.backfill(link, filters, since)

    def _unsub_received(self, link: LinkId, message: wire.Unsub) -> None:
        if link not in self.links:
            self._endpoint.dropped("dead_link")
            return
        self.remove_entries(link, message.filters)
        self.flush()

    def digests_received(self, node: NodeId, digests: Sequence[Digest]) -> None:
        self._resync.digests_received(node, digests)

    def digests(self) -> list[Digest]:
        return self._resync.digests()

    # ---- events
    def next_hops(self, event: AnyEvent, in_link: LinkId | None) -> tuple[list[LinkId], list[str]]:
        return self.table.match(event.attributes)

    # ---- table changes (figure 2)
    def add_entry(self, hop: Hop, subscription: Filter, since: float | None = None) -> bool:
        """Add an entry without flushing. Return False if it existed, or if the wildcard had to replace it.

        `since` is the time (s) from which the hop may have missed events; the request is passed on to other links.
        """
        is_new = subscription.hash not in self.table.filters_of(hop)
        if is_new and type(hop) is LinkId and not self._admits(hop, subscription):
            self.add_entry(hop, WILDCARD, since)
            self.backfill(hop, [WILDCARD], since)
            return False
        if is_new:
            self._add_new_entry(hop, subscription, since)
        if since is not None:
            self._needed_since = min(self._needed_since, since)  # for the links that open later
            for link, announcer in self._announcers.items():
                if link != hop:
                    announcer.request_backfill(subscription.hash, since)
                    self._note_changes(link)
        return is_new

    def _add_new_entry(self, hop: Hop, subscription: Filter, since: float | None) -> None:
        key = subscription.hash
        hops = self.table.hops_of(key)
        before = len(hops)
        only = next(iter(hops)) if before == 1 else None
        self.table.add(hop, subscription)
        if self._route_log is not None:
            self._route_log.note(hop, key)
        if self._recovery is not None and type(hop) is LinkId:
            self._recovery.link_subscribed(hop, key)
        elif self._recovery is not None:
            self._recovery.client_subscribed(key)
        if before == 0:  # the first subscriber: SUB to all other neighbors
            for link in self.links:
                if link != hop:
                    self.on_needed(link, subscription, since)
        elif before == 1 and only in self.links:  # the second: SUB to the first
            self.on_needed(only, subscription, since)
        if before and type(hop) is str:
            self.on_local_subscriber(subscription, since)

    def on_local_subscriber(self, subscription: Filter, since: float | None) -> None:
        """Announce a filter on the links that held it back, because a local client has subscribed to it."""
        for link in [link for link in self.overrides.held if link in self.links]:
            self.on_needed(link, subscription, since)

    def remove_entry(self, hop: Hop, key: FilterHash) -> bool:
        """Remove an entry without flushing, and return whether it existed (figure 2, processUnsubFrom)."""
        removed = self.table.remove(hop, key)
        if removed is None:
            return False
        if self._route_log is not None:
            self._route_log.note(hop, key)
        if self._recovery is not None and type(hop) is LinkId:
            self._recovery.link_unsubscribed(removed)
        elif self._recovery is not None and not self.table.is_local(key):
            self._recovery.client_unsubscribed(key)
        hops = self.table.hops_of(key)
        if not hops:  # no subscriber is left: UNSUB to all other neighbors
            for link in self.links:
                if link != hop:
                    self.on_unneeded(link, key)
        elif len(hops) == 1 and (only := next(iter(hops))) in self.links:  # one is left: UNSUB to that one
            self.on_unneeded(only, key)
        return True

    def _remove_all(self, hop: Hop, keys: Iterable[FilterHash]) -> None:
        for key in keys:
            self.remove_entry(hop, key)

    def restore(self, hop: Hop, filters: Mapping[FilterHash, Filter]) -> None:
        changed = sorted(set(filters) ^ set(self.table.filters_of(hop)))
        super().restore(hop, filters)
        if self._route_log is not None:
            for key in changed:
                self._route_log.note(hop, key)
            self._route_log.write(self.links)

    def add_snapshot_entries(self, link: LinkId, filters: Iterable[Filter]) -> int:
        """Add a snapshot's filters and return the number of new entries."""
        since = self._missed_since(link)
        added = [subscription for subscription in filters if self.add_entry(link, subscription, since)]
        self.flush()
        self.backfill(link, added, since)
        return len(added)

    def replace_entries(
        self, link: LinkId, filters: Sequence[Filter], admitted: Iterable[FilterHash] = ()
    ) -> tuple[int, int]:
        """Keep only these and the `admitted` filters for the link. Return the numbers added and removed."""
        assumed = self.overrides.assumed_of(link)  # the snapshot predates these, like an UNSUB
        retained = assumed.union(admitted, (subscription.hash for subscription in filters))
        obsolete = [key for key in self.table.filters_of(link) if key not in retained]
        if WILDCARD.hash not in retained:
            self._fallback_links.discard(link)
        self._remove_all(link, obsolete)
        return self.add_snapshot_entries(link, filters), sum(key not in self.table.filters_of(link) for key in obsolete)

    def is_needed(self, link: LinkId, key: FilterHash) -> bool:
        """Return whether a hop other than this link subscribes to the filter."""
        hops = self.table.hops_of(key)
        return len(hops) > (link in hops)

    def on_needed(self, link: LinkId, subscription: Filter, since: float | None = None) -> None:
        """Queue the SUB for a filter that the link now needs."""
        if self.overrides.held and self.is_held(link, subscription.hash):
            return
        self._announcers[link].add(subscription, since)
        self._note_changes(link)
        if self.links[link].overflowed and self._covering:  # the new filter may replace many
            self._retry_full_links_later()

    def advertised_on(self, link: LinkId) -> Mapping[FilterHash, Filter] | None:
        """Return the advertisements from a link, or None if routing ignores advertisements."""
        return None

    def is_deferred(self, key: FilterHash) -> bool:
        """Whether a reconciler defers the withdrawal of this filter."""
        return self.overrides.is_deferred(key)

    def is_held(self, link: LinkId, key: FilterHash) -> bool:
        """Whether a reconciler holds the filter back. Only ALL_FILTERS includes the filters of local clients."""
        held = self.overrides.held.get(link, ())
        return key in held and (held is ALL_FILTERS or not self.table.is_local(key))

    def on_unneeded(self, link: LinkId, key: FilterHash) -> None:
        """Queue the UNSUB for a filter that the link no longer needs."""
        self.overrides.discard_held(link, key)
        self._announcers[link].remove(key)
        self._note_changes(link)
        if self.links[link].overflowed:
            self._retry_full_links_later()

    # ---- sending changes
    def flush(self) -> None:
        """Send the queued changes of all links."""
        if self._route_log is not None:
            self._route_log.write(self.links)
        if self._lagging and (self.reconfiguring or not self._may_wait):
            self._enable_wildcards()
        if self.unsent:
            sent = self.unsent
            self.unsent = {}
            if any(announced.to_unsub for announced in sent.values()):
                self._retry_full_links_later()
            flush_id = None if self._lagging else self._flush_id
            links = send_changes(self._channels, sent, self._encode_since, flush_id)
            if flush_id is not None:
                self._piggybacked.update(links)
        if self._lagging:
            self._barrier.close()
        else:
            self._barrier.open()

    def after_announcements(self, action: Callable[[], object]) -> None:
        self._barrier.run(action)

    def discard(self) -> None:
        """Stop all deferred work, because the table is no longer in use."""
        for announcer in self._announcers.values():
            announcer.close()
        if self._retry_timer is not None:
            self._retry_timer.cancel()

    def _note_changes(self, link: LinkId) -> None:
        """Prepare the next `flush` after a call to the link's announcer."""
        announced = self.links[link]
        announcer = self._announcers[link]
        if announced.has_changes:
            self.unsent[link] = announced
        if announcer.is_lagging:
            self._lagging[link] = announcer
        else:
            self._lagging.pop(link, None)

    def _progressed(self, link: LinkId) -> None:
        self._note_changes(link)
        self.flush()

    # ---- the wildcard fallback: subscribe to all events on a link until its filters can be sent
    def _end_waiting(self) -> None:
        self._enable_wildcards()
        self.flush()

    def _enable_wildcards(self) -> None:
        for link, announcer in list(self._lagging.items()):
            waited = barrier.TIMEOUT if self._may_wait else 0
            self._endpoint.limiter.limit_reached("wildcard_announcement_delay", waited, f"seconds, link {link}")
            announcer.enable_wildcard()
            self._note_changes(link)

    def _retry_full_links_later(self) -> None:
        if self._retry_timer is None and any(announced.overflowed for announced in self.links.values()):
            self._retry_timer = self._env.call_later(RETRY_DELAY, self._retry_full_links)

    def _retry_full_links(self) -> None:
        self._retry_timer = None
        for link, announced in self.links.items():
            if announced.overflowed:
                self._announcers[link].synchronize()
                self._note_changes(link)
        self.flush()
