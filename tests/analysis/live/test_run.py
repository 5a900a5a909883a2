"""The state of each host of a followed run, after its changes were undone."""

import pytest

from roamcast.analysis.live.run import follow_run
from roamcast.mobility import Movement, Trajectory
from tests.analysis.support.rundirs import Log


def shown(tmp_path, outcome="running"):
    """Hosts 0 and 1 are brokers, of which 1 restarts. The clients 2, 3 and 4 attach, and only 2 stays."""
    log = Log(5, 30.0)
    log.manifest["outcome"] = outcome
    log.scenario["workload"] = {"roam": [2, 3, 4]}
    log.up(*range(5))
    log.contact(0, 1, 1.0, 4.0)
    log.contact(0, 2, 1.0)
    for broker in (0, 1):
        log.add(broker, 2.0, "tree_state", leader=1, parent=None, repairing=not broker)
        log.add(broker, 3.0, "mode_changed", mode="broadcast")
    log.up(1, t=9.0, epoch=2)
    for client in (2, 3, 4):
        log.add(client, 2.0, "device_attached", broker=0)
    log.add(3, 5.0, "device_detached")
    log.add(4, 5.0, "node_stopped")
    for t in (6.0, 31.0):
        log.publish(0, t, "0.1.1", {})
    return follow_run(log.write(tmp_path / "run")).data()


def test_a_restart_a_stop_or_a_detachment_ends_what_the_map_showed(tmp_path):
    data = shown(tmp_path)
    assert (data["radio"][:2], len(data["radio"]), data["tree"]) == ([0, 2], 4, data["radio"])
    assert (data["uptime"][::3], data["broadcasting"][::3]) == ([0, 1, 2, 3], [0])
    assert data["leaders"][:12] == [0, 0, 1, True, 1, 0, 1, False, 2, 0, -1, False]
    assert [(host["published"], host["delivered"]) for host in data["hosts"][:2]] == [(2, 0), (0, 0)]


@pytest.mark.parametrize(("outcome", "text"), [("running", "· running"), ("interrupted", "· ended: interrupted")])
def test_the_status_has_the_outcome_and_a_time_within_the_duration(tmp_path, outcome, text):
    data = shown(tmp_path, outcome)
    assert data["status"].startswith("30 of 30 s")
    assert data["status"].endswith(text)
    assert data["ended"] == (outcome != "running")


def test_hosts_are_where_the_movement_has_them_at_the_latest_record_of_any_kind(tmp_path):
    log = Log(2, 30.0)
    log.manifest |= {"outcome": "running", "ended": 0.0}
    log.movement = Movement("ab", [Trajectory([0, 30], [(0, y), (60, y)]) for y in (5, 8)], 30)
    log.add(0, 12.0, "slow_sync", seconds=1.0)
    log.add(1, 3.0, "tree_state", leader=1, parent=0, repairing=False)
    data = follow_run(log.write(tmp_path / "run")).data()
    assert data["waypoints"] == [[0, 240, 50], [0, 240, 80]]
    assert (data["box"], data["range"], data["hosts"][1]["parent"]) == ([0, 0, 6000, 6000], 150, 0)
