"""A device behind a cable roams, and follows the scenario's faults and churn as an emulated host does."""

import json
import re
from collections import Counter

import pandas as pd
import pytest

from roamcast.extensions.deployment.fleet.device import agent
from tests.support import pages, roaming_device, runs
from tests.support.command import here
from tests.support.machines import loop_bed, testbed
from tests.support.machines.loop_bed import finish, leftovers, start_chain, start_walk

pytestmark = [pytest.mark.expensive, pytest.mark.real_time, pytest.mark.needs(*testbed.PROGRAMS)]
TOLERANCE = 0.5  # s, for a busy machine


def faults(*changes: tuple[float, str], host: int = 1) -> str:
    return "faults=[" + ",".join(f'{{at={at},action="{action}",host={host}}}' for at, action in changes) + "]"


def own(run, host: int, *kinds: str) -> list[dict]:
    return [record for record in runs.of_kind(run, *kinds) if record.get("host", record["node"]) == host]


def assert_same_records(real, twin, host: int, *kinds: str) -> None:
    """Assert that a host has the same records of these kinds in both runs, at about the same times."""
    ours, theirs = (own(run, host, *kinds) for run in (real, twin))
    contents = [[(r["kind"], r.get("epoch"), r.get("event"), r.get("cause")) for r in run] for run in (ours, theirs)]
    assert contents[0] == contents[1] != []
    assert [r["t"] for r in ours] == pytest.approx([r["t"] for r in theirs], abs=TOLERANCE)


def test_a_roaming_clients_handoffs_and_its_crash_are_rows_as_in_its_twin(bed, tmp_path):
    finish(start_walk(bed, tmp_path / "real", *loop_bed.KEYS), 0)
    card = bed.device.shell(f"cat {agent.CURRENT_RUN}/3.jsonl")
    finish(start_walk(bed, tmp_path / "twin", "run.world=sim", *loop_bed.KEYS), 0)
    real, twin = (roaming_device.check(tmp_path / name) for name in ("real", "twin"))
    assert real["broke"].tolist() == pytest.approx(twin["broke"].tolist(), abs=TOLERANCE)
    assert_same_records(tmp_path / "real", tmp_path / "twin", 3, "node_started", "published")
    # The device has measured the time without service on its own clock.
    own = list(map(json.loads, card.splitlines()))
    detached = [record["detached_seconds"] for record in own if record.get("kind") == "device_attached"]
    waits = [record["seconds"] for record in own if record.get("kind") == "device_admitted"]
    unserved = [away + wait for away, wait in zip(detached, waits, strict=True) if away]
    handoffs = real.query("kind == 'client'")
    assert list(handoffs["joined"] - handoffs["noticed"]) == pytest.approx(unserved, abs=1e-3)
    assert leftovers(bed.device) == ""


def test_a_device_without_systemd_roams_and_crashes_too(bed, tmp_path):
    bed.device.shell("mv /run/systemd/system /run/systemd/hidden")  # which is how programs detect systemd
    try:
        finish(start_walk(bed, tmp_path / "run"), 0)
    finally:
        bed.device.shell("mv /run/systemd/hidden /run/systemd/system")
    assert bed.device.shell("ls /var/lib/roamcast-fleet") == "3\n"
    assert leftovers(bed.device) == ""
    roaming_device.check(tmp_path / "run")


def test_a_broker_stops_freezes_and_crashes_and_its_durable_subscriber_gets_each_event_once(bed, tmp_path):
    changes = [(1.2, "start"), (6.2, "stop"), (8.2, "start"), (9.2, "freeze"), (10.2, "thaw")]
    changes += [(11.2, "crash"), (11.2, "start"), (12.2, "freeze"), (12.7, "crash"), (13.2, "start")]
    values = faults(*changes), "workload.catch_up=true", "run.duration=30"
    real = tmp_path / "real"
    finish(start_chain(bed, real, *values), 0)
    (bed.folder / "plain.toml").write_text(loop_bed.CHAIN.replace('interface = "lab0"\nssh = "roam-0.local"\n', ""))
    finish(loop_bed.record(bed, "plain.toml", tmp_path / "emulated", *values), 0)
    assert_same_records(real, tmp_path / "emulated", 1, "node_started", "published")
    assert [record["epoch"] for record in own(real, 1, "node_stopped")] == [1, 4]
    received = Counter(record["event"] for record in own(real, 1, "delivered") if not record["event"].startswith("1."))
    assert list(received.values()) == [1] * 36
    assert here("analyse", real, cwd=tmp_path).returncode == 0
    assert json.loads((real / "summary.json").read_text())["correct"]
    absences = pd.read_parquet(real / "tables/disruptions").query("kind == 'host'").sort_values("broke")
    assert (absences["cause"].iloc[0], absences["cause"].iloc[-1]) == ("stop", "crash")


