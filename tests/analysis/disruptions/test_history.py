"""The disruptions of a field test, against those of the same walk in the simulator."""

import math

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from roamcast.extensions.deployment.collect import collect
from tests.support.inputs import walks

POWER_CUT = [{"at": 30.0, "host": 2, "action": "crash"}, {"at": 45.0, "host": 2, "action": "start"}]
RECORDED = ["kind", "outcome", "host", "peer"]


def walk_and_truth(folder, settings: dict):
    scenario = walks.scenario(folder, {"faults": POWER_CUT, "node.secret": "emulated", **settings})
    logs = walks.write_logs(scenario, folder / "logs")
    walk = analyse_run(collect([logs], folder / "walk", scenario=scenario).path)
    truth = analyse_run(runner.run(scenario, folder / "truth"))
    if not walk.run.radio_known:  # Nothing then tells that a host started out of range.
        for run in (walk, truth):
            run.disruptions = run.disruptions.query("cause != 'start'")
    assert len(truth.disruptions) >= 5
    assert in_order(walk)[RECORDED].equals(in_order(truth)[RECORDED])
    if walk.run.radio_known:  # Otherwise nothing tells which of several breaks kept two hosts out of range longest.
        # Observed contacts begin a little late, so a late event at the edge of the bound may count for another break.
        assert (in_order(walk)["lost_pairs"] - in_order(truth)["lost_pairs"]).abs().max() <= 1
        assert walk.disruptions["lost_pairs"].sum() == truth.disruptions["lost_pairs"].sum()
    assert_close(walk, truth, ["noticed", "joined", "reconciled"], 0.001)
    return walk, truth


def in_order(run):
    """Return the disruptions as they were noticed. `broke` is an estimate, so close ones can change places by it."""
    return run.disruptions.sort_values("noticed", na_position="first", ignore_index=True)


def assert_close(walk, truth, columns: list[str], seconds: float) -> None:
    expected = pytest.approx(in_order(truth)[columns].to_numpy(), abs=seconds, nan_ok=True)
    assert in_order(walk)[columns].to_numpy() == expected


@pytest.mark.extended
def test_observed_contacts_date_a_break_to_one_beacon_interval(tmp_path):
    walk, truth = walk_and_truth(tmp_path, {})
    assert_close(walk, truth, ["broke", "no_path_seconds"], 0.5)
    assert in_order(walk)["cause"].equals(in_order(truth)["cause"])


@pytest.mark.extended
def test_a_roaming_clients_contacts_date_its_moves(tmp_path):
    walk, truth = walk_and_truth(tmp_path, {"workload.roam": [5], "node.strategy": "subscription"})
    assert walk.numbers["roam_moves"] == truth.numbers["roam_moves"]
    assert 0.3 < truth.numbers["roam_away"] <= walk.numbers["roam_away"] < truth.numbers["roam_away"] + 0.5
    assert "closed" not in set(walk.disruptions["cause"])


@pytest.mark.extended
def test_without_contacts_no_time_without_a_broker_is_given_that_lacks_the_detection(tmp_path, monkeypatch):
    monkeypatch.setattr(walks, "_FieldDevice", walks.RoamingNode)  # like a `RoamingClient`, which records no contacts
    walk, truth = walk_and_truth(tmp_path, {"workload.roam": [5], "node.strategy": "subscription"})
    assert truth.numbers["roam_away"] > 0.3
    assert walk.numbers["roam_moves"] == truth.numbers["roam_moves"]
    assert math.isnan(walk.numbers["roam_away"])
    assert walk.disruptions["no_path_seconds"].isna().all()
