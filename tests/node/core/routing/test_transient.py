"""The transient oracle: at every step of a repair, a new event would reach every subscriber that it must.

Subscribers connected to the publisher by unchanged links must always be reachable, and all others once the new link's
subscriptions have arrived. Routes are read from the tables, so checking changes nothing. Events published meanwhile
must arrive by backfill, but not at later subscribers. The last tests check that the oracle detects injected bugs.
"""

import pytest

from roamcast.node.core.routing import tree_strategy
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.layers.backfill.recent import RecentEvents
from tests.node.support.reconcile.faulty_reconcilers import MUTANTS
from tests.node.support.reconcile.transient_oracle import (
    exchange,
)
from tests.node.support.reconcile.tree_world import RECONCILERS

FLUSHES = ("broadcast", "piggyback", "path")


@pytest.mark.seeds(1, extended=3, expensive=25)
@pytest.mark.parametrize("forwarding", ["identity", "covering"])
@pytest.mark.parametrize("protocol", RECONCILERS)
def test_subscribers_stay_reachable_at_every_step(protocol, forwarding, seed):
    exchange(RECONCILERS[protocol], seed, forwarding, FLUSHES[seed % 3])


@pytest.mark.parametrize("forwarding", ["identity", "covering"])
@pytest.mark.parametrize("protocol", RECONCILERS)
@pytest.mark.seeds(1, expensive=25)
def test_events_published_during_a_repair_arrive(protocol, forwarding, seed):
    exchange(RECONCILERS[protocol], seed, forwarding, FLUSHES[seed % 3], publish=True)


# ---- injected bugs that the oracle must detect
def withdraws_needed_filters(ctx):
    """Timed, but withdraws a lost link's filters even if they have other subscribers."""
    original = ctx.routing.withdraw_deferred

    def instead(lost):
        deferred = ctx.routing.deferred_filters(lost)
        original(lost)
        for link, announced in ctx.routing.links.items():
            for one in deferred:
                if one.hash in announced.filters:
                    announced.withdraw(one.hash)
                    ctx.routing.unsent[link] = announced
        ctx.routing.flush()

    ctx.routing.withdraw_deferred = instead
    return RECONCILERS["timed"](ctx)


def holds_back_needed_filters(ctx):
    """Informed, but P contains all filters of the lost link."""
    one = RECONCILERS["informed"](ctx)
    one.old_end.exclusive_filters = lambda reconfiguration_id: [
        subscription.hash for subscription in ctx.routing.deferred_filters(reconfiguration_id)
    ]
    return one


def first_failure(protocol, publish):
    for forwarding in ("identity", "covering"):
        for seed in range(25):
            try:
                exchange(protocol, seed, forwarding, FLUSHES[seed % 3], publish)
            except AssertionError as error:
                return str(error)
    return ""


@pytest.mark.parametrize(
    ("fault", "expected"),
    [
        (MUTANTS["TimedThatTellsANewLinkNothing"], "does not reach"),
        (withdraws_needed_filters, "does not reach"),
        (holds_back_needed_filters, "does not reach"),
    ],
)
def test_the_oracle_detects_missing_entries(fault, expected):
    assert expected in first_failure(fault, publish=False)


@pytest.mark.parametrize(
    ("of", "name", "instead", "expected"),
    [
        (SubscriptionForwarding, "_missed_since", lambda self, link: self._env.now(), "is owed by"),  # a wrong `since`
        (tree_strategy, "age_of", lambda published_at, now: 0, "of before it subscribed"),  # no age
        (RecentEvents, "missed", lambda *_: {}, "is owed by"),
    ],
)
def test_the_oracle_detects_broken_backfill(of, name, instead, expected, monkeypatch):
    monkeypatch.setattr(of, name, instead)
    assert expected in first_failure(RECONCILERS["timed"], publish=True)
