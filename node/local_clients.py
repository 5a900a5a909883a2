"""The local clients of a node: their subscriptions, advertisements and events, and what is delivered to them.

cugola-murphy-picco-mobile-environment, section 2 (the broker's side of a client). A client is a
name and a callback; the routing knows it as a hop by its name. Nothing is queued here: whoever
attaches a slow client brings the queue.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from textwrap import shorten
from typing import cast

from roamcast.node import capacity, wire
from roamcast.node.advertising import Advertising
from roamcast.node.auth.signatures import Signatures
from roamcast.node.filters import (
    Attributes,
    Filter,
    Index,
    attributes_as_record,
    check_attributes,
    parse,
    why_unsatisfiable,
)
from roamcast.node.interfaces import Advertiser, LocalNode, Router
from roamcast.node.types import DEVICE_PREFIX, EventId
from roamcast.node.wire.events import id_of, record_fields

LAST_EVENT = 2**32 - 1  # the highest number that fits an event's id
MAX_NAME = 64  # characters
LONGEST_SHOWN = 120  # characters of advertisements in an error
MAX_PAYLOAD = 32768  # bytes, schema/messages.toml

Deliver = Callable[[wire.Event], object]  # False: it was not taken


class ClientError(ValueError):
    """A request of a client that cannot be done; the text says why and what to do."""


class LocalClients:
    def __init__(
        self,
        endpoint: LocalNode,
        routing: Router,
        advertiser: Advertiser | None = None,
        signer: Signatures | None = None,
    ) -> None:
        """With an `advertiser`, advertisements are routed, and clients must advertise before they publish."""
        self._local = endpoint.local
        self._env = endpoint.env
        self._limiter = endpoint.limiter
        self._routing = routing
        self._signer = signer
        self._must_advertise = advertiser is not None
        self.advertising = Advertising(endpoint, advertiser)
        self._deliver: dict[str, tuple[Deliver, Deliver]] = {}  # in the usual way, and late
        self._filters: dict[str, dict[bytes, Filter]] = {}
        self._since: dict[tuple[str, bytes], float] = {}  # (client, filter's hash) -> when it subscribed
        self._times: dict[str, Index] = {}  # the same times, by what an event matches
        self._quota = capacity.FilterQuota(capacity.CLIENT_FILTERS)
        self._sequence = 0

    def __contains__(self, client: str) -> bool:
        return client in self._deliver

    def attach(self, client: str, deliver: Deliver, recovered: Deliver | None = None) -> None:
        """Call `deliver(event)` once for each event that matches a filter of the client, or `recovered(event)` if that
        is given and the event comes late, perhaps after later ones of its publisher. They return False if they have no
        room for the event. They must not call back into the broker, which handles one input at a time. Raises
        ClientError."""
        if not 0 < len(client) <= MAX_NAME:
            raise ClientError(f"client: found {client!r}; expected a name of 1 to {MAX_NAME} characters")
        if client.startswith(DEVICE_PREFIX):
            raise ClientError(f"client: found {client!r}; use a name without {DEVICE_PREFIX}, which is for devices")
        if client in self._deliver:
            raise ClientError(f"client {client!r} is already attached; use another name, or detach it first")
        if len(self._deliver) >= capacity.CLIENTS:
            self._refuse("clients", "clients", capacity.CLIENTS)
        self._deliver[client] = deliver, recovered or deliver
        self._filters[client] = {}
        self._times[client] = Index()

    def detach(self, client: str) -> None:
        """Remove the client with its subscriptions and advertisements."""
        if keys := list(self._own(client)):
            for key in keys:
                self._forget(client, key)
            self._routing.unsubscribe_all(client, keys)
        for offered in list(self.advertising.of(client)):
            self.unadvertise(client, offered)
        del self._filters[client], self._deliver[client], self._times[client]

    def subscribe(self, client: str, wanted: Filter | str) -> Filter:
        """Subscribe; doing so again for the same filter changes nothing. Raises FilterError for a bad filter, and
        ClientError."""
        if isinstance(wanted, str):
            wanted = parse(wanted)
        own = self._own(client)
        if wanted.hash in own:
            return own[wanted.hash]
        if len(own) >= capacity.FILTERS_PER_CLIENT:
            self._refuse("filters_per_client", f"filters of client {client}", capacity.FILTERS_PER_CLIENT)
        if exceeded := self._quota.exceeded_by(wanted):
            unit, limit = exceeded
            self._refuse("client_filters", f"{unit} of all clients", limit)
        self._quota.add(wanted)
        own[wanted.hash] = wanted
        self._since[client, wanted.hash] = now = self._env.now()
        self._times[client].add(wanted, now)
        self._env.record(
            "subscribed", client=client, filter=str(wanted), hash=wanted.hash.hex(), constraints=wanted.as_record()
        )
        self._routing.subscribe(client, wanted)
        return wanted

    def unsubscribe(self, client: str, wanted: Filter | str) -> None:
        """Unsubscribe; without a subscription to the filter, this changes nothing."""
        if isinstance(wanted, str):
            wanted = parse(wanted)
        if wanted.hash in self._own(client):
            self._times[client].remove(wanted, self._since[client, wanted.hash])
            self._forget(client, wanted.hash)
            self._routing.unsubscribe(client, wanted.hash)

    def _forget(self, client: str, key: bytes) -> None:
        wanted = self._filters[client].pop(key)
        self._quota.remove(wanted)
        del self._since[client, key]
        self._env.record("unsubscribed", client=client, hash=key.hex())

    def subscriptions(self) -> list[tuple[str, Filter]]:
        """Every (client, filter)."""
        return [(client, wanted) for client, own in self._filters.items() for wanted in own.values()]

    def advertise(self, client: str, offered: Filter | str) -> Filter:
        """Announce that the client may publish events that match the filter; doing so again changes nothing. Raises
        FilterError for a bad filter, and ClientError."""
        if isinstance(offered, str):
            offered = parse(offered)
        self._own(client)
        if offered in self.advertising.of(client):
            return offered
        if why := why_unsatisfiable(offered):
            raise ClientError(f"advertisement: found {why}; advertise a filter that your events match")
        if exceeded := self.advertising.exceeded_by(offered):
            unit, limit = exceeded
            self._refuse("client_advertisements", f"{unit} in current and recently withdrawn advertisements", limit)
        self._env.record("advertised", client=client, filter=str(offered), hash=offered.hash.hex())
        self.advertising.add(client, offered)
        return offered

    def unadvertise(self, client: str, offered: Filter | str) -> bool:
        """Withdraw an advertisement; returns False if the client does not have it."""
        if isinstance(offered, str):
            offered = parse(offered)
        self._own(client)
        if offered not in self.advertising.of(client):
            return False
        self._env.record("unadvertised", client=client, hash=offered.hash.hex())
        self.advertising.remove(client, offered)
        return True

    def publish(self, client: str, attributes: Mapping[str, object], payload: bytes = b"") -> EventId:
        """Publish an event and return its id. Raises FilterError for attributes outside the language's bounds, and
        ClientError."""
        self._own(client)
        check_attributes(attributes)
        checked = cast(Attributes, dict(attributes))  # a copy, since the caller may change its own
        if len(payload) > MAX_PAYLOAD:
            raise ClientError(
                f"payload: found {len(payload)} bytes; expected at most {MAX_PAYLOAD}, or publish a reference instead"
            )
        if payload and (size := wire.event_bytes(checked, payload)) > wire.MAX_EVENT:
            raise ClientError(
                f"found {size} bytes of attributes and payload; expected at most {wire.MAX_EVENT} together, or publish "
                "a reference instead"
            )
        self._check_advertised(client, checked)
        if self._sequence == LAST_EVENT:
            raise ClientError(f"this node has published {LAST_EVENT:,} events, the most in one life; restart it")
        self._sequence += 1
        name = EventId(*self._local, self._sequence)
        event = wire.Event(*name, self._env.now(), 0, checked, payload)
        self._env.record(
            "published", client=client, event=str(name), attributes=attributes_as_record(checked), bytes=len(payload)
        )
        self._routing.publish(event if self._signer is None else self._signer.sign(event))
        return name

    def wanted_at(self, client: str, attributes: Attributes, published_at: float) -> bool:
        """Whether the client subscribed to such an event before it was published, at `published_at` (s by this node's
        clock)."""
        return any(cast(float, since) <= published_at for since in self._times[client].match(attributes))

    def deliver(self, client: str, event: wire.Event, recovered: bool = False) -> None:
        """Deliver an event that the client wants and has not had, from the routing or late from a recovery."""
        name = id_of(event)
        if self._deliver[client][recovered](event) is False:
            self._env.record("undelivered", client=client, **record_fields(event))
            return
        self._env.record(
            "delivered",
            client=client,
            event=str(name),
            hops=event.hop_count,
            published=event.published,
            recovered=recovered,
        )

    def _check_advertised(self, client: str, attributes: Attributes) -> None:
        """Raises ClientError unless the client may publish such an event."""
        own = self.advertising.of(client)
        if not own and self._must_advertise:
            raise ClientError(
                'event: found no advertisement of this client, which node.advertisements = "on" requires; '
                "advertise first, with `roamcast pub --advertise FILTER` or `client.advertise(FILTER)`"
            )
        if own and not any(offered.matches(attributes) for offered in own):
            shown = shorten(" or ".join(map(str, own)), LONGEST_SHOWN, placeholder=" ...")
            raise ClientError(
                f"event: found attributes outside what this client advertised ({shown}); "
                "correct the event, or advertise a filter that matches it"
            )

    def _own(self, client: str) -> dict[bytes, Filter]:
        try:
            return self._filters[client]
        except KeyError:
            raise ClientError(f"client {client!r} is not attached; attach it first") from None

    def _refuse(self, name: str, what: str, limit: int) -> None:
        self._limiter.limit_reached(name, limit, what)
        raise ClientError(f"{what}: the node allows at most {limit}; use fewer")
