"""The periodic renewal of the local clients' subscriptions, in slices if there are many (backlog.py).

Many filters on many links would take longer than a lease, and the last ones would lose their events. So a round that is
*late* fills only the table. Links get the umbrella, and their filters at their own pace.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Iterable, Sized

from roamcast.node.environment import Timer
from roamcast.node.filters import Filter
from roamcast.node.routing import backlog
from roamcast.node.routing.room import SERVED
from roamcast.node.routing.table import FilterHash
from roamcast.node.seams import Host

MANY = 1024  # subscriptions
LATE = 0.25  # of a refresh period

Subscriptions = list[tuple[str, Filter]]  # (client, filter)


class Refreshing:
    """Hands subscriptions to `renew(portion, late)`. The more `links`, the smaller the portion, unless it is late."""

    def __init__(self, station: Host, renew: Callable[[Subscriptions, bool], None], links: Sized, sliced: bool) -> None:
        self._env, self._period = station.env, station.config.refresh
        self._late_at = 0.0  # s, for what is due
        self._renew = renew
        self._links = links
        self._sliced = sliced
        self._due: OrderedDict[tuple[str, FilterHash], Filter] = OrderedDict()
        self._timer: Timer | None = None

    def add(self, subscriptions: Iterable[tuple[str, Filter]]) -> None:
        """Renew the first portion now, so that a single new subscription never waits, and the rest in turn. Of very
        many, even the first portion waits, because queueing them is enough for one input."""
        subscriptions = list(subscriptions)
        rest = iter(subscriptions)
        portion = list(rest) if not self._sliced else self._portion(rest) if len(subscriptions) <= MANY else []
        if not self._due:
            self._late_at = self._env.now() + LATE * self._period
        for client, wanted in rest:
            self._due[client, wanted.hash] = wanted
        self._hand_over(portion)

    def forget(self, client: str, key: FilterHash) -> None:
        """The client has unsubscribed, so a renewal that still waits must not bring the filter back."""
        self._due.pop((client, key), None)

    def discard(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = None
        self._due.clear()

    def _portion(self, subscriptions: Iterable[tuple[str, Filter]], late: bool = False) -> Subscriptions:
        portion, steps, links = [], 0, 0 if late else min(len(self._links), SERVED)
        for one in subscriptions:
            portion.append(one)
            steps += backlog.sending(one[1]) * (2 + links)
            if steps >= backlog.STEPS:
                break
        return portion

    def _slice(self) -> None:
        self._timer = None
        late = self._env.now() >= self._late_at
        portion = self._portion(((client, wanted) for (client, _), wanted in self._due.items()), late)
        for client, wanted in portion:
            self.forget(client, wanted.hash)
        self._hand_over(portion, late)

    def _hand_over(self, portion: Subscriptions, late: bool = False) -> None:
        if self._due and self._timer is None:
            self._timer = self._env.call_later(backlog.PAUSE, self._slice)
        self._renew(portion, late)
