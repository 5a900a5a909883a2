"""The simulated radio's report of a failed unicast, which AODV gets as in ns-2 and ns-3."""

import json

import pytest

from roamcast import topologies
from roamcast.emulation.observe import observe
from roamcast.experiments.studies.backends import measure_scenario
from roamcast.node.host.recording.journal_replay import replay
from tests.support import runs
from tests.support.inputs.scenarios import SCENARIOS

# Host 1 relays until it crashes. By then, a longer path leads over hosts 2 and 4.
DETOUR = """
run = { duration = 12, deadline = 2, grace = 0 }
mobility.positions = [[0, 0], [120, 0], [60, 130], [240, 0], [180, 130]]
node.strategy = "aodv"
workload.flows = { pairs = [[0, 3]], at = 1, until = 9, every = 0.5 }
faults = [{ at = 3, action = "start", host = 2 }, { at = 4.2, action = "crash", host = 1 }]
"""


def numbers(name, overrides=()):
    return measure_scenario(topologies.load(SCENARIOS / f"{name}.toml", dict(overrides)))["numbers"]


def test_a_broken_link_costs_one_event_and_no_acknowledgement_is_sent(tmp_path):
    measured = measure_scenario(topologies.load(runs.scenario_file(tmp_path, DETOUR)))["numbers"]
    assert (measured["delivered"], measured["expected"], measured["counter_link_breaks"]) == (15, 16, 1)
    assert measured["routing_load"] < 1


def test_a_full_queue_is_no_broken_link(tmp_path):
    overrides = {"faults": [], "radio.queue": 1, "workload.flows.burst": 20}
    measured = measure_scenario(topologies.load(runs.scenario_file(tmp_path, DETOUR), overrides))["numbers"]
    assert 0 < measured["delivered"] < measured["expected"]
    assert measured["counter_link_breaks"] == 0


def test_the_default_node_gets_no_report(tmp_path):
    types = set()

    def record(t, node, kind, fields):
        if kind == "traffic":
            types.update(row["type"] for row in fields["sent"])

    observe(topologies.load(runs.scenario_file(tmp_path, DETOUR), {"node.strategy": "shortest_path"}), record)
    assert "RELAY_ACK" in types


@pytest.mark.extended
def test_a_journal_replays_the_reports(tmp_path):
    run = runs.run(runs.scenario_file(tmp_path, DETOUR), tmp_path / "run", run__journal=True)
    [journal] = run.rglob("journal*/0.*")
    recorded = [record for record in runs.of_kind(run, "counted") if record["node"] == 0]
    replayed = [json.loads(json.dumps(record)) for record in replay(journal) if record["kind"] == "counted"]
    assert replayed == recorded
    assert any(record["name"] == "link_breaks" and record["amount"] for record in replayed)


@pytest.mark.extended
def test_a_still_chain_needs_almost_no_routing_packets():
    measured = numbers("aodv-chain")
    assert (measured["ratio"], measured["routing_load"] <= 0.05) == (1, True)


@pytest.mark.expensive
def test_a_still_chain_carries_205_kbit_per_second():
    assert numbers("aodv-chain", {"workload.flows": str(SCENARIOS / "busy-flow.cbr")})["ratio"] == 1


def test_the_blacklist_avoids_a_one_way_link():
    measured = numbers("aodv-one-way-link")
    assert (measured["delivered"], measured["expected"]) == (61, 61)


@pytest.mark.extended
def test_a_source_loses_no_event_after_its_restart():
    assert numbers("aodv-restart")["ratio_to_bound"] == 1
