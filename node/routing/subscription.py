"""Subscription forwarding as wanted against told, identity- or covering-based.

cugola-murphy-picco-mobile-environment, section 2; cugola-frey-murphy-picco-dynamic-topology,
section II-A and figure 2. For each link what should be told is a function of the table: the
filters of the local clients and of all other links (identity: the set; covering: its minimal
cover), less what a reconciler holds back on the link, plus what it does not withdraw yet. What
was told is remembered and the difference is sent, SUB before UNSUB. Figure 2's rule (the first
subscriber of a filter is told to all others, the second to the first) is what falls out of it:
a filter's hops change what is wanted only when they go from none to one, from one to two, or back.
So with identity the work is in proportion to the change. Covering and advertisements compare filters
(announcer.py). If that has to wait, so do the messages that must follow the subscriptions (barrier.py).
Simple forwarding (simple.py) builds on identity, and merging (merged.py) on covering.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import partial

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Timer
from roamcast.node.filters import Filter
from roamcast.node.filters.cover_index import CoverIndex
from roamcast.node.interfaces import Digest
from roamcast.node.reconcile import ALL_FILTERS, AllFilters
from roamcast.node.routing import barrier
from roamcast.node.routing.announced import WILDCARD, AnnouncedFilters, send_differences
from roamcast.node.routing.announcer import Announcer
from roamcast.node.routing.merged import MergedFilters
from roamcast.node.routing.overrides import Overrides
from roamcast.node.routing.propagation import PropagatingStrategy
from roamcast.node.routing.resync import Resync
from roamcast.node.routing.simple import OwnerAdapter, with_owners
from roamcast.node.routing.strategy import Context
from roamcast.node.routing.table import FilterHash, Hop, batches
from roamcast.node.types import LinkId, NodeId
from roamcast.node.wire.events import AnyEvent

RETRY_DELAY = 2.0  # s from a withdrawal until full links try again to announce all their filters


class SubscriptionForwarding(PropagatingStrategy):
    """Besides what all strategies have: what tree neighbors were told. What reconcilers except from that is in
    `holding`, what heals a difference that is left in `resync`."""

    def __init__(self, ctx: Context, config: NodeConfig | None = None) -> None:
        """`config` replaces the node's `forwarding` and `replay_window`."""
        config = config or ctx.endpoint.config
        super().__init__(ctx, config.replay_window)
        forwarding = config.forwarding
        self._covering = forwarding in ("covering", "merging")
        self._merging = forwarding == "merging"
        if self._covering:
            self.table.cover = CoverIndex()
        self._announcers: dict[LinkId, Announcer] = {}
        self._late: dict[LinkId, Announcer] = {}
        self._barrier = barrier.Barrier(self._env, self._end_waiting)
        self._may_wait = ctx.announcements_may_wait
        self._retry_timer: Timer | None = None
        self._owners: OwnerAdapter | None = None
        if forwarding == "simple":
            self._channels = self._owners = OwnerAdapter(ctx.endpoint, ctx.channels, self.link_handlers)
            self.link_handlers[wire.Owned] = self._owners.received
        self.overrides = Overrides(self.table.quota)
        self.reconfiguring = False  # a lock, held by one planned exchange or one reconfiguration path
        self.unsent: dict[LinkId, AnnouncedFilters] = {}  # what `flush` sends
        self._rider: LinkId | None = None
        self._ridden: set[LinkId] = set()
        self._resync = Resync(ctx.endpoint, self._channels, self.table, self)
        self.link_handlers |= {
            wire.Sub: self._sub_received,
            wire.Unsub: self._unsub_received,
            wire.Resync: self._resync.requested,
            wire.Snapshot: self._resync.snapshot_received,
        }

    def _open(self, link: LinkId, missed_since: float | None) -> AnnouncedFilters:
        if self._merging:
            progressed = partial(self._progressed, link)
            state: AnnouncedFilters = MergedFilters(
                missed_since, self._announced_quota, self._endpoint.work, progressed
            )
        else:
            state = AnnouncedFilters(missed_since, self._covering, self._announced_quota)
        self.links[link] = state
        self._announcers[link] = Announcer(self._endpoint, link, state, self, self._has_room, self._progressed)
        return state

    # ---- links come and go: what reconcilers ask ------------------------------------------------
    def add_link(self, link: LinkId, held: Iterable[FilterHash] | AllFilters = ()) -> None:
        """A link opened: tell it all that is wanted, except the filters `held` back until `release`."""
        if link in self.links:
            return
        state = self._open(link, self._missed_since(link))
        self.overrides.hold(link, held)
        if held is not ALL_FILTERS:
            self._tell_all(link, state)

    def _tell_all(self, link: LinkId, state: AnnouncedFilters) -> None:
        self._tell_wanted(link, state, [key for key, _ in self.table])
        self.flush()

    def remove_link(self, link: LinkId, keep: bool = False) -> None:
        """A link closed: its filters leave the table. With `keep`, what was told to others because
        of them is not withdrawn before `let_go(link)`."""
        if link not in self.links:
            return
        del self.links[link]
        self._announcers.pop(link).close()
        self.overrides.forget(link)
        self._fallback_links.discard(link)
        self.unsent.pop(link, None)
        self._late.pop(link, None)
        self._resync.forget(link)
        if self._replay is not None:
            self._replay.forget(link)
        filters = dict(self.table.filters_of(link))
        if keep:
            self.overrides.keep(link, filters)
        self._take_out(link, filters)
        self._retry_full_links_later()
        self.flush()

    def release(self, link: LinkId, still: Iterable[FilterHash] = ()) -> None:
        """Tell the link what was held back on it and is still wanted, except what is `still` held."""
        held = self.overrides.release(link)
        state = self.links.get(link)
        if state is None:
            return
        self.overrides.hold(link, still)
        self._tell_wanted(link, state, [key for key, _ in self.table] if isinstance(held, AllFilters) else sorted(held))
        self.flush()

    def _tell_wanted(self, link: LinkId, state: AnnouncedFilters, keys: Sequence[FilterHash]) -> None:
        """Tell the link those of these filters that it needs."""
        for key in keys:
            if self.is_needed(link, key):
                self.on_needed(link, state, key, self.table.filter(key), state.missed_since)

    def holds_back(self, link: LinkId) -> bool:
        return bool(self.overrides.held.get(link))

    def deferred_filters(self, lost: LinkId) -> tuple[Filter, ...]:
        """What a lost link wanted and is not withdrawn yet."""
        return tuple(self.overrides.deferred.get(lost, {}).values())

    def withdraw_deferred(self, lost: LinkId, flush: bool = True) -> None:
        """Withdraw what was kept of a lost link, where nobody wants it any more."""
        keys = self.overrides.take_deferred(lost)
        for link in self.links:
            self._withdraw_unwanted(link, keys)
        if flush:
            self.flush()

    def _withdraw_unwanted(self, link: LinkId, keys: Iterable[FilterHash]) -> None:
        """Withdraw those of these filters that the link no longer needs."""
        for key in [key for key in keys if key in self.links[link].filters]:
            if not self.is_needed(link, key):
                self.overrides.discard_held(link, key)
            self._announcers[link].remove(key)  # even a wanted filter may have lost its advertisements
        self._note_changes(link)

    # ---- the steps of a reconfiguration path (node/reconcile/path.py); `flush` ends them ---------------
    def assume_subscribed(self, link: LinkId, filters: Sequence[Filter], reconfiguration_id: LinkId) -> None:
        """Enter these as if the link's far end had told them, before it knows, and as if it had asked for what it may
        have missed. Its UNSUBs of them are older than that knowledge and do not count before `assured`."""
        if link in self.links:
            self.overrides.assume(link, (wanted.hash for wanted in filters), reconfiguration_id)
            since = self._missed_since(link)
            self.backfill(link, [wanted for wanted in filters if self.add_entry(link, wanted, since)], since)

    def confirm_assumed(self, link: LinkId, reconfiguration_id: LinkId) -> None:
        """The far end of the link knows what was assumed of it."""
        self.overrides.assured(link, reconfiguration_id)
        if link in self.links:
            self._resync.changed(link)

    def assume_announced(self, link: LinkId, filters: Iterable[Filter]) -> None:
        """The other side of `assume`: the link's far end counts these as told. What is not wanted of them
        must be withdrawn by `prune`, once whatever makes them wanted is done."""
        state = self.links.get(link)
        if state is None:
            return
        for wanted in filters:
            state.assume(wanted)

    def prune(self, link: LinkId) -> None:
        """Withdraw all that the link was told and need not know."""
        state = self.links.get(link)
        if state is None:
            return
        unwanted = [key for key in state.filters if not self.is_needed(link, key)]
        self._withdraw_unwanted(link, unwanted)
        if self._covering:
            self._announcers[link].remove_covered()
        self.unsent[link] = state

    def remove_entries(self, link: LinkId, keys: Iterable[FilterHash]) -> None:
        """As an UNSUB of these would, without telling anyone yet."""
        assumed = self.overrides.assumed_of(link)
        keys = [key for key in keys if key != WILDCARD.hash] if link in self._fallback_links else keys
        self._take_out(link, [key for key in keys if key not in assumed])
        if link in self.links:
            self._resync.changed(link)

    def take_withdrawals(self, link: LinkId, most: int) -> tuple[FilterHash, ...]:
        """What would now be withdrawn over the link by an UNSUB, to travel by another message instead."""
        return self.links[link].take_withdrawals(most) if link in self.links else ()

    def note_sent(self, link: LinkId) -> None:
        """A message that changes what the link's far end holds was sent."""
        if link in self.links:
            self.links[link].position = self._channels.sent_position(link)

    def send_snapshot(self, link: LinkId, asked: bool = False) -> None:
        """All filters told over the link, whole, whatever the far end holds; `asked` for, not too often."""
        if link in self.links:
            (self._resync.asked if asked else self._resync.send)(link)

    def has_unconfirmed(self, link: LinkId) -> bool:
        """Whether the far end does not know yet what was assumed of it."""
        return link in self.overrides.assumed

    # ---- the steps of a planned exchange (node/exchange/participant.py) --------------------------------------
    def add_planned_link(self, link: LinkId) -> None:
        """Like `add_link`, for a link whose far end has missed nothing."""
        state = self._open(link, None)
        self._tell_all(link, state)

    def reset_backfill(self, link: LinkId) -> None:
        """Other publishers come to lie behind this link. Having told it a filter long ago no longer means that their
        events came here, so a request for replay must be passed on."""
        if (state := self.links.get(link)) is not None:
            state.asked = dict.fromkeys(state.whole(), self._env.now())

    def entries_as_subs(self, link: LinkId) -> list[wire.Message]:
        """The SUBs that would give a link the entries of this one."""
        subs = [wire.Sub(part, None) for part in batches(self.table.filters_of(link).values())]
        return [with_owners(sub) if self._owners else sub for sub in subs]

    def is_reconciling(self, link: LinkId) -> bool:
        """Return whether a reconciler still withholds or assumes filters on this link."""
        return self.holds_back(link) or self.has_unconfirmed(link)

    def clear_entries(self, link: LinkId) -> None:
        """Withdraw all entries of the link."""
        self._fallback_links.discard(link)
        self._take_out(link, list(self.table.filters_of(link)))
        self._resync.changed(link)
        self.flush()

    def reannounce(self, link: LinkId, held: Collection[FilterHash], missed: bool) -> None:
        """The far end holds these filters, whatever it was told: send the difference. If it may have `missed` events,
        tell it all filters and ask for a replay."""
        state = self.links[link]
        state.retell(held, missed, self._missed_since(link) if missed else None)
        self.unsent[link] = state
        self.flush()

    # ---- a FLUSH that rides on subscriptions (node/reconcile/flush.py) ----------------------------------
    def begin_piggyback(self, reconfiguration_id: LinkId) -> None:
        """From here on the last SUB on each link carries the FLUSH of this reconfiguration."""
        self._rider, self._ridden = reconfiguration_id, set()

    def end_piggyback(self) -> set[LinkId]:
        """On which links it went along."""
        ridden, self._rider, self._ridden = self._ridden, None, set()
        return ridden

    # ---- local clients --------------------------------------------------------------------------
    def subscribe(self, client: str, wanted: Filter) -> None:
        self.refresh([(client, wanted)])

    def subscribe_all(self, client: str, filters: Sequence[Filter]) -> None:
        self.refresh([(client, wanted) for wanted in filters])

    def refresh(self, subscriptions: Iterable[tuple[str, Filter]]) -> None:
        for client, plain in subscriptions:
            self.add_entry(client, self._owners.subscription(client, plain) if self._owners else plain)
        self.flush()

    def unsubscribe(self, client: str, key: FilterHash) -> None:
        self.unsubscribe_all(client, [key])

    def unsubscribe_all(self, client: str, keys: Sequence[FilterHash]) -> None:
        self._take_out(client, [self._owners.key(client, key) for key in keys] if self._owners else keys)
        self.flush()

    # ---- messages from tree neighbors -----------------------------------------------------------
    def _sub_received(self, link: LinkId, message: wire.Sub) -> None:
        self.handle_sub(link, message.filters, message.since)

    def handle_sub(self, link: LinkId, filters: Iterable[Filter], ago: int | None) -> None:
        """The far end of the link wants these, and what it may have missed since then, `ago` in AGO."""
        if link not in self.links:
            self._endpoint.dropped("dead_link")
            return
        since = self._since(ago)
        filters = [
            wanted
            for wanted in filters
            if self.add_entry(link, wanted, since) or link in self.table.hops_of(wanted.hash)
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

    # ---- events -----------------------------------------------------------------------------------
    def next_hops(self, event: AnyEvent, arrival: LinkId | None) -> tuple[list[LinkId], list[str]]:
        return self.table.match(event.attributes)

    # ---- the table, and what its changes make wanted -----------------------------------------------
    def add_entry(self, hop: Hop, wanted: Filter, since: float | None = None) -> bool:
        """Add an entry without flushing. Return False if it existed, or if the wildcard had to replace it.

        `since` is the time (s) from which the hop may have missed events; the request is passed on to other links.
        """
        is_new = wanted.hash not in self.table.filters_of(hop)
        if is_new and type(hop) is LinkId and not self._admits(hop, wanted):
            self.add_entry(hop, WILDCARD, since)
            self.backfill(hop, [WILDCARD], since)
            return False
        if is_new:
            self._add_entry(hop, wanted, since)
        if since is not None:
            for link, announcer in self._announcers.items():
                if link != hop and self.is_needed(link, wanted.hash):
                    announcer.request_backfill(wanted.hash, since)
                    self._note_changes(link)
        return is_new

    def _add_entry(self, hop: Hop, wanted: Filter, since: float | None) -> None:
        key = wanted.hash
        hops = self.table.hops_of(key)
        before = len(hops)
        only = next(iter(hops)) if before == 1 else None
        self.table.add(hop, wanted)
        if self._recovery is not None and type(hop) is LinkId:
            self._recovery.link_subscribed(hop, key)
        elif self._recovery is not None:
            self._recovery.client_subscribed(key)
        if before == 0:  # figure 2: the first subscriber
            for link, state in self.links.items():
                if link != hop:
                    self.on_needed(link, state, key, wanted, since)
        elif before == 1 and only in self.links:  # figure 2: the second
            self.on_needed(only, self.links[only], key, wanted, since)
        if before and type(hop) is str:
            self.wanted_here(key, wanted, since)

    def wanted_here(self, key: FilterHash, wanted: Filter, since: float | None) -> None:
        """A local client wants what others want, too: it is held back no more."""
        for link in [link for link in self.overrides.held if link in self.links]:
            self.on_needed(link, self.links[link], key, wanted, since)

    def remove_entry(self, hop: Hop, key: FilterHash) -> bool:
        """Take an entry out (no flush); False if it was not there."""
        known = self.table.remove(hop, key)
        if known is None:
            return False
        if self._recovery is not None and type(hop) is LinkId:
            self._recovery.link_unsubscribed(known)
        elif self._recovery is not None and not self.table.is_local(key):
            self._recovery.client_unsubscribed(key)
        hops = self.table.hops_of(key)
        if not hops:
            for link, state in self.links.items():
                if link != hop:
                    self.on_unneeded(link, state, key)
        elif len(hops) == 1:
            only = next(iter(hops))
            if only in self.links:
                self.on_unneeded(only, self.links[only], key)
        return True

    def _take_out(self, hop: Hop, keys: Iterable[FilterHash]) -> None:
        for key in keys:
            self.remove_entry(hop, key)

    def admit(self, link: LinkId, filters: Iterable[Filter]) -> int:
        """Enter filters of a snapshot; how many were new."""
        since = self._missed_since(link)
        added = [wanted for wanted in filters if self.add_entry(link, wanted, since)]
        self.flush()
        self.backfill(link, added, since)
        return len(added)

    def replace(self, link: LinkId, filters: Sequence[Filter], admitted: Iterable[FilterHash] = ()) -> tuple[int, int]:
        """Make these and the `admitted` ones the entries of a link; how many were added and removed."""
        assumed = self.overrides.assumed_of(link)  # older than what was assumed, like an UNSUB
        stay = assumed.union(admitted, (wanted.hash for wanted in filters))
        gone = [key for key in self.table.filters_of(link) if key not in stay]
        if WILDCARD.hash not in stay:
            self._fallback_links.discard(link)
        self._take_out(link, gone)
        return self.admit(link, filters), sum(key not in self.table.filters_of(link) for key in gone)

    def is_needed(self, link: LinkId, key: FilterHash) -> bool:
        """Does any hop but this link want it?"""
        hops = self.table.hops_of(key)
        return len(hops) > (link in hops)

    def on_needed(
        self, link: LinkId, state: AnnouncedFilters, key: FilterHash, wanted: Filter, since: float | None = None
    ) -> None:
        """The filter became wanted on the link."""
        if self.overrides.held and self.is_held(link, key):
            return
        self._announcers[link].add(wanted, since)
        self._note_changes(link)
        if state.overflowed and self._covering:  # the new filter may replace many
            self._retry_full_links_later()

    def advertised_on(self, link: LinkId) -> Mapping[FilterHash, Filter] | None:
        """Return the advertisements from a link, or None if routing ignores advertisements."""
        return None

    def is_deferred(self, key: FilterHash) -> bool:
        """Whether a reconciler defers the withdrawal of this filter."""
        return self.overrides.keeps(key)

    def is_held(self, link: LinkId, key: FilterHash) -> bool:
        """Whether a reconciler holds the filter back: no filter of a local client, unless it holds everything."""
        held = self.overrides.held.get(link, ())
        return key in held and (held is ALL_FILTERS or not self.table.is_local(key))

    def on_unneeded(self, link: LinkId, state: AnnouncedFilters, key: FilterHash) -> None:
        """The filter is no longer wanted on the link."""
        self.overrides.discard_held(link, key)
        self._announcers[link].remove(key)
        self._note_changes(link)
        if state.overflowed:
            self._retry_full_links_later()

    # ---- sending the difference -----------------------------------------------------------------------
    def flush(self) -> None:
        """Send every link its difference: SUB before UNSUB, and equal ones as one message to several."""
        if self._late and not self._may_wait:
            self._enable_wildcards()
        if self.unsent:
            sent, self.unsent = self.unsent, {}
            if any(state.to_unsub for state in sent.values()):
                self._retry_full_links_later()
            rider = None if self._late else self._rider
            self._ridden.update(send_differences(self._channels, sent, self._ago, rider))
        if self._late:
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
        state, announcer = self.links[link], self._announcers[link]
        if state.has_changes:
            self.unsent[link] = state
        if announcer.is_late:
            self._late[link] = announcer
        else:
            self._late.pop(link, None)

    def _progressed(self, link: LinkId) -> None:
        self._note_changes(link)
        self.flush()

    # ---- the wildcard fallback ------------------------------------------------------------------------
    def _end_waiting(self) -> None:
        self._enable_wildcards()
        self.flush()

    def _enable_wildcards(self) -> None:
        for link, announcer in list(self._late.items()):
            waited = barrier.TIMEOUT if self._may_wait else 0
            self._endpoint.limiter.limit_reached("wildcard_announcement_delay", waited, f"seconds, link {link}")
            announcer.enable_wildcard()
            self._note_changes(link)

    def _retry_full_links_later(self) -> None:
        if self._retry_timer is None and any(state.overflowed for state in self.links.values()):
            self._retry_timer = self._env.call_later(RETRY_DELAY, self._retry_full_links)

    def _retry_full_links(self) -> None:
        self._retry_timer = None
        for link, state in self.links.items():
            if state.overflowed:
                self._announcers[link].synchronize()
                self._note_changes(link)
        self.flush()
