"""How each pair counts: in its class, its bin, its flow and after its host's return. The window is from 10 to 20 s."""

import math

import numpy as np
import pyarrow as pa
import pytest

from roamcast.analysis.definitions.facts import Delivered
from roamcast.analysis.definitions.reasons import MAYBE_DELIVERED
from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.metrics import aggregate, bins, energy, flows, returns
from tests.analysis.support.memory_tables import frame

WINDOW = (10.0, 20.0)


def delivered(published=10.0, latency=0.5, **changes):
    names = {"source": 0, "node": 1, "client": "app", "kind": "a", "local": False, "node_down": False}
    times = {"published": published, "delivered": published + latency, "latency": latency, "bound": published}
    return names | times | {"subscriber_up": True, "in_time": True, "times": 1, "hops": 2, "payload": 100} | changes


def lost(published=10.0, **changes):
    nothing = dict.fromkeys(["delivered", "latency", "hops"]) | {"in_time": False, "times": 0}
    return delivered(published) | nothing | {"reason": "collision", "detail": "d"} | changes


def table(*pairs):
    rows = [{"recovered": False} | pair for pair in pairs]
    return pa.Table.from_pylist(rows, arrow_schema("outcomes"))


@pytest.mark.parametrize(
    ("pair", "counts"),
    [
        (delivered(times=3, recovered=True), "reachable delivered repeats repeats recovered"),
        (lost(), "reachable"),
        (lost(bound=None), ""),
        (lost(subscriber_up=False, detail=MAYBE_DELIVERED[1]), "undecided"),
        (lost(subscriber_up=False), "reachable"),
        (lost(delivered=30.0, times=1, recovered=True), "reachable late"),
        (delivered(bound=None), "delivered impossible"),
        (delivered(bound=11.0), "reachable delivered impossible"),
        (delivered(bound=11.0, clocks_apart=0.5), "reachable delivered"),
        (delivered(delivered=9.0, bound=9.0), "reachable delivered early"),
        (delivered(delivered=9.0, clocks_apart=1.0), "reachable delivered"),
        (delivered() | {"latency": None}, "reachable delivered withheld"),
    ],
)
def test_what_a_pair_adds(pair, counts):
    totals = aggregate.class_totals(aggregate.by_class(table(pair), WINDOW), "counted")
    names = "undecided reachable late delivered repeats impossible early withheld recovered".split()
    assert [name for name in names for _ in range(totals[name])] == counts.split()
    assert (totals["expected"], totals["hops_sum"]) == (1, 2 * pair["in_time"])


def test_the_ratio_over_all_subscribers_has_the_decided_remote_pairs():
    pairs = [delivered(), lost(bound=None), delivered(local=True), delivered(local=True, node_down=True)]
    pairs += [delivered(node_down=True), lost(node_down=True), lost(node_down=True, detail=MAYBE_DELIVERED[1])]
    classes = aggregate.by_class(table(*pairs), WINDOW)
    assert dict(zip(classes["class"], classes["expected"])) == {
        "counted": 2,
        "local": 1,
        "local_down": 1,
        "node_down": 3,
    }
    assert tuple(aggregate.all_pairs(classes, radio_known=True)) == (4, 2, 3)


def test_the_groups_of_several_parts_are_merged_and_have_only_the_counted_pairs():
    parts = (
        table(delivered(latency=1.0), lost(node=2), lost(node_down=True)),
        table(delivered(latency=3.0), lost(node=2)),
    )
    merged = aggregate.merge_counts([aggregate.partial_counts(part, WINDOW) for part in parts], WINDOW)
    assert merged.nodes[["node", "expected", "delivered"]].to_numpy().tolist() == [[1, 2, 2], [2, 2, 0]]
    assert merged.nodes["percentiles"][0][[0, 50, 100]].tolist() == [1, 2, 3]
    assert merged.hops["expected"].tolist() == [2]


def test_a_time_on_an_edge_begins_a_bin_unless_the_window_ends_there():
    assert aggregate.bin_starts(np.array([10.0, 10.199, 10.6, 20.0]), WINDOW).tolist() == [10, 10, 10.6, 19.8]
    rows = [row for row in bins.bins_table(10, 65).to_pylist() if row["dimension"] == "time"]
    assert [(row["low"], row["high"]) for row in rows[::5]] == [(10, 15), (35, 40), (60, math.inf)]


def test_each_flow_has_its_own_results():
    first = [delivered(16, 0.25), delivered(12, 0.5), lost(14), delivered(18, 1.0), lost(20, node_down=True)]
    others = [delivered(13, 4.0, kind="b", hops=5), delivered(15, local=True, node=0)]
    found = flows.by_flow(table(*first, *others), WINDOW, grace=12.0)
    assert found[["kind", "expected", "ratio", "ratio_all", "hops_mean"]].to_numpy().tolist() == [
        ["a", 4, 0.75, 0.6, 2],
        ["b", 1, 1, 1, 5],
    ]
    assert (found["jitter"][0], found["latency_mean"][1]) == (0.5, 4)
    assert found["goodput"].tolist() == [3 * 800 / 8, 800 / 8]


