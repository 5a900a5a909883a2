"""The rule: whatever the hosts' clocks show, delivery is the same, and a latency is right within its error or null."""

import math
import random

import pytest

from roamcast import RoamcastError
from tests.support.imports import imported, warnings

NOW = 1_800_000_000


def logs(flows, offsets, rng, drifts=None):
    """Return the tables of 90 s of flows that lose a fifth, and each message's true delay or None."""
    sent, received, delays = ["time,host,id,to"], ["time,host,id"], {}

    def read(host, t):
        return f"{offsets[host] + t * (1 + (drifts[host] if drifts else 0)):.6f}"

    for source, destination in flows:
        for step in range(180):
            t, name = step / 2 + rng.random() / 4, f"{source}{destination}{step}"
            sent.append(f"{read(source, t)},{source},{name},{destination}")
            delays[name] = None if rng.random() < 0.2 or destination == "off" else 0.002 + rng.expovariate(100)
            if delays[name]:
                received.append(f"{read(destination, t + delays[name])},{destination},{name}")
    return {"publications": "\n".join(sent), "receptions": "\n".join(received)}, delays


def outcomes_by_id(result):
    attributes = result.tables.read("attributes").to_pylist()
    ids = {row["event"]: row["value"] for row in attributes if row["attribute"] == "id"}
    return {ids[row["event"]]: row for row in result.tables.read("outcomes").to_pylist()}


@pytest.mark.seeds(1, extended=2, expensive=12)
def test_clocks_far_apart_change_no_result(seed, tmp_path):
    rng = random.Random(seed)
    zero = NOW * (seed % 2)  # dates, or the seconds since each host's boot
    offsets = {host: zero + rng.uniform(0, 20_000) for host in ("a", "b", "c", "sink", "lone")}
    offsets["c"] = rng.uniform(0, 100)  # It has no real-time clock.
    drifts = {host: rng.uniform(-40e-6, 40e-6) for host in offsets}
    flows = [("a", "b"), ("b", "a"), ("b", "c"), ("c", "b"), ("a", "sink"), ("lone", "off")]
    tables, delays = logs(flows, offsets, rng, drifts)
    outcomes = outcomes_by_id(imported(tmp_path, **tables))

    assert {name: row["in_time"] for name, row in outcomes.items()} == {name: bool(d) for name, d in delays.items()}
    for name, row in outcomes.items():
        if name.startswith("asink"):  # One direction tells nothing about a delay.
            assert row["latency"] is None
        elif row["in_time"]:
            assert abs(row["latency"] - delays[name]) <= row["clocks_apart"] < 0.02


@pytest.mark.extended
def test_one_way_flows_with_dates_have_latencies_only_on_a_declared_clock(tmp_path):
    tables, delays = logs([("a", "b")], {"a": NOW, "b": NOW}, random.Random(1))
    unknown = imported(tmp_path, **tables)
    shared = imported(tmp_path, clocks="shared", out="shared", **tables)
    assert math.isnan(unknown.numbers["latency_mean"])
    assert "latencies need messages in both directions, or one clock" in warnings(unknown)
    known = list(filter(None, delays.values()))
    assert shared.numbers["latency_mean"] == pytest.approx(sum(known) / len(known), abs=1e-6)
    assert shared.numbers["ratio"] == unknown.numbers["ratio"]


@pytest.mark.extended
@pytest.mark.parametrize("reference", ["a", "b"])
def test_the_run_follows_the_clock_of_the_reference(reference, tmp_path):
    offsets = {"a": NOW, "b": NOW + 3600}
    tables, _ = logs([("a", "b"), ("b", "a")], offsets, random.Random(1))
    assert imported(tmp_path, reference=reference, **tables).run.epoch == pytest.approx(offsets[reference], abs=0.3)


@pytest.mark.extended
def test_a_subscription_begins_and_ends_by_the_clock_of_its_host(tmp_path):
    expected = []
    for ahead in (0, 7):
        tables, _ = logs([("a", "b"), ("b", "a")], {"a": 100, "b": 100 + ahead}, random.Random(1))
        tables["publications"] = tables["publications"].replace(",to", ",note", 1)
        wanted = f"host,filter,start,end\nb,*,{120.4 + ahead},{150.4 + ahead}\n"
        result = imported(tmp_path, subscriptions=wanted, clocks="separate", out=f"run{ahead}", **tables)
        expected.append({name for name in outcomes_by_id(result) if name.startswith("ab")})
    assert expected == 2 * [{f"ab{step}" for step in range(41, 81)}]  # It must last for the deadline too.


@pytest.mark.extended
def test_clocks_that_are_declared_separate_are_aligned_although_one_clock_could_explain_the_logs(tmp_path):
    tables, _ = logs([("a", "b")], {"a": 100, "b": 100.2}, random.Random(1))
    assert imported(tmp_path, **tables).numbers["latency_mean"] > 0.2
    assert math.isnan(imported(tmp_path, clocks="separate", out="separate", **tables).numbers["latency_mean"])


@pytest.mark.parametrize(
    ("ahead", "clocks", "message"), [(500, None, "or more to reach b"), (-5, "shared", "before a sent it")]
)
def test_times_that_one_clock_does_not_explain_are_refused(ahead, clocks, message, tmp_path):
    tables, _ = logs([("a", "b")], {"a": 10, "b": 10 + ahead}, random.Random(1))
    with pytest.raises(RoamcastError, match=message):
        imported(tmp_path, clocks=clocks, **tables)
