"""`--measure` gives the same metrics as the analysis of the recorded run."""

import json
import math
from copy import deepcopy

import pytest

from roamcast import topologies
from roamcast.analysis.definitions.facts import Disruptions
from roamcast.analysis.definitions.registry import BY_KEY
from roamcast.analysis.pipeline import streaming
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.emulation import runner
from roamcast.emulation.observe import observe
from tests.analysis.support import simulated

WALK = {
    "run": {"duration": 40, "warm_up": 8, "deadline": 4, "capture": False, "seed": 3},
    "hosts": {"count": 14},
    "mobility": {"area": [420, 420], "speed": [4, 16], "pause": [0, 2]},
    "workload": {"kinds": 4, "subscriptions": 2, "publish_interval": 1},
}
CHURN = WALK | {
    "faults": [
        {"at": 12, "host": 3, "action": "crash"},
        {"at": 14, "host": 3, "action": "start"},
        {"at": 18, "host": 5, "action": "stop"},
        {"at": 18, "host": 5, "action": "start"},
        {"at": 22, "host": 7, "action": "stop"},
    ],
    "workload": {
        "kinds": 3,
        "subscriptions": 1,
        "publish_interval": 1,
        "subscribe": [
            {"hosts": [0, 5, 7], "filter": 'kind = "k01" and kind exists', "at": 2, "until": 30},
            {"hosts": [1], "filter": 'kind prefix "k"'},
            {"hosts": [2], "filter": "heat > 2.5 and heat != 4"},
        ],
        "publish": [
            {"hosts": [9, 10], "at": 3, "every": 0.5, "event": {"heat": 3, "wet": True}},
            {"hosts": [9], "at": 3, "every": 2, "event": {"heat": "3"}},
        ],
    },
    "radio": {"loss": 0.05, "links": [{"from": 1, "to": 2, "loss": 1.0}]},
}
ROAM = WALK | {
    "run": WALK["run"] | {"duration": 60},
    "workload": WALK["workload"] | {"roam": [10, 11, 12, 13]},
    "faults": [
        {"at": 20, "host": 4, "action": "crash"},
        {"at": 30, "host": 4, "action": "start"},
        {"at": 25, "host": 11, "action": "crash"},
        {"at": 28, "host": 11, "action": "start"},
    ],
}
NARROW = {"run": {"duration": 30, "warm_up": 5, "deadline": 2, "capture": False, "window": [6, 29]}}


@pytest.mark.expensive
@pytest.mark.parametrize(
    "tables",
    [
        WALK | {"node": {"reconcile": "informed"}},
        CHURN,
        WALK | NARROW | {"node": {"tree": "none", "strategy": "flood"}},
        WALK | {"node": {"strategy": "event"}, "workload": {"kinds": 0, "subscriptions": 0}},
        ROAM,
        NARROW
        | {"mobility": {"positions": [[0, 0], [100, 0], [200, 0]]}}
        | {"node": {"tree": "colored", "strategy": "colored", "diameter": 2}},
    ],
    ids=["informed", "churn", "flood", "nothing", "roaming", "colored"],
)
def test_streaming_metrics_equal_those_of_the_analysis(tmp_path, monkeypatch, tables):
    monkeypatch.setattr(streaming, "BATCH_RECORDS", 100)
    scenario = topologies.build(deepcopy(tables))
    analysed = analyse_run(runner.run(scenario, tmp_path / "run")).numbers
    collector = MetricsCollector(scenario)
    observe(scenario, collector.record)
    numbers = collector.metrics()
    skipped = {key for key, metric in BY_KEY.items() if metric.formula.facts is Disruptions}
    skipped |= {"roam_away"} & numbers.keys()  # it takes its start from the disruptions
    assert all(math.isnan(numbers[key]) for key in skipped)
    compared = {key for key in numbers if key in analysed} - skipped
    assert len(compared) >= 22
    for key in sorted(compared):
        assert numbers[key] == pytest.approx(analysed[key], rel=1e-9, nan_ok=True), key
    if tables is CHURN:
        assert numbers["expected"] > 500
        assert numbers["delivered"] < numbers["expected"]
    if tables is ROAM:
        assert numbers["roam_moves"] > 10
        assert 0 < numbers["misrouted_share"] < 0.5


