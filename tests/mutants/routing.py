"""Mutants of node/routing."""

from __future__ import annotations

from tests.mutants import Mutant, listed

_BY_FILE = {
    "routing/subscription": [
        ("the first subscriber gets no SUB for the second", "elif before == 1 and only in self.links:", "elif False:"),
        ("the last subscriber gets no UNSUB", "elif len(hops) == 1 and", "elif False and"),
        ("held filters are announced", "if self.overrides.held and", "if False and"),
        (
            "a SUB over a closed link is applied",
            'if link not in self.links:\n            self._endpoint.dropped("dead_link")\n'
            "            return\n        since =",
            "since =",
        ),
        ("an UNSUB removes assumed entries", "[key for key in keys if key not in assumed]", "keys"),
        ("a snapshot removes assumed entries", "retained = assumed.union(", "retained = set().union("),
        ("local filters are held back", " and (held is ALL_FILTERS or not self.table.is_local(key))", ""),
        ("a local subscriber does not release a held filter", "if before and type(hop) is str:", "if False:"),
        (
            "a local subscription requests backfill",
            "if self._owners else plain)\n",
            "if self._owners else plain, self._env.now() - self._window)\n",
        ),
        ("announced filters request no backfill", "announcer.request_backfill(subscription.hash, since)", "pass"),
        ("a repeated SUB gets no backfill", " or link in self.table.hops_of(subscription.hash)", ""),
        ("a snapshot triggers no backfill", "self.flush()\n        self.backfill(link, added, since)", "self.flush()"),
        ("assumed entries get no backfill", "]\n            self.backfill(link, added, since)", "]"),
    ],
    "routing/announcements/announcer": [
        ("deferred filters are withdrawn at once", "not self._demand.is_deferred(key) and ", ""),
        ("uncovered filters are not announced", "yield from self._offer(narrower.hash, None)", "pass"),
        ("needed filters are withdrawn with a lost link", " and not self._demand.is_needed(self._link, key):", ":"),
        (
            "a filter beside held ones requests no backfill",
            "since is None and self._demand.holds_back(self._link)",
            "False",
        ),
    ],
    "routing/announcements/announced": [
        (
            "UNSUB precedes SUB",
            "    for (ago, _), (links,",
            "    while unsubs:\n        keys, links = unsubs.popitem()\n"
            "        channels.send(links, wire.Unsub(keys))\n    for (ago, _), (links,",
        ),
        (
            "REC's withdrawals are also sent as UNSUB",
            "for key in keys:\n            del self.to_unsub[key]",
            "for key in ():\n            del self.to_unsub[key]",
        ),
        ("backfill requests are always repeated", "if self.requested_since.get(key, since) <= since:", "if False:"),
        (
            "a cancelled withdrawal requests no backfill",
            "if since is not None:\n                self.to_repeat[key] = subscription",
            "if False:\n                pass",
        ),
        ("the later of two requests wins", "min(first, second)", "max(first, second)"),
    ],
    "routing/table": [
        ("the entry limit is off by one", "self._entries >= self._max_entries", "self._entries > self._max_entries"),
        (
            "the digest ignores removals",
            "self._digests.pop(hop, None)\n        self._entries -= 1",
            "self._entries -= 1",
        ),
        (
            "a batch exceeds a datagram",
            "size > MAX_BATCH_BYTES or len(batch) == MAX_BATCH_FILTERS",
            "len(batch) == MAX_BATCH_FILTERS",
        ),
    ],
    "routing/overrides": [
        ("a filter stays held after its withdrawal", "held.discard(key)", "pass"),
        ("one RECACK confirms all reconfigurations", "pending.pop(reconfiguration_id, None)", "pending.clear()"),
        (
            "withdrawn filters stay deferred",
            "filters = self.deferred.pop(lost, {})",
            "filters = self.deferred.get(lost, {})",
        ),
    ],
    "routing/tree_strategy": [
        ("an event returns over its link", "if in_link in links:", "if False:"),
        (
            "a resent publication is routed twice",
            "if self._accept_publication(event):\n            self._route(event, None)",
            "if True:\n            self._route(event, None)",
        ),
        ("the hop limit is ignored", "if event.hop_count >= self._hop_limit:", "if False:"),
        ("LATE carries no age", "wire.Late(age_of(published_at, self._env.now()), onward)", "wire.Late(0, onward)"),
        ("LATE's age is ignored", "self._env.now() - message.age / 1000)", "self._env.now())"),
        ("a late event is cached as new", "now if published_at is None else published_at, in_link", "now, in_link"),
    ],
    "routing/duplicates": [
        ("the previous window has no upper limit", " and sequence <= self.previous_limit", ""),
        ("conflicting events are rejected", "window.checksums[index] != checksum and", "False and"),
        (
            "a forged window never becomes stale",
            "(self._now() if published_at is None else published_at) - state.updated_at < self._stale_after",
            "True",
        ),
        ("a late event's age is ignored by the duplicate filter", "if published_at is None else published_at)", ")"),
        (
            "events below the window are new",
            "if self._too_old(state, sequence, published_at):\n                return False",
            "if self._too_old(state, sequence, published_at):\n                return True",
        ),
        (
            "the emptier window is kept",
            "old.bits.bit_count() >= state.previous.bits.bit_count()",
            "old.bits.bit_count() < state.previous.bits.bit_count()",
        ),
    ],
    "routing/flooding": [
        (
            "flooding ignores its recent events",
            "return  # every neighbor rebroadcasts it, so this needs no record",
            "pass",
        ),
        ("flooding ignores the hop limit", "event.hop_count < self._hop_limit", "True"),
    ],
    "routing/hierarchical": [
        ("events do not go to the parent", "links.append(uplink)", "pass"),
        ("a new parent gets no backfill", "self.flush()\n        self._backfill_parent()", "self.flush()"),
    ],
    "routing/propagation": [
        (
            "a new link requests no backfill",
            "return max(self._env.now() - window, self._started_at)",
            "return self._env.now()",
        ),
        (
            "backfill reaches before the broker's start",
            "return max(self._env.now() - window, self._started_at)",
            "return self._env.now() - window",
        ),
        (
            "a repair requests the whole window",
            "min(REPAIR_WINDOW, self._window) if link in self._repairs else self._merge_window",
            "self._window",
        ),
        (
            "a forwarded request is shorter",
            "min(max(math.ceil((self._env.now() - since) / SINCE_UNIT), 0), MAX_SINCE)",
            "min(max(int((self._env.now() - since) / SINCE_UNIT) // 2, 0), MAX_SINCE)",
        ),
        (
            "requests exceed the window",
            "self._env.now() - min(ago * SINCE_UNIT, self._window)",
            "self._env.now() - ago * SINCE_UNIT",
        ),
    ],
    "routing/backfill": [
        ("the cache has no age limit", "now - published_at + self._window", "math.inf"),
        ("events cross a link again", " and link not in entry.links", ""),
        ("a second SUB repeats the backfill", "entry.links = (*(entry.links or ()), link)", "pass"),
        ("evicted events keep waiting", " if self._recent.store.holds(entry)", ""),
        ("a batch has no event limit", "len(batch) < MAX_OFFERED_EVENTS", "True"),
        ("a batch has no byte limit", "size > MAX_OFFERED_BYTES", "False"),
        (
            "events are sent although the peer has them",
            "message.wanted >> index & 1",
            "True",
        ),
        (
            "only one batch is sent",
            "transfer)\n        self._offer(link, transfer)",
            "transfer)",
        ),
        ("evicted events leave no record", "if batch or dropped:", "if batch:"),
        (
            "a closed link's events leave no record",
            "self._record(link, [], len(transfer.offered) + len(transfer.waiting))",
            "pass",
        ),
        ("an oversized event blocks the backfill", "if batch and size", "if size"),
        ("backfill is in reverse order", "return found", "return found[::-1]"),
    ],
    "routing/resync": [
        (
            "unconfirmed links are compared",
            "if self._routing.has_unconfirmed(link):\n            return",
            "if False:\n            return",
        ),
        (
            "digests of other positions are compared",
            "if self._is_in_transit(link, state, position) or self._is_outdated(state, position):",
            "if False:",
        ),
        ("requests do not back off", "state.backoff = min(2 * state.backoff, MAX_BACKOFF)", "pass"),
        ("a SUB does not invalidate a partial snapshot", "        state.snapshot = None\n", ""),
        ("an outdated request is answered", "if message.position in (announced.position, ANY_POSITION):", "if True:"),
        (
            "snapshots have no rate limit",
            "if now < state.reply_after:\n            return",
            "if False:\n            return",
        ),
        (
            "a snapshot with a gap is applied",
            "if snapshot is None or message.index != snapshot.next_index:",
            "if snapshot is None:",
        ),
    ],
}

MUTANTS = [
    *listed(_BY_FILE),
    Mutant(
        "a backfill request is not forwarded",
        "node/routing/subscription.py",
        "if self.add_entry(link, subscription, since) or",
        "if self.add_entry(link, subscription) or",
        "only the first broker sends missed events",
    ),
    Mutant(
        "the first subscriber's backfill request is not forwarded",
        "node/routing/subscription.py",
        "if link != hop:\n                    self.on_needed(link, subscription, since)",
        "if link != hop:\n                    self.on_needed(link, subscription)",
        "the SUB requests no missed events",
        "add_entry repeats the request on every link that needs the filter",
    ),
    Mutant(
        "the second subscriber's backfill request is not forwarded",
        "node/routing/subscription.py",
        "self.on_needed(only, subscription, since)",
        "self.on_needed(only, subscription)",
        "the SUB requests no missed events",
        "add_entry repeats the request on every link that needs the filter",
    ),
    Mutant(
        "children need their parent's filters",
        "node/routing/hierarchical.py",
        "return link.other_end(self._local) == self._parent and super().is_needed(link, key)",
        "return super().is_needed(link, key)",
        "filters are announced downwards",
    ),
]
