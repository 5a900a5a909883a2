"""Maps the workload's events and filters to topics, and writes the records that a Roamcast node would."""

import threading
from collections.abc import Callable, Iterable, Mapping
from queue import SimpleQueue
from urllib.parse import quote

import cbor2

from roamcast.emulation.middleware.adapter import Adapter
from roamcast.emulation.workload.driver import CLIENT
from roamcast.node.filters import Filter, Value, attributes_as_record, parse
from roamcast.node.types import EventId


def topic_of(value: Value) -> str:
    """Return a topic without wildcards or separators. Equal values, such as 1 and 1.0, share it."""
    if isinstance(value, float) and value.is_integer():
        value = int(value)
    return quote(str(value), safe="") or "_"


def topics_of(subscription: Filter, attribute: str) -> set[str | None]:
    """Return the topics of all events that may match a filter; {None} if any topic may."""
    for constraint in subscription.constraints:
        if constraint.name == attribute and constraint.op in ("=", "in"):
            return set(map(topic_of, constraint.values))
    return {None}


class Bridge:
    """Takes a broker's place under the workload's `Driver`, and queues `calls` for the adapter's thread.

    Like an application, it applies the rest of each filter at the subscriber, and discards duplicates.
    """

    def __init__(
        self,
        host: int,
        epoch: int,
        attribute: str,
        now: Callable[[], float],
        append: Callable[[float, str, dict[str, object]], None],
        delivered: Iterable[str] = (),
    ) -> None:
        """`attribute` holds the topic, `append` writes a record, and `delivered` has earlier epochs' event ids."""
        self.calls: SimpleQueue[Callable[[Adapter], None] | None] = SimpleQueue()  # None ends them
        self._host = host
        self._epoch = epoch
        self._attribute = attribute
        self._now = now
        self._append = append
        self._delivered = set(delivered)
        self._on_delivery: Callable[[EventId], None] = lambda event: None
        self._filters: set[Filter] = set()
        self._topics: set[str | None] = set()
        self._sequence = 0
        self._lock = threading.RLock()  # keeps the records in order, and consistent with the filters

    def record(self, kind: str, **fields: object) -> None:
        """Write a record with the current time."""
        with self._lock:
            self._append(self._now(), kind, fields)

    def attach(self, client: str, deliver: Callable[[EventId], None]) -> None:
        self._on_delivery = deliver

    def subscribe(self, client: str, text: str) -> None:
        with self._lock:
            if (subscription := parse(text)) not in self._filters:
                self._filters.add(subscription)
                key = subscription.hash.hex()
                constraints = subscription.as_record()
                self.record("subscribed", client=client, filter=str(subscription), hash=key, constraints=constraints)
                self._update_topics()

    def unsubscribe(self, client: str, text: str) -> None:
        with self._lock:
            if (subscription := parse(text)) in self._filters:
                self._filters.remove(subscription)
                self.record("unsubscribed", client=client, hash=subscription.hash.hex())
                self._update_topics()

    def publish(self, client: str, attributes: Mapping[str, Value], payload: bytes) -> None:
        self._sequence += 1
        event = str(EventId(self._host, self._epoch, self._sequence))
        topic = topic_of(attributes.get(self._attribute, ""))
        fields = {"client": client, "event": event, "attributes": attributes_as_record(attributes)}
        with self._lock:
            self._append(now := self._now(), "published", {**fields, "bytes": len(payload)})
        message = cbor2.dumps([event, now, attributes, payload])
        self.calls.put(lambda adapter: adapter.publish(topic, message))

    def deliver(self, message: bytes) -> None:
        """Record a received message if it is wanted and new. Any thread may call this."""
        try:
            event, published, attributes, _ = cbor2.loads(message)
            event_id = EventId(*map(int, str(event).split(".")))
        except cbor2.CBORDecodeError, TypeError, ValueError:
            return  # from another program, such as mosquitto_pub under `roamcast exec`
        with self._lock:
            if event not in self._delivered and any(wanted.matches(attributes) for wanted in self._filters):
                self._delivered.add(event)
                self.record("delivered", client=CLIENT, event=event, hops=0, published=published, recovered=False)
                self._on_delivery(event_id)

    def close(self) -> None:
        """Stop delivering, and end `calls`."""
        with self._lock:
            self._filters.clear()
        self.calls.put(None)

    def _update_topics(self) -> None:
        wanted = {topic for subscription in self._filters for topic in topics_of(subscription, self._attribute)}
        if None in wanted:
            wanted = {None}  # overlapping subscriptions could cost the system a second copy
        added = wanted - self._topics
        removed = self._topics - wanted
        self._topics = wanted

        def update(adapter: Adapter) -> None:
            for topic in sorted(added, key=str):
                adapter.subscribe(topic)
            for topic in sorted(removed, key=str):
                adapter.unsubscribe(topic)

        self.calls.put(update)
