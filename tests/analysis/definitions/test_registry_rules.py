"""Each metric's formula, on facts whose numbers all differ. The values follow from the metrics' descriptions."""

import math

import numpy as np
import pandas as pd
import pytest

from roamcast.analysis.definitions import facts, registry
from roamcast.analysis.definitions.reasons import withheld_by
from tests.analysis.support.memory_tables import frame

NAN = math.nan
PERCENTILES = np.arange(101) / 10
DISRUPTIONS = frame(
    "protocol_seconds broke joined reconciled cleaned reconciliation_messages reconciliation_bytes",
    (1.0, 9.0, 10.0, 11.0, 14.0, 2, 100),
    (7.0, 13.0, 20.0, 22.0, 25.0, 4, 300),
    (2.0, 28.0, 30.0, 39.0, 60.0, 6, 500),
    (3.0, 40.0, NAN, NAN, NAN, 8, 700),
    (1.0, 50.0, NAN, NAN, NAN, NAN, NAN),
).assign(without_tree=[False] * 4 + [True], protocol_seconds_min=[1, 6, 2, 3, 0], protocol_seconds_max=[1, 7, 2, 3, 8])
ATTACHMENTS = frame(
    "moved detached_seconds admission_delay timed_out first fetched duplicates",
    (False, 20.0, 50.0, True, 90.0, 70, 80),
    (True, 1.0, 0.1, False, 1.0, 1, 0),
    (True, 2.0, 0.2, True, 2.0, 2, 1),
    (True, 4.0, 0.9, False, 12.0, 9, 8),
)
CASES = [
    (
        facts.Delivered(40, 20, 25.0, beyond=1, latency=PERCENTILES, hops=50, recovered=2, withheld=3, late=4),
        "expected=40 delivered=20 delivered_late=4 ratio=.5 bound=.625 ratio_to_bound=.8 beyond_bound=1 hops_mean=2.5 "
        "recovered_in_time=2 latency_median=5 latency_p95=9.5 latency_p99=9.9 latency_withheld=3",
    ),
    (facts.AllPairs(pairs=40, delivered=10, reachable=20), "expected_all=40 ratio_all=.25 ratio_all_to_bound=.5"),
    (facts.AllDelays(PERCENTILES), "latency_all_median=5 latency_all_p95=9.5 latency_all_p99=9.9"),
    (
        facts.Flows(delay=0.2, jitter=0.1, stretch=1.5, payload=1000, seconds=40),
        "goodput=200 latency_mean=.2 jitter=.1 path_stretch=1.5",
    ),
    (
        facts.Excluded(local_expected=8, local_delivered=6, node_down=3, unrecorded=2),
        "local_ratio=.75 local_expected=8 node_down=3 unrecorded=2",
    ),
    (  # Both hosts of a link lose it.
        facts.Churn(departures=3, link_breaks=5, uptime=120, host_seconds=150),
        "host_churn=1.5 link_churn=5 availability=.8",
    ),
    (
        facts.Returns(returns=3, wait_median=1.5, wait_p95=4, first_pairs=10, first_delivered=7),
        "returns=3 return_wait_median=1.5 return_wait_p95=4 return_ratio=.7",
    ),
    (
        facts.Disruptions(DISRUPTIONS, deliveries=10),
        "disruptions=5 disruption_worst=7 reconciled_median=2 cleaned_median=5 reconciliation_messages=5 "
        "reconciliation_bytes=400 messages_reconcile=2 bytes_reconcile=160 disruption_worst_min=6 "
        "disruption_worst_max=8",
    ),
    (facts.Safety(twice=1, unpublished=2, unsubscribed=3), "twice=1 unpublished=2 unsubscribed=3"),
    (facts.Ordered(checked=9, misordered=4, recovered=1), "order_checked=9 misordered=4 misordered_recovered=1"),
    (
        facts.Airtime(total=8, first_attempts=6, busy=30, on=100, seconds=40, deliveries=16),
        "airtime_per_delivery=.5 airtime_share=.2 first_attempt_airtime_share=.15 busy_share=.3",
    ),
    (
        facts.Sent(deliveries=4, messages=20, bytes=1000, host_seconds=50, control=12),
        "routing_load=3 messages_per_delivery=5 bytes_per_delivery=250 bytes_per_host_second=20 deliveries=4 "
        "messages=20 bytes=1000",
    ),
    (
        facts.Cost(normalized=30, lost_links=4, event_messages=50, misrouted=5, duplicates=7),
        "normalized_cost=30 cost_per_loss=7.5 misrouted_share=.1 duplicates=7 links_lost=4",
    ),
    (
        facts.HostEnergy(highest=9, empty_batteries=2, first_empty_at=31),
        "energy_max=9 batteries_empty=2 network_lifetime=31",
    ),
    (facts.Signals({-90: 1, -70: 4, -60: 1, -40: 5}), "signal_median=-60 signal_weak=-80"),
    (facts.Fades(mean=-1, deviation=4), "fade_mean=-1 fade_deviation=4"),
    (
        facts.Roaming(ATTACHMENTS, handoffs=3, control=28, dropped=5, ping_pongs=1),
        "roam_attachments=4 roam_moves=3 roam_away=3 roam_let_in=.2 roam_waited=2 roam_first=2 roam_first_p95=11 "
        "roam_fetched=4 roam_duplicates=3 roam_control=7 roam_dropped=5 roam_ping_pongs=1",
    ),
    (
        facts.Healing(healed=1, late=2, never=3, inconclusive=4, tables=5, deliveries=6, bound=7),
        "heal_healed=1 heal_late=2 heal_never=3 heal_unjudged=4 heal_tables=5 heal_deliveries=6 heal_bound=7",
    ),
    (
        facts.Recovery(frame("source received_from rounds seconds", *[(0, 0, 1, 1.0)] * 2, (0, 3, 7, 11.0)), 30, 200),
        f"recovered_events=3 recovered_from_source={2 / 3} recovered_rounds=3 recovered_median=1 recovered_p95=10 "
        "recovery_share=.15",
    ),
    (facts.Modes(broadcast=10, uptime=40, suspensions=3), "broadcast_share=.25 suspensions=3"),
    (
        facts.Tree(merges=1, elections=2, gained=3, seeking=PERCENTILES),
        "merges=1 elections=2 links_gained=3 seeking_median=5 seeking_p95=9.5",
    ),
    (
        facts.Outages(
            9, departures=1, median=2, p95=3, worst=4, prompt=0.5, noticed=0.6, censored=5, no_path=6, returned=7
        ),
        "outage_count=9 outage_departures=1 outage_median=2 outage_p95=3 outage_worst=4 outage_prompt=.5 "
        "outage_noticed=.6 outage_cut_short=5 outage_disconnected=6 outage_returned=7",
    ),
    (
        facts.Exchanges(done=4, refused=1, fell_back=2, seconds=2, queued=10, queued_seconds=1, unfinished=3),
        "exchanges=4 exchange_time=.5 exchanges_refused=1 exchanges_fell_back=2 exchanges_unfinished=3 "
        "exchange_queued=10 exchange_queue_time=.1",
    ),
    (
        facts.Protocol(links_abandoned=1, tables_repaired=2, ordering_abandoned=3, fragments=4),
        "links_abandoned=1 tables_repaired=2 ordering_abandoned=3 message_fragments=4",
    ),
    (
        facts.LatencyParts(unavoidable=pd.Series([0.0, 20.0]), added=pd.Series([0.0, 2.0])),
        "latency_unavoidable_p95=19 latency_added_p95=1.9",
    ),
    (facts.Counters({"own_tries": 3, "hits": 5}), "counter_own_tries=3 counter_hits=5"),
]


