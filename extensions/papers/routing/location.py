"""Subscription forwarding with location tables (cugola-murphy-picco-mobile-environment, section 7.3).

The location table has, for each tree link, a bounding box of the brokers behind it, which the peer announces with LOC.
A subscription to an area, and an event for an area, cross only the links whose box intersects that area.

The chapter gives no update rule. Here a broker claims a *cell* around its position, and claims a new one when it nears
the border. Cells are aligned to a grid, so most moves change few boxes. A box that grows pulls the subscriptions that
it now intersects, as an advertisement does. Backfill supplies the events that were missed meanwhile.
"""

import math
from collections.abc import Iterable, Sequence

from roamcast.extensions.papers import wire
from roamcast.node.core.routing.overrides import AllFilters
from roamcast.node.core.routing.propagation import MAX_SINCE
from roamcast.node.core.routing.strategy import Context
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.core.routing.table import FilterHash, Hop
from roamcast.node.filters import Filter
from roamcast.node.filters.location.attributes import area_of, destination_of, origin_of
from roamcast.node.filters.location.geometry import EVERYWHERE, MAX_COORDINATE, Area, Point, Rectangle, bounding_box
from roamcast.node.types import SESSION_PREFIX, LinkId
from roamcast.node.wire.events import AnyEvent

SWEEP_INTERVAL = 5.0  # s between checks for boxes that may shrink
REFRESH_SWEEPS = 10  # after which all boxes are announced again, which repairs a forged entry within a minute
MAX_OLD_CELLS = 64


def _reaches(area: Area | None, box: Rectangle | None) -> bool:
    """Return whether a message for `area` (None: anywhere) concerns the brokers in `box` (None: without positions)."""
    return area is None or (box is not None and area.intersects(box))


