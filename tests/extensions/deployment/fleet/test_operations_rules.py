"""What the laptop asks of each device when it starts, stops and collects a run."""

import base64
import hashlib
import zlib
from dataclasses import replace

import pytest

from roamcast.extensions.deployment.fleet import FleetError, bundle, download, mesh, operations, start_plan
from roamcast.extensions.deployment.fleet.management import command, report
from roamcast.extensions.deployment.fleet.ssh import Connection
from roamcast.node.core.link.auth import signing
from roamcast.node.host.schedule import ContactSchedule
from tests.extensions.deployment.fleet.laptop_time import LaptopTime
from tests.extensions.deployment.fleet.scripted import (
    RUN_ID,
    ScriptedConnection,
    ScriptedSession,
    device_state,
    node_status,
)
from tests.support.inputs.fleet_file import load, small


@pytest.fixture(scope="module")
def fleet(tmp_path_factory):
    fleet = load(tmp_path_factory.mktemp("fleet"))
    bundle.prepare_keys(fleet, create=True)
    return replace(fleet, devices=fleet.devices[:2], management=False)


@pytest.fixture
def laptop(monkeypatch):
    laptop = LaptopTime()
    monkeypatch.setattr(operations, "time", laptop)
    monkeypatch.setattr(operations, "configure", lambda fleet, connection: False)
    monkeypatch.setattr(Connection, "clock_offset", lambda self: (-1e8 * (17 + self.device.id), 0.002))
    return laptop


def answers(node=None, **state):
    return {"state": device_state(**state), "node_status": node, "advance_sequence": 0, "doctor": []}


def test_the_offset_of_a_clock_comes_from_the_middle_of_the_fastest_round_trip(fleet):
    laptop = LaptopTime()
    delays = [(0.5, 0.0)] * 3 + [(0.125, 0.125)] + [(0.0, 1.0)] * 50

    def read_clock():
        there, back = delays.pop(0)
        laptop.sleep(there + back)
        return laptop.now - back + 7000

    assert ScriptedConnection(fleet.devices[0], clock=read_clock).clock_offset(laptop.monotonic) == (7000, 0.125)


def test_each_device_gets_the_start_on_its_own_clock(fleet, laptop):
    session = ScriptedSession(fleet, answers(run=None), answers(run=None))
    started = operations.start(session)
    assert started.begins == laptop.time() + start_plan.LEAD
    assert list(started.outcomes.values()) == ["started, in step to 2.0 ms"] * 2
    for script, monotonic in zip(session.scripts.values(), (100_005_002, 5002), strict=True):
        [(times, schedule)] = script.arguments_of("set_start_time")
        assert schedule is None
        assert times == {
            "id": started.run,
            "begins": started.begins,
            "duration": 1800,
            "monotonic": monotonic,
            "join_delay": 0,
        }


def test_a_late_device_joins_at_the_time_of_the_others_which_are_left_alone(fleet, laptop):
    session = ScriptedSession(fleet, answers(node_status()), answers(run=None))
    started = operations.start(session)
    running, late = session.scripts.values()
    assert (started.run, started.begins) == (RUN_ID, laptop.time() - 60)
    assert list(started.outcomes.values()) == ["already running", "joined, in step to 2.0 ms"]
    assert running.arguments_of("start_node") == running.arguments_of("set_start_time") == []
    assert late.arguments_of("set_start_time")[0][0]["monotonic"] == 4940


def test_a_device_with_another_version_is_not_started(fleet, laptop):
    session = ScriptedSession(fleet, answers(run=None), answers(run=None, version="0.0.1"))
    assert list(operations.start(session).outcomes) == [fleet.devices[0]]
    assert "must not be mixed" in session.errors[fleet.devices[1]]
    assert session.scripts[fleet.devices[1]].arguments_of("start_node") == []


def test_a_device_at_home_joins_the_run_for_which_the_others_have_left_until_it_is_stopped(fleet, laptop):
    def start(devices):
        laptop.sleep(100)
        at_home = answers(run=None, radio={"network": "home", "error": None})
        return operations.start(ScriptedSession(fleet, *[at_home] * devices))[:2]

    first = start(2)
    assert start(1) == first
    outcomes = operations.stop(ScriptedSession(fleet, answers() | {"stop": True}, answers() | {"stop": False}))
    assert list(outcomes.values()) == ["stopped", "was not running"]
    assert start(1) != first


