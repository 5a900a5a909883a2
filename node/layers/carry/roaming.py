"""A roaming client's retained values. It orders them as a broker does, so that they stay in order across brokers.

The client sees only the values that match its filters, so those that it holds may be outdated. A new subscriber
therefore gets its values from the broker, which sends them at each WANT. Only owed values come from here, since a
broker may lack them.

A value is *owed* to the brokers if the client has written it, or has preferred it to a broker's. It is offered, as in
contacts.py, until a broker declines it. The broker answers only when its values are on its disk.
"""

from functools import partial

from roamcast.node import wire
from roamcast.node.core.base.event_cache import CachedEvent, EventCache
from roamcast.node.core.base.layer import Layer
from roamcast.node.core.roaming.node import BaseRoamingNode
from roamcast.node.filters import Filter
from roamcast.node.layers.carry.offers import BATCH_BYTES, BATCH_EVENTS, make_offer
from roamcast.node.layers.carry.persistence import SavedReplicas
from roamcast.node.layers.carry.retained import RetainedValues
from roamcast.node.layers.carry.write_order import new_write
from roamcast.node.storage import Opened
from roamcast.node.types import LinkId
from roamcast.node.wire.events import AnyEvent, age_of, untagged
from roamcast.node.wire.options import options_of

# A write is offered after this many seconds, in which PUBLISH has usually brought it. Each offer costs the broker a
# commit, so frequent writes share one.
OFFER_DELAY = 1.0


class RoamingValues(Layer):
    """Keeps the values in the node's storage, with one copy for a value that is owed."""

    def __init__(self, node: BaseRoamingNode) -> None:
        super().__init__()
        self._node = node
        self._env = node.env
        store = EventCache(node.endpoint)
        self._values = RetainedValues(store, 0.0, self._env.now)
        self._saved = SavedReplicas(node.endpoint, node.database)
        self._owed: dict[CachedEvent, None] = {}
        # The rest is about the present broker.
        self._unoffered: dict[CachedEvent, None] = {}
        self._offered: list[CachedEvent] = []  # in the unanswered offer
        self._handed_over: set[CachedEvent] = set()
        self._is_served = False
        self._is_scheduled = False
        self.session_handlers = {wire.EventRequest: self._request_received}
        store.on_remove.append(self._forget)
        node.database.on_open.append(self._restore)

    def _restore(self, opened: Opened) -> None:
        for event, published_at, copies in self._saved.take_all(opened.has_rebooted):
            if options_of(event).key is not None:
                self._take(event, published_at, is_owed=copies > 0)
        for entry in self._values.entries():
            self._save(entry)

    # ---- events
    def published(self, event: wire.Event) -> wire.Event:
        if (key := options_of(event).key) is None:
            return event
        return new_write(event, self.retained_value(key), self._node.database.date())

    def routed(self, event: AnyEvent, published_at: float | None, published_here: bool) -> None:
        if options_of(event).key is not None:
            self._take(event, self._env.now() if published_at is None else published_at, is_owed=published_here)

    def _take(self, event: AnyEvent, published_at: float, is_owed: bool) -> None:
        key = options_of(event).key
        old = self._values.get(key)
        has_changed = self._values.update(event, published_at) is not None
        value = self._values.get(key)
        if old is not None and value is not old:
            self._forget(old.entry)
        if value is None:
            return
        is_overruled = value.overrules(event)
        if is_owed or is_overruled:
            self._owed[value.entry] = self._unoffered[value.entry] = None
            self._offer_after(0.0 if is_overruled else OFFER_DELAY)
        if has_changed or is_overruled:
            self._save(value.entry)

    def _save(self, entry: CachedEvent) -> None:
        self._saved.save(entry, copies=int(entry in self._owed))

    def _forget(self, entry: CachedEvent) -> None:
        self._saved.delete(entry.event)
        self._owed.pop(entry, None)
        self._unoffered.pop(entry, None)
        self._handed_over.discard(entry)

    # ---- clients
    def retained_value(self, key: str) -> AnyEvent | None:
        value = self._values.get(key)
        return None if value is None else value.entry.event

    def is_new_for(self, hop: str, event: AnyEvent) -> bool | None:
        if (value := self._values.get(options_of(event).key)) is None:
            return None
        return not value.supersedes(event) and value.add_recipient(hop)

    def detached(self, client: str) -> None:
        self._values.remove_client(client)

    def subscribed(self, hop: str, filters: list[Filter], resumes: bool) -> None:
        """Deliver the matching owed values, after the client's request has been answered."""
        if self._owed:
            self._env.call_later(0.0, partial(self._deliver_owed, hop, filters))

    def _deliver_owed(self, client: str, filters: list[Filter]) -> None:
        for entry in self._values.matching(filters):
            if entry in self._owed and client in self._node.clients.subscribers(
                entry.event.attributes, self._env.now()
            ):
                self._node.deliver(client, untagged(entry.event), entry.published_at, overtaken=False)

    # ---- offers
    def admitted(self, absence: float) -> None:
        self._is_served = True
        self._unoffered = dict(self._owed)
        self._offer_after(0.0)  # behind the waiting publications

    def channel_closed(self, link: LinkId) -> None:
        self._is_served = False
        self._offered = []
        self._handed_over.clear()

    def _offer_after(self, delay: float) -> None:
        if self._unoffered and self._is_served and not (delay and self._is_scheduled):
            self._is_scheduled = True
            self._env.call_later(delay, self._offer)

    def _offer(self) -> None:
        self._is_scheduled = False
        if self._offered or not self._is_served:
            return
        size = 0
        for entry in self._unoffered:
            size += entry.size
            if self._offered and (size > BATCH_BYTES or len(self._offered) == BATCH_EVENTS):
                break
            self._offered.append(entry)
        if not self._offered:
            return
        if self._node.send_to_broker(make_offer([(entry.event, 0) for entry in self._offered])):
            for entry in self._offered:
                del self._unoffered[entry]
        else:
            self._offered = []
            self._offer_after(OFFER_DELAY)

    def _request_received(self, link: LinkId, request: wire.EventRequest) -> None:
        offered, self._offered = self._offered, []
        for index, entry in enumerate(offered):
            if entry not in self._owed or entry in self._unoffered:  # replaced or raised since the offer
                continue
            if not request.wanted >> index & 1:
                del self._owed[entry]
                self._handed_over.discard(entry)
                self._save(entry)
            elif entry not in self._handed_over:  # or else this broker refuses it
                age = age_of(entry.published_at, self._env.now())
                if self._node.send_to_broker(wire.Carried(age, 0, untagged(entry.event))):
                    self._handed_over.add(entry)
                self._unoffered[entry] = None
        self._offer_after(0.0 if request.wanted or len(self._unoffered) >= BATCH_EVENTS else OFFER_DELAY)
