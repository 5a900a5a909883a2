"""The advertisement table, and the forwarding of advertisements to every broker.

jaeger-self-managing-thesis, section 3.4.2: advertisements spread by "any of the subscription routing algorithms". So
this is subscription forwarding (forwarding.py) with a table of its own and under other message names.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from roamcast.node import wire
from roamcast.node.filters import Filter
from roamcast.node.interfaces import Digest
from roamcast.node.routing.rewriting import Rewriting
from roamcast.node.routing.strategy import Context
from roamcast.node.routing.subscription import SubscriptionForwarding
from roamcast.node.routing.table import FilterHash, Hop, SubscriptionTable
from roamcast.node.types import LinkId, NodeId

Notice = Callable[[LinkId, Filter], None]


class AdvertisementForwarding(SubscriptionForwarding):
    """`added` and `removed` are called after each change to the entries of a link."""

    def __init__(self, ctx: Context, added: Notice, removed: Notice) -> None:
        config = replace(ctx.endpoint.config, replay_window=0.0)  # no events pass through here
        if config.forwarding == "simple":  # an advertisement does not name its publisher
            config = replace(config, forwarding="identity")
        own = ctx._replace(channels=_Renaming(ctx.channels), table=SubscriptionTable(), recovery=None)
        super().__init__(own, config)
        self._added, self._removed = added, removed
        handlers = self.link_handlers
        self.link_handlers = {
            wire.Adv: lambda link, message: self.subscribed(link, message.filters, None),
            wire.Unadv: handlers[wire.Unsub],
            wire.AdvResync: handlers[wire.Resync],
            wire.AdvSnapshot: handlers[wire.Snapshot],
        }

    def enter(self, hop: Hop, wanted: Filter, since: float | None = None) -> bool:
        entered = super().enter(hop, wanted)
        if entered and type(hop) is LinkId:
            self._added(hop, wanted)
        return entered

    def leave(self, hop: Hop, key: FilterHash) -> bool:
        known = self.table.filters_of(hop).get(key)
        left = super().leave(hop, key)
        if known is not None and type(hop) is LinkId:
            self._removed(hop, known)
        return left

    def digests(self) -> list[Digest]:
        return _inverted(super().digests())

    def digests_received(self, node: NodeId, digests: Sequence[Digest]) -> None:
        super().digests_received(node, _inverted(digests))


def _inverted(digests: Sequence[Digest]) -> list[Digest]:
    """A HELLO lists the digest of a link's advertisements under the link's token with all bits inverted."""
    return [(neighbor, link_token ^ 0xFFFFFFFF, position, digest) for neighbor, link_token, position, digest in digests]


class _Renaming(Rewriting):
    """Channels that send each message about subscriptions as its counterpart for advertisements."""

    def send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        self._channels.send(links, _renamed(message))


def _renamed(message: wire.Message) -> wire.Message:
    match message:
        case wire.Sub():
            return wire.Adv(message.filters)
        case wire.Unsub():
            return wire.Unadv(message.filters)
        case wire.Resync():
            return wire.AdvResync(message.position)
        case wire.Snapshot():
            return wire.AdvSnapshot(message.index, message.last, message.filters)
    raise AssertionError(f"{message.name} has no counterpart for advertisements")
