"""Subscription forwarding as wanted against told, identity- or covering-based.

cugola-murphy-picco-mobile-environment, section 2; cugola-frey-murphy-picco-dynamic-topology,
section II-A and figure 2. For each link what should be told is a function of the table: the
filters of the local clients and of all other links (identity: the set; covering: its minimal
cover), less what a reconciler holds back on the link, plus what it does not withdraw yet. What
was told is remembered and the difference is sent, SUB before UNSUB. Figure 2's rule (the first
subscriber of a filter is told to all others, the second to the first) is what falls out of it:
a filter's hops change what is wanted only when they go from none to one, from one to two, or back.
So with identity the work is in proportion to the change. Covering and advertisements compare filters
(comparing.py), in slices if that takes long (backlog.py). A filter that waits travels at once under the umbrella
(told.py), so only withdrawals are ever late, and whatever follows a subscription in a channel still fences it.
Simple forwarding (simple.py) builds on identity, and merging (merged.py) on covering.
"""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterable, Sequence

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Timer
from roamcast.node.event import AnyEvent
from roamcast.node.filters import Filter, weight
from roamcast.node.filters.candidates import Candidates
from roamcast.node.ids import LinkId, NodeId
from roamcast.node.reconcile import EVERYTHING, Everything
from roamcast.node.routing.backlog import PAUSE, STEPS, Backlog, Budget, Job, Spent, Unlimited
from roamcast.node.routing.comparing import Comparing, Question
from roamcast.node.routing.crowd import Crowd
from roamcast.node.routing.differences import send_differences
from roamcast.node.routing.discarding import take_apart
from roamcast.node.routing.holding import Holding
from roamcast.node.routing.leftovers import Leftovers
from roamcast.node.routing.merged import MergedTold
from roamcast.node.routing.refreshing import Refreshing, Subscriptions
from roamcast.node.routing.replaying import Replaying
from roamcast.node.routing.resync import Resync
from roamcast.node.routing.reviews import WAITING, Reviews
from roamcast.node.routing.simple import Owners, owned
from roamcast.node.routing.strategy import Surroundings
from roamcast.node.routing.table import MAX_FILTERS_PER_LINK, FilterHash, Hop, parts
from roamcast.node.routing.told import UMBRELLA, Told, are_long
from roamcast.node.seams import Digest

OWN_MESSAGE = 64  # steps to send a client's withdrawal by itself
MANY_TO_TELL, MANY_TO_REMOVE = 1024, 256  # filters; beyond these, a new or lost link is handled in slices


