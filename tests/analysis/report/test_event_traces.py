"""The sample of losses and events in the report."""

from collections import Counter
from itertools import pairwise
from operator import itemgetter

import numpy as np
import pytest

from roamcast.analysis.network.transmission import FAILURES, RECEPTIONS
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report import event_traces
from roamcast.analysis.report.event_traces import SUBSCRIBER_DOWN, TICK, trace_events
from tests.analysis.support.rundirs import network
from tests.analysis.support.simulated import lossy_flood, simulate


@pytest.fixture(scope="module")
def result(tmp_path_factory):
    log = network(8, 80.0, 4, radius=200.0, side=450.0, kinds=4, loss=0.15, crash=True, deadline=5.0)
    return analyse_run(log.write(tmp_path_factory.mktemp("traces") / "run"))


@pytest.fixture(scope="module")
def lost(result):
    rows = [row for row in result.tables.read("outcomes").to_pylist() if not row["in_time"] and not row["local"]]
    return [row | {"reason": row["reason"] or SUBSCRIBER_DOWN} for row in rows]


def hops(event: dict) -> list[tuple[int, ...]]:
    """Return the departure, sender, receiver and arrival of each reception. A failed one arrives at -1."""
    return [
        (start, sender, host, -1 if list(RECEPTIONS)[code] in FAILURES else start + duration)
        for start, duration, sender, _, *groups in event["sent"]
        for code, *hosts in groups
        for host in hosts
    ]


def test_losses_match_the_outcomes(result, lost):
    data, notes = trace_events(result)
    assert 20 < len(lost) == data["lost"]
    assert notes == []
    assert {reason["name"]: reason["count"] for reason in data["reasons"]} == Counter(row["reason"] for row in lost)
    fields = itemgetter("event", "node", "client", "reason", "detail", "near", "far")
    assert Counter(map(fields, data["losses"])) == Counter(map(fields, lost))
    assert [loss["t"] for loss in data["losses"]] == sorted(round(row["published"] / TICK) for row in lost)


@pytest.mark.extended
def test_the_path_follows_the_tree_and_contains_the_failed_hop(result):
    data = trace_events(result)[0]
    links = result.tree_links
    assert sum(loss["near"] is not None for loss in data["losses"]) > 5
    for loss in data["losses"]:
        event = data["events"][loss["event"]]
        path = loss["path"]
        t = loss["t"] * TICK
        if path is None:
            assert loss["near"] is None
            continue
        assert (path[0], path[-1]) == (event["source"], loss["node"])
        tree = links.loc[(links["up"] <= t + 1e-6) & (links["down"] > t - 1e-6), ["i", "j"]].to_numpy()
        assert set(map(frozenset, pairwise(path))) <= set(map(frozenset, tree))
        if loss["near"] is not None:
            completed = {(sender, receiver) for _, sender, receiver, arrival in hops(event) if arrival >= 0}
            assert next(hop for hop in pairwise(path) if hop not in completed) == (loss["near"], loss["far"])


@pytest.mark.extended
def test_hops_and_deliveries_match_the_records(result, monkeypatch):
    monkeypatch.setattr(event_traces, "MAX_SLOW", 10_000)  # other events are left with their first copies
    events = trace_events(result)[0]["events"]
    read = result.tables.read
    all_hops = [hop for event in events.values() for hop in hops(event)]
    assert len(events) == len(read("published"))
    assert len(all_hops) == sum(
        len(row["to"]) for row in read("forwarded").to_pylist() if events[row["event"]].get("complete")
    ) + sum(len(hops(event)) for event in events.values() if not event.get("complete"))
    assert sum(bool(event.get("complete")) for event in events.values()) > 50
    assert all(arrival == -1 or arrival >= departure for departure, _, _, arrival in all_hops)
    deliveries = {
        (name, node): event["t"] + delay
        for name, event in events.items()
        for delay, node in zip(event["deliveries"][::2], event["deliveries"][1::2], strict=True)
    }
    recorded = {(row["event"], row["node"]): row["t"] / TICK for row in read("delivered").to_pylist()}
    assert deliveries == pytest.approx(recorded, abs=1.01)


def test_the_slowest_deliveries_come_slowest_first(result):
    latencies = [row["latency"] for row in result.tables.read("outcomes").to_pylist() if not row["local"]]
    expected = sorted(filter(None, latencies), reverse=True)[: event_traces.MAX_SLOW]
    data = trace_events(result)[0]
    assert [pair["latency"] for pair in data["slow"]] == [round(latency / TICK) for latency in expected]
    assert all("actions" in data["events"][pair["event"]] for pair in data["slow"])


@pytest.mark.expensive
def test_an_abridged_trace_keeps_first_copies_and_failures_at_hosts_without_one(tmp_path, monkeypatch):
    result = analyse_run(lossy_flood(tmp_path))
    complete = trace_events(result)[0]["events"]
    monkeypatch.setattr(event_traces, "MAX_COMPLETE_BYTES", 0)
    data = trace_events(result)[0]
    omitted = 0
    for loss in data["losses"]:
        whole, abridged = complete[loss["event"]], data["events"][loss["event"]]
        assert (whole["complete"], abridged["complete"]) == (True, False)
        first = {}
        for hop in hops(whole):
            if hop[3] >= 0 and hop[2] != whole["source"]:
                first.setdefault(hop[2], hop)
        missed = {hop for hop in hops(whole) if hop[2] not in (*first, whole["source"])}
        assert set(hops(abridged)) == missed.union(first.values())
        assert missed
        omitted += len(hops(whole)) - len(hops(abridged))
    assert omitted > 0


def test_the_sample_is_bounded_and_spread_over_the_run(result, lost, monkeypatch):
    monkeypatch.setattr(event_traces, "MAX_LOSSES", 12)
    data, [note] = trace_events(result)
    assert len(data["losses"]) == 12
    assert note.startswith(f"the timeline marks 12 of {len(lost)} losses")
    quartiles = np.quantile([row["published"] for row in lost], [0, 0.25, 0.5, 0.75, 1])
    assert np.histogram([loss["t"] * TICK for loss in data["losses"]], quartiles)[0].all()
    monkeypatch.setattr(event_traces, "MAX_HOPS", 60)
    data, notes = trace_events(result)
    assert 0 < sum(len(hops(event)) + len(event["deliveries"]) // 2 for event in data["events"].values()) <= 60
    assert notes[-1].startswith(f"the map plays {len(data['events'])} of ")
    assert data["lost"] == len(lost)


@pytest.mark.extended
def test_the_evidence_has_the_names_of_the_map(tmp_path):
    hosts = {"names": ["ann", "ben", "chloe"], "ben": {"node": {"selfish": True}}}
    [loss] = trace_events(analyse_run(simulate(tmp_path, {"strategy": "flood"}, hosts=hosts)))[0]["losses"]
    assert loss["detail"] == "selfish host ben did not pass it on"
