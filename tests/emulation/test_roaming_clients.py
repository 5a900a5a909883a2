"""Roaming hosts in the simulator: the shipped scenario, its records, and their replay."""

import pytest

from roamcast import topologies
from roamcast.emulation import records, runner
from roamcast.node import schema
from roamcast.node.host.recording.journal_replay import replay
from tests.support import runs

pytestmark = pytest.mark.expensive


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """The first 40 s of the scenario, with journals."""
    scenario = topologies.load(
        runs.LIBRARY / "roaming-clients.toml",
        {"run.duration": 40, "run.warm_up": 10, "run.window": [10.0, 30.0], "run.journal": True, "run.capture": False},
    )
    return scenario, runner.run(scenario, tmp_path_factory.mktemp("fair") / "run")


def test_every_device_attaches_and_gets_its_events(run):
    scenario, directory = run
    assert {r["node"] for r in runs.of_kind(directory, "device_attached")} == set(scenario.workload.roam)
    assert {r["node"] for r in runs.of_kind(directory, "delivered")} == set(range(18))
    assert any(r["outcome"] == "fetched" for r in runs.of_kind(directory, "handoff"))
    every = [(r["node"], r["event"]) for r in runs.of_kind(directory, "delivered")]
    assert len(every) == len(set(every))


def test_records_match_the_schema(run):
    _, directory = run
    for file in [*(directory / "nodes").iterdir(), directory / "world.jsonl"]:
        for record in records.read(file):
            assert schema.record_errors(record) == []


def test_a_broker_with_roaming_clients_is_replayed_exactly(run):
    """The broker's journal covers all inputs of sessions and handoffs. Devices have no journal."""
    scenario, directory = run
    assert {int(file.stem) for file in (directory / "journals").iterdir()} == set(range(18)) - set(
        scenario.workload.roam
    )
    brokers = {r["node"] for r in runs.of_kind(directory, "handoff")}
    for broker in sorted(brokers)[:2]:
        assert list(replay(directory / "journals" / f"{broker}.journal")) == list(
            records.read(directory / "nodes" / f"{broker}.jsonl")
        )