def test_a_device_follows_the_churn_of_its_twin(bed, tmp_path):
    values = "churn.uptime=3", "churn.downtime=1", "churn.crash_share=0.5", "run.duration=25"
    finish(start_chain(bed, tmp_path / "real", *values), 0)
    finish(start_chain(bed, tmp_path / "twin", "run.world=sim", *values), 0)
    assert len(own(tmp_path / "real", 1, "node_started")) >= 3
    assert_same_records(tmp_path / "real", tmp_path / "twin", 1, "host_up", "host_down")
    assert_same_records(tmp_path / "real", tmp_path / "twin", 1, "node_started")
    real, twin = ({r["event"]: r["t"] for r in own(tmp_path / name, 1, "published")} for name in ("real", "twin"))
    assert real == pytest.approx({event: twin[event] for event in real}, abs=TOLERANCE)
    # A real node takes time to start, so it may go down before it has published an event that was just due.
    downs = [record["t"] for record in own(tmp_path / "twin", 1, "host_down")]
    assert all(any(0 < down - twin[event] < TOLERANCE for down in downs) for event in twin.keys() - real.keys())


def test_an_empty_battery_ends_the_devices_node(bed, tmp_path):
    finish(start_chain(bed, tmp_path / "run", "hosts.1.battery=8"), 0)
    [down] = own(tmp_path / "run", 1, "host_down")
    assert 5 < down["t"] < 13
    assert max(record["t"] for record in own(tmp_path / "run", 1, "published")) == pytest.approx(down["t"], abs=1)


def test_a_client_that_never_meets_a_broker_leaves_the_run_valid(bed, tmp_path):
    finish(start_walk(bed, tmp_path / "run", "hosts.3.position=[900,900]", "run.duration=18", "faults=[]"), 0)
    assert own(tmp_path / "run", 3, "published")
    assert not own(tmp_path / "run", 3, "device_attached")


def test_a_device_that_follows_the_scenario_late_invalidates_the_run(bed, tmp_path):
    process = start_chain(bed, tmp_path / "run", faults((8, "crash")), "run.fidelity.stall=3")
    log = tmp_path / "run/nodes/0.jsonl"
    testbed.wait_for(lambda: log.exists() and '"event":"1.' in log.read_text(), loop_bed.TIMEOUT)
    bed.device.shell("p=$(systemctl show -P MainPID roamcast); kill -STOP $p; sleep 8; kill -CONT $p")
    finish(process, 3)
    [reason] = runs.manifest(tmp_path / "run")["fidelity"]["invalid_because"]
    assert "it followed the scenario" in reason
    assert "late at 8.0 s" in reason


def test_the_tutorials_pi_roams_at_the_fair(bed, tmp_path):
    _, (name, text) = pages.files("tutorials/pi-in-the-loop.md")
    (bed.folder / name).write_text(text.replace("eth1", "lab0").replace("roam-3", "roam-0"))
    for world in ("netns", "sim"):
        out = tmp_path / world
        process = loop_bed.start(bed, "run", name, "--world", world, "--out", out)
        _, errors = process.communicate(timeout=loop_bed.TIMEOUT)
        assert not any("device" in why for why in runs.manifest(out).get("fidelity", {}).get("invalid_because", ()))
        assert json.loads((out / "summary.json").read_text())["correct"], errors
        rows = pd.read_parquet(out / "tables/disruptions").query("host == 16")
        print(rows[["kind", "outcome", "peer", "new_peer", "broke", "seconds", "lost_pairs"]].to_string())
        assert {"handoff", "restart"} <= set(rows["outcome"])
    [query] = re.findall(r'"(SELECT [^"]*)"', (pages.DOCS / "tutorials/pi-in-the-loop.md").read_text())
    result = here("sql", "netns", "sim", query, cwd=tmp_path)
    assert re.findall(r"(\w+) +restart", result.stdout) == ["netns", "sim"], result.stderr
