"""How replay on subscription is paced: what a link may have missed goes over it in portions, each once the one before
has come.

After a long break that is more than a channel should have to carry at once, beside what is published now. What waits is
in the memory of recent events (recent.py), and no longer than there: what that has forgotten meanwhile is given up, on
record. All links share one rate (retelling.py); beyond it they take turns, a portion each.

The search for these events runs in slices (backlog.py). Requests that come meanwhile share the next search.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Collection

from roamcast.node.environment import Runtime, Timer
from roamcast.node.event import id_of
from roamcast.node.filters import Filter
from roamcast.node.ids import LinkId
from roamcast.node.routing.backlog import PAUSE as SLICE_PAUSE
from roamcast.node.routing.backlog import STEPS, Budget, Job
from roamcast.node.routing.effort import Effort
from roamcast.node.routing.recent import Passed, Recent
from roamcast.node.routing.retelling import Rate
from roamcast.node.routing.table import MAX_FILTERS_PER_LINK
from roamcast.node.seams import AcknowledgedChannels

EVENTS, BYTES = 64, 16384  # sent over a link and not acknowledged, at most
FOOTPRINT = 16 << 20  # of the filters of all searches
PAUSE = 0.1  # s until it is looked whether they are; as long as an acknowledgement may wait for company
MANY = 128  # filters; the input that has entered more leaves the search to the next slice


class _Link:
    """What is under way to the far end of one link."""

    __slots__ = ("asked", "bytes", "events", "footprint", "position", "since", "timer", "waiting")

    def __init__(self) -> None:
        self.asked: dict[Filter, None] = {}  # for the next search
        self.since = math.inf  # s, likewise
        self.footprint = 0  # of all that was asked since its searches began
        self.waiting: deque[Passed] = deque()  # in the order in which they came here
        self.events, self.bytes, self.position = 0, 0, 0  # sent and not known to have come; of the channel, behind them
        self.timer: Timer | None = None


class Replay:
    """Of one broker. `forward(link, passed)` sends."""

    def __init__(
        self,
        env: Runtime,
        channels: AcknowledgedChannels,
        recent: Recent,
        forward: Callable[[LinkId, Passed], object],
        rate: Rate,
    ) -> None:
        self._env = env
        self._channels = channels
        self._recent = recent
        self._forward = forward
        self._rate = rate
        self._line: dict[LinkId, None] = {}  # the links that wait for the rate, in turn
        self._links: dict[LinkId, _Link] = {}
        self._budget = Budget(env)
        self._effort = Effort(env, "steps of matching an event for replay, which is replayed instead")
        self._searches: dict[LinkId, Job] = {}  # the unfinished ones, in turn
        self._slicing: Timer | None = None

    def begin(self, link: LinkId, filters: Collection[Filter], since: float) -> None:
        """Send over the link what matches any of these filters, came since then (s) and has not been at its far end."""
        state = self._links.setdefault(link, _Link())
        state.asked |= dict.fromkeys(filters)
        state.since = min(state.since, since)
        state.footprint += sum(wanted.footprint for wanted in filters)
        heavy = state.footprint + sum(self._links[one].footprint for one in self._searches if one != link) > FOOTPRINT
        if heavy or len(state.asked) > MAX_FILTERS_PER_LINK:  # rather replay too much than remember without end
            state.asked = {Filter(): None}
        if len(filters) > MANY:
            self._budget.allows(STEPS)
        if link not in self._searches:
            self._advance(link, self._searching(link, state))

    def _searching(self, link: LinkId, state: _Link) -> Job:
        while state.asked:
            filters, since = state.asked, state.since
            state.asked, state.since = {}, math.inf
            missed = yield from self._recent.missed(link, filters, since, self._effort)
            state.waiting.extend(missed)
            if missed and state.timer is None:
                self._portion(link, state)
        state.footprint = 0

    def _advance(self, link: LinkId, search: Job) -> None:
        if not self._budget.run(search):
            self._searches[link] = search
        if self._searches and self._slicing is None:
            self._slicing = self._env.call_later(SLICE_PAUSE, self._slice)

    def _slice(self) -> None:
        self._slicing = None
        if self._searches:
            link = next(iter(self._searches))
            self._advance(link, self._searches.pop(link))

    def is_pending(self, link: LinkId) -> bool:
        """Return whether a replay over the link is still searching or has portions left to send."""
        return link in self._searches or link in self._links and bool(self._links[link].waiting)

    def forget(self, link: LinkId) -> None:
        """The link is closed: what waited has not gone over it, and whatever takes its place asks for it."""
        self._searches.pop(link, None)
        self._line.pop(link, None)
        self._recent.forget_link(link)
        state = self._links.pop(link, None)
        if state is not None and state.timer is not None:
            state.timer.cancel()
            self._record(link, [], len(state.waiting))

    def _portion(self, link: LinkId, state: _Link) -> None:
        """Send what there is room for, and look again if something waits."""
        state.timer = None
        if self._channels.acknowledged_position(link) >= state.position:
            state.events, state.bytes = 0, 0
        self._recent.forget_old(self._env.now())
        kept = [one for one in state.waiting if one.kept]
        given_up, state.waiting = len(state.waiting) - len(kept), deque(kept)
        portion = []
        may = self._has_turn(link, bool(state.waiting) and self._has_room(state, state.waiting[0]))
        while may and state.waiting and self._has_room(state, state.waiting[0]):
            one = state.waiting.popleft()
            state.events, state.bytes = state.events + 1, state.bytes + one.size
            portion.append(one)
            self._rate.charge(one.size)
        self._record(link, portion, given_up)
        for one in portion:
            self._forward(link, one)
        if portion:
            state.position = self._channels.sent_position(link)
        if state.waiting:
            state.timer = self._env.call_later(PAUSE, lambda: self._portion(link, state))

    def _has_turn(self, link: LinkId, ready: bool) -> bool:
        """Whether the link may send a portion now. If not, it waits in line for as long as it is `ready` to."""
        if ready and (self._rate.refuses() or next(iter(self._line), link) != link):
            self._line[link] = None
            return False
        self._line.pop(link, None)
        return ready

    @staticmethod
    def _has_room(state: _Link, one: Passed) -> bool:
        return not state.events or state.events < EVENTS and state.bytes + one.size <= BYTES

    def _record(self, link: LinkId, portion: list[Passed], given_up: int) -> None:
        if portion or given_up:
            self._env.record(
                "replayed", link=str(link), events=[str(id_of(one.event)) for one in portion], left=given_up
            )