class SubscriptionForwarding(Replaying):
    """Besides what all strategies have: what tree neighbors were told. What reconcilers except from that is in
    `holding`, what heals a difference that is left in `resync`."""

    def __init__(self, around: Surroundings, config: NodeConfig | None = None) -> None:
        """`config` replaces the node's `forwarding` and `replay_window`."""
        config = config or around.station.config
        super().__init__(around, config.replay_window)
        forwarding = config.forwarding
        self._covering = self._compares = forwarding in ("covering", "merging")
        self._merging = forwarding == "merging"
        if self._covering:
            self.table.cover = Candidates()
        self._slices_links = around.slices_links
        self.budget = Budget(self._env)
        self.audience = self.links  # the links that changes are told to
        self._crowd, self._leftovers = Crowd(self._env, around.slices_links), Leftovers(self._env, around.slices_links)
        self._behind: dict[LinkId, Told] = {}  # the links that wait for a slice, in turn
        self._removals = Backlog()  # of the entries of lost links
        self.at_once = Budget(self._env)  # for entries that are withdrawn; the rest are retired
        self._slicing: Timer | None = None
        self._refreshing = Refreshing(around.station, self._subscribe, self.links, around.slices_links)
        self._owners: Owners | None = None
        if forwarding == "simple":
            self._channels = self._owners = Owners(around.station, around.channels, self.link_messages)
            self.link_messages[wire.Owned] = self._owners.received
        self.holding = Holding()
        self.reconfiguring = False  # a lock, held by one planned exchange or one reconfiguration path
        self.unsent: dict[LinkId, Told] = {}  # what `flush` sends
        self._rider: LinkId | None = None
        self._ridden: set[LinkId] = set()
        self._resync = Resync(around.station, self._channels, self.table, self)
        self.link_messages |= {
            wire.Sub: self._sub_received,
            wire.Unsub: self._unsub_received,
            wire.Resync: self._resync.requested,
            wire.Snapshot: self._resync.snapshot_received,
        }

    def _new_told(self, missed_since: float | None) -> Told:
        merging, covering = self._merging, self._covering
        return MergedTold(missed_since, self.budget, self.retold) if merging else Told(missed_since, covering)

    # ---- links come and go: what reconcilers ask ------------------------------------------------
    def add_link(self, link: LinkId, held: Iterable[FilterHash] | Everything = ()) -> None:
        """A link opened: tell it all that is wanted, except the filters `held` back until `release`."""
        if link in self.links:
            return
        if link in self.table.lost:  # a colored tree can take a link back
            self._remove_entries(link)
        state = self.links[link] = self._new_told(self._missed_since(link))
        self.holding.hold(link, held)
        if held is not EVERYTHING:
            self._tell_all(link, state)

    def begin_with(self, links: Iterable[LinkId]) -> None:
        """Like `add_link` for each, while there are no links and no entries. They share one `flush`."""
        self.links |= {link: self._new_told(self._missed_since(link)) for link in links}
        self.flush()

    def _tell_all(self, link: LinkId, state: Told) -> None:
        if self._compares:
            self._offer_all(link, state)
        else:
            self._tell_wanted(link, state, [key for key, _ in self.table])
        self.flush()

    def _offer_all(self, link: LinkId, state: Told) -> None:
        self._begin(link, state, "all", Comparing(self, link, state).offer_all(), urgent=True, since=state.missed_since)

    def remove_link(self, link: LinkId, keep: bool = False) -> None:
        """A link closed: its filters leave the table. With `keep`, what was told to others because
        of them is not withdrawn before `let_go(link)`."""
        if link not in self.links:
            return
        jobs = self.links.pop(link).drop_jobs()
        if len(jobs) > MANY_TO_REMOVE and self._slices_links and len(self._removals) < WAITING:
            self._removals.queue(("jobs", link), jobs.dropping())
        self.holding.forget(link)
        self.room.crowded.discard(link)
        self.unsent.pop(link, None)
        self._behind.pop(link, None)
        self._resync.forget(link)
        if self._replay is not None:
            self._replay.forget(link)
        filters = dict(self.table.filters_of(link))
        if keep:
            self.holding.keep(link, filters)
        if self._slices_links and len(filters) > MANY_TO_REMOVE:
            self.table.lost.add(link)
            self._removals.queue(link, self._removing(link))  # one input can remove the link from three tables
        else:
            self._remove_entries(link)
        self.flush()

    def _remove_entries(self, link: LinkId) -> None:
        self._take_out(link, list(self.table.filters_of(link)))
        self.table.lost.discard(link)

    def _removing(self, link: LinkId) -> Job:
        for wanted in list(self.table.filters_of(link).values()):
            yield weight(wanted)
            if link not in self.table.lost:
                return
            self.leave(link, wanted.hash)
        if not self.table.filters_of(link):  # else it came back and was lost again, and another job follows
            self.table.lost.discard(link)

    def release(self, link: LinkId, still: Iterable[FilterHash] = ()) -> None:
        """Tell the link what was held back on it and is still wanted, except what is `still` held."""
        held = self.holding.release(link)
        state = self.links.get(link)
        if state is None:
            return
        self.holding.hold(link, still)
        self._tell_wanted(link, state, [key for key, _ in self.table] if isinstance(held, Everything) else sorted(held))
        self.flush()

    def _tell_wanted(self, link: LinkId, state: Told, keys: Sequence[FilterHash]) -> None:
        """Tell the link those of these filters that it needs. If they are many, treat it like a new link."""
        if self._slices_links and (len(keys) > MANY_TO_TELL or are_long(self.table, keys) or self.retold.refuses()):
            self._offer_all(link, state)
            return
        before = state.bytes
        for key in keys:
            if self.is_wanted(link, key):
                self.more_wanted(link, state, key, self.table.filter(key), state.missed_since)
        self.retold.charge(max(state.bytes - before, 0))

    def holds_back(self, link: LinkId) -> bool:
        return bool(self.holding.back.get(link))

    def kept(self, lost: LinkId) -> tuple[Filter, ...]:
        """What a lost link wanted and is not withdrawn yet."""
        return tuple(self.holding.kept.get(lost, {}).values())

    def let_go(self, lost: LinkId, flush: bool = True) -> None:
        """Withdraw what was kept of a lost link, where nobody wants it any more."""
        self._withdraw_unwanted(object(), list(self.links), list(self.holding.let_go(lost)))  # it replaces no job
        if flush:
            self.flush()

    def _withdraw_unwanted(self, subject: Hashable, links: Sequence[LinkId], keys: Sequence[FilterHash]) -> None:
        """Withdraw those of these filters that the links were told and no longer need, in slices if they are many."""
        reviews = Reviews(self.links, self._review)
        if self._slices_links and len(keys) > MANY_TO_REMOVE or self._crowd.is_much(len(links), len(keys)):
            reviews.begin(self._removals, subject, reviews.of(links, keys), self.budget)
        else:
            Unlimited(self._env).run(reviews.of(links, keys))

    def _review(self, link: LinkId, state: Told, key: FilterHash) -> None:
        if not self.is_wanted(link, key):
            self.less_wanted(link, state, key)

    # ---- the steps of a reconfiguration path (node/reconcile/path.py); `flush` ends them ---------------
    def assume(self, link: LinkId, filters: Sequence[Filter], rid: LinkId) -> None:
        """Enter these as if the link's far end had told them, before it knows, and as if it had asked for what it may
        have missed. Its UNSUBs of them are older than that knowledge and do not count before `assured`."""
        if link in self.links:
            self.holding.assume(link, (wanted.hash for wanted in filters), rid)
            since = self._missed_since(link)
            self.replay(link, [wanted for wanted in filters if self.enter(link, wanted, since)], since)

    def assured(self, link: LinkId, rid: LinkId) -> None:
        """The far end of the link knows what was assumed of it."""
        self.holding.assured(link, rid)
        if link in self.links:
            self._resync.changed(link)

    def was_assumed(self, link: LinkId, filters: Iterable[Filter]) -> None:
        """The other side of `assume`: the link's far end counts these as told. What is not wanted of them
        must be withdrawn by `prune`, once whatever makes them wanted is done."""
        state = self.links.get(link)
        if state is None:
            return
        for wanted in filters:
            if not self.at_once.allows((1 + self._covering) * weight(wanted)) and self._slices_links:
                self.budget.allows(STEPS)  # the same REC's withdrawals wait, and so do its comparisons
            state.assume(wanted)
            self.table.left += wanted.footprint  # the link may hold it although the table does not

    def prune(self, link: LinkId) -> None:
        """Withdraw all that the link was told and need not know."""
        state = self.links.get(link)
        if state is None:
            return
        unwanted = [key for key in state.filters if not self.is_wanted(link, key)]
        self._withdraw_unwanted(("prune", link), [link], unwanted)
        if self._covering:
            self._begin(link, state, "thin", Comparing(self, link, state).thin())
        self.unsent[link] = state

    def erase(self, link: LinkId, keys: Iterable[FilterHash]) -> None:
        """As an UNSUB of these would, without telling anyone yet."""
        assumed = self.holding.assumed_of(link)
        keys = [key for key in keys if key != UMBRELLA.hash] if link in self.room.crowded else keys
        self._take_out(link, [key for key in keys if key not in assumed])
        if link in self.links:
            self._resync.changed(link)

    def take_withdrawn(self, link: LinkId, most: int) -> tuple[FilterHash, ...]:
        """What would now be withdrawn over the link by an UNSUB, to travel by another message instead."""
        return self.links[link].take_withdrawals(most) if link in self.links else ()

    def mark(self, link: LinkId) -> None:
        """A message that changes what the link's far end holds was sent."""
        if link in self.links:
            self.links[link].position = self._channels.sent_position(link)

    def send_snapshot(self, link: LinkId, asked: bool = False) -> None:
        """All filters told over the link, whole, whatever the far end holds; `asked` for, not too often."""
        if link in self.links:
            (self._resync.asked if asked else self._resync.send)(link)

    def begin_anew(self, link: LinkId) -> None:
        """Withdraw all that the link was told, and tell it again under the umbrella."""
        state = self.links[link]
        state.shut_down(self._env.now(), state.missed_since if self.holds_back(link) else None)
        state.shut = False
        self._offer_all(link, state)
        self.flush()

    def is_fenced(self, link: LinkId) -> bool:
        """Whether the far end does not know yet what was assumed of it."""
        return link in self.holding.assumed

    # ---- the steps of a planned exchange (node/exchange/course.py) --------------------------------------
    def add_planned_link(self, link: LinkId) -> None:
        """Like `add_link`, for a link whose far end has missed nothing."""
        state = self.links[link] = self._new_told(None)
        self._tell_all(link, state)

    def redirected(self, link: LinkId) -> None:
        """Other publishers come to lie behind this link. Having told it a filter long ago no longer means that their
        events came here, so a request for replay must be passed on."""
        if (state := self.links.get(link)) is not None:
            state.asked = dict.fromkeys(state.whole(), self._env.now())

    def restated(self, link: LinkId) -> list[wire.Message]:
        """The SUBs that would give a link the entries of this one."""
        subs = [wire.Sub(part, None) for part in parts(self.table.filters_of(link).values())]
        return [owned(sub) if self._owners else sub for sub in subs]

    def is_reconciling(self, link: LinkId) -> bool:
        """Return whether a reconciler still withholds or assumes filters on this link."""
        return self.holds_back(link) or self.is_fenced(link)

    def clear(self, link: LinkId) -> None:
        """Withdraw all entries of the link. Until that is done, it is in `table.leaving`."""
        self.room.crowded.discard(link)
        self._take_out(link, list(self.table.filters_of(link)))
        self._resync.changed(link)
        self.flush()

    def retell(self, link: LinkId, held: Collection[FilterHash], missed: bool) -> None:
        """The far end holds these filters, whatever it was told: send the difference. If it may have `missed` events,
        tell it all filters and ask for a replay."""
        state = self.links[link]
        state.retell(held, missed, self._missed_since(link) if missed else None)
        self.unsent[link] = state
        self.flush()

    # ---- a FLUSH that rides on subscriptions (node/reconcile/flush.py) ----------------------------------
    def begin_ride(self, rid: LinkId) -> None:
        """From here on the last SUB on each link carries the FLUSH of this reconfiguration."""
        self._rider, self._ridden = rid, set()

    def end_ride(self) -> set[LinkId]:
        """On which links it went along."""
        ridden, self._rider, self._ridden = self._ridden, None, set()
        return ridden

    # ---- local clients --------------------------------------------------------------------------
    def subscribe(self, client: str, wanted: Filter) -> None:
        self._subscribe([(client, wanted)])

    def subscribe_all(self, client: str, filters: Sequence[Filter]) -> None:
        self._subscribe([(client, wanted) for wanted in filters])

    def refresh(self, subscriptions: Iterable[tuple[str, Filter]]) -> None:
        self._refreshing.add(subscriptions)

    def _subscribe(self, subscriptions: Subscriptions, late: bool = False) -> None:
        self._crowd.hurried = late
        for client, plain in subscriptions:
            self.enter(client, self._owners.subscription(client, plain) if self._owners else plain)
        for hop, key in self.table.surplus(self.table.leaving):
            self.leave(hop, key)
        self.flush()

    def unsubscribe(self, client: str, key: FilterHash) -> None:
        self.unsubscribe_all(client, [key])

    def unsubscribe_all(self, client: str, keys: Sequence[FilterHash]) -> None:
        for key in keys:
            self._refreshing.forget(client, key)
        self.at_once.allows(OWN_MESSAGE)
        self._take_out(client, [self._owners.key(client, key) for key in keys] if self._owners else keys)
        self.flush()

    # ---- messages from tree neighbors -----------------------------------------------------------
    def _sub_received(self, link: LinkId, message: wire.Sub) -> None:
        self.subscribed(link, message.filters, message.since)

    def subscribed(self, link: LinkId, filters: Iterable[Filter], ago: int | None) -> None:
        """The far end of the link wants these, and what it may have missed since then, `ago` in AGO."""
        if link not in self.links:
            self._station.dropped("dead_link")
            return
        since = self._since(ago)
        filters = [
            wanted for wanted in filters if self.enter(link, wanted, since) or link in self.table.hops_of(wanted.hash)
        ]
        self._resync.changed(link)
        self.flush()
        self.replay(link, filters, since)

    def _unsub_received(self, link: LinkId, message: wire.Unsub) -> None:
        if link not in self.links:
            self._station.dropped("dead_link")
            return
        self.erase(link, message.filters)
        self.flush()

    def digests_received(self, node: NodeId, digests: Sequence[Digest]) -> None:
        self._resync.digests_received(node, digests)

    def digests(self) -> list[Digest]:
        return self._resync.digests()

    # ---- events -----------------------------------------------------------------------------------
    def next_hops(self, event: AnyEvent, arrival: LinkId | None) -> tuple[list[LinkId], list[str]]:
        return self.table.match(event.attributes, arrival)

    # ---- the table, and what its changes make wanted -----------------------------------------------
    def enter(self, hop: Hop, wanted: Filter, since: float | None = None, spare: int = 0) -> bool:
        """Add an entry (no flush); False if it was there or the hop is full. `since`: from when on the hop may have
        missed events (s); whoever is told of the filter is told that, too. `spare`: room beyond the limit."""
        key, own = wanted.hash, self.table.filters_of(hop)
        if since is not None:
            self._ask(hop, key, wanted, since)
        if key in own:
            return False
        # even an honest link can be full: by a REC in its name, or by SUBs that have crossed a change of tables
        full = type(hop) is LinkId and len(own) >= MAX_FILTERS_PER_LINK + spare
        if hop in self.table.hops_of(key) and (not full or key == UMBRELLA.hash):  # retired, and nobody told yet
            return self.table.add(hop, wanted)
        if self.table.leaving:  # one out for one in, so that retired entries cannot pile up
            next(self._clearing())
        if type(hop) is LinkId and not self.room.admits(hop, wanted, self.holding.footprint, full):
            self.enter(hop, UMBRELLA, since, spare)
            self.replay(hop, [UMBRELLA], since)
            return False
        hops = self.table.hops_of(key)
        before = len(hops)
        only = next(iter(hops)) if before == 1 else None
        self.table.add(hop, wanted)
        if self._recovery is not None and type(hop) is LinkId:
            self._recovery.told(hop, key)
        elif self._recovery is not None:
            self._recovery.client_subscribed(key)
        if before == 0:  # figure 2: the first subscriber
            for link, state in self._crowd.to_tell(self, hop, since):
                if link != hop:
                    self.more_wanted(link, state, key, wanted, since)
        elif before == 1 and only in self.links:  # figure 2: the second
            self.more_wanted(only, self.links[only], key, wanted, since)
        if before and type(hop) is str:
            self.wanted_here(key, wanted, since)
        return True

    def wanted_here(self, key: FilterHash, wanted: Filter, since: float | None) -> None:
        """A local client wants what others want, too: it is held back no more."""
        for link in [link for link in self.holding.back if link in self.links]:
            self.more_wanted(link, self.links[link], key, wanted, since)

    def _ask(self, hop: Hop, key: FilterHash, wanted: Filter, since: float) -> None:
        """Ask for earlier events where the filter, or one that stands for it, was told lately."""
        for link, state in self._crowd.to_tell(self, hop, since):
            if link == hop:
                continue
            if key in state.filters:
                if state.ask(key, since):
                    self.unsent[link] = state
            elif self._covering or state.sheltered:
                unsure = state.sheltered or bool(state.backlog)  # of what stands for the filter
                if unsure or not self._budget_of(link, state).run(Comparing(self, link, state).ask(wanted, since)):
                    state.shelter(self._env.now(), since)
                if state.since is not None or state.sheltered:
                    self.unsent[link] = state

    def leave(self, hop: Hop, key: FilterHash) -> bool:
        """Take an entry out (no flush); False if it was not there."""
        known = self.table.remove(hop, key)
        if known is None:
            return False
        if self._recovery is not None and type(hop) is LinkId:
            self._recovery.withdrawn(known)
        elif self._recovery is not None and not self.table.is_local(key):
            self._recovery.unsubscribed(key)
        hops = self.table.hops_of(key)
        if not hops:
            for link, state in self._crowd.to_withdraw(self, hop, key):
                if link != hop:
                    self.less_wanted(link, state, key)
        elif len(hops) == 1:
            only = next(iter(hops))
            if only in self.links:
                self.less_wanted(only, self.links[only], key)
        return True

    def _take_out(self, hop: Hop, keys: Sequence[FilterHash]) -> None:
        """Like `leave`, as far as this input's budget goes. The rest are retired, and withdrawn from others later."""
        own = self.table.filters_of(hop)
        in_time = not self._slices_links or len(keys) <= MANY_TO_REMOVE  # retiring more takes a budget's time
        for key in keys:
            if key in own:
                in_time = in_time and (not self._slices_links or self.at_once.allows(weight(own[key])))
                (self.leave if in_time else self.retire)(hop, key)

    def retire(self, hop: Hop, key: FilterHash) -> None:
        self.table.retire(hop, key)

    def _clearing(self) -> Job:
        while self.table.leaving:
            hop, retired = next(iter(self.table.leaving.items()))
            wanted = next(iter(retired.values()))
            self.leave(hop, wanted.hash)
            yield weight(wanted)

    def admit(self, link: LinkId, filters: Iterable[Filter], spare: int = 0) -> int:
        """Enter filters of a snapshot; how many were new."""
        since = self._missed_since(link)
        added = [wanted for wanted in filters if self.enter(link, wanted, since, spare)]
        self.flush()
        self.replay(link, added, since)
        return len(added)

    def replace(self, link: LinkId, filters: Sequence[Filter], admitted: Iterable[FilterHash] = ()) -> tuple[int, int]:
        """Make these and the `admitted` ones the entries of a link; how many were added and removed."""
        assumed = self.holding.assumed_of(link)  # older than what was assumed, like an UNSUB
        stay = assumed.union(admitted, (wanted.hash for wanted in filters))
        gone = [key for key in self.table.filters_of(link) if key not in stay]
        if UMBRELLA.hash not in stay:
            self.room.crowded.discard(link)
        self._take_out(link, gone)
        return self.admit(link, filters), sum(key not in self.table.filters_of(link) for key in gone)

    def is_wanted(self, link: LinkId, key: FilterHash) -> bool:
        """Does any hop but this link want it?"""
        hops = self.table.hops_of(key)
        return len(hops) > (link in hops)

    def more_wanted(
        self, link: LinkId, state: Told, key: FilterHash, wanted: Filter, since: float | None = None
    ) -> None:
        """The filter became wanted on the link."""
        if self.holding.back and self.is_held(link, key):
            return
        if not self._needs_job(link, state, key):
            if key not in state.filters:
                self.tell(link, state, wanted, since)
        elif key not in state.filters or state.backlog:  # a job may be about to withdraw it
            self._begin(link, state, key, Comparing(self, link, state).offer(wanted, since), urgent=True, since=since)

    def tell(self, link: LinkId, state: Told, wanted: Filter, since: float | None) -> None:
        """Tell the link a filter, or the umbrella if there is no room."""
        if since is None and self.holds_back(link):  # it may stand for one that is held back, whose events were missed
            since = state.missed_since
        self.unsent[link] = state
        if state.has_room(wanted):
            state.tell(wanted.hash, wanted, self._env.now(), since)
        else:
            state.overflow(link, wanted, self._env, since)

    def is_offered(self, link: LinkId, wanted: Filter) -> Question:
        """Whether matching events may come over the link; only advertisements can rule that out."""
        yield 0
        return True

    def is_held(self, link: LinkId, key: FilterHash) -> bool:
        """Whether a reconciler holds the filter back: no filter of a local client, unless it holds everything."""
        held = self.holding.back.get(link, ())
        return key in held and (held is EVERYTHING or not self.table.is_local(key))

    def less_wanted(self, link: LinkId, state: Told, key: FilterHash) -> None:
        """The filter is no longer wanted on the link."""
        self.holding.no_more_wanted(link, key)
        if self._needs_job(link, state, key):
            if key in state.filters or key in state.excess:
                self._begin(link, state, key, Comparing(self, link, state).review(key))
            else:
                state.backlog.drop(key)
        elif key in state.filters and not self.holding.keeps(key) or key in state.excess:
            state.withdraw(key)
            self.unsent[link] = state

    # ---- work in slices -------------------------------------------------------------------------------
    def _needs_job(self, link: LinkId, state: Told, key: FilterHash) -> bool:
        return self._compares or key in state.backlog or self._slices_links and self._must_wait(link, state)

    def _begin(
        self, link: LinkId, state: Told, subject: Hashable, job: Job, urgent: bool = False, since: float | None = None
    ) -> None:
        """Run the job, now if possible. An `urgent` one adds filters: if it has to wait, the umbrella stands in."""
        if (state.shut or not state.backlog.add(subject, job, self._budget_of(link, state))) and urgent:
            state.shelter(self._env.now(), state.missed_since if since is None and self.holds_back(link) else since)
        if state.backlog or state.to_sub or state.to_unsub or state.again or state.sheltered:
            self.unsent[link] = state

    def _slice(self) -> None:
        """Continue to remove lost and retired entries, or else with the link whose turn it is."""
        self._slicing = None
        if self._removals.advance(self.budget) and self.budget.run(self._clearing()) and self._behind:
            self._catch_up()
        self.flush()

    def _catch_up(self) -> None:
        link = next(iter(self._behind))
        state = self.unsent[link] = self._behind.pop(link)
        Comparing(self, link, state).catch_up(self._budget_of(link, state))

    def _budget_of(self, link: LinkId, state: Told) -> Budget:
        return Spent(self._env) if self._must_wait(link, state) else self.budget

    def _must_wait(self, link: LinkId, state: Told) -> bool:
        state.pace.acknowledged = self._channels.acknowledged_position(link)
        return state.pace.must_wait(self._env.now())

    def discard(self) -> None:
        """The table is no longer in use: drop its unfinished work, and free it."""
        self._refreshing.discard()
        take_apart(self._env, self, self._slicing)

    # ---- sending the difference -----------------------------------------------------------------------
    def flush(self) -> None:
        """Send every link its difference: SUB before UNSUB, and equal ones as one message to several."""
        self.unsent.update(self._crowd.settle(self))
        self.unsent.update(self._leftovers.purge(self))
        for link in self.room.turning(self.audience, lambda: any(one.backlog for one in self.links.values())):
            state = self.unsent[link] = self.links[link]
            if state.shut:
                state.shut = False
                self._offer_all(link, state)
            else:
                state.shut_down(self._env.now(), state.missed_since if self.holds_back(link) else None)
        if self.unsent:
            sent, self.unsent = self.unsent, {}
            self._ridden.update(send_differences(self._env, self._channels, sent, self._ago, self._rider))
            self._behind |= {link: state for link, state in sent.items() if state.is_behind()}
        if self._slicing is None and (self._behind or self._removals or self.table.leaving or self._leftovers.due):
            self._slicing = self._env.call_later(PAUSE, self._slice)
