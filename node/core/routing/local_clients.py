"""The broker's side of its local clients (cugola-murphy-picco-mobile-environment, section 2).

A client is a name and a callback, and the name is its hop in the routing table. Events are not queued here, so a slow
client needs its own queue.
"""

import math
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from textwrap import shorten
from types import MappingProxyType
from typing import NoReturn, Protocol, cast

from roamcast.node import schema, wire
from roamcast.node.core.base import capacity
from roamcast.node.core.base.interfaces import PUBLISHERS, Advertiser, FilterObserver, LocalNode, Router
from roamcast.node.core.routing import hop_limit
from roamcast.node.core.routing.duplicates import SeenEvents
from roamcast.node.core.routing.restart_filter import RestartFilter
from roamcast.node.filters import (
    Attributes,
    Filter,
    Index,
    attributes_as_record,
    check_attributes,
    parse,
    why_unsatisfiable,
)
from roamcast.node.filters.location.attributes import has_hop_limit
from roamcast.node.filters.location.locator import Locator
from roamcast.node.types import SESSION_PREFIX, EventId
from roamcast.node.wire.events import AnyEvent, id_text, key_of, record_fields, untagged
from roamcast.node.wire.options import NO_OPTIONS, EventOptions, default_key, is_best_effort, options_of

MAX_SEQUENCE = 2**32 - 1
MAX_LINGER = 10.0  # s
MAX_NAME = 64  # characters
MAX_SHOWN = 120  # characters of advertisements in an error
MAX_PAYLOAD = schema.bound("EVENT", "payload")

type Deliver = Callable[[wire.Event], object]  # returns False if the client's queue is full


class RequestError(ValueError):
    """A client's request was refused. The message gives the reason and a remedy."""


class StorageUnavailableError(RequestError):
    """The log cannot be written. The same publication may succeed later."""


class DurableSubscriber(Protocol):
    """Puts a client's events in order; see durable/subscriber.py."""

    def subscribe(self, subscription: Filter, start: float | None) -> None: ...
    def unsubscribe(self, subscription: Filter) -> None: ...
    def offer(self, event: wire.Event, published_at: float | None) -> bool: ...
    def report_eviction(self, event: wire.Event) -> None: ...


class _Client:
    """The state of one attached client."""

    def __init__(self, number: int, on_event: Deliver, on_late_event: Deliver) -> None:
        self.number = number  # in the duplicate filter
        self.on_event = on_event
        self.on_late_event = on_late_event
        self.on_tombstone: Deliver | None = None
        self.filters: dict[bytes, Filter] = {}  # by hash
        self.subscribed_at: dict[bytes, float] = {}  # s, by filter hash
        self.time_index = Index()  # matches an event to those times
        self.durable: DurableSubscriber | None = None


