"""Self-stabilizing routing: every entry is leased, and expires unless its subscriber keeps renewing it.

jaeger-self-managing-thesis, section 3.3. leases.py holds the entries' flags, and renewals.py chooses the renewals for
each link. A lease has no duration or timestamp that could be corrupted: it ends at the second overrun of this broker's
clock. An expired entry is withdrawn from the neighbors like any other.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import partial

from roamcast.extensions.papers.stabilizing.cover_summary import CoverSummary
from roamcast.extensions.papers.stabilizing.leases import Leases
from roamcast.extensions.papers.stabilizing.renewals import CoveringRenewals, Renewals
from roamcast.node import wire
from roamcast.node.core.base.capacity import FilterQuota
from roamcast.node.core.routing.announcements.announced import WILDCARD, AnnouncedFilters, send_changes
from roamcast.node.core.routing.announcements.simple import OwnerAdapter
from roamcast.node.core.routing.damage import Damage
from roamcast.node.core.routing.overrides import AllFilters
from roamcast.node.core.routing.propagation import PropagatingStrategy
from roamcast.node.core.routing.strategy import Context
from roamcast.node.core.routing.table import FilterHash, Hop
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId
from roamcast.node.util.timers import PeriodicTimer
from roamcast.node.util.workqueue import SLICE_INTERVAL, Lane
from roamcast.node.wire.events import AnyEvent


class Leased(PropagatingStrategy):
    """The broker must call `start`, and renew its clients' subscriptions once per refresh period with `refresh`."""

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx, ctx.endpoint.config.backfill_window)
        self._config = config = ctx.endpoint.config
        self._tree = ctx.tree
        self._flooding = config.forwarding == "flooding"
        self.leases = Leases(self.table)
        self.renewals: dict[LinkId, Renewals] = {}  # of the links that subscriptions are forwarded over
        self._summary_quota = FilterQuota(self._announced_quota.limit)  # of all links together
        self._flush_scheduled = False
        self.clock = PeriodicTimer(self._env, config.lease, self._overrun)
        self.rounds = PeriodicTimer(self._env, config.refresh, self._next_round)
        if not self._flooding:
            self.link_handlers |= {wire.Sub: self._sub_received, wire.Unsub: self._unsub_received}
        self._owners: OwnerAdapter | None = None
        if config.forwarding == "simple":
            self._channels = self._owners = OwnerAdapter(ctx.endpoint, ctx.channels, self.link_handlers)
            self.link_handlers[wire.Owned] = self._owners.received

    def start(self) -> None:
        super().start()
        self.clock.set(self._env.random.random())
        self.rounds.set(self._env.random.random())

    # ---- tree links
    def add_link(self, link: LinkId, held: Iterable[FilterHash] | AllFilters = ()) -> None:
        self.links.setdefault(link, AnnouncedFilters(self._missed_since(link), shared=self._announced_quota))
        self.tree_changed()

    def remove_link(self, link: LinkId, keep: bool = False) -> None:
        super().remove_link(link)
        if link in self.renewals:
            self.renewals.pop(link).close()
        self._remove(link, list(self.table.filters_of(link)))

    def holds_back(self, link: LinkId) -> bool:
        return bool(self.links[link].to_sub)

    def tree_changed(self) -> None:
        for link, announced in self.links.items():
            if self._forwards_over(link):
                if link not in self.renewals:
                    self._open(link, announced)
            elif link in self.renewals:
                self.renewals.pop(link).close()
        self._flush()

    def _forwards_over(self, link: LinkId) -> bool:
        if self._flooding:
            return False
        return not self._config.hierarchical or link.other_end(self._local) == self._tree.status().parent

    def _open(self, link: LinkId, announced: AnnouncedFilters) -> None:
        """Send all subscriptions now, so that a repaired tree does not wait for the next refresh."""
        if self._config.forwarding in ("covering", "merging"):
            lane = Lane(self._endpoint.work, partial(self._progressed, link))
            quota = FilterQuota(self._summary_quota.limit, self._summary_quota)
            summary = CoverSummary(self._config.forwarding == "merging", lane, quota)
            self.renewals[link] = CoveringRenewals(self._endpoint, link, announced, self.leases, summary)
        else:
            self.renewals[link] = Renewals(self._endpoint, link, announced, self.leases)
        self.renewals[link].open()
        if self._config.hierarchical:  # a parent gets all events without asking
            self.backfill(link, [WILDCARD], announced.missed_since)

    # ---- local clients

    def refresh(self, subscriptions: Iterable[tuple[str, Filter]]) -> None:
        owners = self._owners
        entries = [(client, owners.subscription(client, plain) if owners else plain) for client, plain in subscriptions]
        new = [subscription.hash for client, subscription in entries if self.leases.renew(client, subscription)]
        self._propagate(new, [subscription for _, subscription in entries])

    def unsubscribe_all(self, client: str, keys: Sequence[FilterHash]) -> None:
        self._remove(client, [self._owners.key(client, key) for key in keys] if self._owners else keys)

    # ---- messages from tree neighbors
    def _sub_received(self, link: LinkId, message: wire.Sub) -> None:
        if link not in self.links:
            self._endpoint.dropped("dead_link")
            return
        new = []
        renewed = []
        since = self._decode_since(message.since)
        for subscription in message.filters:
            # A filter that does not fit renews the wildcard instead, which expires once all filters fit.
            entry = (
                subscription
                if subscription.hash in self.table.filters_of(link) or self._admits(link, subscription)
                else WILDCARD
            )
            renewed.append(entry)
            if self.leases.renew(link, entry):
                new.append(entry.hash)
        self._propagate(new, renewed, since, link)
        self.backfill(link, renewed, since)

    def _unsub_received(self, link: LinkId, message: wire.Unsub) -> None:
        if link in self.links:
            stays = WILDCARD.hash if link in self._fallback_links else None
            self._remove(link, [key for key in message.filters if key != stays])
        else:
            self._endpoint.dropped("dead_link")

    # ---- entries are renewed, removed, or expire
    def _propagate(
        self,
        changed: Collection[FilterHash],
        renewed: Collection[Filter] = (),
        since: float | None = None,
        in_link: LinkId | None = None,
    ) -> None:
        """Forward the added or removed entries (`changed`), and the renewals from `in_link` or local clients."""
        for link, renewals in self.renewals.items():
            renewals.update(changed, () if link == in_link else renewed, since)
        self._flush()

    def _remove(self, hop: Hop, keys: Iterable[FilterHash]) -> None:
        self._propagate([key for key in keys if self.leases.remove(hop, key)])

    def _overrun(self) -> None:
        self._propagate(self.leases.overrun())

    def _next_round(self) -> None:
        for renewals in self.renewals.values():
            renewals.next_round()
        # Until it expires, a fallback wildcard covers other filters, and variant 2 drops their renewals.
        self._fallback_links &= self.table.hops_of(WILDCARD.hash).keys()
        for link in sorted(self._fallback_links):
            self._propagate((), [WILDCARD], None, link)
        self._flush()

    def _progressed(self, link: LinkId) -> None:
        self.renewals[link].announce_changes(())
        self._flush()

    def _flush(self) -> None:
        """Send each link's changes. On a congested channel they accumulate, and repetitions cancel out."""
        for link, announced in self.links.items():
            if not announced.has_changes:
                continue
            if self._has_room(link):
                send_changes(self._channels, {link: announced}, self._encode_since)
            elif not self._flush_scheduled:
                self._flush_scheduled = True
                self._env.call_later(SLICE_INTERVAL, self._flush_again)

    def _flush_again(self) -> None:
        self._flush_scheduled = False
        self._flush()

    # ---- events
    def next_hops(self, event: AnyEvent, in_link: LinkId | None) -> tuple[list[LinkId], list[str]]:
        links, clients = self.table.match(event.attributes)
        if self._flooding:
            links = list(self.links)
        elif self._config.hierarchical:
            for uplink in self.renewals:
                if uplink not in links:
                    links.append(uplink)
        return links, clients

    # ---- injected faults
    def restore(self, hop: Hop, filters: Mapping[FilterHash, Filter]) -> None:
        changed = sorted(filters.keys() ^ self.table.filters_of(hop).keys())
        super().restore(hop, filters)
        for key in changed:
            self.leases.set_flag(hop, key)
        for renewals in self.renewals.values():
            renewals.changed(changed)

    def corrupt(self, damage: Damage) -> int:
        if damage.what == "clocks":
            self.clock.set(damage.rng.random())
            self.rounds.set(damage.rng.random())
            return 2
        if damage.what == "flags":
            hit = [entry for entry in self.leases.entries() if damage.hits()]
            for entry in hit:
                self.leases.flip(*entry)
            return len(hit)
        return super().corrupt(damage)
