"""Which sums and intervals go into each group of facts. The window is from 10 to 50 s."""

import math
from collections import Counter
from types import SimpleNamespace

import pytest

from roamcast.analysis.definitions import facts
from roamcast.analysis.delivery.outcomes import evaluate_events
from roamcast.analysis.delivery.safety import SafetyLog
from roamcast.analysis.metrics import aggregate, collect
from roamcast.analysis.metrics.collect import Measurements, collect_facts
from roamcast.analysis.metrics.window import WindowSums
from tests.analysis.support.chain import chain
from tests.analysis.support.in_memory import record_table, result_of, run_of, summary_of
from tests.analysis.support.memory_tables import frame
from tests.analysis.support.rundirs import Log

WINDOW = (10.0, 50.0)


@pytest.fixture(scope="module")
def measured():
    """Broker 0 leaves the tree at 40 s, host 1 roams, and the uptime of host 2 is only assumed."""
    log = Log(3, 60.0, warm_up=WINDOW[0])
    log.add(0, 40.0, "mode_changed", mode="broadcast")
    sums = WindowSums(WINDOW, 1.0)
    sums.totals |= {"airtime": 8.0, "ack_airtime": 1.0, "retry_airtime": 2.0, "busy_time": 20.0, "on_time": 90.0}
    sums.totals |= {"datagrams_sent": 30.0, "control_datagrams_sent": 11.0}
    sums.sent |= {"HELLO": {"messages": 10, "bytes": 100}, "EVENT": {"messages": 25, "bytes": 900}}
    sums.counts["duplicate"] = 4
    nothing = aggregate.partial_counts(evaluate_events(chain()[0], []).outcomes, WINDOW)
    breakdown = aggregate.merge_counts([nothing], WINDOW)
    return Measurements(
        config=run_of(log).measurement,
        node={"strategy": "adaptive"},
        radio={},
        hosts=3,
        clients={1},
        host_seconds=80.0,
        records=summary_of(log).tables,
        uptime=frame("node up down", *[(host, 0.0, 60.0) for host in range(3)]),
        contacts=frame("i j up down", (0, 1, 0.0, 30.0)),
        classes=breakdown.classes,
        flows=breakdown.flows,
        arrivals=breakdown.arrivals,
        violations=SafetyLog().violations(),
        totals=Counter(remote=6, sent=21, misrouted=3),
        sums=sums,
        metric_records={},
        unknown_since={2: 0.0},
    )


def groups_of(measured):
    return {type(group): group for group in collect_facts(measured)}


def test_each_fact_has_its_own_sum_and_only_known_brokers_have_a_mode(measured):
    groups = groups_of(measured)
    assert groups[facts.Sent] == facts.Sent(deliveries=6, messages=35, bytes=1000, host_seconds=80, control=11)
    assert groups[facts.Airtime] == facts.Airtime(total=9, first_attempts=6, busy=20, on=90, seconds=40, deliveries=6)
    assert groups[facts.Cost] == facts.Cost(normalized=3, lost_links=0, event_messages=21, misrouted=3, duplicates=4)
    assert groups[facts.Churn] == facts.Churn(departures=0, link_breaks=1, uptime=80, host_seconds=80)
    assert groups[facts.Modes] == facts.Modes(broadcast=10, uptime=40, suspensions=1)
    assert facts.Tree in groups


def test_what_needs_a_tree_or_the_radios_links_is_unknown_without_them(measured):
    groups = groups_of(measured._replace(config=measured.config._replace(mesh_routing=True, radio_known=False)))
    assert groups.keys().isdisjoint([facts.Modes, facts.Repairs, facts.Tree])
    unknown = groups[facts.Cost].normalized, groups[facts.Cost].duplicates, groups[facts.Churn].link_breaks
    assert all(map(math.isnan, unknown))


def test_reconciliation_counts_as_subscriptions_and_traffic_without_records_is_unknown(measured):
    sums = WindowSums(WINDOW, 1.0)
    sums.sent |= {
        "SUB": {"messages": 1, "bytes": 10},
        "FLUSH": {"messages": 2, "bytes": 20},
        "X": {"messages": 4, "bytes": 40},
    }
    assert math.isnan(groups_of(measured._replace(sums=sums))[facts.Sent].bytes)
    sums.totals["datagrams_sent"] = 7.0
    records = record_table(
        "slow_sync", *[{"t": t, "node": node} for t, node in ((30.0, 0), (9.0, 0), (20.0, 1), (51.0, 1))]
    )
    groups = groups_of(measured._replace(sums=sums, node={"tree": "colored"}, metric_records={"slow_sync": records}))
    assert {family: sent.bytes for family, sent in groups[facts.Families].sent.items() if sent.bytes} == {
        "subscriptions": 30,
        "other": 40,
    }
    assert list(groups[facts.Records].by_kind["slow_sync"]["t"]) == [20, 30]
    assert groups.keys().isdisjoint([facts.Modes, facts.Repairs, facts.Tree])


def test_only_hosts_with_records_have_uptime_and_one_without_a_start_has_the_whole_window():
    uptime = frame("node up down", (0, 0.0, 15.0), (0, 48.0, 60.0), (2, 0.0, 60.0))
    result = result_of(run_of(Log(3, 60.0, warm_up=WINDOW[0])), SimpleNamespace(nodes=[0, 1]), uptime=uptime)
    assert collect._host_seconds(result) == 5 + 2 + 40


def test_undecided_pairs_are_not_counted_as_down_and_losses_are_summed_by_reason():
    classes = frame(
        "class expected delivered undecided", ("counted", 50, 40, 0), ("local", 8, 6, 0), ("node_down", 9, 1, 2)
    )
    pieces = [("radio", True, False), ("radio", False, False), ("late", True, False), ("radio", True, False)]
    waits = frame("reason decisive node_down", *pieces, ("radio", True, True))
    waits = waits.assign(in_time=False, seconds=1.0, avoidable=True)
    breakdown = SimpleNamespace(classes=classes)
    excluded, lost = collect._losses(
        result_of(None, None, breakdown=breakdown, waits=waits, unrecorded=frame("missing", (1,), (3,)))
    )
    assert excluded == facts.Excluded(local_expected=8, local_delivered=6, node_down=7, unrecorded=4)
    assert lost.reasons == {"radio": 2, "late": 1}


def test_the_shape_covers_the_window_and_is_unknown_if_a_broker_left_no_records():
    rows = frame("kind in_window outage_seconds", ("startup", True, 1.0), ("link", False, 2.0), ("link", True, 3.0))
    rows = rows.assign(reunited=True, noticed=0.0, broke=0.0, outcome="repair", no_path_seconds=0.0)
    parts = {"disruptions": rows, "shape": frame("t radio_pairs tree_pairs", (5.0, 9, 9), (20.0, 3, 1))}
    run = run_of(Log(3, 60.0, warm_up=WINDOW[0]))
    complete, partial = (result_of(run, None, outsiders=SimpleNamespace(brokers=ids), **parts) for ids in ([], [2]))
    _, outages, shape = collect._connectivity(complete)
    assert (outages.counted, outages.worst, list(shape.radio_pairs), list(shape.tree_pairs)) == (1, 3, [3], [1])
    assert list(map(type, collect._connectivity(partial))) == [facts.Disruptions]
