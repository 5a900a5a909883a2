"""The pairs that are chosen for an explanation."""

from roamcast.analysis.definitions.reasons import MAYBE_DELIVERED
from roamcast.analysis.tracing import lookup, sample
from tests.analysis.support.memory_tables import MemoryTables


def pair(number, node=1, **changes):
    facts = {"in_time": False, "local": False, "node_down": False, "subscriber_up": True, "reason": "collision"}
    names = {"event": f"0.1.{number}", "node": node, "client": "app", "published": float(number)}
    return dict.fromkeys(sample.COLUMNS) | facts | names | changes


def delivered(number, latency, **changes):
    return pair(number, in_time=True, reason=None, latency=latency, **changes)


def times(pairs):
    return [one["published"] for one in pairs]


def test_a_pair_is_lost_unless_it_is_local_or_a_power_cut_may_hide_its_delivery():
    down = {"subscriber_up": False, "node_down": True}
    pairs = [pair(5), delivered(1, 0.1), pair(2, local=True), pair(4, **down)]
    pairs.append(pair(3, detail=MAYBE_DELIVERED[1], **down))
    lost, count = sample.sample_losses(MemoryTables(outcomes=pairs), 10)
    assert (times(lost), count) == ([4, 5], 2)


def test_a_sample_is_spread_over_the_time_whatever_the_order_of_the_rows():
    pairs = [pair(7 * k % 20) for k in range(20)]
    lost, count = sample.sample_losses(MemoryTables(outcomes=pairs), 4)
    assert (times(lost), count) == (sorted(sample.even_order(20)[:4]), 20)
    assert times(lost)[-1] - times(lost)[0] > 10


def test_the_slowest_deliveries_are_those_that_count_for_the_latency():
    pairs = [delivered(1, 0.4), delivered(2, 0.5), delivered(3, 9.0, local=True), delivered(4, 9.0, node_down=True)]
    pairs += [delivered(5, None), delivered(6, 0.1), delivered(7, 0.6)]
    assert times(sample.slowest_deliveries(MemoryTables(outcomes=pairs), 3)) == [7, 2, 1]


def test_the_losses_of_a_disruption_are_summed_by_host_and_its_pairs_include_the_delayed():
    pairs = [pair(4, disruption="a"), pair(3, disruption="b"), pair(2, disruption="a"), pair(5, 2, disruption="a")]
    tables = MemoryTables(outcomes=[*pairs, delivered(1, 3.0, disruption="a"), pair(6)])
    assert sample.losses_by_disruption(tables) == {"a": {1: 2, 2: 1}, "b": {1: 1}, None: {1: 1}}
    assert times(sample.pairs_of(tables, "a")) == [1, 2, 4, 5]


def test_an_avoidable_cost_outweighs_other_losses_and_those_outweigh_delays():
    columns = ("id", "avoidable_pairs", "avoidable_delay", "lost_pairs", "delayed_pairs")
    costs = [("a", 0, 0.0, 0, 9), ("b", 0, 0.0, 50, 0), ("c", 0, 2.0, 0, 1), ("d", 1, 0.0, 1, 0)]
    rows = [dict(zip(columns, cost, strict=True)) for cost in costs]
    assert sample.costliest_disruptions(MemoryTables(disruptions=rows)) == rows[::-1]


def test_an_event_has_its_own_pairs_by_host():
    pairs = [pair(1, 3), pair(2, 1), pair(1, 2, client="b"), pair(1, 2, client="a")]
    found = lookup.outcomes_of(MemoryTables(outcomes=pairs), "0.1.1")
    assert found == [{name: one[name] for name in sample.COLUMNS} for one in (pairs[3], pairs[2], pairs[0])]
