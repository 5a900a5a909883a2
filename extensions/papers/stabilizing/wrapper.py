"""The generic wrapper: any forwarding becomes self-stabilizing if its table is periodically rebuilt from scratch.

jaeger-self-managing-thesis, sections 3.4.1 to 3.4.3. A broker runs two instances of the inner strategy, and events
follow both. Once per lease the root sends SWITCH down the tree. Each broker then discards its older instance and starts
an empty one, which the next renewals fill. The inner strategies ignore repeated subscriptions, so the thesis's wrapper
I is not needed. docs/concepts/stabilization.md explains where and why this differs from the thesis.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.routing.advertisements import AdvertisedForwarding
from roamcast.extensions.papers.routing.hierarchical import HierarchicalForwarding
from roamcast.node.core.routing.channel_adapter import ChannelAdapter
from roamcast.node.core.routing.damage import Damage, Entries
from roamcast.node.core.routing.overrides import AllFilters
from roamcast.node.core.routing.propagation import PropagatingStrategy
from roamcast.node.core.routing.strategy import Context
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.core.routing.table import FilterHash, Hop, SubscriptionTable
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId
from roamcast.node.util.timers import PeriodicTimer
from roamcast.node.wire.events import AnyEvent

OLDER, NEWER = 0, 1  # on a new link, the tags of the two tables that already exist
TAGS = range(2, 2**32)  # for SWITCH


class Table(ChannelAdapter):
    """One instance of the inner strategy, and the adapter that tags its messages."""

    def __init__(self, ctx: Context, wrapper: Wrapped) -> None:
        super().__init__(ctx.channels)
        self.created_at = ctx.endpoint.env.now()  # s
        self.tags: dict[LinkId, int] = {}  # the name of this table on each link
        self.subscriptions: dict[tuple[str, FilterHash], Filter] = {}  # of local clients
        self.advertisements: dict[FilterHash, Filter] = {}  # likewise
        self.inner = _inner(replace(ctx, channels=self, table=SubscriptionTable()))
        self.inner.share_backfill(wrapper)
        self.inner.tree_changed()

    def add_link(self, link: LinkId, tag: int) -> None:
        self.tags.setdefault(link, tag)
        self.inner.add_link(link)

    def subscribe(self, subscriptions: Sequence[tuple[str, Filter]]) -> None:
        self.subscriptions |= {(client, subscription.hash): subscription for client, subscription in subscriptions}
        self.inner.refresh(subscriptions)

    def advertise(self, advertisement: Filter) -> None:
        self.advertisements[advertisement.hash] = advertisement
        self.inner.advertise(advertisement)

    def send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        for tag in dict.fromkeys(self.tags[link] for link in links):
            self._channels.send([link for link in links if self.tags[link] == tag], wire.ForTable(tag, message))


def _inner(ctx: Context) -> SubscriptionForwarding:
    config = ctx.endpoint.config
    if config.hierarchical:
        return HierarchicalForwarding(ctx)
    return AdvertisedForwarding(ctx) if "advertised" in config.features() else SubscriptionForwarding(ctx)


def _union(older: Entries, newer: Entries) -> Entries:
    return {hop: {**older.get(hop, {}), **newer.get(hop, {})} for hop in {**older, **newer}}


class Wrapped(PropagatingStrategy):
    """The broker must call `start`, and renew subscriptions and advertisements once per refresh period."""

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx, ctx.endpoint.config.backfill_window)
        self._ctx = ctx
        self._config = config = ctx.endpoint.config
        self._tree = ctx.tree
        self.older = Table(ctx, self)
        self.newer = Table(ctx, self)
        self.clock = PeriodicTimer(self._env, config.lease, self._overrun)
        self.link_handlers |= {wire.Switch: self._switch_received, wire.ForTable: self._control_received}

    @property
    def tables(self) -> tuple[Table, Table]:
        return self.older, self.newer

    def start(self) -> None:
        super().start()
        for table in self.tables:
            table.inner.start()
        self.clock.set(0)

    # ---- switching
    def _overrun(self) -> None:
        status = self._tree.status()
        if status.parent is None and not status.repairing:
            self._switch(self._env.random.randrange(TAGS.start, TAGS.stop), None)

    def _switch_received(self, link: LinkId, message: wire.Switch) -> None:
        if link not in self.links:
            self._endpoint.dropped("dead_link")
        elif link.other_end(self._local) != self._tree.status().parent or message.tag not in TAGS:
            self._endpoint.dropped("bad_switch")
        else:
            self.clock.set(0)  # if this broker becomes the root, it keeps the phase
            self._switch(message.tag, link)

    def _switch(self, tag: int, in_link: LinkId | None) -> None:
        if self._env.now() - self.newer.created_at < self._config.refresh:
            self._catch_up()
        self.older.inner.discard()
        self.older = self.newer
        self.newer = Table(self._ctx, self)
        if onward := [link for link in self.links if link != in_link]:
            self._channels.send(onward, wire.Switch(tag))
        for link in self.links:
            self.newer.add_link(link, tag)

    def _catch_up(self) -> None:
        """Renew on the clients' behalf, because SWITCH came before their renewals, as happens when two trees merge."""
        for advertisement in self.older.advertisements.values():
            self.newer.advertise(advertisement)
        self.newer.subscribe([(client, subscription) for (client, _), subscription in self.older.subscriptions.items()])

    def _control_received(self, link: LinkId, tagged: wire.ForTable) -> None:
        kind = type(tagged.message)
        table = next((table for table in (self.newer, self.older) if table.tags.get(link) == tagged.tag), None)
        if table is None:
            self._endpoint.dropped("unknown_table")
        elif kind in self.link_handlers or kind not in table.inner.link_handlers:
            self._endpoint.dropped("misplaced")
        else:
            table.inner.link_handlers[kind](link, tagged.message)

    # ---- the tree
    def add_link(self, link: LinkId, held: Iterable[FilterHash] | AllFilters = ()) -> None:
        super().add_link(link)
        self.older.add_link(link, OLDER)
        self.newer.add_link(link, NEWER)

    def remove_link(self, link: LinkId, keep: bool = False) -> None:
        super().remove_link(link)
        for table in self.tables:
            table.inner.remove_link(link)
            table.tags.pop(link, None)

    def tree_changed(self) -> None:
        for table in self.tables:
            table.inner.tree_changed()

    # ---- local clients

    def subscribe_all(self, client: str, filters: Sequence[Filter]) -> None:
        tables = [self.newer]
        if "advertised" in self._config.features():
            # The advertisements that a subscription must follow may not be renewed yet.
            tables = list(self.tables)
        for table in tables:
            table.subscriptions |= {(client, subscription.hash): subscription for subscription in filters}
            table.inner.subscribe_all(client, filters)

    def refresh(self, subscriptions: Iterable[tuple[str, Filter]]) -> None:
        self.newer.subscribe(list(subscriptions))

    def unsubscribe_all(self, client: str, keys: Sequence[FilterHash]) -> None:
        for table in self.tables:
            for key in keys:
                table.subscriptions.pop((client, key), None)
            table.inner.unsubscribe_all(client, keys)

    def advertise(self, advertisement: Filter) -> None:
        for table in self.tables:  # the subscriptions that it must pull may not be renewed yet
            table.advertise(advertisement)

    def unadvertise(self, key: FilterHash) -> None:
        for table in self.tables:
            table.advertisements.pop(key, None)
            table.inner.unadvertise(key)

    # ---- events
    def next_hops(self, event: AnyEvent, in_link: LinkId | None) -> tuple[list[LinkId], list[str]]:
        links, clients = self.older.inner.next_hops(event, in_link)
        more_links, more_clients = self.newer.inner.next_hops(event, in_link)
        return sorted({*links, *more_links}), sorted({*clients, *more_clients})

    # ---- injected faults
    def snapshot(self) -> Entries:
        return _union(*(table.inner.snapshot() for table in self.tables))

    def advertisement_snapshot(self) -> Entries:
        return _union(*(table.inner.advertisement_snapshot() for table in self.tables))

    def restore(self, hop: Hop, filters: Mapping[FilterHash, Filter]) -> None:
        older = self.older.inner.snapshot().get(hop, {})
        newer = self.newer.inner.snapshot().get(hop, {})
        self.newer.inner.restore(
            hop, {key: entry for key, entry in filters.items() if key in newer or key not in older}
        )
        self.older.inner.restore(hop, {key: entry for key, entry in filters.items() if key in older})

    def corrupt(self, damage: Damage) -> int:
        if damage.what == "clocks":
            self.clock.set(damage.rng.random())
            self.newer.created_at = self._env.now() + damage.rng.uniform(-1, 1) * self._config.lease
            return 2
        if damage.what == "flags":
            hit = [(table, link) for table in self.tables for link in self.links if damage.hits()]
            for table, link in hit:
                table.tags[link] = damage.rng.randrange(TAGS.stop)
            if swapped := damage.hits():  # the thesis's flag a
                self.older, self.newer = self.newer, self.older
            return len(hit) + swapped
        return sum(table.inner.corrupt(damage) for table in self.tables)
