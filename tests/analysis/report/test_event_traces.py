"""The sample of losses and events in the report."""

from __future__ import annotations

from collections import Counter
from itertools import pairwise
from operator import itemgetter

import numpy as np
import pytest

from roamcast.analysis.driver import analyse_run
from roamcast.analysis.report import event_traces
from roamcast.analysis.report.event_traces import TICK, trace_events
from tests.analysis.support.rundirs import Log, network


@pytest.fixture(scope="module")
def result(tmp_path_factory):
    log = network(8, 80.0, 4, radius=200.0, side=450.0, kinds=4, loss=0.15, crash=True, deadline=5.0)
    return analyse_run(log.write(tmp_path_factory.mktemp("traces") / "run"))


@pytest.fixture(scope="module")
def lost(result):
    return [row for row in result.tables.read("outcomes").to_pylist() if row["reason"] and not row["local"]]


def hops(event: dict) -> list[tuple[int, ...]]:
    return list(zip(*[iter(event["hops"])] * 4, strict=True))


def test_losses_match_the_outcomes(result, lost):
    data, notes = trace_events(result)
    assert 20 < len(lost) == data["lost"]
    assert notes == []
    assert {reason["name"]: reason["count"] for reason in data["reasons"]} == Counter(row["reason"] for row in lost)
    fields = itemgetter("event", "node", "client", "reason", "detail", "near", "far")
    assert Counter(map(fields, data["losses"])) == Counter(map(fields, lost))
    assert [loss["t"] for loss in data["losses"]] == sorted(round(row["published"] / TICK) for row in lost)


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


def test_hops_and_deliveries_match_the_records(result):
    events = trace_events(result)[0]["events"]
    read = result.tables.read
    all_hops = [hop for event in events.values() for hop in hops(event)]
    assert len(events) == len(read("published"))
    assert len(all_hops) == sum(map(len, read("forwarded")["to"].to_pylist()))
    assert all(arrival == -1 or arrival >= departure for departure, _, _, arrival in all_hops)
    deliveries = {
        (name, node): event["t"] + delay
        for name, event in events.items()
        for delay, node in zip(event["deliveries"][::2], event["deliveries"][1::2], strict=True)
    }
    recorded = {(row["event"], row["node"]): row["t"] / TICK for row in read("delivered").to_pylist()}
    assert deliveries == pytest.approx(recorded, abs=1.01)


@pytest.mark.extended
def test_a_hop_arrives_with_the_receivers_first_record(tmp_path):
    log = Log(3, 60.0)
    log.up(0, 1, 2)
    first, second = log.link(0, 1, 1.0), log.link(1, 2, 1.0, nonce=2)
    log.publish(0, 10.0, "0.1.1", {"kind": "a"})
    log.add(0, 10.0, "forwarded", event="0.1.1", to=[first], **{"from": None})
    log.add(1, 10.004, "forwarded", event="0.1.1", to=[second, "1-9.0000000a"], **{"from": first})
    log.deliver(2, 10.0105, "0.1.1", 2, 10.0)
    log.publish(0, 20.0, "0.1.2", {"kind": "a"})
    log.add(0, 20.0, "forwarded", event="0.1.2", to=[first], **{"from": None})
    events = trace_events(analyse_run(log.write(tmp_path / "run")))[0]["events"]
    assert [(event["t"], event["source"]) for event in events.values()] == [(100_000, 0), (200_000, 0)]
    assert hops(events["0.1.1"]) == [(0, 0, 1, 40), (40, 1, 2, 105)]  # the other link's far end is unknown
    assert events["0.1.1"]["deliveries"] == [105, 2]
    assert hops(events["0.1.2"]) == [(0, 0, 1, -1)]


@pytest.mark.extended
def test_a_delivery_ends_only_the_hop_that_brought_the_event(tmp_path):
    log = Log(3, 60.0)
    log.up(0, 1, 2)
    old, new = log.link(0, 1, 1.0), log.link(0, 1, 1.0, nonce=2)
    for number in (1, 2, 3):
        log.publish(0, 10.0 * number, f"0.1.{number}", {})
        log.add(0, 10.0 * number, "forwarded", event=f"0.1.{number}", to=[old], **{"from": None})
    log.add(0, 11.0, "forwarded", event="0.1.1", to=[new], **{"from": None})  # lost, then replayed
    log.deliver(1, 11.1, "0.1.1", 1, 10.0)
    log.deliver(1, 20.1, "0.1.2", 1, 20.0)  # arrived, and replayed all the same
    log.add(0, 21.0, "forwarded", event="0.1.2", to=[new], **{"from": None})
    log.add(1, 21.1, "duplicate", event="0.1.2", link=new)
    log.add(1, 31.0, "event_recovered", event="0.1.3", received_from=2, rounds=1, seconds=0.5)  # lost, then recovered
    log.deliver(1, 31.0, "0.1.3", 1, 30.0)
    events = trace_events(analyse_run(log.write(tmp_path / "run")))[0]["events"]
    assert [[hop[3] for hop in hops(event)] for _, event in sorted(events.items())] == [
        [-1, 11_000],
        [1_000, 11_000],
        [-1],
    ]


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
