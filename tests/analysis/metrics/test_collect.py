"""A random network's metrics, recomputed in plain Python from its record files."""

import json
from collections import defaultdict

import pandas as pd
import pytest

from roamcast.analysis.definitions.registry import BY_KEY, FAMILIES
from roamcast.analysis.metrics import aggregate
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.text import Summary
from roamcast.node.schema.record_values import message_families
from tests.analysis.support.intervals import earliest
from tests.analysis.support.rundirs import network

pytestmark = pytest.mark.extended


@pytest.fixture(scope="module")
def analysed(tmp_path_factory):
    log = network(
        8,
        80.0,
        3,
        radius=170.0,
        interval=4.0,
        kinds=4,
        loss=0.05,
        side=420.0,
        crash=True,
        grace=3.0,
        deadline=8.0,
        window=[5.0, 72.0],
    )
    path = log.write(tmp_path_factory.mktemp("network") / "run")
    records = defaultdict(list)
    for file in [path / "world.jsonl", *sorted((path / "nodes").glob("*.jsonl"))]:
        for line in file.read_text().splitlines():
            record = json.loads(line)
            records[record["kind"]].append(record)
    return path, records, analyse_run(path)


def spans(changes, end):
    """[(up, down)] from [(t, rises)]."""
    result = []
    since = None
    for t, opens in sorted(changes):
        if opens and since is None:
            since = t
        elif not opens and since is not None:
            result.append((since, t))
            since = None
    return result + ([(since, end)] if since is not None else [])


def uptime(records, end):
    changes = defaultdict(list)
    for kind, opens in (("host_up", True), ("host_down", False)):
        for r in records[kind]:
            changes[r["host"]].append((r["t"], opens))
    return {host: spans(changed, end) for host, changed in changes.items()}


def test_delivery_and_bound_match_a_plain_python_recount(analysed):
    path, records, result = analysed
    end = 80.0
    grace = 3.0
    deadline = 8.0
    alive = uptime(records, end)
    wanted = defaultdict(set)  # node -> kinds; the model's clients never leave
    for r in records["subscribed"]:
        wanted[r["node"]].add(r["constraints"][0]["values"][0]["s"])
    directed = defaultdict(list)
    for kind, opens in (("radio_up", True), ("radio_down", False)):
        for r in records[kind]:
            directed[r["from"], r["to"]].append((r["t"], opens))
    contacts = [
        (i, j, max(up, a, c), min(down, b, d))
        for (i, j), changed in directed.items()
        for up, down in spans(changed, end)
        for a, b in alive[i]
        for c, d in alive[j]
        if max(up, a, c) <= min(down, b, d)
    ]
    got = {(r["event"], r["node"]): r["t"] for r in records["delivered"]}
    counts = dict.fromkeys(("expected", "delivered", "reachable", "node_down", "local"), 0)
    for event in records["published"]:
        p = event["t"]
        source = event["node"]
        if not 5.0 <= p <= 72.0:
            continue
        kind = next(a["value"]["s"] for a in event["attributes"] if a["name"] == "kind")
        arrival = earliest(contacts, 8, source, p, p + deadline)
        for node in [n for n, kinds in wanted.items() if kind in kinds]:
            up = any(a <= p - grace and p + deadline <= b for a, b in alive[node])
            if p - grace < 0:
                continue  # nobody was subscribed so early
            if not up:
                counts["node_down"] += node != source
            elif node == source:
                counts["local"] += 1
            else:
                counts["expected"] += 1
                counts["delivered"] += got.get((event["event"], node), 1e9) <= p + deadline
                counts["reachable"] += arrival[node] < float("inf")
    assert counts["node_down"] > 0
    assert 0 < counts["delivered"] < counts["reachable"] < counts["expected"]
    assert (result.numbers["expected"], result.numbers["delivered"]) == (counts["expected"], counts["delivered"])
    assert result.numbers["bound"] == pytest.approx(counts["reachable"] / counts["expected"])
    assert (result.numbers["node_down"], result.numbers["local_expected"]) == (counts["node_down"], counts["local"])


def test_the_model_is_safe_and_its_losses_have_reasons(analysed):
    _, _, result = analysed
    assert Summary.of_run(result).correct
    lost = {k: v for k, v in result.numbers.items() if k.startswith("lost_") and v}
    assert sum(lost.values()) == result.numbers["expected"] - result.numbers["delivered"]
    assert lost["lost_overflow"] > 0
    assert lost["lost_partitioned"] > 0


def test_overhead_is_the_sum_of_the_traffic_records(analysed):
    _, records, result = analysed
    # Each record covers the second before it, so those at 5.5 s and 72.5 s count half.
    shares = {t + 0.5: 1 for t in range(6, 72)} | {5.5: 0.5, 72.5: 0.5}
    by_family = defaultdict(float)
    for r in records["traffic"]:
        for row in r["sent"]:
            by_family[message_families()[row["type"]]] += shares.get(r["t"], 0) * row["bytes"]
    sent = sum(by_family.values())
    remote = sum(r["node"] != int(r["event"].split(".")[0]) for r in records["delivered"] if 5 <= r["t"] < 72)
    assert result.numbers["bytes"] == sent
    assert result.numbers["deliveries"] == remote
    assert result.numbers["bytes_per_delivery"] == pytest.approx(sent / remote)
    for family in FAMILIES:
        assert result.numbers[f"bytes_{family}"] == pytest.approx(by_family[family] / remote)


def test_every_metric_is_present(analysed):
    assert list(analysed[2].numbers) == list(BY_KEY)


def test_the_breakdown_does_not_depend_on_how_outcomes_are_split(analysed):
    result = analysed[2]
    outcomes = result.tables.read("outcomes")
    window = result.run.window
    parts = [aggregate.partial_counts(part, window) for part in (outcomes[100:], outcomes[:0], outcomes[:100])]
    breakdown = aggregate.merge_counts(parts, window)
    assert breakdown.flows == pytest.approx(result.breakdown.flows)
    assert len(breakdown.arrivals) == len(result.breakdown.arrivals)
    for merged, single in zip(breakdown[:-3], result.breakdown[:-3], strict=True):
        pd.testing.assert_frame_equal(merged, single)
