"""Which renewals go over one link, and when: algorithm 1 and its variants (jaeger-self-managing-thesis, 3.3.2).

The thesis drops a renewal if another hop's identical entry has its flag set. That can leave lease + refresh between
two renewals on a link, so entries expire without any fault. Here a renewal is postponed instead of dropped. Time is
cut into rounds of one refresh period; a filter crosses the link at most once per round, and further renewals of it
wait for the next round. The gap between outgoing renewals is then at most one round or the gap between incoming ones,
which is what equation 3.3 needs, at the one message per entry and period of equation 3.26.

The teller keeps the link's limits, as in forwarding.py. The umbrella (told.py) stands in for filters that have no room,
and for those that a new or lagging link has not been told yet. It is a lease like any other, which each round renews.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Collection, Iterable
from itertools import chain, islice

from roamcast.node.config import NodeConfig
from roamcast.node.environment import Runtime
from roamcast.node.filters import Filter
from roamcast.node.filters.language import MAX_CHOICES
from roamcast.node.ids import LinkId
from roamcast.node.routing.backlog import Budget, Job, sending
from roamcast.node.routing.leases import Leases
from roamcast.node.routing.retelling import Rate
from roamcast.node.routing.summary import Summary
from roamcast.node.routing.table import MAX_TOLD_BYTES, FilterHash
from roamcast.node.routing.told import UMBRELLA, Told

LATE = 0.25  # s that a link may lag behind with mere renewals before the umbrella stands in


class Renewals:
    """Simple and identity-based routing. Whatever is due is queued in `told`, and the strategy sends it."""

    def __init__(self, link: LinkId, told: Told, leases: Leases, env: Runtime, upkeep: Budget) -> None:
        self._link = link
        self._told = told
        self._leases = leases
        self._env = env
        self._upkeep = upkeep
        self.sent: dict[FilterHash, bool] = {}  # in this round -> whether another renewal waits for the next
        self._postponed: dict[FilterHash, None] = {}  # those that waited, and that this round has yet to send
        self._opening = False
        self.due: OrderedDict[FilterHash, bool] = OrderedDict()  # ids that were put off -> whether one was renewed
        self._lagging: float | None = None  # s; since when

    def open(self, keys: Iterable[FilterHash], rate: Rate) -> None:
        """Tell a new link these ids, if they are wanted, and ask for the events that it may have missed."""
        told = self._told
        self._opening = True
        told.backlog.add("open", self._telling(keys, rate), self._upkeep)
        self.settle(())
        if self._opening or told.excess:
            self._shelter(told.missed_since)
        if told.missed_since is not None:
            for key in told.filters:
                told.ask(key, told.missed_since)

    def _telling(self, keys: Iterable[FilterHash], rate: Rate) -> Job:
        left = MAX_TOLD_BYTES  # no link is told more
        for key in keys:
            if left > 0 and self._leases.wanted(self._link, key) is not None:
                yield from rate.waiting()
            wanted = self._leases.wanted(self._link, key)
            if wanted is not None:
                self._enter(wanted)
                rate.charge(len(wanted.key) if left > 0 else 0)
                left -= len(wanted.key)
            yield 1 if wanted is None else 2 * sending(wanted)
        self._opening = False

    def _enter(self, wanted: Filter) -> None:
        self.settle([wanted.hash])

    def end(self) -> None:
        """Drop the unfinished jobs (see `Told.drop_jobs`)."""
        self._told.drop_jobs()

    def close(self) -> None:
        """Withdraw everything."""
        self.end()
        told = self._told
        told.shut = False
        told.excess.clear()
        told.unshelter()
        for key in list(told.filters):
            told.withdraw(key)

    def shut_down(self) -> None:
        """From now on, renew only the umbrella (room.py)."""
        self._told.shut_down(self._env.now(), None)
        self._shelter(None)

    def changed(self, keys: Collection[FilterHash]) -> None:
        """Take note that entries with these ids came or went. Queues nothing."""

    def waits(self) -> bool:
        """Whether changes and renewals must be put off."""
        return bool(self.due) or self._told.pace.must_wait(self._env.now())

    def follow(self, changed: Collection[FilterHash], renewed: Iterable[Filter], since: float | None) -> None:
        """Entries with the ids `changed` came or went, and other hops have renewed these filters."""
        if changed:
            self.changed(changed)
        for wanted in renewed:
            self.renewed(wanted, since)
        if changed:
            self.settle(changed)

    def put_off_renewals(self, renewed: Iterable[Filter], any_new: bool, since: float | None) -> None:
        """Like `follow`, in later slices."""
        self._lag()
        for wanted in renewed:
            self.due[wanted.hash] = True
        if any_new or since is not None:
            self._stand_in(since)

    def put_off_withdrawals(self, keys: Iterable[FilterHash]) -> None:
        """Likewise. An id that came and went meanwhile is forgotten, so that `due` cannot grow for ever."""
        self._lag()
        for key in keys:
            if self._knows(key):
                self.due.setdefault(key, False)
            elif key in self.due and self._leases.wanted(self._link, key) is None:
                del self.due[key]

    def give_up(self, most: int, rate: Rate) -> int:
        """Withdraw so many filters that no hop wants, whatever the pace (leftovers.py). Returns how many it did."""
        held = chain(self._told.filters, self._told.excess)
        gone = list(islice((key for key in held if not self._is_wanted(key) and not self._is_needed(key)), most))
        for key in gone:
            self._withdraw(key)
            self.due.pop(key, None)
        return len(gone)

    def _is_wanted(self, key: FilterHash) -> bool:
        return self._leases.wanted(self._link, key) is not None

    def _knows(self, key: FilterHash) -> bool:
        return key in self._told.filters or key in self._told.excess

    def _lag(self) -> None:
        if not self.due:
            self._told.backlog.queue("due", self._catching_up())
        if self._lagging is None:
            self._lagging = self._env.now()

    def _catching_up(self) -> Job:
        while self.due:
            key, renewed = self.due.popitem(last=False)
            wanted = self._leases.wanted(self._link, key)
            self.follow([key], [wanted] if renewed and wanted is not None else (), None)
            yield 12 if wanted is None else 2 * sending(wanted)

    def _stand_in(self, since: float | None) -> None:
        """Put up the umbrella. A wrong entry `*` may have been told, and have expired at the far end."""
        if not self._told.sheltered:
            self._shelter(since)
        self._told.shelter(self._env.now(), since)

    def is_behind(self) -> bool:
        """Whether `advance` would find work."""
        return self._lagging is not None or self._told.is_behind()

    def advance(self) -> None:
        """One slice: continue the jobs, use room that has become free, and take down an umbrella that is not needed."""
        if not self._told.pace.must_wait(self._env.now()):
            self._go_on()
        if self._lagging is not None and self._env.now() - self._lagging > LATE:
            self._stand_in(None)

    def _go_on(self) -> None:
        told = self._told
        if told.backlog.advance(self._upkeep) and told.next_excess() is not None:
            told.backlog.add("refill", self._refilling(), self._upkeep)
        self.settle(())
        if not told.backlog:
            self._lagging = None
        if self._lagging is None and not self._opening and not told.excess:
            told.unshelter()

    def _refilling(self) -> Job:
        while (wanted := self._told.next_excess()) is not None:
            if self._is_needed(wanted.hash):
                self._offer(wanted)
            self._told.excess.pop(wanted.hash, None)
            yield sending(wanted)

    def renewed(self, wanted: Filter, since: float | None) -> None:
        """Another hop has subscribed or renewed, and may have missed events from `since` (s) on."""
        self._offer(wanted, since)

    def settle(self, keys: Collection[FilterHash]) -> None:
        """Bring the far end up to date about ids whose entries came or went."""
        for key in keys:
            wanted = self._leases.wanted(self._link, key)
            if wanted is None:
                self._withdraw(key)
            elif key not in self._told.filters:
                self._offer(wanted)

    def next_round(self) -> None:
        """Queue the renewals that waited, and withdraw whatever a fault has left without an entry."""
        self._postponed |= {key: None for key, waits in self.sent.items() if waits}
        self.sent = {}
        if self._told.sheltered:
            self._shelter(None)
        self._told.backlog.add("round", self._round(), self._upkeep)
        self.settle(())

    def _round(self) -> Job:
        told = self._told
        told.bytes = sum([len(one.key) for one in told.filters.values()])  # a wrong count would take room for ever
        told.footprint = sum([one.footprint for one in told.filters.values()])
        yield len(told.filters) // 16
        for key in [*told.filters, *told.excess]:
            if key in told.filters:  # only a fault puts it in both, which would keep the umbrella up
                told.excess.pop(key, None)
            needed = self._is_needed(key)
            if not needed:
                self._withdraw(key)
            yield 1 if needed else 6
        for key in list(self._postponed):
            wanted = told.filters.get(key) if key in self._postponed else None
            self._postponed.pop(key, None)
            if wanted is not None:
                self._offer(wanted)
            yield 1 if wanted is None else sending(wanted)

    def _is_needed(self, key: FilterHash) -> bool:
        return self._is_wanted(key)

    def _shelter(self, since: float | None) -> None:
        """Put up the umbrella, or renew it."""
        self._told.shelter(self._env.now(), since)
        self._told.again[UMBRELLA.hash] = UMBRELLA

    def _offer(self, wanted: Filter, since: float | None = None) -> None:
        """Send the filter now, or in the next round if it was sent in this one."""
        told, key = self._told, wanted.hash
        if key not in told.filters and not told.has_room(wanted):
            self._stand_in(since)
            told.overflow(self._link, wanted, self._env, since)
            return
        if key not in told.filters:
            told.tell(key, wanted, self._env.now(), since)
        elif since is not None:
            told.ask(key, since)
        queued = key in told.to_sub or key in told.again
        waits = self.sent[key] = key in self.sent and not queued
        if not waits:
            told.again[key] = wanted

    def _withdraw(self, key: FilterHash) -> None:
        self._told.withdraw(key)
        self.sent.pop(key, None)
        self._postponed.pop(key, None)


class CoveringRenewals(Renewals):
    """Covering- and merging-based routing. Any constituent's renewal renews its merger.

    Variant 2 drops the renewal of a covered filter, trusting that the cover will be renewed. Variant 1 lets only an
    entry whose flag is set stand in for a renewal, and renews that entry onward in its place. A wrong entry can
    therefore never silence a real subscription.
    """

    def __init__(
        self, link: LinkId, told: Told, leases: Leases, env: Runtime, upkeep: Budget, config: NodeConfig, budget: Budget
    ) -> None:
        """`budget` is for comparisons."""
        super().__init__(link, told, leases, env, upkeep)
        self._cautious = config.variant == 1
        self._summary = Summary(config.forwarding == "merging", budget, upkeep)

    def end(self) -> None:
        super().end()
        self._summary.drop_jobs()

    def _enter(self, wanted: Filter) -> None:
        self._summary.update({wanted.hash: wanted})

    def give_up(self, most: int, rate: Rate) -> int:
        """Such a filter may cover others. So the summary begins anew, and the umbrella stands in meanwhile."""
        if not all(self._is_wanted(key) for key in self._summary.held()):
            self._summary = self._summary.emptied()
            self._lag()
            self._stand_in(None)
            self._told.backlog.queue("open", self._telling(self._leases.ids(), rate))
        return super().give_up(most, rate)

    def _knows(self, key: FilterHash) -> bool:
        return key in self._summary.widest or super()._knows(key)

    def changed(self, keys: Collection[FilterHash]) -> None:
        self._summary.update({key: self._leases.wanted(self._link, key) for key in keys})
        self._summary.advance()

    def is_behind(self) -> bool:
        return self._summary.is_behind() or super().is_behind()

    def renewed(self, wanted: Filter, since: float | None) -> None:
        key = wanted.hash
        if key not in self._summary.widest:  # the link is still opening
            self._enter(wanted)
        widest = self._summary.widest[key]
        merger = self._summary.merger[widest.hash]
        if widest.hash == key or since is not None:
            self._offer(merger, since)
        if self._cautious and merger.hash != key:
            fresh = self._is_fresh(merger, widest)
            self._offer(merger if fresh or not self._may_tell(wanted) else wanted)

    def _is_fresh(self, merger: Filter, widest: Filter) -> bool:
        """A merger may have thousands of constituents. Of so many, only the one that stands for the renewal counts."""
        constituents = self._summary.constituents[merger.hash]
        judged = constituents if len(constituents) <= MAX_CHOICES else [widest.hash]
        return all(self._leases.is_fresh(self._link, key) for key in judged)

    def _may_tell(self, covered: Filter) -> bool:
        """A covered filter is not worth the umbrella, nor the room that others wait for."""
        told = self._told
        return not told.excess and (covered.hash in told.filters or told.has_room(covered))

    def settle(self, keys: Collection[FilterHash]) -> None:
        self._summary.advance()
        regrouped = self._summary.take_regrouped()
        for key in regrouped:
            # A filter that was covered may have expired at the far end, although it was told once.
            # So may a merger whose former constituents were wrong entries, because nobody renewed those.
            if key in self._summary.filters:
                self._offer(self._summary.filters[key])
        for key in [*regrouped, *keys]:
            if not self._is_needed(key):
                self._withdraw(key)

    def _is_needed(self, key: FilterHash) -> bool:
        return key in self._summary.filters or self._cautious and key in self._summary.widest and not self._told.excess
