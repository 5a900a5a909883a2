"""What the laptop makes of its gateways' reports, and what it gives them."""

import base64
from dataclasses import replace
from types import SimpleNamespace

import pytest

from roamcast.extensions.deployment.fleet import bundle, mesh, status
from roamcast.extensions.deployment.fleet.management import command, report
from roamcast.node.core.link.auth import signing
from tests.extensions.deployment.fleet.laptop_time import LaptopTime
from tests.extensions.deployment.fleet.scripted import (
    RUN_ID,
    ScriptedConnection,
    ScriptedSession,
    device_state,
    node_status,
)
from tests.support.inputs.fleet_file import load


@pytest.fixture(scope="module")
def fleet(tmp_path_factory):
    fleet = load(tmp_path_factory.mktemp("fleet"))
    bundle.prepare_keys(fleet, create=True)
    return replace(fleet, devices=fleet.devices[:3])


@pytest.fixture(autouse=True)
def laptop(monkeypatch):
    laptop = LaptopTime()
    monkeypatch.setattr(mesh, "time", laptop)
    monkeypatch.setattr(status, "time", laptop)
    return laptop


def polled(device, age=0.0, hops=1, sequence=5, error=None, **state):
    encoded = report.encode(sequence, error, device_state(**state), node_status(device))
    return {"device": device, "age": age, "hops": hops, "report": encoded.hex()}


def gateway(*reports):
    return {"state": device_state(), "node_status": node_status(0), "poll_reports": list(reports)}


def test_a_report_is_dated_from_before_the_wait_for_the_gateway(fleet, laptop):
    def answer_slowly(is_urgent):
        laptop.sleep(3)
        return [polled(1, age=2.0, hops=1), polled(2, age=40.0, hops=4)]

    reports = mesh.fetch(ScriptedConnection(fleet.devices[0], poll_reports=answer_slowly))
    assert {device: relayed[:2] for device, relayed in reports.items()} == {1: (4998, 1), 2: (4960, 4)}


def test_a_report_of_another_version_is_skipped_and_an_error_cannot_steer_the_terminal(fleet):
    reports = [polled(1) | {"report": "8101"}, polled(1) | {"report": "ff"}, polled(2, error="a\x1b[2J\nb")]
    fetched = mesh.fetch(ScriptedConnection(fleet.devices[0], poll_reports=reports))
    assert {device: relayed.report.error for device, relayed in fetched.items()} == {2: "a[2Jb"}


def test_each_device_has_its_newest_report_of_any_gateway():
    old, new = mesh.Relayed(10.0, 1, None), mesh.Relayed(20.0, 3, None)
    assert mesh.newest([{1: new, 2: old}, {1: old, 2: new, 3: old}]) == {1: new, 2: new, 3: old}


def test_a_larger_fleet_waits_longer_for_a_report(fleet):
    assert [mesh.max_age(replace(fleet, devices=fleet.devices * times)) for times in (1, 10)] == [13, 46]


def test_a_status_is_stale_only_after_three_missed_polls(fleet):
    ages = (None, 13.0, 13.1)
    assert [status.is_stale(fleet, status.DeviceStatus(None, age=age)) for age in ages] == [False, False, True]


def test_the_status_of_a_device_behind_a_gateway_has_the_units_of_a_direct_one(fleet):
    session = ScriptedSession(fleet, gateway(polled(1, age=0.2, hops=2), polled(2, age=0.4, free=19e6)))
    direct, relayed, full = status.query_all(session)
    assert direct[2:] == (None, RUN_ID, 60.9, 3_210_987_654, 0.0, None)
    assert relayed[2:] == (None, RUN_ID, 60, 3_210_000_000, 0.2, 2)
    assert relayed.node["node"] == 1
    assert "the card is full (19 MB free" in full.error
    assert list(session.errors) == [fleet.devices[2]]


@pytest.mark.parametrize("age", [5.0, 100.0])
def test_a_device_that_answers_no_new_poll_keeps_its_values_and_is_out_of_reach(fleet, age):
    _, silent, unknown = status.query_all(ScriptedSession(fleet, gateway(polled(1, age=age))))
    assert (silent.age, silent.run) == (age, RUN_ID)
    assert silent.error.startswith("unreachable by SSH and over the mesh")
    assert (unknown.node, unknown.error) == (None, "unreachable; it does not answer over the mesh either")


def test_a_device_reports_its_own_error_over_the_mesh(fleet):
    found = status.query_all(ScriptedSession(fleet, gateway(polled(1, error="the node failed"), polled(2))))
    assert [one.error for one in found] == [None, "the node failed", None]


def test_the_radios_stay_quiet_without_management_or_if_ssh_reaches_all(fleet):
    unmanaged = ScriptedSession(replace(fleet, management=False), gateway(polled(1)))
    assert [one.error for one in status.query_all(unmanaged)] == [None, "unreachable", "unreachable"]
    connected = ScriptedSession(fleet, *[gateway()] * 3)
    assert [one.error for one in status.query_all(connected)] == [None] * 3
    scripts = [*unmanaged.scripts.values(), *connected.scripts.values()]
    assert not any(script.arguments_of("poll_reports") for script in scripts)


