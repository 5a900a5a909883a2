"""Interruptions in seeded random scenarios against brute force, and in histories that can be followed by hand."""

import math
from collections import defaultdict
from itertools import pairwise

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.text import Summary
from roamcast.emulation import runner
from tests.analysis.disruptions.oracle import deliveries, random_scenario, reach, rows
from tests.analysis.support.rundirs import Log
from tests.analysis.support.streams import stream


def brute_force(result) -> list[tuple]:
    """Ask for each flow, between any two instants at which anything happened, whether a pair waited with a path."""
    contacts = rows(result, "contacts", "i j up down")
    clients = set(result.run.roaming)
    flows = defaultdict(list)
    for pair in result.tables.read("outcomes").to_pylist():
        if not pair["local"]:
            flows[pair["source"], pair["node"], pair["client"]].append(pair)

    def has_path(source, node, t):
        relays = set(result.run.hosts) - clients | {source, node}
        edges = [(i, j) for i, j, up, down in contacts if up < t < down and {i, j} <= relays and {i, j} - clients]
        return node in reach(source, edges)

    def delay(pair):
        return max(pair["delivered"] - (pair["bound"] or pair["published"]), 0)

    def last_event(source, pairs):
        """The scenarios' clients subscribe to kinds, and never withdraw."""
        kinds = {pair["kind"] for pair in pairs}
        own = [
            (t, attributes) for node, t, attributes in rows(result, "published", "node t attributes") if node == source
        ]
        values = [(t, one["value"].values()) for t, attributes in own for one in attributes if one["name"] == "kind"]
        return max(t for t, value in values if kinds & {str(one).removesuffix(".0") for one in value})

    delivered = deliveries(result)
    least_of_all = min(delay(pair) for pairs in flows.values() for pair in pairs if pair["in_time"])
    found = []
    for (source, node, client), pairs in flows.items():
        delays = [delay(pair) for pair in pairs if pair["in_time"]]
        least = min(delays) if len(delays) > 1 else least_of_all
        times = [pair["published"] for pair in pairs]
        interval = (max(times) - min(times)) / (len(times) - 1) if len(times) > 1 else math.inf
        flow_ended = last_event(source, pairs) + interval
        waits = []
        for pair in pairs:
            if pair["in_time"]:
                counts = delay(pair) > least + 0.1
            else:
                counts = pair["connected"] or (pair["delivered"] and pair["bound"])
            later = [t for published, t in delivered[source, node, client] if published >= pair["published"]]
            if counts:
                until = min(min(later, default=flow_ended), pair["published"] + result.run.deadline)
                waits.append((pair["published"], round(until, 6), pair["in_time"]))
        instants = sorted({t for span in waits for t in span[:2]} | {t for contact in contacts for t in contact[2:]})
        own = []
        for start, stop in pairwise(instants):
            middle = (start + stop) / 2
            waiting = {wait for wait in waits if wait[0] < middle < wait[1]}
            if not waiting or not has_path(source, node, middle):
                continue
            if not own or own[-1][1] != start:
                own.append([start, stop, set()])
            own[-1][1:] = stop, own[-1][2] | waiting
        counted = set()
        for start, stop, waiting in own:
            waiting -= counted
            counted |= waiting
            delayed = sum(in_time for _, _, in_time in waiting)
            found.append((source, node, client, start, stop, len(waiting) - delayed, delayed))
    return sorted(found)


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize("seed", range(20, 28))
def test_interruptions_agree_with_brute_force_and_the_budget_adds_up(tmp_path, seed):
    scenario = random_scenario(seed)
    scenario["workload"]["publish_interval"] = 0.7
    result = analyse_run(runner.run(topologies.build(scenario), tmp_path / "run"))
    found = sorted(rows(result, "interruptions", "source node client began ended lost_pairs delayed_pairs"))
    expected = brute_force(result)
    assert len(expected) >= 3
    assert found == [pytest.approx(row, abs=2e-6) for row in expected]

    pairs = result.tables.read("outcomes").to_pandas().query("not local")
    lost = pairs[~pairs["in_time"]]
    budget = result.budget.set_index("part")
    assert lost["reason"].notna().all()
    assert budget.query("lost_pairs > 0")["lost_pairs"].to_dict() == lost["part"].value_counts().to_dict()
    assert budget["lost_expected_pairs"].sum() == result.numbers["expected"] - result.numbers["delivered"]
    assert result.numbers["avoidable_losses"] == lost["bound"].notna().sum()
    assert budget["delayed_pairs"].sum() == pairs["held_up"].notna().sum()
    assert budget["delay_seconds"].sum() == pytest.approx(pairs.dropna(subset="held_up")["latency"].sum(), abs=1e-3)


