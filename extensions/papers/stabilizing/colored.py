"""Routing on the colored tree: one table per color, each built from scratch while its tree is the new one.

jaeger-self-managing-thesis, sections 4.5.3 ("Integration of Self-Stabilizing Routing") and 4.5.4. Renewals fill the new
table. An event takes the current color of its publisher and follows the tables of that color to the end, so it never
changes trees. As section 4.5.5 suggests, a new subscription also enters the current table, and so takes effect at once.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import cast

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.colored_tree.coloring import COLORS
from roamcast.extensions.papers.colored_tree.tree import ColoredTree
from roamcast.node.config import NodeConfig
from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.routing.channel_adapter import ChannelAdapter
from roamcast.node.core.routing.damage import Damage, Entries
from roamcast.node.core.routing.strategy import Context
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.core.routing.table import FilterHash, Hop, SubscriptionTable
from roamcast.node.core.routing.tree_strategy import TreeStrategy
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId
from roamcast.node.wire.events import AnyEvent, key_of, record_fields, size_of

EARLY_CONTROL_BYTES = 256 << 10  # encoded messages that wait for the tree's next RECOLOR
CONTROL = (wire.Sub, wire.Unsub, wire.Owned)


class OrderingQueue:
    """Delays events for `seconds`, until those of the previous tree have arrived (section 4.5.4).

    Beyond `channel_queue` bytes it releases them early, which loses their order but no event.
    """

    def __init__(self, host: LocalNode, seconds: float) -> None:
        self._limiter = host.limiter
        self._max_bytes = host.config.channel_queue
        self._queued_sends: list[Callable[[], None]] = []
        self._bytes = 0
        self.released = False
        host.env.call_later(seconds, self.release)

    def add(self, size: int, send: Callable[[], None]) -> None:
        """Call `send` for an event of `size` bytes when the wait is over."""
        self._queued_sends.append(send)
        self._bytes += size
        if self.released:
            self.release()
        elif self._bytes > self._max_bytes:
            self._limiter.limit_reached("ordering_queue_bytes", self._max_bytes)
            self.release()

    def release(self) -> None:
        """End the wait, and send the events in order."""
        actions = self._queued_sends
        self._queued_sends = []
        self.released = True
        for send in actions:
            send()


class Table(ChannelAdapter):
    """The forwarding instance of one color, and the adapter that colors its messages."""

    def __init__(self, ctx: Context, config: NodeConfig) -> None:
        super().__init__(ctx.channels)
        self.color = 0
        self.retired = False  # the old table originates no messages: its color may be the new one on arrival
        self.inner = SubscriptionForwarding(replace(ctx, channels=self, table=SubscriptionTable()), config)

    def set_links(self, links: Sequence[LinkId]) -> None:
        staying = set(links)
        for link in [link for link in self.inner.links if link not in staying]:
            self.inner.remove_link(link)
        for link in links:
            self.inner.add_link(link)

    def receive(self, link: LinkId, message: wire.Message) -> None:
        """Apply a control message. Even the old table forwards it, since it arrives in time, like an event."""
        retired, self.retired = self.retired, False
        self.inner.link_handlers[type(message)](link, message)
        self.retired = retired

    def send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        if not self.retired:
            self._channels.send(links, wire.ForTable(self.color, message))


class EventAdapter(ChannelAdapter):
    """Colors the events that are sent through it."""

    color = 0

    def send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        self._channels.send(links, wire.InColor(self.color, message))


class ColoredRouting(TreeStrategy):
    """Needs the colored tree. The broker must call `refresh` once per refresh period."""

    def __init__(self, ctx: Context) -> None:
        self._event_adapter = EventAdapter(ctx.channels)
        super().__init__(replace(ctx, channels=self._event_adapter))
        self._config = config = ctx.endpoint.config
        self._tree = cast(ColoredTree, ctx.tree)  # config.toml refuses any other tree
        self._new_table = partial(Table, ctx, replace(config, backfill_window=0.0))
        self.old, self.current, self.new = self._new_table(), self._new_table(), self._new_table()
        self._turn = 0
        self._renewed: dict[tuple[str, FilterHash], Filter] = {}  # for the empty tables after a join
        self._early: list[tuple[LinkId, wire.ForTable]] = []
        self._early_bytes = 0
        # s after RECOLOR until no event of the previous color is left: RECOLOR crosses the tree, then the last event
        self.drain = 2 * config.diameter * config.hop_delay_max
        self._queues: dict[LinkId | None, OrderingQueue] = {}  # None: at the publisher
        self._publisher_table = self.current  # routes the events that have waited at the publisher
        self.link_handlers = {wire.InColor: self._colored_received, wire.ForTable: self._control_received}

    @property
    def tables(self) -> tuple[Table, Table, Table]:
        return self.old, self.current, self.new

    def _table(self, color: int, link: LinkId) -> Table | None:
        """Return the table of this color, if its tree has the link."""
        return next((table for table in self.tables if table.color == color and link in table.inner.links), None)

    # ---- the tree
    def tree_changed(self) -> None:
        coloring = self._tree.coloring()
        rotations = min(coloring.turn - self._turn, COLORS)
        self._turn = coloring.turn
        for _ in range(rotations):
            self.old.inner.discard()
            self.old, self.current, self.new = self.current, self.new, self._new_table()
        self.old.retired = True
        for age, table, links in zip((2, 1, 0), self.tables, coloring.links):
            table.color = (coloring.color - age) % COLORS
            table.set_links(links)
            if rotations == COLORS:
                table.inner.refresh((client, subscription) for (client, _), subscription in self._renewed.items())
        if rotations:
            self._start_ordering(coloring.exchanged)
            early = self._early
            self._early = []
            self._early_bytes = 0
            for link, message in early:
                self._apply(link, message)

    def remove_link(self, link: LinkId, keep: bool = False) -> None:
        super().remove_link(link)
        for table in self.tables:
            table.inner.remove_link(link)

    def _start_ordering(self, exchanged: bool) -> None:
        """Delay events for `drain`. With the thesis's full period, an event on two new links outlives its color."""
        if self._publisher_table not in self.tables:  # a join has discarded it
            self._publisher_table = self.current
        for queue in self._queues.values():  # already released, unless RECOLOR came early
            queue.release()
        self._publisher_table = self.current
        queue_at: Iterable[LinkId | None] = ()
        if self._config.order == "causal" and exchanged:
            queue_at = [None]
        elif self._config.order == "fifo":
            queue_at = [link for link in self.current.inner.links if link not in self.old.inner.links]
        self._queues = {link: OrderingQueue(self._endpoint, self.drain) for link in queue_at}

    # ---- subscriptions

    def subscribe_all(self, client: str, filters: Sequence[Filter]) -> None:
        self._renewed |= {(client, subscription.hash): subscription for subscription in filters}
        for table in (self.current, self.new):
            table.inner.subscribe_all(client, filters)

    def refresh(self, subscriptions: Iterable[tuple[str, Filter]]) -> None:
        subscriptions = list(subscriptions)
        self._renewed = {(client, subscription.hash): subscription for client, subscription in subscriptions}
        self.new.inner.refresh(subscriptions)

    def unsubscribe_all(self, client: str, keys: Sequence[FilterHash]) -> None:
        for key in keys:
            self._renewed.pop((client, key), None)
        for table in self.tables:
            table.inner.unsubscribe_all(client, keys)

    def _control_received(self, link: LinkId, message: wire.ForTable) -> None:
        """Apply a message, or buffer it if a new link's peer received RECOLOR before this broker."""
        in_a_tree = any(link in table.inner.links for table in self.tables)
        if in_a_tree or link not in self.links:
            self._apply(link, message)
        elif self._early_bytes < EARLY_CONTROL_BYTES:
            self._early.append((link, message))
            self._early_bytes += len(wire.encode_message(message))
        else:
            self._endpoint.limiter.limit_reached("early_control_bytes", EARLY_CONTROL_BYTES, f"link {link}")

    def _apply(self, link: LinkId, message: wire.ForTable) -> None:
        table = self._table(message.tag, link)
        kind = type(message.message)
        if table is None:
            self._endpoint.dropped("unknown_table")
        elif kind not in CONTROL or kind not in table.inner.link_handlers:
            self._endpoint.dropped("misplaced")
        else:
            table.receive(link, message.message)

    # ---- events
    def publish(self, event: AnyEvent) -> None:
        if not self._accept_publication(event):
            return
        if None in self._queues:
            self._queues[None].add(size_of(event), lambda: self._route_by(self._publisher_table, event, None))
        else:
            self._route_by(self.current, event, None)

    def _colored_received(self, link: LinkId, message: wire.InColor) -> None:
        table = self._table(message.color, link)
        event = message.message
        if not isinstance(event, wire.Event):
            self._endpoint.dropped("misplaced")
        elif table is None:
            self._endpoint.dropped("unknown_table")
        elif self._seen.add_if_new(*key_of(event)):
            self._route_by(table, event, link)
        else:
            self._env.record("duplicate", **record_fields(event), link=str(link))

    def _route_by(self, table: Table, event: AnyEvent, in_link: LinkId | None) -> None:
        self.notify_layers(event, None, False)
        links, clients = table.inner.next_hops(event, in_link)
        links = [link for link in links if link != in_link]
        if ready := [link for link in links if link not in self._queues or self._queues[link].released]:
            self._send(table.color, event, in_link, ready)
        for link in links:
            if link not in ready:
                self._queues[link].add(size_of(event), partial(self._send, table.color, event, in_link, [link]))
        for client in clients:
            self._delivery.deliver(client, event)

    def _send(self, color: int, event: AnyEvent, in_link: LinkId | None, links: list[LinkId]) -> None:
        self._event_adapter.color = color
        self._forward(event, in_link, links)

    # ---- injected faults
    def snapshot(self) -> Entries:
        return self.current.inner.snapshot()

    def restore(self, hop: Hop, filters: Mapping[FilterHash, Filter]) -> None:
        self.current.inner.restore(hop, filters)

    def corrupt(self, damage: Damage) -> int:
        if damage.what == "clocks":
            self._tree.corrupt_clock(damage.rng)
            return 1
        if damage.what == "flags":
            return self._tree.corrupt_pointers(damage.rng, damage.share)
        return sum(table.inner.corrupt(damage) for table in self.tables)
