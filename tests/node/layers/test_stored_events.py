"""Partitions, retained events and large payloads, in whole simulations."""

from collections import Counter

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.html import render
from roamcast.experiments.studies.backends import measure_scenario
from roamcast.node import schema
from tests.support.inputs.scenarios import SCENARIOS, codes
from tests.support.runs import LIBRARY, of_kind, run

VALVE = {"hosts": [0], "at": 10, "retain": True, "event": {"kind": "valve"}}
PICTURE = {"hosts": [0], "at": 10, "payload": 262144, "event": {"kind": "picture"}}


def measure(path, overrides=None):
    numbers = measure_scenario(topologies.load(SCENARIOS / path, overrides or {}))["numbers"]
    assert numbers["twice"] == numbers["unsubscribed"] == numbers["beyond_bound"] == 0
    return numbers


def delivered(path, overrides=None):
    numbers = measure(path, overrides)
    return numbers["delivered"], numbers["expected"]


@pytest.mark.extended
def test_a_host_gets_the_events_of_a_one_minute_outage():
    assert delivered("one-minute-outage.toml") == (13, 13)


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize(("carry", "count"), [("epidemic", 10), ("spray_and_wait", 10), ("none", 0)])
def test_a_bus_carries_events_between_partitions(carry, count):
    assert delivered("ferry.toml", {"node.carry": carry}) == (count, 10)


@pytest.mark.expensive
@pytest.mark.parametrize("carry", ["epidemic", "spray_and_wait"])
def test_the_bus_delivers_to_a_roaming_client(carry):
    assert delivered("ferry.toml", {"node.carry": carry, "workload.roam": ["town"]}) == (10, 10)


@pytest.mark.expensive
@pytest.mark.parametrize("overrides", [{"workload.roam": [2]}, {"node.tree": "fixed"}], ids=str)
def test_roaming_clients_and_fixed_networks_also_bridge_a_one_minute_outage(overrides):
    assert delivered("one-minute-outage.toml", overrides) == (13, 13)


@pytest.mark.expensive
@pytest.mark.parametrize("overrides", [{}, {"workload.roam": [2]}], ids=str)
def test_the_bound_respects_lifetimes(overrides):
    chat = {"hosts": [0], "at": 12, "every": 5, "until": 75, "lifetime": 32, "event": {"kind": "chat"}}
    numbers = measure("one-minute-outage.toml", {"workload.publish": [chat]} | overrides)
    assert (numbers["deliveries"], numbers["expected"], numbers["ratio_to_bound"]) == (7, 13, 1)


@pytest.mark.expensive
def test_epidemic_carrying_nearly_reaches_the_bound_in_a_sparse_network():
    assert measure(LIBRARY / "envelope/sparse.toml", {"node.carry": "epidemic"})["ratio_to_bound"] >= 0.95


@pytest.mark.expensive
@pytest.mark.parametrize("seed", [1, 2])
def test_carrying_does_not_fill_a_slow_channel(seed):
    numbers = measure("vahdat-becker.toml", {"run.seed": seed})
    assert numbers["delivered"] == numbers["expected"] > 20
    assert numbers["latency_mean"] < 0.5


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("tree", ["maodv", "fixed"])
def test_a_late_subscriber_gets_the_retained_value(tree):
    overrides = {"workload.publish": [VALVE], "node.tree": tree}
    numbers = measure("late-subscriber.toml", overrides)
    assert numbers["delivered"] == numbers["expected"] == 1
    assert numbers["latency_median"] < 1
    assert not codes(topologies.load(SCENARIOS / "late-subscriber.toml", overrides))


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    ("later", "count"), [({}, 1), ({"clear": True}, 0), ({"lifetime": 5}, 0), ({"retain": "b"}, 2)]
)
def test_only_current_values_are_expected(later, count):
    numbers = measure("late-subscriber.toml", {"workload.publish": [VALVE, VALVE | {"at": 15} | later]})
    assert numbers["expected"] == numbers["deliveries"] == count


def test_a_restarted_subscriber_gets_the_value_again():
    faults = [{"at": 45, "host": 1, "action": "crash"}, {"at": 47, "host": 1, "action": "start"}]
    result = measure_scenario(
        topologies.load(SCENARIOS / "late-subscriber.toml", {"workload.publish": [VALVE], "faults": faults})
    )
    assert result["records"]["delivered"] == 2
    assert result["numbers"]["twice"] == 0


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("device", [0, 1])
def test_roaming_clients_publish_and_receive_large_retained_events(device):
    overrides = {"workload.publish": [VALVE | {"payload": 262144}], "workload.roam": [device]}
    assert delivered("late-subscriber.toml", overrides) == (1, 1)


def test_payloads_count_as_event_bytes(tmp_path):
    directory = run(SCENARIOS / "camera.toml", tmp_path / "run", workload__publish=[PICTURE])
    sent = Counter()
    for record in of_kind(directory, "traffic"):
        for row in record["sent"]:
            sent[schema.messages()[row["type"]].family] += row["bytes"]
    assert len(of_kind(directory, "delivered")) == 1
    assert sent["events"] > 3 * PICTURE["payload"] > 10 * sent["links"]


@pytest.mark.expensive
@pytest.mark.parametrize("rate", [2e6, 24e6])
@pytest.mark.parametrize("relay", [1, 4])
def test_a_burst_of_the_largest_payloads_survives_a_repair(relay, rate):
    overrides = {
        "mobility.positions": [[0, 0], [100, 0], [200, 0], [300, 0], [100, 30]],
        "radio.base_rate": min(rate, 6e6),
        "radio.data_rate": rate,
        "run.deadline": 45,
        "workload.publish": [PICTURE | {"burst": 3}],
        "faults": [{"at": 10 + 6e6 / rate, "host": relay, "action": "crash"}],
    }
    assert delivered("camera.toml", overrides) == (3, 3)


@pytest.mark.expensive
@pytest.mark.parametrize(
    ("name", "overrides", "reasons"),
    [
        ("ferry", {"node.carry": "epidemic", "node.cache_bytes": 900, "workload.payload": 0}, {None: 4, "overflow": 6}),
        ("ferry", {"node.carry": "spray_and_wait", "node.spray_copies": 1}, {"no_end_to_end_path": 10}),
        ("late-subscriber", {"workload.publish": [VALVE | {"at": 1, "lifetime": 50}]}, {None: 1}),
    ],
)
def test_the_analysis_explains_stored_events(tmp_path, name, overrides, reasons):
    result = analyse_run(run(SCENARIOS / f"{name}.toml", tmp_path / "run", **overrides))
    assert Counter(result.tables.read("outcomes")["reason"].to_pylist()) == reasons
    assert "gossip rounds on average" not in render(result)
