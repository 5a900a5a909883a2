"""Literal implementations of the paper's pseudocode, for comparison with the node's.

cugola-frey-murphy-picco-dynamic-topology, figures 2 and 7. The node remembers the subscriptions sent to each neighbor
and sends only changes. The pseudocode decides by the number of a pattern's subscribers in `subTab`, so it sends
redundant subscriptions and unsubscriptions after a link is lost. Receivers ignore these: the tables are the same, and
only the message count differs. As in the node, entries belong to a link's incarnation.
"""

from collections.abc import Iterable

from roamcast.node.core.routing.overrides import AllFilters
from roamcast.node.core.routing.strategy import Context
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.core.routing.table import FilterHash, Hop
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId
from roamcast.node.wire.events import AnyEvent


class Literal(SubscriptionForwarding):
    """Subscription forwarding by counting, as figures 2 and 7 have it; for strawman, timed and notified."""

    stays = False  # whether the entries of a lost link stay in the table while they wait

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self._moving = False  # entries move from the table to `pending`, without messages

    # ---- lost links: figure 7's manageBrokenLink and unsubTimerExpires
    def remove_link(self, link: LinkId, keep: bool = False) -> None:
        self._moving = keep
        super().remove_link(link, keep)
        self._moving = False

    def withdraw_deferred(self, lost: LinkId, flush: bool = True) -> None:
        """processUnsubFrom(n, p) for every <n, p> of pending[rId]."""
        for key in self.overrides.take_deferred(lost):
            if self.stays:
                self.remove_entry(lost, key)
            else:
                self._withdraw(key)
        if flush:
            self.flush()

    def _withdraw(self, key: FilterHash) -> None:
        """The end of figure 2's processUnsubFrom, whose entry is out of the table already."""
        hops = self.table.hops_of(key)
        if not hops:
            for link in self.links:
                self.on_unneeded(link, key)
        elif len(hops) == 1 and (only := next(iter(hops))) in self.links:
            self.on_unneeded(only, key)

    def remove_entry(self, hop: Hop, key: FilterHash) -> bool:
        return False if self._moving and self.stays else super().remove_entry(hop, key)

    # ---- new links
    def release(self, link: LinkId, still_held: Iterable[FilterHash] = ()) -> None:
        """Figure 9's steps 4 and 7: `still_held` are its taggedSubs, and nothing else is held back."""
        held = self.overrides.release(link)
        if link not in self.links:
            return
        still_held = set(still_held)
        if isinstance(held, AllFilters):
            released = self.table.hashes()
        else:
            released = sorted(held)
        for key in released:
            if key not in still_held and self.is_needed(link, key):
                self.on_needed(link, self.table.filter(key))
        self.overrides.hold(link, still_held)
        self.flush()

    def on_needed(self, link: LinkId, subscription: Filter, since: float | None = None) -> None:
        if not self._is_inactive(link):
            self.links[link].to_sub[subscription.hash] = subscription
            self.unsent[link] = self.links[link]

    def on_unneeded(self, link: LinkId, key: FilterHash) -> None:
        if not self._moving and not self._is_inactive(link):
            self.links[link].to_unsub[key] = None
            self.unsent[link] = self.links[link]

    def on_local_subscriber(self, subscription: Filter, since: float | None) -> None:
        """Do nothing: figure 9 holds back tagged subscriptions even for local subscribers."""

    def _is_inactive(self, link: LinkId) -> bool:
        """Return whether the link awaits ACTIVATE. In the paper, it does not exist until then."""
        return self.overrides.holds_everything(link)

    # ---- events
    def next_hops(self, event: AnyEvent, in_link: LinkId | None) -> tuple[list[LinkId], list[str]]:
        links, clients = super().next_hops(event, in_link)
        return [link for link in links if link in self.links] if self.stays else links, clients


class LiteralInformed(Literal):
    """The routing under informed link activation: a lost link's entries stay in `subTab` until FLUSH or the timer.

    Our copy of the paper lacks figure 9. Section V-C.2.a says that the protocol confines its messages to the
    reconfiguration path, which would be false if the entries left the table at once, as they do in figure 7.
    """

    stays = True