def test_a_short_flow_has_the_goodput_of_its_own_time():
    found = flows.by_flow(table(delivered(12), delivered(13), delivered(14)), WINDOW, grace=0.0)
    assert found["goodput"].tolist() == [800]


def test_a_recovered_event_has_no_stretch_and_the_windows_end_no_goodput():
    pairs = [delivered(10, distance=1), delivered(15, distance=2, hops=9, recovered=True), delivered(20, distance=2)]
    facts = flows.flow_facts(flows.samples(table(*pairs)), WINDOW, 0.0)
    assert (facts.stretch, facts.payload, facts.seconds) == (1.5, 200, 10)


def test_each_return_of_a_host_waits_for_its_own_first_delivery():
    lives = [(1, 17.0, 99.0), (1, 0.0, 10.5), (1, 11.0, 13.0), (1, 14.0, 16.0), (2, 0.0, 5.0), (2, 12.0, 99.0)]
    pairs = [delivered(10, 0.25, since_subscriber_start=0.5), lost(11.25, since_subscriber_start=0.25)]
    pairs += [delivered(11.5, 0.5, since_subscriber_start=0.5), delivered(18, 0.5, since_subscriber_start=1.0)]
    pairs.append(delivered(14, 0.0625, local=True))
    facts = returns.return_facts(returns.samples(table(*pairs)), frame("node up down", *lives), WINDOW)
    assert (facts.returns, facts.wait_median, facts.first_pairs, facts.first_delivered) == (3, 1.5, 2, 1)
    assert math.isnan(facts.wait_p95)  # The host went down again during the longest wait.


def test_a_hosts_energy_is_that_of_the_window_and_its_battery_that_of_the_run():
    times = [(0, 30.0, 3, 6, 21, 100), (0, 10.0, 1, 1, 8, 100), (0, 20.0, 2, 4, 14, 100), (1, 40.0, 4, 0, 0, 5)]
    records = {
        "radio_time": frame("host t transmit receive idle battery", *times),
        "battery_empty": frame("host t", (1, 4.0)),
    }
    hosts = energy.by_host({"tx_consumption": 4, "rx_consumption": 2, "idle_consumption": 1}, records, WINDOW)
    assert hosts.fillna(-1).to_numpy().tolist() == [[0, 1, 3, 6, 16, 6, 100, 55, -1], [1, 1, 0, 0, 4, 3, 5, 0, 4]]


def test_each_count_becomes_its_own_fact_and_the_bound_needs_the_radios_links():
    row = {"expected": 9, "delivered": 8, "reachable": 7, "impossible": 6, "percentiles": None, "hops_sum": 5}
    row |= {"recovered": 4, "withheld": 3, "late": 2}
    known = Delivered(
        expected=9, delivered=8, reachable=7, beyond=6, latency=None, hops=5, recovered=4, withheld=3, late=2
    )
    assert aggregate.delivery_facts(row, radio_known=True) == known
    unknown = aggregate.delivery_facts(row, radio_known=False)
    assert (math.isnan(unknown.reachable), unknown.beyond) == (True, 0)
    assert [aggregate.bin_width((100, end)) for end in (175, 176)] == [1, 2]


def test_a_host_that_went_down_adds_to_the_goodput_but_not_to_the_delay_and_jitter_follows_the_publications():
    pairs = [delivered(16, 0.25), delivered(12, 0.5), delivered(18, 1.5), delivered(14, 9.0, node_down=True)]
    pairs.append(lost(19, node_down=True, detail=MAYBE_DELIVERED[1]))
    facts = aggregate.merge_counts([aggregate.partial_counts(table(*pairs), WINDOW)], WINDOW, grace=12.0).flows
    assert (facts.delay, facts.jitter, facts.payload, facts.seconds) == (0.75, 0.75, 400, 8)
    [flow] = flows.by_flow(table(*pairs), WINDOW, grace=12.0).itertuples()
    assert (flow.delivered, flow.latency_mean, flow.goodput, flow.ratio_all) == (3, 0.75, 400, 1)


def test_the_network_lives_until_its_first_battery_is_empty():
    hosts = frame("energy battery empty_at", (2.0, 5.0, 30.0), (7.0, 5.0, 20.0), (3.0, 9.0, math.nan))
    assert energy.host_facts(hosts) == (7, 2, 20)
    assert math.isnan(energy.host_facts(hosts.assign(battery=math.nan, empty_at=math.nan)).empty_batteries)
