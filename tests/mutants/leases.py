"""Mutants of leased routing: of each bound and each rule."""

from __future__ import annotations

from tests.mutants import listed

_BY_FILE = {  # (what is wrong, the text, its replacement)
    "schema/stabilization": [
        ("3.1 without the refresh", " + times.refresh + times.crossing", " + times.crossing"),
        ("3.2 without the crossing", "max(2 * times.lease, times.crossing)", "2 * times.lease"),
        ("3.2 with one lease", "max(2 * times.lease,", "max(times.lease,"),
        ("3.3 for one hop", "times.diameter * (times.hop_delay_max -", "(times.hop_delay_max -"),
        ("3.3 allows equality", "times.lease > round(", "times.lease >= round("),
        ("3.4 to 3.6 and 3.8 with one lease", "times.crossing + 2 * times.lease", "times.crossing + times.lease"),
        ("3.4 to 3.6 and 3.8 without the crossing", "times.crossing + 2 * times.lease", "2 * times.lease"),
        ("3.7 and 3.9 as for variant 1", "general_bound(times).seconds", "2 * times.lease + times.crossing"),
        ("a chain is one hop shorter", "max(brokers - 1, 0)", "max(brokers - 2, 0)"),
    ],
    "util/timers": [
        ("the clock is not modulo", "elapsed % 1", "elapsed"),
        ("a clock that is set runs twice", "self._timer.cancel()", "pass"),
    ],
    "broker": [
        ("clients do not renew", "self.clients.subscriptions() + ", ""),
        ("sessions do not renew", " + self.sessions.subscriptions()", ""),
    ],
    "stabilizing/leases": [
        ("a renewal sets no flag", "self.set_flag(hop, subscription.hash)", "pass"),
        ("flags are never cleared", "{hop: dict.fromkeys(filters) for", "{hop: {} for"),
        ("no second chance", "in self.stale.items() ", "in list(self._table.by_hop().items()) "),
        ("an entry is needed on its own link", "len(hops) > (link in hops)", "hops"),
        ("a clear flag counts as set", " and not self.is_stale(hop, key)", ""),
    ],
    "stabilizing/renewals": [
        ("postponed renewals are dropped", "if waits]", "if False]"),
        ("every renewal is forwarded", "key in self.sent and not queued", "False"),
        ("a round never ends", "if waits], {}", "if waits], self.sent"),
        ("a round withdraws nothing", "if not self._is_needed(key)]", "if False]"),
        ("backfill is not asked for again", "announced.request_backfill(key, since)", "pass"),
        ("variant 1 is variant 2", "host.config.variant == 1", "False"),
        ("variant 2 is variant 1", "host.config.variant == 1", "True"),
        ("a stand-in is not renewed", "self._offer(merger if fresh or", "fresh or self._offer(merger if"),
        ("one constituent sets a merger's flag", "return all(", "return any("),
        (
            "an uncovered filter or a regrouped merger waits for its renewal",
            "if key in self._summary.filters:",
            "if key in self._summary.filters and key not in self._announced.filters:",
        ),
        ("the sender ignores the limit", "(exceeded := announced.exceeded_by(subscription))", "False"),
        ("the wildcard is not renewed", "if not self._announced.overflowed:", "if False:"),
        ("the wildcard goes too early", "if not announced.overflowed:", "if True:"),
        ("free capacity is not used", "announced.overflowed = False\n            self._offer_missing()", "pass"),
        ("a former parent keeps its entries", "for key in list(announced.filters):", "for key in ():"),
        ("a new link asks for no backfill", "announced.request_backfill(key, announced.missed_since)", "pass"),
    ],
    "stabilizing/cover_summary": [
        ("a wider filter absorbs nothing", "self._join(other, subscription)", "0"),
        ("nothing is merged", "self._merging = merging", "self._merging = False"),
        ("covered filters go with their cover", "self._add_head(uncovered)", "pass"),
    ],
    "stabilizing/leased": [
        ("expiry is not passed on", "self._propagate(self.leases.overrun())", "self.leases.overrun()"),
        ("a renewal goes back", "() if link == in_link else renewed", "renewed"),
        ("a lost link's entries stay", "self._remove(link, list(self.table.filters_of(link)))", "pass"),
        ("a new link waits for renewals", "self.renewals[link].open()", "pass"),
        ("a new parent gets no backfill", "self.backfill(link, [WILDCARD], announced.missed_since)", "pass"),
        ("events do not go up", "elif self._config.hierarchical:", "elif False:"),
        ("a link holds any number of leases", "self._admits(link, subscription)", "True"),
    ],
}

MUTANTS = listed(_BY_FILE)
