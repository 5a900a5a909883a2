"""The logins and the errors of one command. SSH itself needs the containers of the expensive tier."""

from dataclasses import replace

import pytest

from roamcast.extensions.deployment.fleet import FleetError, Unreachable
from roamcast.extensions.deployment.fleet.session import Session
from tests.support.inputs.fleet_file import load


class SudoConnection:
    """A connection to a device whose sudo asks for a password."""

    def __init__(self, device, user, connect_timeout):
        self.device = device
        self.settings = (user, connect_timeout)
        self.is_open = True

    def log_in(self, ask_password):
        self.password = ask_password()

    def close(self):
        self.is_open = False


@pytest.fixture(scope="module")
def fleet(tmp_path_factory):
    fleet = load(tmp_path_factory.mktemp("fleet"))
    return replace(fleet, devices=[replace(fleet.devices[0], id=number) for number in (1, 2, 3)])


@pytest.fixture(autouse=True)
def without_ssh(monkeypatch):
    monkeypatch.setattr("roamcast.extensions.deployment.fleet.session.Connection", SudoConnection)


def test_each_command_asks_once_for_the_password_of_all_its_logins(fleet):
    typed = ["first", "second", "third"]
    for password in ("first", "second"):
        session = Session(fleet, lambda: typed.pop(0))
        for _ in range(2):
            assert session.each(lambda connection: connection.password) == dict.fromkeys(fleet.devices, password)
            session.disconnect(fleet.devices[0])


def test_a_connection_serves_all_steps_until_it_is_closed(fleet):
    device = fleet.devices[0]
    with Session(fleet, user="pi", connect_timeout=3) as session:
        first = session.connect(device)
        assert session.each(lambda connection: connection, [device]) == {device: first}
        session.disconnect(device)
        second = session.connect(device)
        assert (first.is_open, second.is_open) == (False, True)
        assert first.settings == second.settings == ("pi", 3)
        assert session.reached == {device}
    assert not second.is_open


def test_a_device_drops_out_with_its_first_error_and_the_others_carry_on(fleet):
    full, healthy, lost = fleet.devices
    failures = {full: FleetError("disk full"), lost: Unreachable("unreachable")}
    visited = []

    def step(connection):
        visited.append(connection.device.id)
        if connection.device in failures:
            raise failures[connection.device]
        return "done"

    session = Session(fleet)
    for _ in range(2):
        assert session.each(step) == {healthy: "done"}
        assert session.errors == {full: "disk full", lost: "unreachable"}
        assert session.unreachable == {lost}
    assert sorted(visited) == [1, 2, 2, 3]
