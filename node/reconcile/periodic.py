"""No reconciliation: the routing tables catch up with the tree only at a periodic refresh, as soft state does.

This is the rival that shows what the protocols contribute. It has every advantage of soft state without its cost:
a refresh sends only the differences, and other brokers pass them on at once.
"""

from roamcast.node.environment import Timer
from roamcast.node.reconcile import Context, Path, Reconciler, Routing
from roamcast.node.reconcile.pending import Pending
from roamcast.node.routing.overrides import ALL_FILTERS
from roamcast.node.types import LinkId


class Periodic(Reconciler):
    def __init__(self, ctx: Context[Routing]) -> None:
        super().__init__()
        self._env = ctx.endpoint.env
        self._routing = ctx.routing
        self._interval = ctx.endpoint.config.refresh  # s
        self._started_at = self._env.now()  # s
        self._silent: dict[LinkId, Timer] = {}  # the new links that have had no refresh yet
        self.pending = Pending(ctx)

    def lost(self, link: LinkId) -> None:
        """Withdraw the link's subscriptions at the next refresh."""
        timer = self._silent.pop(link, None)
        if timer is not None:
            timer.cancel()
        self.pending.defer(link, self._until_refresh())

    def gained(self, link: LinkId) -> None:
        """Announce nothing on the link until the next refresh."""
        self._routing.add_link(link, ALL_FILTERS)
        self._silent[link] = self._env.call_later(self._until_refresh(), lambda: self._refresh(link))

    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Path | None, role: str) -> None:
        """Do nothing."""

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        """Do nothing."""

    def _until_refresh(self) -> float:
        since_refresh = (self._env.now() - self._started_at) % self._interval
        return self._interval - since_refresh

    def _refresh(self, link: LinkId) -> None:
        self._silent.pop(link, None)
        self._routing.release(link)