class LocationForwarding(SubscriptionForwarding):
    """A broker does not know where its roaming clients are, so it claims the whole plane while it serves any."""

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self.announces_unchanged = False
        self._margin = ctx.endpoint.config.location_margin
        self.locations: dict[LinkId, Rectangle | None] = {}
        self._announced_boxes: dict[LinkId, Rectangle | None] = {}
        self._cell: Rectangle | None = None
        self._held_cells: dict[Rectangle, float] = {}  # claimed until this time (s), wherever the broker goes
        self._wanted_since: dict[FilterHash, float] = {}  # s; no subscriber needs earlier events
        self._sweeps = 0
        self.link_handlers[wire.Loc] = self._loc_received

    def start(self) -> None:
        super().start()
        self._sweeps = self._env.random.randrange(REFRESH_SWEEPS)
        self._env.call_later(SWEEP_INTERVAL * self._env.random.random(), self._sweep)

    # ---- this broker's cells
    def position_changed(self, x: float, y: float) -> None:
        cell = self._cell
        slack = self._margin / 2
        if cell is None or not (cell.contains(x - slack, y - slack) and cell.contains(x + slack, y + slack)):
            self._cell = self._cell_around((x, y))
            self._announce_boxes()

    def _cell_around(self, point: Point) -> Rectangle:
        low = (max((math.floor(value / self._margin) - 1) * self._margin, -MAX_COORDINATE) for value in point)
        high = (min((math.ceil(value / self._margin) + 1) * self._margin, MAX_COORDINATE) for value in point)
        return Rectangle(*low, *high)

    def publish(self, event: AnyEvent) -> None:
        # Subscriptions must find this broker for as long as it can backfill the event.
        if (origin := origin_of(event.attributes)) is not None:
            if event.source != self._local:
                self._hold(EVERYWHERE)
            else:
                self._hold(self._cell if self._cell and self._cell.contains(*origin) else self._cell_around(origin))
        super().publish(event)

    def subscribe_all(self, client: str, filters: Sequence[Filter]) -> None:
        if client.startswith(SESSION_PREFIX):
            self._hold(EVERYWHERE)
        super().subscribe_all(client, filters)

    def _hold(self, cell: Rectangle) -> None:
        if cell not in self._held_cells and len(self._held_cells) >= MAX_OLD_CELLS:
            cell = EVERYWHERE
        is_new = cell not in self._held_cells
        self._held_cells[cell] = self._env.now() + max(self._window, SWEEP_INTERVAL)
        if is_new:
            self._announce_boxes()

    def _sweep(self) -> None:
        self._env.call_later(SWEEP_INTERVAL, self._sweep)
        if any(type(hop) is str and hop.startswith(SESSION_PREFIX) for hop in self.table.by_hop()):
            self._hold(EVERYWHERE)
        self._held_cells = {cell: until for cell, until in self._held_cells.items() if until > self._env.now()}
        self._sweeps += 1
        if self._sweeps % REFRESH_SWEEPS == 0:
            self._announced_boxes.clear()
        self._announce_boxes()

    # ---- the location table
    def add_link(self, link: LinkId, held: Iterable[FilterHash] | AllFilters = ()) -> None:
        self.locations.setdefault(link, None)
        self._announce_boxes([link])  # ahead of the subscriptions, whose events the peer would otherwise withhold
        super().add_link(link, held)

    def remove_link(self, link: LinkId, keep: bool = False) -> None:
        # The smaller boxes can wait for the next sweep. By then, a repair has often restored them.
        super().remove_link(link, keep)
        self.locations.pop(link, None)
        self._announced_boxes.pop(link, None)

    def _announce_boxes(self, links: Iterable[LinkId] = ()) -> None:
        """Send LOC on those of the links, by default all, whose box has changed."""
        own = bounding_box([self._cell, *self._held_cells])
        changes: dict[Rectangle | None, list[LinkId]] = {}
        for link in links or self.locations:
            box = bounding_box([own, *(box for other, box in self.locations.items() if other != link)])
            if link not in self._announced_boxes or box != self._announced_boxes[link]:
                self._announced_boxes[link] = box
                changes.setdefault(box, []).append(link)
        for box, recipients in changes.items():
            self._channels.send(recipients, encode_box(box))

    def _loc_received(self, link: LinkId, message: wire.Loc) -> None:
        if link not in self.links:
            self._endpoint.dropped("dead_link")
            return
        old, new = self.locations[link], decode_box(message)
        if old == new:
            return
        self.locations[link] = new
        self._announce_boxes()
        since = self._decode_since(MAX_SINCE)
        for subscription in self.table.distinct():
            area = area_of(subscription)
            if _reaches(area, old) == _reaches(area, new):
                continue
            if self.is_needed(link, subscription.hash):
                wanted_since = self._wanted_since.get(subscription.hash, -math.inf)
                self.on_needed(link, subscription, None if since is None else max(since, wanted_since))
            else:
                self.on_unneeded(link, subscription.hash)
        self.flush()

        def was_withheld(event: AnyEvent) -> bool:
            destination = destination_of(event.attributes)
            return _reaches(destination, new) and not _reaches(destination, old)

        # No SUB tells how long the newly covered brokers were away, so this takes the whole window.
        if self._window and bounding_box([old, new]) != old:
            since = self._env.now() - self._window
            for layer in self._endpoint.layers:
                layer.link_missed(link, self.table.filters_of(link).values(), since, was_withheld)

    # ---- routing
    def add_entry(self, hop: Hop, subscription: Filter, since: float | None = None) -> bool:
        is_new = super().add_entry(hop, subscription, since)
        if self.table.hops_of(key := subscription.hash):
            start = self._env.now() if since is None else since
            self._wanted_since[key] = min(start, self._wanted_since.get(key, start))
        return is_new

    def remove_entry(self, hop: Hop, key: FilterHash) -> bool:
        existed = super().remove_entry(hop, key)
        if not self.table.hops_of(key):
            self._wanted_since.pop(key, None)
        return existed

    def is_needed(self, link: LinkId, key: FilterHash) -> bool:
        return super().is_needed(link, key) and _reaches(area_of(self.table.filter(key)), self.locations.get(link))

    def on_needed(self, link: LinkId, subscription: Filter, since: float | None = None) -> None:
        if _reaches(area_of(subscription), self.locations.get(link)):
            super().on_needed(link, subscription, since)

    def next_hops(self, event: AnyEvent, in_link: LinkId | None) -> tuple[list[LinkId], list[str]]:
        links, clients = super().next_hops(event, in_link)
        destination = destination_of(event.attributes)
        return [link for link in links if _reaches(destination, self.locations.get(link))], clients


def encode_box(box: Rectangle | None) -> wire.Loc:
    """Return the LOC for a box with integer coordinates."""
    if box is None:
        return wire.Loc(None)
    x_min, y_min, x_max, y_max = (int(2 * value if value >= 0 else -2 * value - 1) for value in box)
    return wire.Loc((x_min, y_min, x_max, y_max))


def decode_box(message: wire.Loc) -> Rectangle | None:
    """Return the box in a LOC."""
    return None if message.box is None else Rectangle(*(value >> 1 ^ -(value & 1) for value in message.box))
