"""Simple forwarding: every subscription travels on its own (jaeger-self-managing-thesis, section 3.3.2).

This is identity forwarding with different keys. A subscription's hash covers its subscriber as well as its filter, so
no two subscriptions count as identical. On the wire, OWNED adds the subscribers to a SUB or SNAPSHOT.
"""

from collections.abc import Sequence
from hashlib import blake2s

from roamcast.node import wire
from roamcast.node.core.base.component import LinkHandlers
from roamcast.node.core.base.interfaces import Channels, LocalNode
from roamcast.node.core.routing.channel_adapter import ChannelAdapter
from roamcast.node.core.routing.table import FilterHash
from roamcast.node.filters import Filter
from roamcast.node.filters.language import HASH_BYTES
from roamcast.node.types import LinkId

OWNER_BYTES = 8  # enough, because equal owners only join subscriptions to the same filter


class Subscription(Filter):
    """One subscriber's filter. It equals the plain filter, but has its own `hash`."""

    __slots__ = ("owner", "_plain")

    hash: bytes  # mypyc needs it declared where it is set
    owner: bytes
    _plain: Filter

    def __init__(self, subscription: Filter, owner: bytes) -> None:
        super().__init__(subscription.constraints)
        object.__setattr__(self, "owner", owner)
        object.__setattr__(self, "_plain", subscription.plain)
        object.__setattr__(self, "hash", _key(self.hash, owner))

    @property
    def plain(self) -> Filter:
        return self._plain


class OwnerAdapter(ChannelAdapter):
    """Adds owners to outgoing filters, and restores them before passing incoming messages to `handlers`."""

    def __init__(self, endpoint: LocalNode, channels: Channels, handlers: LinkHandlers) -> None:
        super().__init__(channels)
        self._endpoint = endpoint
        self._handlers = handlers

    def subscription(self, client: str, subscription: Filter) -> Subscription:
        """Return a local client's table entry for this filter."""
        return Subscription(subscription, self._owner(client))

    def key(self, client: str, filter_hash: FilterHash) -> FilterHash:
        """Return the hash of that entry."""
        return _key(filter_hash, self._owner(client))

    def _owner(self, client: str) -> bytes:
        return blake2s(ascii((self._endpoint.local.node, client)).encode(), digest_size=OWNER_BYTES).digest()

    def send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        self._channels.send(links, with_owners(message) if isinstance(message, (wire.Sub, wire.Snapshot)) else message)

    def received(self, link: LinkId, owned: wire.Owned) -> None:
        message = owned.message
        if (
            not isinstance(message, (wire.Sub, wire.Snapshot))
            or type(message) not in self._handlers  # leased routing has no snapshots
            or len(message.filters) != len(owned.owners)
        ):
            self._endpoint.dropped("misplaced")
            return
        filters = tuple(
            Subscription(entry, owner) if owner else entry for entry, owner in zip(message.filters, owned.owners)
        )
        self._handlers[type(message)](link, message._replace(filters=filters))


def with_owners(message: wire.Sub | wire.Snapshot) -> wire.Owned:
    """Wrap a message in OWNED, which lists the owners beside the plain filters."""
    owners = tuple(entry.owner if isinstance(entry, Subscription) else b"" for entry in message.filters)
    return wire.Owned(owners, message._replace(filters=tuple(entry.plain for entry in message.filters)))


def _key(filter_hash: FilterHash, owner: bytes) -> FilterHash:
    return blake2s(filter_hash + owner, digest_size=HASH_BYTES, person=b"owned").digest()
