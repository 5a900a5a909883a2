"""Injects faults into a broker's routing, and records its table so that the analysis can watch it heal.

The fault model is that of jaeger-self-managing-thesis, section 3.2.2. Only a world that holds the broker object can
inject a fault: no message, control request or configuration key leads here.
"""

import math
import random
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any, NamedTuple

from roamcast.node import wire
from roamcast.node.core.base.component import Component, LinkHandlers
from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.roaming.sessions import Sessions
from roamcast.node.core.routing.damage import Damage, Entries
from roamcast.node.core.routing.local_clients import LocalAdvertisements
from roamcast.node.core.routing.strategy import Strategy
from roamcast.node.core.routing.table import FilterHash, Hop
from roamcast.node.filters import Filter, parse
from roamcast.node.schema.record_values import TABLE_POLL
from roamcast.node.types import LinkId

REJOIN_WINDOW = 10.0  # s after a restart during which a former neighbor's new link inherits its old entries
EVENT_CARRIERS = (*wire.EVENTS, wire.Late, *wire.having("wraps_event"))

# Filters as text, by "neighbor ID" or "client NAME". Links do not survive a restart, so they cannot be the keys.
type SavedTable = Mapping[str, Sequence[str]]


class Injection(NamedTuple):
    """A fault to inject into one broker. All fields are JSON values, so that a journal can store them."""

    what: str  # a kind of Damage, "messages", "restart", or "watch", which only starts recording the table
    fault: int = 0  # its index in the scenario's [[faults]]
    share: float = 0.0  # the probability that an entry, flag or message is hit
    seed: int = 0
    duration: float = 0.0  # s, for "messages"
    saved: SavedTable = {}  # for "restart"


def save_table(routing: Strategy, local: int) -> SavedTable:
    """Return the routing table of broker `local`, as a broker with persistent state would store it."""
    return {_hop_name(hop, local): list(map(str, filters.values())) for hop, filters in routing.snapshot().items()}


def _hop_name(hop: Hop, local: int) -> str:
    return f"client {hop}" if isinstance(hop, str) else f"neighbor {hop.other_end(local)}"


class Injector(Component):
    """Applies faults to one broker. Created at the first injection, so that other runs have no overhead."""

    def __init__(self, endpoint: LocalNode, routing: Strategy, handlers: LinkHandlers) -> None:
        super().__init__()
        self._handlers = handlers
        self._env = endpoint.env
        self._local = endpoint.local.node
        self._routing = routing
        self._recorded: dict[bool, dict[Hop, set[FilterHash]]] = {False: {}, True: {}}  # by `advertised`
        self._message_faults: list[tuple[float, int, Damage]] = []  # end time (s), fault index, damage
        self._saved: dict[str, Sequence[str]] = {}  # old entries that wait for a link to their neighbor
        self._restart = 0  # the fault that they belong to
        self._env.record("table_watched", epoch=endpoint.local.epoch)

    def watch(self, sessions: Sessions, advertising: LocalAdvertisements) -> None:
        """Start recording the table, and the sources of its entries that leave no records of their own."""
        sessions.watch(partial(self._record_source, False))
        advertising.watch(partial(self._record_source, True))
        self._poll()

    def inject(self, injection: Injection) -> None:
        damage = Damage(injection.what, random.Random(injection.seed), injection.share)
        self._record_table()
        if injection.what == "messages":
            self._message_faults.append((self._env.now() + injection.duration, injection.fault, damage))
            self._record_fault(injection.fault, injection.what, 0)
        elif injection.what == "restart":
            self._saved = dict(injection.saved)
            self._restart = injection.fault
            self._env.call_later(REJOIN_WINDOW, self._saved.clear)
            clients = [name.removeprefix("client ") for name in injection.saved if name.startswith("client ")]
            self._record_fault(injection.fault, injection.what, sum(map(self._restore, clients)))
        elif injection.what != "watch":
            self._record_fault(injection.fault, injection.what, self._routing.corrupt(damage))

    def link_gained(self, link: LinkId) -> None:
        """Restore the neighbor's saved entries, after a restart with stale state."""
        if _hop_name(link, self._local) in self._saved and link in self._routing.links:
            self._record_table()
            self._record_fault(self._restart, "restart", self._restore(link))

    def intercept(self, link: LinkId, message: wire.Message) -> bool:
        """Drop, duplicate or garble a routing control message at random. Return False to leave it to its handler."""
        self._message_faults = [fault for fault in self._message_faults if self._env.now() < fault[0]]
        control = type(message) in self._routing.link_handlers and type(message) not in EVENT_CARRIERS
        for _, fault, damage in self._message_faults:
            if control and damage.hits():
                self._record_table()
                outcomes: list[list[wire.Message]] = [[], [message, message]]
                if (garbled := _garbled(message, damage)) != message:
                    outcomes.append([garbled])
                for copy in damage.rng.choice(outcomes):
                    self._handlers[type(message)](link, copy)
                self._record_fault(fault, "messages", 1)
                return True
        return False

    def _restore(self, hop: Hop) -> int:
        """Add the hop's saved entries to the table, and return how many were new."""
        present = dict(self._routing.snapshot().get(hop, {}))
        merged = {entry.hash: entry for entry in map(parse, self._saved.pop(_hop_name(hop, self._local)))} | present
        self._routing.restore(hop, merged)
        return len(merged) - len(present)

    def _record_fault(self, fault: int, kind: str, changes: int) -> None:
        self._record_table(injected=True)
        self._env.record("corrupted", fault=fault, what=kind, changes=changes)

    def _poll(self) -> None:
        """Record the table. All brokers poll at the same instants, which gives a global snapshot."""
        self._record_table()
        now = self._env.now()
        self._env.call_later(math.floor(now / TABLE_POLL + 1.001) * TABLE_POLL - now, self._poll)

    def _record_source(self, advertised: bool, client: str, entry: Filter, present: bool) -> None:
        self._env.record(
            "source_changed", advertised=advertised, client=client, present=present, **_filter_fields(entry.hash, entry)
        )

    def _record_table(self, injected: bool = False) -> None:
        self._record_entries(False, self._routing.snapshot(), injected)
        self._record_entries(True, self._routing.advertisement_snapshot(), injected)

    def _record_entries(self, advertised: bool, entries: Entries, injected: bool) -> None:
        recorded = self._recorded[advertised]
        for hop in {**recorded, **entries}:
            filters = entries.get(hop, {})
            before = recorded.get(hop, set())
            if filters.keys() == before:
                continue
            self._env.record(
                "table_changed",
                advertised=advertised,
                link=None if isinstance(hop, str) else str(hop),
                client=hop if isinstance(hop, str) else None,
                added=[_filter_fields(key, filters[key]) for key in sorted(filters.keys() - before)],
                removed=sorted(key.hex() for key in before - filters.keys()),
                injected=injected,
            )
            recorded[hop] = set(filters)
            if not filters:
                del recorded[hop]


def _filter_fields(key: FilterHash, entry: Filter) -> dict[str, Any]:
    return {"hash": key.hex(), "constraints": entry.as_record()}


def _garbled(value: Any, damage: Damage) -> Any:
    """Return a well-formed copy of a message or field, with random filters and hashes and inverted flags."""
    if isinstance(value, Filter):
        return damage.random_filter()
    if isinstance(value, bytes):
        return damage.rng.randbytes(len(value))
    if isinstance(value, bool):
        return not value
    if isinstance(value, wire.Message):
        return type(value)(*_garbled(value.astuple(), damage))
    if isinstance(value, tuple):
        return tuple.__new__(type(value), [_garbled(field, damage) for field in value])
    return value
