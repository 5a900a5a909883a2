"""The base of the strategies whose subscriptions can ask for events that were missed (recent.py, replay.py)."""

from __future__ import annotations

import math
from collections.abc import Collection

from roamcast.node.filters import Filter
from roamcast.node.ids import LinkId
from roamcast.node.memory import Once
from roamcast.node.routing.recent import Recent
from roamcast.node.routing.replay import Replay
from roamcast.node.routing.retelling import Retelling
from roamcast.node.routing.room import Room
from roamcast.node.routing.strategy import Strategy, Surroundings

MAX_REPAIRS = 64  # links known to replace others
REPAIR = 3.0  # s from the radio loss of a link until another one has taken its place, at most
AGO = 0.01  # s, the unit of `since` in messages
LONGEST_AGO = 65535


class Replaying(Strategy):
    """Remembers recent events, and works out how far back a link needs them."""

    def __init__(self, around: Surroundings, window: float) -> None:
        """`window`: how far back to replay (s); 0 for no replay."""
        super().__init__(around)
        self._window = window
        self.room = Room(self._env, around.station.config, self.table, around.slices_links)
        retelling = around.retelling or Retelling(self._env, around.slices_links)
        self.retold = retelling.filters
        self._begun = -math.inf  # s; nothing was missed before
        self._repairs: Once[LinkId] = Once(MAX_REPAIRS)  # links that take the place of a lost one
        self._replay: Replay | None = None
        if self._window:
            self._recent = Recent(self._window)
            self._replay = Replay(
                self._env,
                around.channels,
                self._recent,
                lambda link, one: self._forward(one.event, None, [link], one.born),
                retelling.events,
            )

    def start(self) -> None:
        self._begun = self._env.now()

    def share_replay(self, router: Replaying) -> None:
        """Replay the events of `router`, which routes them on behalf of this strategy."""
        self._replay, self._repairs, self._begun = router._replay, router._repairs, router._begun

    def replaces(self, link: LinkId) -> None:
        """This link, which is about to open, takes the place of one that was lost just now."""
        self._repairs.first_time(link)

    def replay(self, link: LinkId, entered: Collection[Filter], since: float | None) -> None:
        """Send over the link what it has come to want and may have missed."""
        if self._replay is not None and since is not None and entered:
            self._replay.begin(link, entered, since)

    def is_replaying(self, link: LinkId) -> bool:
        """Return whether a replay over the link is unfinished."""
        return self._replay is not None and self._replay.is_pending(link)

    def _missed_since(self, link: LinkId) -> float | None:
        """From when on (s) the far end of a link that opens now may lack events of this side; None without replay."""
        if not self._window:
            return None
        window = min(REPAIR, self._window) if link in self._repairs else self._window
        return max(self._env.now() - window, self._begun)

    def _since(self, ago: int | None) -> float | None:
        """The time (s) that a message's `since` refers to, but no earlier than this node remembers."""
        return None if ago is None or not self._window else self._env.now() - min(ago * AGO, self._window)

    def _ago(self, since: float | None) -> int | None:
        """A time (s) as a message's `since`."""
        return None if since is None else min(max(math.ceil((self._env.now() - since) / AGO), 0), LONGEST_AGO)
