"""Random histories of planned exchanges, without faults and with them (exchange_histories.py has the oracle)."""

import pytest

from roamcast.node.core.routing_core import RECOVERIES
from tests.node.support.overlay.exchange_histories import sweep


@pytest.mark.extended
def test_events_arrive_once_and_in_order():
    counts = sweep(range(54))
    assert counts["done"] > 100
    assert counts["busy"]
    assert counts["no_path"]
    assert counts["queued"] > 100


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.parametrize("faults", ["links", "brokers"])
def test_faults_lose_no_event_and_leave_no_state(faults):
    counts = sweep(range(18), faults)
    assert counts["link_lost"] > 5
    assert counts["done"] > 5


HISTORIES = 9
FAST_GOSSIP = 0.1  # s, so that rounds fall within an exchange


def sweep_without_backfill(seeds, recovery):
    """Let links fail. Backfill stays on for subscriber pull, which cannot help a pattern's only subscriber."""
    window = 10 if recovery == "subscriber_pull" else 0
    return sweep(seeds, "links", recovery=recovery, gossip_interval=FAST_GOSSIP, backfill_window=window)


@pytest.mark.extended
@pytest.mark.parametrize("recovery", sorted(RECOVERIES))
@pytest.mark.expensive_after(1)
def test_recovery_does_not_disturb_an_exchange_or_its_order(recovery):
    assert sweep(range(HISTORIES), recovery=recovery, gossip_interval=FAST_GOSSIP)["done"] > HISTORIES


@pytest.mark.extended
@pytest.mark.parametrize("recovery", sorted(RECOVERIES))
@pytest.mark.expensive_after(1)
def test_recovery_supplies_the_events_that_a_failed_exchange_lost(recovery):
    counts = sweep_without_backfill(range(HISTORIES), recovery)
    assert counts["link_lost"]
    assert counts["done"]
    assert counts["event_recovered"]


@pytest.mark.extended
@pytest.mark.expensive_after(3)
@pytest.mark.parametrize("flush", ["broadcast", "piggyback", "path"])
@pytest.mark.parametrize(
    ("reconcile", "evidence"),
    [("notified", "unsubscriptions_processed"), ("informed", "link_activated"), ("path", "path_done")],
)
def test_exchanges_and_repairs_overlap_without_loss(reconcile, evidence, flush):
    counts = sweep(range(HISTORIES), "repairs", reconcile=reconcile, flush=flush)
    assert counts["done"] > HISTORIES
    assert counts[evidence]


@pytest.mark.seeds(expensive=1)
@pytest.mark.parametrize("faults", ["", "links", "brokers"])
def test_a_random_history(faults, seed):
    sweep([seed], faults)


@pytest.mark.seeds(expensive=1)
@pytest.mark.parametrize("recovery", sorted(RECOVERIES))
def test_a_random_history_with_recovery(recovery, seed):
    sweep([seed], recovery=recovery, gossip_interval=FAST_GOSSIP)
    sweep_without_backfill([seed], recovery)


@pytest.mark.seeds(expensive=1)
@pytest.mark.parametrize("flush", ["broadcast", "piggyback", "path"])
@pytest.mark.parametrize("reconcile", ["notified", "informed", "path"])
def test_a_random_history_with_repairs(reconcile, flush, seed):
    sweep([seed], "repairs", reconcile=reconcile, flush=flush)
