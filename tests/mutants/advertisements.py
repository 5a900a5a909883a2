"""Mutants of advertisements: both routing layers, the publishers' side, and `overlaps`."""

from __future__ import annotations

from tests.mutants import Mutant

LOCAL, CLIENTS, FILTERS = "node/local_clients.py", "node/local_clients.py", "node/filters/covering.py"
ADVERTISEMENTS = "node/routing/advertisements.py"
ANNOUNCER = "node/routing/announcements/announcer.py"

MUTANTS = [
    Mutant(
        "everywhere",
        ANNOUNCER,
        "not (yield from self._is_advertised(subscription)) or ",
        "",
        "subscriptions ignore advertisements",
    ),
    Mutant(
        "no pull", ADVERTISEMENTS, "self._on_added(hop, subscription)", "pass", "a later advertisement pulls nothing"
    ),
    Mutant(
        "pull back",
        ANNOUNCER,
        "demand.is_needed(link, key) and not",
        "bool(demand.table.hops_of(key)) and not",
        "a subscription is sent back to where it came from",
    ),
    Mutant(
        "no backfill",
        ADVERTISEMENTS,
        "self._merged_since(link)",
        "self._env.now()",
        "the first events are lost",
    ),
    Mutant(
        "no second request",
        ANNOUNCER,
        "self._announced.request_backfill(subscription.hash, since)",
        "pass",
        "a covering subscription hides the request for backfill",
    ),
    Mutant(
        "no retraction",
        ADVERTISEMENTS,
        "if advertisement is not None and type(hop) is LinkId:",
        "if False:",
        "subscriptions outlive the advertisement",
    ),
    Mutant(
        "early retraction",
        ANNOUNCER,
        "demand.is_needed(self._link, key) and (yield from self._is_advertised(subscription))",
        "False",
        "a subscription goes although another advertisement overlaps it",
    ),
    Mutant(
        "not deferred",
        ADVERTISEMENTS,
        " + self.advertisements.deferred_filters(lost)",
        "",
        "a lost link without subscriptions keeps its advertisements",
    ),
    Mutant(
        "never withdrawn",
        ADVERTISEMENTS,
        "self.advertisements.withdraw_deferred(lost)",
        "pass",
        "a lost link's advertisements stay",
    ),
    Mutant(
        "no digest",
        ADVERTISEMENTS,
        "self.advertisements.digests_received(node, digests)",
        "pass",
        "a damaged advertisement table stays damaged",
    ),
    Mutant("no turns", ADVERTISEMENTS, "self._beacons += 1", "pass", "with many links, only one table is compared"),
    Mutant(
        "no lingering",
        LOCAL,
        "call_later(self._linger,",
        "call_later(0.0,",
        "the event of a program that exits at once is lost",
    ),
    Mutant(
        "short lingering",
        LOCAL,
        "self._lingering[advertisement] = True",
        "pass",
        "lingering counts from the first withdrawal",
    ),
    Mutant(
        "renewal ignored",
        LOCAL,
        "elif not self._reference_counts[advertisement]:",
        "else:",
        "the timer withdraws an advertisement that is in use again",
    ),
    Mutant("no limit", LOCAL, "self._quota.exceeded_by(advertisement)", "None", "clients can fill the memory"),
    Mutant(
        "unadvertised publisher",
        CLIENTS,
        "if not filters and self._must_advertise:",
        "if False:",
        "an event is accepted and goes nowhere",
    ),
    Mutant(
        "outside the advertisement",
        CLIENTS,
        "if filters and not any(",
        "if False and not any(",
        "any advertisement allows any event",
    ),
    Mutant(
        "one attribute suffices",
        FILTERS,
        "return all(_compatible(",
        "return any(_compatible(",
        "filters without a common attribute do not overlap",
    ),
]
