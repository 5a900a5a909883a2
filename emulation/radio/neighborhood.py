"""The hosts that each sender currently reaches, and the ground-truth link records for the analysis.

The sets follow the exact contacts of the movement one change at a time, so the cost grows with the number of changes
and not with the number of pairs. Cut links and hosts that are down are excluded. Links are directed, because senders
may differ in reach, and a link table gives each direction its own quality.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from heapq import heappop, heappush, merge

import numpy as np

from roamcast.emulation.radio.link_records import LinkRecords
from roamcast.emulation.radio.propagation import TRUTH_INTERVAL, LogDistance, UnitDisk
from roamcast.emulation.scheduler import Scheduler
from roamcast.mobility import Movement
from roamcast.mobility.link_table import LinkRow
from roamcast.topologies.scenario.schema.radio import LINK_EXISTS, LINK_STRONG

type Change = tuple[float, bool, int, int]  # time in s, whether the contact begins, and its two hosts


class Neighborhood:
    """The current links. `of[sender]` is the tuple of hosts in reach, in the order in which they came into reach."""

    def __init__(
        self,
        scheduler: Scheduler,
        movement: Movement,
        propagation: UnitDisk | LogDistance,
        loss: float,
        record: Callable[..., None],
        end: float,
        down: Iterable[int] = (),
    ) -> None:
        """`loss` is the loss rate on top of propagation; `end` is in s; `down` hosts start off."""
        count = len(movement.names)
        self.of: list[tuple[int, ...]] = [()] * count
        self._scheduler = scheduler
        self._propagation = propagation
        self._loss = loss
        self._link_loss: dict[tuple[int, int], float] = {}  # by the delivery ratios of the link table
        self._end = end
        self._reach: list[dict[int, None]] = [{} for _ in range(count)]  # by position alone
        self._listed: list[dict[int, None]] = [{} for _ in range(count)]  # in reach by the link table
        self._cut: set[tuple[int, int]] = set()
        self._down: set[int] = set(down)
        self._recorded = LinkRecords(count, record)
        self.linked = self._recorded.up  # by sender, the hosts in reach whose link is good enough to be recorded
        table = movement.link_table
        self._radii = [] if table is not None and table.complete else sorted(set(propagation.reach))
        self.symmetric = len(self._radii) <= 1 and table is None  # whether every link has a reverse
        self.lossless = not loss and (table is None or all(ratio == 1.0 for ratio in table.ratios))
        self._rows: list[LinkRow] = [] if table is None else table.rows[::-1].tolist()  # still to apply, next one last
        self._changes = self._contact_changes(movement, 0.0)
        self._next: Change | None = next(self._changes, None)
        self._apply_changes()
        if isinstance(propagation, LogDistance):
            scheduler.call_at(scheduler.now() + TRUTH_INTERVAL, partial(self._sample_links, propagation))

    def delivery_ratio(self, sender: int, receiver: int) -> float:
        """Return the probability that a frame arrives now, if it does not collide."""
        if receiver not in self.of[sender]:
            return 0.0
        probability = self._propagation.probability(sender, receiver, self._scheduler.now())
        return probability * (1.0 - self.loss(sender, receiver))

    def loss(self, sender: int, receiver: int) -> float:
        """Return the share of frames that a link now loses on top of propagation and collisions."""
        return self._link_loss.get((sender, receiver), self._loss)

    # ---- faults ------------------------------------------------------------------------------
    def cut(self, a: int, b: int) -> None:
        """Block all frames between two hosts until `restore`."""
        self._cut.add(_pair(a, b))
        self._refresh([(a, b)])

    def restore(self, a: int, b: int) -> None:
        self._cut.discard(_pair(a, b))
        self._refresh([(a, b)])

    def down(self, host: int) -> None:
        """Remove all links of a host until `up`."""
        self._down.add(host)
        self._refresh(self._pairs_of(host))

    def up(self, host: int) -> None:
        self._down.discard(host)
        self._refresh(self._pairs_of(host))

    def _pairs_of(self, host: int) -> list[tuple[int, int]]:
        """Return the host paired with every host that it reaches, or that reaches it."""
        others = range(0 if self.symmetric else len(self.of))
        senders = [other for other in others if host in self._reach[other] or host in self._listed[other]]
        return [(host, other) for other in (*self._reach[host], *self._listed[host], *senders)]

    # ---- following the movement and the link table -------------------------------------------
    def follow(self, movement: Movement) -> None:
        """Replace the hosts' movement from now on."""
        before = [_pair(host, other) for host, reached in enumerate(self._reach) for other in reached]
        self._reach = [{} for _ in self._reach]
        self._changes = self._contact_changes(movement, self._scheduler.now())
        self._next = next(self._changes, None)
        self._apply_changes()
        self._refresh(before)

    def set_links(self, rows: Iterable[tuple[int, int, float, float]]) -> None:
        """Apply rows of a link table, without their times, that have become known only during the run."""
        changed: dict[tuple[int, int], None] = {}
        for sender, receiver, ratio, path_loss in rows:
            self._set_link(sender, receiver, ratio, path_loss)
            changed[_pair(sender, receiver)] = None
        self._refresh(list(changed))

    def _contact_changes(self, movement: Movement, start: float) -> Iterator[Change]:
        reach = self._propagation.reach
        changes = [_directed_changes(movement, reach, radius, start, self._end) for radius in self._radii]
        return iter(merge(*changes, key=lambda change: change[0]))

    def _apply_changes(self) -> None:
        """Apply all changes up to now and wake again at the next."""
        now = self._scheduler.now()
        changed: dict[tuple[int, int], None] = {}
        while self._next is not None and self._next[0] <= now:
            _, begins, a, b = self._next
            if begins:
                self._reach[a][b] = None
            else:
                del self._reach[a][b]
            changed[_pair(a, b)] = None
            self._next = next(self._changes, None)
        while self._rows and self._rows[-1][0] <= now:
            _, a, b, ratio, path_loss = self._rows.pop()
            self._set_link(a, b, ratio, path_loss)
            changed[_pair(a, b)] = None
        self._refresh(list(changed))
        due = min(self._end if self._next is None else self._next[0], self._rows[-1][0] if self._rows else self._end)
        if due < self._end:
            self._scheduler.call_at(due, self._apply_changes)

    def _set_link(self, sender: int, receiver: int, ratio: float, path_loss: float) -> None:
        self._link_loss[sender, receiver] = self._loss if math.isnan(ratio) else 1.0 - ratio
        if self._propagation.set_link(sender, receiver, ratio, path_loss):
            self._listed[sender][receiver] = None
        else:
            self._listed[sender].pop(receiver, None)

    def _refresh(self, pairs: list[tuple[int, int]]) -> None:
        """Rebuild the sets of the hosts of these pairs, and record their changed links."""
        for host in dict.fromkeys(host for pair in pairs for host in pair):
            self.of[host] = self._receivers(host)
        for a, b in pairs:
            self._record_change(a, b)
            self._record_change(b, a)

    def _receivers(self, host: int) -> tuple[int, ...]:
        if host in self._down:
            return ()
        reached = self._reach[host] | self._listed[host] if self._listed[host] else self._reach[host]
        others = [other for other in reached if other not in self._down]
        return tuple([other for other in others if _pair(host, other) not in self._cut] if self._cut else others)

    def _sample_links(self, propagation: LogDistance) -> None:
        """Record the links that have changed as their quality drifted."""
        now = self._scheduler.now()
        strong = propagation.linked(self.of, now, LINK_STRONG)
        for sender, linked in enumerate(propagation.linked(self.of, now, LINK_EXISTS)):
            weak = linked - strong[sender]
            changed = (linked ^ self._recorded.up[sender]) | (weak ^ self._recorded.weak[sender])
            lossy = {receiver for receiver in linked if self.loss(sender, receiver)}
            for receiver in sorted(changed | lossy, key=self.of[sender].index):
                self._record_change(sender, receiver)
        if now + TRUTH_INTERVAL < self._end:
            self._scheduler.call_at(now + TRUTH_INTERVAL, partial(self._sample_links, propagation))

    def _record_change(self, sender: int, receiver: int) -> None:
        self._recorded.update(sender, receiver, self.delivery_ratio(sender, receiver))


def _pair(a: int, b: int) -> tuple[int, int]:
    return (a, b) if a < b else (b, a)


def _directed_changes(
    movement: Movement, reach: Sequence[float], radius: float, start: float, end: float
) -> Iterator[Change]:
    """Yield (time, begins, sender, receiver) in order of time, for the senders whose reach is `radius` (m)."""
    for time, begins, a, b in contact_changes(movement.contacts(radius, start, end)):
        if reach[a] == radius:
            yield time, begins, a, b
        if reach[b] == radius:
            yield time, begins, b, a


def contact_changes(contacts: np.ndarray) -> Iterator[Change]:
    """Yield (time, begins, i, j) in order of time; a contact that begins comes before one that ends."""
    ends: list[tuple[float, int, int]] = []
    for i, j, up, down in zip(
        contacts["i"].tolist(), contacts["j"].tolist(), contacts["up"].tolist(), contacts["down"].tolist(), strict=True
    ):
        while ends and ends[0][0] < up:
            time, a, b = heappop(ends)
            yield time, False, a, b
        yield up, True, i, j
        heappush(ends, (down, i, j))
    while ends:
        time, a, b = heappop(ends)
        yield time, False, a, b