class LocalClients:
    """Validates and records the requests of local clients, and passes them to the routing.

    With an `advertiser`, clients must advertise before they publish. Requests raise FilterError for a bad filter or
    attribute, and RequestError for an unknown client or an exceeded limit.
    """

    def __init__(
        self,
        endpoint: LocalNode,
        routing: Router,
        advertiser: Advertiser | None = None,
        restart_filter: RestartFilter | None = None,
    ) -> None:
        self._local = endpoint.local
        self._env = endpoint.env
        self._endpoint = endpoint
        self._routing = routing
        self._publishing_layers = endpoint.layers.with_hook("published")
        self._time_scale = endpoint.config.time_scale
        self._must_advertise = advertiser is not None
        self.advertising = LocalAdvertisements(endpoint, advertiser)
        self.locator = Locator(endpoint.env)
        self._clients: dict[str, _Client] = {}
        self._attachments = 0
        self._delivered = SeenEvents(self._env.now, endpoint.config.signatures, endpoint.limiter)
        self._quota = capacity.FilterQuota(capacity.CLIENT_FILTERS)
        self._sequence = 0
        self._restart_filter = restart_filter

    def __contains__(self, client: str) -> bool:
        return client in self._clients

    def attach(self, client: str, deliver: Deliver, recovered: Deliver | None = None) -> None:
        """Register a client, whose `deliver` is called once for each matching event.

        If given, `recovered` is called instead for late events, which may be out of order. The callbacks must not
        re-enter the broker.
        """
        if not 0 < len(client) <= MAX_NAME:
            raise RequestError(f"client: found {client!r}; expected a name of 1 to {MAX_NAME} characters")
        if client.startswith(SESSION_PREFIX):
            raise RequestError(f"client: found {client!r}; use a name without {SESSION_PREFIX}, which is for sessions")
        if client in self._clients:
            raise RequestError(f"client {client!r} is already attached; use another name, or detach it first")
        if len(self._clients) >= capacity.CLIENTS:
            self._raise_limit("clients", "clients", capacity.CLIENTS)
        self._attachments += 1
        self._clients[client] = _Client(self._attachments, deliver, recovered or deliver)

    def detach(self, client: str) -> None:
        """Remove the client with its subscriptions and advertisements."""
        if keys := list(self._subscriptions_of(client)):
            for key in keys:
                self._remove_subscription(client, key)
            self._routing.unsubscribe_all(client, keys)
        for advertisement in list(self.advertising.of(client)):
            self.unadvertise(client, advertisement)
        self._delivered.remove_receiver(self._clients.pop(client).number)

    def make_durable(self, client: str, subscriber: DurableSubscriber) -> None:
        """Pass a client's subscriptions and events to `subscriber`.

        The callbacks get only stored retained values and best-effort events.
        """
        if self._subscriptions_of(client) or self._clients[client].durable is not None:
            raise RequestError(
                "found resume after a subscription or another resume; send it once, as the first request"
            )
        self._clients[client].durable = subscriber

    def subscribe(self, client: str, subscription: Filter | str, start: float | None = None) -> Filter:
        """Add a subscription unless the client has it already. Return the parsed filter.

        With `start`, a durable client continues an earlier subscription; see `Subscriber.start_of`.
        """
        filters = self._subscriptions_of(client)
        state = self._clients[client]
        if start is not None and state.durable is None:
            raise RequestError("start: found a client that has not resumed; send resume first")
        if isinstance(subscription, str):
            subscription = parse(subscription)
        if subscription.hash in filters:
            return filters[subscription.hash]
        if len(filters) >= capacity.FILTERS_PER_CLIENT:
            self._raise_limit("filters_per_client", f"filters of client {client}", capacity.FILTERS_PER_CLIENT)
        if exceeded := self._quota.exceeded_by(subscription):
            unit, limit = exceeded
            self._raise_limit("client_filters", f"{unit} of all clients", limit)
        self._quota.add(subscription)
        filters[subscription.hash] = subscription
        state.subscribed_at[subscription.hash] = self._env.now()
        state.time_index.add(subscription, self._env.now())
        if state.durable is not None:
            state.durable.subscribe(subscription, start)
        self._env.record(
            "subscribed",
            client=client,
            filter=str(subscription),
            hash=subscription.hash.hex(),
            constraints=subscription.as_record(),
        )
        self._routing.subscribe(client, subscription)
        return subscription

    def unsubscribe(self, client: str, subscription: Filter | str) -> None:
        """Remove a subscription, if the client has it."""
        if isinstance(subscription, str):
            subscription = parse(subscription)
        if subscription.hash in self._subscriptions_of(client):
            state = self._clients[client]
            state.time_index.remove(subscription, state.subscribed_at[subscription.hash])
            if state.durable is not None:
                state.durable.unsubscribe(subscription)
            self._remove_subscription(client, subscription.hash)
            self._routing.unsubscribe(client, subscription.hash)

    def _remove_subscription(self, client: str, key: bytes) -> None:
        subscription = self._clients[client].filters.pop(key)
        self._quota.remove(subscription)
        del self._clients[client].subscribed_at[key]
        self._env.record("unsubscribed", client=client, hash=key.hex())

    def subscriptions(self) -> list[tuple[str, Filter]]:
        """Return all (client, filter) pairs."""
        return [
            (client, subscription) for client, state in self._clients.items() for subscription in state.filters.values()
        ]

    def advertise(self, client: str, advertisement: Filter | str) -> Filter:
        """Declare that the client may publish matching events. Return the parsed filter."""
        if isinstance(advertisement, str):
            advertisement = parse(advertisement)
        self._subscriptions_of(client)
        if advertisement in self.advertising.of(client):
            return advertisement
        if reason := why_unsatisfiable(advertisement):
            raise RequestError(f"advertisement: found {reason}; advertise a filter that your events match")
        if exceeded := self.advertising.exceeded_by(advertisement):
            unit, limit = exceeded
            self._raise_limit(
                "client_advertisements", f"{unit} in current and recently withdrawn advertisements", limit
            )
        self._env.record("advertised", client=client, filter=str(advertisement), hash=advertisement.hash.hex())
        self.advertising.add(client, advertisement)
        return advertisement

    def unadvertise(self, client: str, advertisement: Filter | str) -> bool:
        """Withdraw an advertisement. Return False if the client does not have it."""
        if isinstance(advertisement, str):
            advertisement = parse(advertisement)
        self._subscriptions_of(client)
        if advertisement not in self.advertising.of(client):
            return False
        self._env.record("unadvertised", client=client, hash=advertisement.hash.hex())
        self.advertising.remove(client, advertisement)
        return True

    def publish(
        self, client: str, attributes: Mapping[str, object], payload: bytes = b"", options: EventOptions = NO_OPTIONS
    ) -> EventId:
        """Publish an event and return its id."""
        self._subscriptions_of(client)
        attributes = self.locator.stamp(attributes)
        check_attributes(attributes)
        checked = cast(Attributes, MappingProxyType(dict(attributes)))  # the caller may reuse its mapping
        if len(payload) > MAX_PAYLOAD:
            raise RequestError(
                f"payload: found {len(payload)} bytes; expected at most {MAX_PAYLOAD}, or publish a reference instead"
            )
        if payload and (size := wire.event_bytes(checked, payload)) > wire.MAX_EVENT:
            raise RequestError(
                f"found {size} bytes of attributes and payload; expected at most {wire.MAX_EVENT} together, or publish "
                "a reference instead"
            )
        self._check_advertised(client, checked)
        if self._sequence == MAX_SEQUENCE:
            raise RequestError(
                f"this node has published {MAX_SEQUENCE:,} events, the limit between restarts; restart it"
            )
        if options is not NO_OPTIONS:
            options = self._complete(options, checked)
        if has_hop_limit(checked):
            size = wire.event_bytes(checked, payload)
            if reason := hop_limit.why_refused(self._endpoint.config, size, bool(options.retain)):
                raise RequestError(f"max_hops: {reason}")
        event_id = EventId(*self._local, self._sequence + 1)
        event = wire.Event(*event_id, self._env.now() * self._time_scale, 0, checked, payload, b"", options.encode())
        for layer in self._publishing_layers:
            event = layer.published(event)
        self._sequence += 1
        self._env.record(
            "published",
            client=client,
            event=str(event_id),
            attributes=attributes_as_record(checked),
            bytes=len(payload),
            **({"lifetime": float(options.lifetime)} if options.lifetime else {}),
        )
        if options.retain:
            self._env.record("retained", event=str(event_id), key=options.key, clear=options.clear)
        self._routing.publish(event)
        return event_id

    def take_number(self) -> int:
        """Return the next sequence number, which no event will then have."""
        self._sequence = min(self._sequence + 1, MAX_SEQUENCE)
        return self._sequence

    def _complete(self, options: EventOptions, attributes: Attributes) -> EventOptions:
        """Check a publisher's options, and fill in the key of a retained event."""
        try:
            options.check()
            if options.retain is True or (options.clear and options.retain is False):
                options = options._replace(retain=default_key(self._local.node, attributes))
                options.check()  # the default key may be too long
        except ValueError as error:
            raise RequestError(str(error)) from None
        return options

    def was_subscribed(self, client: str, attributes: Attributes, published_at: float) -> bool:
        """Return whether a matching subscription of the client existed at `published_at` (s), in the event's area."""
        if not self._has_subscription(client, attributes, published_at):
            return False
        return self.locator.is_addressed(attributes, published_at)

    def _has_subscription(self, client: str, attributes: Attributes, at: float) -> bool:
        for since in self._clients[client].time_index.match(attributes):
            if cast(float, since) <= at:
                return True
        return False

    def has_subscriber(self, attributes: Attributes, published_at: float) -> bool:
        """Return whether `subscribers` would find a client."""
        for client in self._clients:
            if self.was_subscribed(client, attributes, published_at):
                return True
        return False

    def subscribers(self, attributes: Attributes, published_at: float) -> list[str]:
        """Return the clients with a matching subscription that existed at `published_at` (s)."""
        return [client for client in self._clients if self.was_subscribed(client, attributes, published_at)]

    def deliver(
        self,
        client: str,
        event: wire.Event,
        published_at: float | None = None,
        *,
        overtaken: bool = False,
        known_new: bool = False,
    ) -> bool:
        """Pass a matching event to the client's callback and record the outcome. Return False if it is not due.

        An event is due once, within its area, if the client had subscribed by its publication. A retained value is due
        to later subscribers too. A copy that is withheld as too old leaves a record.

        Args:
            published_at: The estimated publication time (s) of a late event.
            overtaken: Mark the event as late even without that time.
            known_new: The caller knows that the client lacks the event, however old the event is.
        """
        state = self._clients[client]
        if state.durable is not None and not is_best_effort(event) and state.durable.offer(event, published_at):
            return True
        estimate = self._env.now() if published_at is None else published_at
        if self._restart_filter is not None and self._restart_filter.precedes_start(event, estimate):
            if not options_of(event).is_value:
                return self._withhold(client, event, "restart")
        if published_at is not None and not options_of(event).is_value:
            if not self._has_subscription(client, event.attributes, published_at):
                return self._withhold(client, event, "subscription")
            if not self.locator.is_addressed(event.attributes, published_at):
                self.report_tombstone(client, event)
                return False
        if not self.locator.is_addressed(event.attributes):
            return False
        # Below the filter's window, only a late event may be a repeat. Any other has just passed the routing's filter.
        dated = math.inf if published_at is None else published_at
        if not self._delivered.add_if_new(*key_of(event), dated, state.number) and not known_new:
            return False
        if self._restart_filter is not None:
            self._restart_filter.note_delivery(event, estimate)
        is_late = overtaken or published_at is not None
        callback = state.on_late_event if is_late else state.on_event
        if callback(event) is False:
            self._env.record("undelivered", client=client, **record_fields(event))
            return True
        self._env.record(
            "delivered",
            client=client,
            event=id_text(event),
            hops=event.hop_count,
            published=event.published,
            recovered=is_late,
        )
        return True

    def _withhold(self, client: str, event: wire.Event, precedes: str) -> bool:
        self._env.record("delivery_withheld", client=client, **record_fields(event), precedes=precedes)
        self.report_tombstone(client, event)
        return False

    def watch_tombstones(self, client: str, callback: Deliver) -> None:
        """Report the deletions that predate the client's subscriptions. They are not recorded as deliveries."""
        self._clients[client].on_tombstone = callback

    def report_tombstone(self, client: str, event: AnyEvent) -> None:
        """Pass on an event from before a matching subscription, if it is a deletion and the client watches those."""
        callback = self._clients[client].on_tombstone
        if callback is not None and options_of(event).clear:
            callback(untagged(event))

    def report_eviction(self, client: str, event: wire.Event) -> None:
        """Give a durable subscriber a notice that the store has dropped a matching retained value."""
        state = self._clients.get(client)
        if state is not None and state.durable is not None:
            state.durable.report_eviction(event)

    def _check_advertised(self, client: str, attributes: Attributes) -> None:
        filters = self.advertising.of(client)
        if not filters and self._must_advertise:
            raise RequestError(
                'event: found no advertisement of this client, which node.advertisements = "on" requires; '
                "advertise first, with `client.advertise(FILTER)`"
            )
        if filters and not any(advertisement.matches(attributes) for advertisement in filters):
            shown = shorten(" or ".join(map(str, filters)), MAX_SHOWN, placeholder=" ...")
            raise RequestError(
                f"event: found attributes outside what this client advertised ({shown}); "
                "correct the event, or advertise a filter that matches it"
            )

    def _subscriptions_of(self, client: str) -> dict[bytes, Filter]:
        try:
            return self._clients[client].filters
        except KeyError:
            raise RequestError(f"client {client!r} is not attached; attach it first") from None

    def _raise_limit(self, name: str, resource: str, limit: int) -> NoReturn:
        self._endpoint.limiter.limit_reached(name, limit, resource)
        raise RequestError(f"{resource}: the node allows at most {limit}; use fewer")


