"""The seconds whose records a power cut takes, against the same simulated walk with all its records."""

import json

import pytest

from roamcast.analysis.definitions.registry import SAFETY
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.extensions.deployment.collect import collect
from roamcast.node.schema.record_values import RECORD_SYNC_INTERVAL
from tests.support.inputs import field_logs, walks

pytestmark = pytest.mark.expensive

CUT = 30.0  # s
RELAY = 1
CHAIN = f"""
faults = [{{ at = {CUT}, host = {RELAY}, action = "crash" }}, {{ at = 50, host = {RELAY}, action = "start" }}]
[run]
duration = 70
[mobility]
positions = [[0, 0], [100, 0], [200, 0], [300, 0]]
[node]
secret = "emulated"
"""
EVERYBODY = """
[[workload.subscribe]]
filter = 'kind = "walk"'
[[workload.publish]]
every = 1
event = { kind = "walk" }
"""
FLOOD = {"node.strategy": "flood", "node.tree": "none", "node.force_beacons": True}


def analyse(folder, workload=EVERYBODY, settings=None, is_lost=lambda record: False):
    """Return the results with all records and without the unsynced ones. Both lack the records that `is_lost`."""
    scenario = walks.scenario(folder, settings, CHAIN + workload)
    logs = walks.write_logs(scenario, folder / "logs")
    recorded = {f"n{path.stem}": list(map(json.loads, path.read_text().splitlines())) for path in logs.iterdir()}
    results = []
    for name, synced in (("whole", CUT), ("cut", CUT - RECORD_SYNC_INTERVAL)):
        kept = {
            log: [
                record
                for record in records
                if record["kind"] != "checksum"
                and not is_lost(record)
                and not (record["node"] == RELAY and synced < record["t"] <= CUT)
            ]
            for log, records in recorded.items()
        }
        run = collect([field_logs.write(folder / f"{name} logs", **kept)], folder / name, scenario=scenario)
        results.append(analyse_run(run.path))
    return results


@pytest.mark.parametrize(
    "settings", [{}, FLOOD, {"workload.catch_up": True, "node.order": "fifo"}], ids=["tree", "flood", "durable"]
)
def test_lost_records_add_no_loss_and_no_violation_and_keep_the_bound(tmp_path, settings):
    whole, cut = (result.numbers for result in analyse(tmp_path, settings=settings))

    def losses(numbers):
        within_bound = numbers["expected"] * numbers["bound"] - numbers["delivered"]
        return (
            numbers["expected"] - numbers["delivered"],
            within_bound,
            numbers["expected_all"] * (1 - numbers["ratio_all"]),
        )

    assert cut["unrecorded"] == 5
    assert losses(cut) == pytest.approx(losses(whole))
    assert cut["beyond_bound"] == 0
    assert not any(cut[key] for key in SAFETY)
    assert cut["misrouted_share"] == pytest.approx(whole["misrouted_share"], abs=0.01, nan_ok=True)


@pytest.mark.parametrize("settings", [{}, FLOOD], ids=["tree", "flood"])
def test_a_loss_behind_the_relay_counts_but_has_no_known_cause(tmp_path, settings):
    def is_lost(record):
        return record["node"] > RELAY and record.get("event") == "0.1.28"  # published at about 27 s

    _, cut = analyse(tmp_path, settings=settings, is_lost=is_lost)
    assert cut.numbers["lost_unknown"] == 2


def test_a_value_that_may_have_been_replaced_is_not_expected_at_a_later_subscriber(tmp_path):
    workload = f"""
    [[workload.subscribe]]
    hosts = [3]
    filter = 'kind = "door"'
    at = 35
    [[workload.publish]]
    hosts = [{RELAY}]
    every = 1
    until = {CUT}
    event = {{ kind = "door" }}
    retain = "door"
    """
    _, cut = analyse(tmp_path, workload)
    assert cut.unrecorded["delivered"].sum() == 1
    assert cut.numbers["expected"] == 0