@pytest.mark.parametrize(("group", "numbers"), CASES, ids=[type(group).__name__ for group, _ in CASES])
def test_each_metric_takes_its_own_facts(group, numbers):
    expected = {key: float(value) for key, value in (item.split("=") for item in numbers.split())}
    assert registry.compute_metrics(group) == pytest.approx(expected)


def test_each_family_has_its_own_cost_per_delivery():
    sent = {family: facts.Sent(2, 2 * rank, 200 * rank) for rank, family in enumerate(registry.FAMILIES, 1)}
    metrics = registry.compute_metrics(facts.Families(sent))
    for rank, family in enumerate(registry.FAMILIES, 1):
        assert (metrics[f"messages_{family}"], metrics[f"bytes_{family}"]) == (rank, 100 * rank)


def test_the_traffic_of_disruptions_is_unknown_if_one_lacks_it():
    rows = DISRUPTIONS.assign(reconciliation_bytes=[100, NAN, 500, 700, NAN])
    assert math.isnan(registry.compute_metrics(facts.Disruptions(rows, 10))["reconciliation_bytes"])


def test_counters_and_earlier_definitions_follow_the_built_in_metrics():
    *built_in, counter, earlier = registry.with_counters(["ratio_v13", "ratio", "counter_own_tries", "nonsense"])
    assert built_in == registry.METRICS
    assert (counter.key, counter.label, counter.compared) == ("counter_own_tries", "own tries", True)
    assert (earlier.key, earlier.label) == ("ratio_v13", "packet delivery ratio (until format 13)")
    assert (earlier.form, earlier.shown, earlier.compared, earlier.by_seed) == ("share", "known", False, False)


def test_only_times_between_two_hosts_clocks_are_latencies():
    keys = ["latency_mean", "latency_all_p95", "latency_withheld", "outage_median"]
    assert [registry.BY_KEY[key].is_latency for key in keys] == [True, True, False, False]
    assert registry.BY_KEY["clock_error"].name == "clock error"


def test_selfish_hosts_are_named_in_order():
    assert withheld_by([7, 3]) == ("selfish", "selfish hosts 3, 7 did not pass it on")