def analysed(log, folder):
    result = analyse_run(log.write(folder / "run"))
    return rows(result, "interruptions", "began ended seconds lost_pairs delayed_pairs"), result


def test_losses_and_delays_in_a_row_are_one_interruption_until_the_next_delivery(tmp_path):
    log = stream({12: None, 13: None, 14: 1.5, 15: 0.5, 17: 0.1, 19: 0.25})
    found, result = analysed(log, tmp_path)
    assert found == [(12, 15.5, 3.5, 2, 2), (19, 19.25, 0.25, 0, 1)]
    keys = "interruptions interruption_median interruption_worst interruption_time interruption_resolution"
    assert [result.numbers[key] for key in keys.split()] == [2, 1.875, 3.5, 3.75, 1]
    assert "interruption, longest" in Summary.of_run(result).table(brief=True)


@pytest.mark.extended
def test_the_brief_table_says_at_which_resolution_no_interruption_was_seen(tmp_path):
    _, result = analysed(stream({}), tmp_path)
    rows = [row[1:3] for row in Summary.of_run(result).brief_rows() if row[0] == "Interrupted"]
    assert rows == [("interruptions", "0"), ("resolution", "1.00 s")]


@pytest.mark.extended
def test_a_partition_is_no_interruption(tmp_path):
    log = stream({12: None, 13: None, 14: 2.5, 15: None}, contacts=[(0, 2, 0.0, 12.25), (0, 2, 16.0)])
    assert analysed(log, tmp_path)[0] == [(12, 12.25, 0.25, 1, 0), (16, 16.01, 0.01, 0, 1)]


@pytest.mark.extended
def test_a_slow_flow_is_not_held_up_and_the_last_loss_ends_with_the_flow(tmp_path):
    found, result = analysed(stream({20: None}, latency=0.5), tmp_path)
    assert found == [(20, 21, 1, 1, 0)]
    assert result.budget["delayed_pairs"].sum() == 0


@pytest.mark.extended
@pytest.mark.parametrize(("delivered", "ended"), [({38: 38.25, 39: 39.01}, 38.25), ({}, 39.5)])
def test_a_stop_at_the_windows_end_lasts_as_long_as_the_later_events_show(tmp_path, delivered, ended):
    log = stream({})
    for number, t in enumerate([34.5, 36, 37, 38, 39], 12):
        log.publish(0, float(t), f"0.1.{number}", {})
        if t in delivered:
            log.deliver(2, delivered[t], f"0.1.{number}", 1, float(t))
    found, result = analysed(log, tmp_path)
    assert result.run.window[1] == 35
    assert found == [(34.5, ended, ended - 34.5, 1, 0)]


@pytest.mark.extended
def test_a_pair_counts_once_although_a_partition_splits_its_wait(tmp_path):
    log = stream({12: None, 13: None}, contacts=[(0, 2, 0.0, 12.25), (0, 2, 12.5)])
    assert analysed(log, tmp_path)[0] == [(12, 12.25, 0.25, 1, 0), (12.5, 14.01, 1.51, 1, 0)]


@pytest.mark.extended
def test_what_was_not_measured_is_not_zero(tmp_path):
    _, undisturbed = analysed(stream({}), tmp_path / "a")
    assert (undisturbed.numbers["interruptions"], undisturbed.numbers["interruption_worst"]) == (0, 0)

    silent = Log(2, 40.0)
    silent.up(0, 1)
    found, without_links = analysed(stream({12: None}, contacts=None), tmp_path / "b")
    assert found == [(12, 13.01, None, 1, 0)]
    for result in (analysed(silent, tmp_path / "c")[1], without_links):
        keys = "interruptions interruption_time avoidable_losses budget_lost_detection budget_lost_unavoidable"
        assert all(math.isnan(result.numbers[key]) for key in keys.split())