def test_a_download_fetches_only_the_new_end_of_a_log_but_all_of_a_rotated_one(fleet, tmp_path):
    def fetch(content):
        connection = ScriptedConnection(
            fleet.devices[0],
            state=device_state(enabled=False),
            list_files={"0.jsonl": len(content), "../escape": 1},
            checksum=lambda path, size: hashlib.sha256(content[:size]).hexdigest(),
            read=lambda path, offset: base64.b64encode(zlib.compress(content[offset : offset + 1500])),
        )
        outcome = download.download_device(tmp_path / RUN_ID, connection)
        assert [path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()] == [content]
        return outcome

    assert fetch(b"a" * 2000) == "2 kB, of which 2 kB are new"
    assert fetch(b"a" * 2000 + b"b" * 3000) == "5 kB, of which 3 kB are new"
    assert fetch(b"c" * 6000) == "6 kB, of which 6 kB are new"
    assert fetch(b"d" * 1000) == "1 kB, of which 1 kB are new"


def test_the_deployment_changes_with_what_a_command_cannot_carry(fleet):
    device = fleet.devices[0]
    digest = bundle.deployment_digest(fleet, device)
    assert bundle.deployment_digest(fleet, replace(device, host="other.local")) == digest
    assert bundle.deployment_digest(fleet, replace(device, mqtt=("a/#",))) != digest
    assert bundle.deployment_digest(fleet, replace(device, node_file={"port": 9})) != digest
    assert bundle.deployment_digest(replace(fleet, schedules={0: None}), device) != digest


def test_a_device_behind_a_gateway_is_stopped_and_started_by_commands_unless_its_deployment_has_changed(
    tmp_path, laptop, monkeypatch
):
    def session(**more):
        polled = {"device": 2, "age": 0, "hops": 1, "report": report.encode(1, None, device_state(), None).hex()}
        return ScriptedSession(fleet, answers(run=None) | {"poll_reports": [polled]} | more)

    def commands(session):
        submitted = session.scripts[gateway].arguments_of("submit_command")
        key = signing.public_key(bundle.command_key(fleet))
        return [command.verify(base64.b64decode(signed), key)[1:] for signed, _ in submitted]

    monkeypatch.setattr(mesh, "time", laptop)
    fleet = small(tmp_path)
    bundle.prepare_keys(fleet, create=True)
    gateway, remote = fleet.devices
    started = operations.start(starting := session())
    assert (started.outcomes[remote], starting.errors) == ("started, over the mesh", {})
    run = command.Run(started.run, started.begins, 20.0)
    assert commands(starting) == [(None, {2: None}), (run, {2: bundle.setup(fleet, remote)})]
    steps = ["stop", "submit_command", "start_node", "submit_command", "set_start_time"]
    assert [call[0] for call in starting.scripts[gateway].calls if call[0] in steps] == steps
    outcomes = operations.stop(stopping := session(stop=True))
    assert outcomes == {gateway: "stopped", remote: "stopped, over the mesh"}
    assert commands(stopping) == [(None, {2: None})]
    with pytest.raises(FleetError, match="nothing was started"):
        operations.start(session(deployment_digest="other"))


def test_each_device_at_home_gets_its_turn_to_leave_its_schedule_and_its_warnings(fleet, laptop, tmp_path):
    schedules = {node: ContactSchedule(node, 1800.0, {}) for node in (0, 1)}
    at_home = answers(run=None, radio={"network": "home", "error": None})
    checks = [{"name": name, "level": "problem", "found": "a", "fix": "b"} for name in ("mode", "disk")]
    desk = replace(fleet, schedules=schedules, path=tmp_path / "fleet.toml")
    session = ScriptedSession(desk, at_home, at_home | {"doctor": checks})
    started = operations.start(session)
    given = [script.arguments_of("set_start_time")[0] for script in session.scripts.values()]
    assert [(times["join_delay"], schedule["scenario_host"]) for times, schedule in given] == [(3, 0), (15, 1)]
    assert (started.begins - laptop.time(), started.warnings) == (8 + 30, [f"{fleet.devices[1]}: disk: a; b"])
    assert all(outcome.endswith("it leaves your Wi-Fi until the run ends") for outcome in started.outcomes.values())


@pytest.mark.parametrize(
    ("files", "run", "outcome"),
    [
        ({"0.jsonl": 1}, RUN_ID, "are new; still running"),
        ({"0.jsonl": 1}, "20270101-000000", "are new"),
        ({"0.jsonl": 0, "1.jsonl": 1}, RUN_ID, "under this id"),
    ],
)
def test_a_download_says_whether_its_run_goes_on_or_has_no_records(fleet, tmp_path, files, run, outcome):
    chunk = base64.b64encode(zlib.compress(b"a"))
    connection = ScriptedConnection(fleet.devices[0], state=device_state(), list_files=files, read=chunk)
    assert download.download_device(tmp_path / run, connection).endswith(outcome)
