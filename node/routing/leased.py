"""Self-stabilizing routing: every entry is leased, and expires unless its subscriber keeps renewing it.

jaeger-self-managing-thesis, section 3.3. leases.py holds the entries and their flags, and renewals.py decides what goes
over each link. A lease has no duration or timestamp that could be corrupted: it ends at the second overrun of this
broker's clock. An entry that expires is withdrawn from the neighbors like any other.

Work that grows with the table is done in slices (backlog.py). Comparisons have a budget of their own, so that they
never hold up renewals or expiry. So have the visits to links beyond a few: a link that an input has no time for notes
what has changed, and catches up in slices. The same holds for a link whose pace is used up (pace.py).
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import islice

from roamcast.node import wire
from roamcast.node.event import AnyEvent
from roamcast.node.filters import Filter, weight
from roamcast.node.ids import PREFIX, LinkId
from roamcast.node.reconcile import Everything
from roamcast.node.rhythm import Periodic
from roamcast.node.routing.backlog import PAUSE, Backlog, Budget, Job, Unlimited, sending
from roamcast.node.routing.crowd import FEW, VISIT
from roamcast.node.routing.damage import Damage
from roamcast.node.routing.differences import withdrawals
from roamcast.node.routing.hierarchical import EVERYTHING
from roamcast.node.routing.leases import Leases
from roamcast.node.routing.leftovers import Leftovers
from roamcast.node.routing.refreshing import Refreshing, Subscriptions
from roamcast.node.routing.renewals import CoveringRenewals, Renewals
from roamcast.node.routing.replaying import Replaying
from roamcast.node.routing.room import SERVED
from roamcast.node.routing.simple import Owners
from roamcast.node.routing.strategy import Surroundings
from roamcast.node.routing.table import MAX_FILTERS_PER_LINK, MAX_PART, FilterHash, Hop, parts
from roamcast.node.routing.told import UMBRELLA, Told


class Leased(Replaying):
    """The core must call `start`, and renew its clients' subscriptions once per refresh period with `refresh`."""

    def __init__(self, around: Surroundings) -> None:
        super().__init__(around, around.station.config.replay_window)
        self._config = config = around.station.config
        self._tree = around.tree
        self._flooding = config.forwarding == "flooding"
        self.leases = Leases(self.table)
        self.renewals: dict[LinkId, Renewals] = {}  # of the links that subscriptions are forwarded over
        self._budget = Budget(self._env)
        self._upkeep = Budget(self._env) if around.slices_links else Unlimited(self._env)
        self._at_once = type(self._upkeep)(self._env)  # for UNSUBs
        self._visits = type(self._upkeep)(self._env)
        self._removals = Backlog()  # of the entries that have expired or lost their link
        self._removed: list[FilterHash] = []  # in this input
        self._refreshing = Refreshing(around.station, self._subscribe, self.renewals, around.slices_links)
        self._leftovers = Leftovers(self._env, around.slices_links)
        self._paced = around.slices_links
        self._slicing = False
        self._turn = 0
        self.clock = Periodic(self._env, config.lease, self._overrun)
        self.rounds = Periodic(self._env, config.refresh, self._next_round)
        if not self._flooding:
            self.link_messages |= {wire.Sub: self._sub_received, wire.Unsub: self._unsub_received}
        self._owners: Owners | None = None
        if config.forwarding == "simple":
            self._channels = self._owners = Owners(around.station, around.channels, self.link_messages)
            self.link_messages[wire.Owned] = self._owners.received

    def start(self) -> None:
        super().start()
        self.clock.set(self._env.random.random())
        self.rounds.set(self._env.random.random())

    # ---- links come and go ----------------------------------------------------------------------
    def add_link(self, link: LinkId, held: Iterable[FilterHash] | Everything = ()) -> None:
        self.table.lost.discard(link)
        self.links.setdefault(link, Told(self._missed_since(link)))
        self.tree_changed()

    def remove_link(self, link: LinkId, keep: bool = False) -> None:
        self.links.pop(link, None)
        if link in self.renewals:
            self.renewals.pop(link).end()
        self.room.crowded.discard(link)
        if self._replay is not None:
            self._replay.forget(link)
        self.table.lost.add(link)
        self.leases.end(link, self.table.filters_of(link))
        self._expire()

    def tree_changed(self) -> None:
        for link, told in self.links.items():
            if self._forwards_over(link):
                if link not in self.renewals:
                    self._open(link, told)
            elif link in self.renewals:
                self.renewals.pop(link).close()
        self._flush()

    def _forwards_over(self, link: LinkId) -> bool:
        if self._flooding:
            return False
        return not self._config.hierarchical or link.far_end(self._me) == self._tree.status().parent

    def _open(self, link: LinkId, told: Told) -> None:
        """Send all subscriptions now, so that a repaired tree does not wait for the next refresh."""
        common = link, told, self.leases, self._env, self._upkeep
        covering = self._config.forwarding in ("covering", "merging")
        renewals = CoveringRenewals(*common, self._config, self._budget) if covering else Renewals(*common)
        self.renewals[link] = renewals
        renewals.open([key for key, _ in self.table], self.retold)
        if self._config.hierarchical:  # a parent gets all events without asking
            self.replay(link, [EVERYTHING], told.missed_since)

    # ---- local clients --------------------------------------------------------------------------
    def subscribe(self, client: str, wanted: Filter) -> None:
        self._subscribe([(client, wanted)])

    def subscribe_all(self, client: str, filters: Sequence[Filter]) -> None:
        self._subscribe([(client, wanted) for wanted in filters])

    def refresh(self, subscriptions: Iterable[tuple[str, Filter]]) -> None:
        self._refreshing.add(subscriptions)

    def _subscribe(self, subscriptions: Subscriptions, late: bool = False) -> None:
        owners = self._owners
        entries = [(client, owners.subscription(client, one) if owners else one) for client, one in subscriptions]
        self._renew(entries, late=late)
        if surplus := self.table.surplus(self.leases.ending):
            self._pass_on([key for hop, key in surplus if self.leases.remove(hop, key)])

    def unsubscribe(self, client: str, key: FilterHash) -> None:
        self.unsubscribe_all(client, [key])

    def unsubscribe_all(self, client: str, keys: Sequence[FilterHash]) -> None:
        for key in keys:
            self._refreshing.forget(client, key)
        self._remove(client, [self._owners.key(client, key) for key in keys] if self._owners else keys)

    # ---- messages from tree neighbors -----------------------------------------------------------
    def _sub_received(self, link: LinkId, message: wire.Sub) -> None:
        if link not in self.links:
            self._station.dropped("dead_link")
            return
        filters, since = self._fitting(link, self._admitted(link, message.filters)), self._since(message.since)
        self._renew([(link, wanted) for wanted in filters], since)
        self.replay(link, filters, since)

    def _admitted(self, link: LinkId, filters: Collection[Filter]) -> Collection[Filter]:
        """All renewals, and as many new leases as the link has room for."""
        self._make_room(link, filters)
        held = self.table.filters_of(link)
        room = max(MAX_FILTERS_PER_LINK - len(held), 0)
        excess = [wanted.hash for wanted in filters if wanted.hash not in held][room:]
        if not excess:
            return filters
        self._station.dropped("too_many_filters")
        self._refuse(link)
        return [wanted for wanted in filters if wanted.hash not in excess]

    def _refuse(self, link: LinkId) -> None:
        state = self.links[link]
        if not state.refused:  # once a link, or its far end could fill the log
            state.refused = True
            self._env.record("refused", what=f"filters over link {link}", limit=MAX_FILTERS_PER_LINK)

    def _make_room(self, link: LinkId, filters: Collection[Filter]) -> None:
        """Entries that only wait for their removal give way. The far end has counted their places as free."""
        held, keys = self.table.filters_of(link), {wanted.hash for wanted in filters}
        lacking = len(held) + sum(key not in held for key in keys) - MAX_FILTERS_PER_LINK
        if lacking > 0:
            ended = (key for key in self.leases.ending.get(link, ()) if key in held and key not in keys)
            self._pass_on([key for key in list(islice(ended, lacking)) if self.leases.remove(link, key)])

    def _fitting(self, link: LinkId, filters: Collection[Filter]) -> Collection[Filter]:
        """A filter that finds no memory renews the umbrella instead, which expires once all have found some."""
        held = self.table.filters_of(link)
        fitting = [wanted for wanted in filters if wanted.hash in held or self.room.admits(link, wanted)]
        return filters if len(fitting) == len(filters) else [*fitting, UMBRELLA]

    def _unsub_received(self, link: LinkId, message: wire.Unsub) -> None:
        if link in self.links:
            stays = UMBRELLA.hash if link in self.room.crowded else None
            self._remove(link, [key for key in message.filters if key != stays])
        else:
            self._station.dropped("dead_link")

    # ---- entries are renewed, removed, or expire --------------------------------------------------
    def _renew(self, entries: Collection[tuple[Hop, Filter]], since: float | None = None, late: bool = False) -> None:
        new = [wanted.hash for hop, wanted in entries if self.leases.renew(hop, wanted)]
        hops, filters = {hop for hop, _ in entries}, [wanted for _, wanted in entries]
        self._pass_on(new, filters, since, hops, late)

    def _pass_on(
        self,
        changed: Collection[FilterHash],
        renewed: Collection[Filter] = (),
        since: float | None = None,
        hops: Collection[Hop] = (),
        late: bool = False,
    ) -> None:
        """Entries with the ids `changed` came or went. `hops`, one link or some clients, have renewed filters.
        `late`: all links wait (refreshing.py)."""
        changes = max(len(changed), len(renewed))
        few = FEW if changes <= MAX_PART else 0
        for place, (link, renewals) in enumerate(self.renewals.items() if changes else ()):
            if self.links[link].shut:
                if since is not None and link not in hops:
                    self.links[link].shelter(self._env.now(), since)
            elif not late and not renewals.waits() and (place < few or self._visits.allows(VISIT * changes)):
                renewals.follow(changed, () if link in hops else renewed, since)
            elif not renewed:
                renewals.put_off_withdrawals(changed)
            elif link not in hops:
                renewals.put_off_renewals(renewed, bool(changed), since)
        self._flush()

    def _remove(self, hop: Hop, keys: Iterable[FilterHash]) -> None:
        """What is too much for this input ends like an expired entry. Not so a program's: only links and devices
        sort out the events that they get meanwhile."""
        own, gone = self.table.filters_of(hop), []
        may_wait = not isinstance(hop, str) or hop.startswith(PREFIX)
        visits = VISIT * max(self._served() - FEW, 0)
        for key in keys:
            if key in own and may_wait and not self._at_once.allows(weight(own[key]) + visits):
                self.leases.end(hop, [key])
                if not self._removals:
                    self._removals.queue(None, self._removing())
            elif self.leases.remove(hop, key):
                gone.append(key)
        self._pass_on(gone)

    def _served(self) -> int:
        return min(len(self.renewals), SERVED)

    def _overrun(self) -> None:
        self.leases.overrun()
        self._expire()

    def _expire(self) -> None:
        """Remove as many of the entries that have ended as the budget allows."""
        if self.leases.ending and not self._removals:
            self._removals.queue(None, self._removing())
        self._removals.advance(self._upkeep)
        removed, self._removed = self._removed, []
        self._pass_on(removed)

    def _removing(self) -> Job:
        while self.leases.ending:
            hop, keys = next(iter(self.leases.ending.items()))
            for key in list(keys):
                ended = self.table.filters_of(hop).get(key) if key in keys else None
                keys.pop(key, None)
                if ended is not None:
                    self.leases.remove(hop, key)
                    self._removed.append(key)
                yield 1 if ended is None else sending(ended) * (2 + self._served())
            del self.leases.ending[hop]
            if keys:  # more have ended meanwhile; the other hops come first
                self.leases.ending[hop] = keys
            elif not isinstance(hop, str):
                self.table.lost.discard(hop)

    def _next_round(self) -> None:
        for renewals in self.renewals.values():
            renewals.next_round()
        self._flush()

    def _slice(self) -> None:
        """The removals and the links take turns at being first, since the first may use up the budgets."""
        self._slicing = False
        work = [self._expire] if self._removals else []
        work += [one.advance for one in self.renewals.values() if one.is_behind()]
        self._turn = (self._turn + 1) % max(len(work), 1)
        for advance in work[self._turn :] + work[: self._turn]:
            advance()
        self._flush()

    def _is_busy(self) -> bool:
        return any(one.is_behind() for one in self.renewals.values())

    def _shut_or_open(self, link: LinkId, told: Told) -> None:
        if told.shut:
            told.shut = False
            self._open(link, told)
        else:
            self.renewals[link].end()
            self.renewals[link] = Renewals(link, told, self.leases, self._env, self._upkeep)
            self.renewals[link].shut_down()

    def _give_up(self, link: LinkId, most: int) -> int:
        renewals = self.renewals.get(link)
        return renewals.give_up(most, self.retold) if renewals is not None and renewals.is_behind() else 0

    def _flush(self) -> None:
        """Send what is due on each link, subscriptions before withdrawals."""
        for _ in self._leftovers.purge_with(self.table, self.links, self._give_up):
            pass
        for link in self.room.turning({link: self.links[link] for link in self.renewals}, self._is_busy):
            self._shut_or_open(link, self.links[link])
        for link, told in self.links.items():
            if self._paced:
                told.pace.acknowledged = self._channels.acknowledged_position(link)
            if told.again or told.to_sub or told.to_unsub:
                self._send_due(link, told)
        if not self._slicing and (self._removals or self._leftovers.due or self._is_busy()):
            self._slicing = True
            self._env.call_later(PAUSE, self._slice)

    def _send_due(self, link: LinkId, told: Told) -> None:
        messages: list[wire.Message] = []
        if told.again or told.to_sub:
            filters, since = told.take_subscriptions()
            messages += [wire.Sub(part, self._ago(since)) for part in parts(filters.values())]
            if told.sheltered and told.backlog and self._config.forwarding == "merging":  # each slice draws mergers
                self.retold.charge(sum([len(one.key) for one in filters.values()]))
        if told.to_unsub:
            gone, told.to_unsub = tuple(told.to_unsub), {}
            messages += withdrawals(gone)
        before = self._channels.sent_position(link) if self._paced else 0
        for message in messages:
            self._channels.send([link], message)
        if self._paced:
            told.pace.count(len(messages), range(before, self._channels.sent_position(link)), self._env.now())
            told.pace.report(link, self._env, told.sheltered)

    # ---- events -----------------------------------------------------------------------------------
    def next_hops(self, event: AnyEvent, arrival: LinkId | None) -> tuple[list[LinkId], list[str]]:
        links, clients = self.table.match(event.attributes, arrival)
        if self._flooding:
            links = list(self.links)
        elif self._config.hierarchical:
            for up in self.renewals:
                if up not in links:
                    links.append(up)
        return links, clients

    # ---- injected faults --------------------------------------------------------------------------
    def restore(self, hop: Hop, filters: Mapping[FilterHash, Filter]) -> None:
        changed = sorted(filters.keys() ^ self.table.filters_of(hop).keys())
        super().restore(hop, filters)
        for key in changed:
            self.leases.set_flag(hop, key)
        for renewals in self.renewals.values():
            renewals.changed(changed)

    def corrupt(self, damage: Damage) -> int:
        if damage.what == "clocks":
            self.clock.set(damage.chance.random())
            self.rounds.set(damage.chance.random())
            return 2
        if damage.what == "flags":
            hit = [entry for entry in self.leases.entries() if damage.hits()]
            for entry in hit:
                self.leases.flip(*entry)
            return len(hit)
        return super().corrupt(damage)
