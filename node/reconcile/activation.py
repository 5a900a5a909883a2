"""ACTIVATE(rId, P), as an old end sends it and a new end handles it.

Source: cugola-frey-murphy-picco-dynamic-topology, section IV-B; `informed` lists the steps.

In the paper, the new link does not exist before ACTIVATE. Here it is open and receives subscriptions, but this end
holds its own back. Over radio, ACTIVATE can be fragmented, arrive before the link opens, or get lost. After a timeout,
the new end continues with an empty P. An incomplete P costs messages, but never events.
"""

import math
from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import chain
from typing import NamedTuple

from roamcast.node import reconcile, wire
from roamcast.node.core.base.component import RoutedHandlers
from roamcast.node.core.routing.overrides import ALL_FILTERS, AllFilters
from roamcast.node.core.routing.table import MAX_FILTERS_PER_LINK, FilterHash
from roamcast.node.environment import Timer
from roamcast.node.reconcile import MAX_RECONFIGURATIONS, Context, Path, Replacement, Routing
from roamcast.node.reconcile.flush import Flush
from roamcast.node.types import LinkId
from roamcast.node.util.containers import BoundedDict

FRAGMENT_BYTES = 1080  # available in a datagram for the route and the hashes
NODE_ID_BYTES, HASH_BYTES = 5, 17  # largest encodings


class OldEnd:
    """Computes P and sends ACTIVATE."""

    def __init__(self, ctx: Context[Routing]) -> None:
        self._ctx = ctx
        self._saved: BoundedDict[LinkId, list[FilterHash]] = BoundedDict(MAX_RECONFIGURATIONS)

    def exclusive_filters(self, lost: LinkId) -> list[FilterHash]:
        """Return P: the hashes of the filters whose only subscriber was the lost link."""
        deferred = self._ctx.routing.deferred_filters(lost)[:MAX_FILTERS_PER_LINK]
        return [entry.hash for entry in deferred if not self._ctx.routing.is_needed(lost, entry.hash)]

    def save_filters(self, lost: LinkId) -> None:
        """Save P before the unsubscriptions are processed: FLUSH can arrive before the tree reports the new link."""
        exclusive = self.exclusive_filters(lost)
        if exclusive:
            self._saved.put(lost, exclusive)

    def send_activate(self, lost: LinkId, new: LinkId, path: Path) -> None:
        """[2] Send ACTIVATE to the new end of this side, unless that is this broker."""
        local = self._ctx.endpoint.local.node
        head_end = reconcile.head_end_index(path, new)
        if head_end is None or local not in (path[0], path[-1]):
            self._ctx.endpoint.dropped("bad_path")
            return
        head = path[: head_end + 1]
        tail = path[head_end + 1 :]
        route = head if local == path[0] else tail[::-1]
        if len(route) == 1:
            return
        exclusive = self._saved.pop(lost, None) or self.exclusive_filters(lost)
        size = (FRAGMENT_BYTES - NODE_ID_BYTES * len(route)) // HASH_BYTES
        count = max(math.ceil(len(exclusive) / size), 1)  # an empty P is sent too
        for index in range(count):
            fragment = tuple(exclusive[index * size : (index + 1) * size])
            self._ctx.source_router.send(route, wire.InformedActivate(lost, index, count, fragment))


@dataclass(slots=True)
class Reassembly:
    """The received fragments of one ACTIVATE, by index."""

    complete: bool = False
    fragments: dict[int, tuple[FilterHash, ...]] = field(default_factory=dict)

    def add(self, message: wire.InformedActivate) -> None:
        received = sum(map(len, self.fragments.values()))
        capacity = MAX_FILTERS_PER_LINK - received
        self.fragments.setdefault(message.index, message.filters[:capacity])
        self.complete |= len(self.fragments) >= message.count

    def filters(self) -> Iterable[FilterHash]:
        """Return P, as far as it has arrived."""
        return chain.from_iterable(self.fragments.values())


class _WaitingLink(NamedTuple):
    replacement: Replacement
    timer: Timer


