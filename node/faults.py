"""Injects faults into a broker's routing, and records its table so that the analysis can watch it heal.

The fault model is that of jaeger-self-managing-thesis, section 3.2.2. Only a world that holds the broker object can
inject a fault: no message, control request or configuration key leads here.
"""

from __future__ import annotations

import math
import random
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, NamedTuple

from roamcast.node import wire
from roamcast.node.filters import Filter, parse
from roamcast.node.interfaces import LocalNode, Source
from roamcast.node.routing.damage import Damage, Entries
from roamcast.node.routing.strategy import Strategy
from roamcast.node.routing.table import FilterHash, Hop
from roamcast.node.schema.record_values import TABLE_POLL
from roamcast.node.types import LinkId

REJOIN = 10.0  # s after a restart during which a link to a former neighbor inherits that neighbor's old entries
CARRYING_EVENTS = (*wire.EVENTS, wire.Late, wire.InColor)
INJECTION_KINDS = ("tables", "clients", "flags", "clocks", "messages", "restart", "watch")

# Filters as text, by "neighbor ID" or "client NAME". Links do not survive a restart, so they cannot be the keys.
SavedTable = Mapping[str, Sequence[str]]


class Injection(NamedTuple):
    """One order to a broker. All fields are plain JSON, so that a journal can hold it."""

    what: str  # a kind of Damage, "messages", "restart", or "watch", which only starts recording the table
    fault: int = 0  # its index in the scenario's [[faults]]
    share: float = 0.0  # the probability that an entry, flag or message is hit
    seed: int = 0
    duration: float = 0.0  # s, for "messages"
    saved: SavedTable = {}  # for "restart"


def save_table(routing: Strategy, local: int) -> SavedTable:
    """The table of broker `local`, as it would be written to disk."""
    return {_name(hop, local): [str(one) for one in filters.values()] for hop, filters in routing.snapshot().items()}


def _name(hop: Hop, local: int) -> str:
    return f"client {hop}" if isinstance(hop, str) else f"neighbor {hop.other_end(local)}"


class Injector:
    """Exists from a broker's first injection on, and records every change of the table from then on."""

    def __init__(self, endpoint: LocalNode, routing: Strategy, sessions: Source, advertising: Source) -> None:
        self._env = endpoint.env
        self._local = endpoint.local.node
        self._routing = routing
        self._recorded: dict[bool, dict[Hop, set[FilterHash]]] = {False: {}, True: {}}  # by `advertised`
        self._garbling: list[tuple[float, int, Damage]] = []  # until when (s), the fault, the damage
        self._saved: dict[str, Sequence[str]] = {}  # old entries that wait for a link to their neighbor
        self._restart = 0  # the fault that they belong to
        self._env.record("table_watched", epoch=endpoint.local.epoch)
        sessions.watch(partial(self._record_source, False))
        advertising.watch(partial(self._record_source, True))
        self._poll()

    def inject(self, order: Injection) -> None:
        damage = Damage(order.what, random.Random(order.seed), order.share)
        self._record_table()
        if order.what == "messages":
            self._garbling.append((self._env.now() + order.duration, order.fault, damage))
            self._struck(order.fault, order.what, 0)
        elif order.what == "restart":
            self._saved, self._restart = dict(order.saved), order.fault
            self._env.call_later(REJOIN, self._saved.clear)
            clients = [name.removeprefix("client ") for name in order.saved if name.startswith("client ")]
            self._struck(order.fault, order.what, sum(map(self._restore, clients)))
        elif order.what != "watch":
            self._struck(order.fault, order.what, self._routing.corrupt(damage))

    def gained(self, link: LinkId) -> None:
        """A link has opened. After a restart with old state, it gets the old entries of its neighbor."""
        if _name(link, self._local) in self._saved and link in self._routing.links:
            self._record_table()
            self._struck(self._restart, "restart", self._restore(link))

    def arrived(self, link: LinkId, message: wire.Message, handle: Callable[[LinkId, Any], None]) -> None:
        """Hand a message to its handler. A routing control message may be lost, duplicated or garbled on the way."""
        self._garbling = [one for one in self._garbling if self._env.now() < one[0]]
        control = type(message) in self._routing.link_handlers and type(message) not in CARRYING_EVENTS
        for _, fault, damage in self._garbling:
            if control and damage.hits():
                self._record_table()
                outcomes: list[list[wire.Message]] = [[], [message, message]]
                if (garbled := _garbled(message, damage)) != message:
                    outcomes.append([garbled])
                for copy in damage.rng.choice(outcomes):
                    handle(link, copy)
                self._struck(fault, "messages", 1)
                return
        handle(link, message)

    def _restore(self, hop: Hop) -> int:
        """Add the hop's old entries to its present ones; returns how many were new."""
        present = dict(self._routing.snapshot().get(hop, {}))
        both = {one.hash: one for one in map(parse, self._saved.pop(_name(hop, self._local)))} | present
        self._routing.restore(hop, both)
        return len(both) - len(present)

    def _struck(self, fault: int, what: str, changes: int) -> None:
        self._record_table(injected=True)
        self._env.record("corrupted", fault=fault, what=what, changes=changes)

    def _poll(self) -> None:
        """All brokers look at the same instants, so their records add up to a picture of the whole network."""
        self._record_table()
        now = self._env.now()
        self._env.call_later(math.floor(now / TABLE_POLL + 1.001) * TABLE_POLL - now, self._poll)

    def _record_source(self, advertised: bool, client: str, one: Filter, present: bool) -> None:
        self._env.record(
            "source_changed", advertised=advertised, client=client, present=present, **_described(one.hash, one)
        )

    def _record_table(self, injected: bool = False) -> None:
        self._record_entries(False, self._routing.snapshot(), injected)
        self._record_entries(True, self._routing.advertisement_snapshot(), injected)

    def _record_entries(self, advertised: bool, entries: Entries, injected: bool) -> None:
        recorded = self._recorded[advertised]
        for hop in {**recorded, **entries}:
            filters, before = entries.get(hop, {}), recorded.get(hop, set())
            if filters.keys() == before:
                continue
            self._env.record(
                "table_changed",
                advertised=advertised,
                link=None if isinstance(hop, str) else str(hop),
                client=hop if isinstance(hop, str) else None,
                added=[_described(key, filters[key]) for key in sorted(filters.keys() - before)],
                removed=sorted(key.hex() for key in before - filters.keys()),
                injected=injected,
            )
            recorded[hop] = set(filters)
            if not filters:
                del recorded[hop]


def _described(key: FilterHash, one: Filter) -> dict[str, Any]:
    return {"hash": key.hex(), "constraints": one.as_record()}


def _garbled(value: Any, damage: Damage) -> Any:
    """A message or field with other filters, other hashes and flipped flags. It stays well-formed, since anything
    else would be dropped by the decoder."""
    if isinstance(value, Filter):
        return damage.random_filter()
    if isinstance(value, bytes):
        return damage.rng.randbytes(len(value))
    if isinstance(value, bool):
        return not value
    if isinstance(value, tuple):
        return tuple.__new__(type(value), [_garbled(field, damage) for field in value])
    return value
