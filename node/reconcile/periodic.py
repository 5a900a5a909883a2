"""No reconciliation: the routing tables catch up with the tree only at a periodic refresh, as soft state does.

This is the rival that shows what the protocols contribute. It pays for its interval: each refresh repeats a link's
subscriptions, changed or not. Otherwise it has every advantage: entries never expire, a link without subscriptions
gets no message, and other brokers pass changes on at once.
"""

from roamcast.node.core.routing.overrides import ALL_FILTERS
from roamcast.node.environment import Timer
from roamcast.node.reconcile import Context, Path, Reconciler, Routing
from roamcast.node.reconcile.pending import Pending
from roamcast.node.types import LinkId


class Periodic(Reconciler):
    def __init__(self, ctx: Context[Routing]) -> None:
        super().__init__()
        self._env = ctx.endpoint.env
        self._routing = ctx.routing
        self._table = ctx.table
        self._interval = ctx.endpoint.config.refresh  # s
        self._started_at = self._env.now()  # s
        self._timers: dict[LinkId, Timer] = {}  # of each link's next refresh
        self.pending = Pending(ctx)

    def lost(self, link: LinkId) -> None:
        """Withdraw the link's subscriptions at the next refresh."""
        timer = self._timers.pop(link, None)
        if timer is not None:
            timer.cancel()
        self.pending.defer(link, self._until_refresh())

    def gained(self, link: LinkId) -> None:
        """Announce nothing on the link until the next refresh."""
        self._routing.add_link(link, ALL_FILTERS)
        self._timers[link] = self._env.call_later(self._until_refresh(), lambda: self._release(link))

    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Path | None, role: str) -> None:
        """Do nothing."""

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        """Do nothing."""

    def _until_refresh(self) -> float:
        since_refresh = (self._env.now() - self._started_at) % self._interval
        return self._interval - since_refresh

    def _release(self, link: LinkId) -> None:
        self.schedule_repetition(link)
        self._routing.release(link)

    def schedule_repetition(self, link: LinkId) -> None:
        """Send the link's subscriptions again after one interval."""
        self._timers[link] = self._env.call_later(self._interval, lambda: self._repeat(link))

    def _repeat(self, link: LinkId) -> None:
        self.schedule_repetition(link)
        if any(self._routing.is_needed(link, key) for key in self._table.hashes()):
            self._routing.send_snapshot(link)