class NewEnd:
    """Holds back filters on new links: all until ACTIVATE arrives, and the tagged ones until T_s expires."""

    def __init__(self, ctx: Context[Routing], flush: Flush) -> None:
        self._ctx = ctx
        self._routing = ctx.routing
        self._env = ctx.endpoint.env
        self._flush = flush
        self._waiting: dict[LinkId, _WaitingLink] = {}
        self._subscription_timers: dict[LinkId, Timer] = {}  # T_s
        self.reassemblies: BoundedDict[LinkId, Reassembly] = BoundedDict(MAX_RECONFIGURATIONS)  # by lost link
        self.routed_handlers: RoutedHandlers = {wire.InformedActivate: self._activate_received}

    def __len__(self) -> int:
        """Return the number of links on which filters are held back."""
        return len(self._waiting) + len(self._subscription_timers)

    def is_waiting(self, link: LinkId) -> bool:
        return link in self._waiting

    def wait(self, link: LinkId, replacement: Replacement, timeout: float, held: AllFilters = ALL_FILTERS) -> None:
        """Add the link to the routing, and hold back `held` until ACTIVATE, for at most `timeout` seconds."""
        self.stop_timer(link)
        timer = self._env.call_later(timeout, lambda: self.activate(link, (), "timeout"))
        self._waiting[link] = _WaitingLink(replacement, timer)
        self._routing.add_link(link, held)

    def stop_timer(self, link: LinkId) -> None:
        if link in self._waiting:
            self._waiting[link].timer.cancel()

    def restart_timer(self, link: LinkId) -> None:
        if link in self._waiting:
            self.wait(link, self._waiting[link].replacement, self._ctx.endpoint.config.activate_wait)

    def link_lost(self, link: LinkId) -> None:
        self._stop_waiting(link)
        if link in self._subscription_timers:
            self._subscription_timers.pop(link).cancel()

    def announce_all(self, link: LinkId) -> None:
        """Release all filters without ACTIVATE and without sending FLUSH."""
        self._stop_waiting(link)
        self._routing.release(link)

    def _stop_waiting(self, link: LinkId) -> _WaitingLink | None:
        self.stop_timer(link)
        return self._waiting.pop(link, None)

    def _activate_received(self, route: Path, message: wire.InformedActivate) -> None:
        lost = LinkId(*message.reconfiguration_id)
        if not lost.has_end(route[0]) or message.index >= message.count:
            self._ctx.endpoint.dropped("bad_path")
            return
        reassembly = self.reassemblies.get(lost) or Reassembly()
        reassembly.add(message)
        self.reassemblies.put(lost, reassembly)
        self.activate_if_informed(lost)

    def inform_self(self, lost: LinkId) -> None:
        """Store an ACTIVATE with an empty P, for a link that is not open yet."""
        self.reassemblies.put(lost, Reassembly(complete=True))

    def activate_if_informed(self, lost: LinkId) -> None:
        """Activate the replacement of `lost`, if it is open and its ACTIVATE is complete."""
        link = self._waiting_replacement(lost)
        reassembly = self.reassemblies.get(lost)
        if link is not None and reassembly is not None and reassembly.complete:
            del self.reassemblies[lost]
            self.activate(link, reassembly.filters(), "informed")

    def _waiting_replacement(self, lost: LinkId) -> LinkId | None:
        for link, waiting in self._waiting.items():
            if waiting.replacement.lost == lost:
                return link
        return None

    def activate(self, link: LinkId, exclusive: Iterable[FilterHash], cause: str) -> None:
        """Run steps 3 to 5 with P = `exclusive`, if the link is still waiting."""
        waiting = self._stop_waiting(link)
        if waiting is None:
            return
        lost = waiting.replacement.lost
        tagged = [key for key in exclusive if self._routing.is_needed(link, key) and not self._ctx.table.is_local(key)]
        self._env.record(
            "link_activated", reconfiguration_id=str(lost), link=str(link), held_filters=len(tagged), cause=cause
        )
        if tagged:
            delay = self._ctx.endpoint.config.subscription_timer
            self._subscription_timers[link] = self._env.call_later(delay, lambda: self._announce_tagged(link))  # [3]
        self._flush.prepare(lost)
        self._routing.release(link, tagged)  # [4]
        self._flush.send(link, waiting.replacement)  # [5]

    def _announce_tagged(self, link: LinkId) -> None:
        del self._subscription_timers[link]
        self._env.record("subscriptions_released", link=str(link))
        self._routing.release(link)  # [7]