def test_without_a_gateway_no_device_is_tried_over_the_mesh(fleet):
    session = ScriptedSession(fleet)
    session.each(status.query)
    assert mesh.remote_devices(session) == []


def test_each_gateway_gets_the_start_on_its_own_clock_and_a_number_above_all(fleet):
    offsets = (-1.7e9, -1.6e9)
    session = ScriptedSession(fleet, {"advance_sequence": 2**50}, {"advance_sequence": 7})
    for script, offset in zip(session.scripts.values(), offsets, strict=True):
        script.clock_offset = lambda offset=offset: (offset, 0.5)
    run = command.Run(RUN_ID, 1.8e9, 60.0)
    setup = command.Setup("", b"", b"", b"", b"")
    assert mesh.send(session, run, {fleet.devices[2]: setup}) == 2**50 + 1
    for script, zero in zip(session.scripts.values(), (1e8, 2e8), strict=True):
        assert script.arguments_of("advance_sequence") == [(1_800_005_000_000,)]
        [(signed, given_zero)] = script.arguments_of("submit_command")
        assert given_zero == zero
        public_key = signing.public_key(bundle.command_key(fleet))
        assert command.verify(base64.b64decode(signed), public_key) == (2**50 + 1, run, {2: setup})


@pytest.mark.parametrize(("second", "sequence"), [(None, 8), ("no room", None)])
def test_one_gateway_that_takes_a_command_is_enough(fleet, second, sequence):
    answers = [{"advance_sequence": 7, "submit_command": reason} for reason in ("no room", second)]
    session = ScriptedSession(fleet, *answers)
    assert mesh.send(session, None, {fleet.devices[2]: None}) == sequence
    assert ("did not relay the command: no room" in session.errors[fleet.devices[2]]) == (sequence is None)


@pytest.mark.parametrize(
    ("answer", "error"),
    [
        (polled(1, sequence=5, error="the command failed"), "the command failed"),
        (polled(1, sequence=4), "answers over the mesh, but has not followed yet"),
        (polled(1, sequence=4, age=500.0), "unreachable by SSH and over the mesh"),
    ],
)
def test_only_a_device_that_reports_the_number_without_an_error_has_followed(fleet, monkeypatch, answer, error):
    monkeypatch.setattr(mesh, "ASK_INTERVAL", 30.0)
    session = ScriptedSession(fleet, gateway(answer, polled(2, sequence=5)))
    assert mesh.confirm(session, 5, fleet.devices[1:]) == [fleet.devices[2]]
    assert session.errors[fleet.devices[1]].startswith(error)


def test_a_confirmation_waits_while_the_command_is_executed(fleet, laptop):
    answers = iter([[polled(1, sequence=4)], [polled(1, sequence=None)], [polled(1, sequence=5)]])
    session = ScriptedSession(fleet, {"poll_reports": lambda is_urgent: next(answers)})
    assert mesh.confirm(session, 5, fleet.devices[1:2]) == [fleet.devices[1]]
    assert laptop.now == 5000 + 3 * mesh.ASK_INTERVAL


def test_the_live_map_asks_the_mesh_after_three_silent_seconds_and_ages_what_it_has(fleet, laptop):
    def poll(device, rounds):
        """Run a device's thread for some rounds, and return its delays."""

        def wait(delay):
            laptop.sleep(delay)
            delays.append(delay)
            return len(delays) > rounds

        delays = []
        monitor._closed = SimpleNamespace(wait=wait)
        monitor._poll(fleet.devices[device])
        return delays

    def latest():
        return [(one.age, one.hops, one.error and one.error[:18]) for one in monitor.latest()]

    monitor = status.Monitor(fleet)
    monitor._session = ScriptedSession(fleet, gateway(polled(0), polled(1, age=0.5, hops=2)))
    assert poll(0, 4) == [0, 1, 1, 1, 1]
    assert latest() == [(1, None, None), (None, None, "connecting"), (None, None, "connecting")]
    poll(0, 1)
    assert latest() == [(1, None, None), (1.5, 2, None), (None, None, "connecting")]
    assert poll(2, 2) == [0, 5, 5]
    laptop.sleep(2)
    assert latest() == [(13, None, None), (13.5, 2, "unreachable by SSH"), (None, None, "unreachable")]


def test_the_status_of_the_fleet_names_a_split_cell_and_an_isolated_node(fleet):
    other_cell = node_status(1, neighbors=[], interfaces=[{"name": "wlan0", "state": "up", "cell": "b"}])
    nodes = node_status(0), other_cell, node_status(2, neighbors=[])
    healthy, split, isolated = status.query_all(
        ScriptedSession(fleet, *(gateway() | {"node_status": node} for node in nodes))
    )
    assert (healthy.error, isolated.error[:14]) == (None, "it is isolated")
    assert split.error.startswith("its radio is in the cell b, but others are in a")