class LocalAdvertisements:
    """The advertisements of all local clients (jaeger-self-managing-thesis, section 3.4.2).

    The routing, if given, learns of each distinct filter once. A withdrawn filter lingers for one to two times
    MAX_LINGER. A program can therefore advertise, publish and exit at once: subscriptions still reach this node
    and fetch the event by backfill.
    """

    def __init__(self, endpoint: LocalNode, routing: Advertiser | None) -> None:
        self._env = endpoint.env
        self._linger = min(endpoint.config.backfill_window, MAX_LINGER)
        self._routing = routing
        self._by_client: dict[str, dict[Filter, None]] = {}
        self._reference_counts: Counter[Filter] = Counter()  # 0 while the filter lingers
        self._quota = capacity.FilterQuota(capacity.CLIENT_ADVERTISEMENTS)
        self._lingering: dict[Filter, bool] = {}  # has a timer; True if withdrawn again since the timer was set
        self._observer: FilterObserver = lambda *_: None

    def watch(self, observer: FilterObserver) -> None:
        """Report the routed advertisements to `observer`, now and at every change."""
        self._observer = observer
        if self._routing is not None:
            for advertisement in self._reference_counts:
                observer(PUBLISHERS, advertisement, True)

    def of(self, client: str) -> Collection[Filter]:
        """Return a live view of the client's advertisements."""
        return self._by_client.get(client, ())

    def exceeded_by(self, advertisement: Filter) -> tuple[str, int] | None:
        """Return the unit and value of a limit that the advertisement would exceed, or None."""
        return None if advertisement in self._reference_counts else self._quota.exceeded_by(advertisement)

    def add(self, client: str, advertisement: Filter) -> None:
        """Add a filter that the client does not advertise yet."""
        self._by_client.setdefault(client, {})[advertisement] = None
        if self._routing is not None and advertisement not in self._reference_counts:
            self._routing.advertise(advertisement)
            self._observer(PUBLISHERS, advertisement, True)
        if advertisement not in self._reference_counts:
            self._quota.add(advertisement)
        self._reference_counts[advertisement] += 1

    def refresh(self) -> None:
        """Renew every advertisement, including those that linger."""
        if self._routing is not None:
            for advertisement in self._reference_counts:
                self._routing.advertise(advertisement)

    def remove(self, client: str, advertisement: Filter) -> None:
        """Remove a filter that the client advertises."""
        del self._by_client[client][advertisement]
        if not self._by_client[client]:
            del self._by_client[client]
        self._reference_counts[advertisement] -= 1
        if self._reference_counts[advertisement]:
            return
        if self._routing is None:
            del self._reference_counts[advertisement]
            self._quota.remove(advertisement)
        elif advertisement in self._lingering:
            self._lingering[advertisement] = True  # at most one timer per filter
        else:
            self._set_timer(self._routing, advertisement)

    def _set_timer(self, routing: Advertiser, advertisement: Filter) -> None:
        self._lingering[advertisement] = False
        self._env.call_later(self._linger, lambda: self._expired(routing, advertisement))

    def _expired(self, routing: Advertiser, advertisement: Filter) -> None:
        if self._lingering.pop(advertisement):
            self._set_timer(routing, advertisement)
        elif not self._reference_counts[advertisement]:
            del self._reference_counts[advertisement]
            self._quota.remove(advertisement)
            routing.unadvertise(advertisement.hash)
            self._observer(PUBLISHERS, advertisement, False)