def test_a_roaming_client_that_never_moves_has_no_handoff():
    tables = {"mobility": {"positions": [[0, 0], [50, 0]]}, "workload": {"roam": [1]}}
    scenario = topologies.build(deepcopy(NARROW) | tables)
    collector = MetricsCollector(scenario)
    observe(scenario, collector.record)
    assert collector.metrics()["roam_moves"] == 0


def test_latency_splits_into_the_wait_for_a_radio_path_and_the_rest():
    scenario = topologies.build(
        {
            "run": {"duration": 40, "warm_up": 8},
            "mobility": {"model": "static", "positions": [[0, 0], [100, 0]]},
            "faults": [{"at": 15, "link": [0, 1], "action": "cut"}, {"at": 23, "link": [0, 1], "action": "restore"}],
            "workload": {
                "subscribe": [{"hosts": [1], "filter": "a = 1"}],
                "publish": [{"hosts": [0], "at": 20, "event": {"a": 1}}],
            },
        }
    )
    collector = MetricsCollector(scenario)
    observe(scenario, collector.record)
    numbers = collector.metrics()
    assert numbers["delivered"] == 1
    assert numbers["latency_unavoidable_p95"] == pytest.approx(3)
    assert 0 < numbers["latency_added_p95"] == pytest.approx(numbers["latency_p95"] - 3)


def test_overhead_leaves_out_the_warm_up_and_the_last_deadline():
    collector = MetricsCollector(topologies.build(deepcopy(WALK)))
    for number, t in enumerate((7.0, 9.0, 10.0, 37.0), 1):
        event = f"0.1.{number}"
        link = f"0-1.{number:08x}"
        sent = [{"type": "EVENT", "messages": 1, "bytes": 10**number}]
        collector.record(t, 0, "traffic", {"sent": sent, "dropped": [], "datagrams_sent": 1, "datagrams_received": 0})
        collector.record(t, 0, "published", {"event": event, "client": "app", "attributes": [], "bytes": 0})
        collector.record(t, 0, "forwarded", {"event": event, "from": None, "to": [link]})
        collector.record(t, 0, "link_lost", {"link": link, "neighbor": 1, "reason": "silent"})
        if number != 3:
            collector.record(t, 1, "delivered", {"event": event, "client": "app", "hops": 1, "recovered": False})
    metrics = collector.metrics()
    keys = ("bytes", "links_lost", "deliveries", "misrouted_share")
    assert [metrics[key] for key in keys] == [1100, 2, 1, 1 / 2]
    assert "safety-violation" in [diagnostic.code for diagnostic in collector.diagnostics()]  # nobody subscribed


@pytest.mark.extended
def test_the_records_of_a_handoff_give_the_metrics_and_messages_of_their_analysis(tmp_path, monkeypatch):
    monkeypatch.setattr(streaming, "BATCH_RECORDS", 20)
    path = simulated.handoff(tmp_path, payload=30)
    result = analyse_run(path)
    collector = MetricsCollector(topologies.load(path / "scenario.toml"))
    for file in result.run.logs:
        for record in map(json.loads, file.read_text().splitlines()):
            collector.record(record.pop("t"), record.pop("node"), record.pop("kind"), record)
    assert collector.sent() == dict(zip(result.sent["type"], result.sent["messages"], strict=True))
    numbers = {key: value for key, value in collector.metrics().items() if not math.isnan(value)}
    numbers = {key: numbers[key] for key in numbers.keys() & result.numbers.keys()}
    assert numbers == pytest.approx({key: result.numbers[key] for key in numbers}, rel=1e-9)
    assert numbers.keys() >= {"ratio", "latency_median", "misrouted_share", "energy", "availability"}
