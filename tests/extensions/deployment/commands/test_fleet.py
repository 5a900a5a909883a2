"""The table of `roamcast fleet status`."""

import json

import pytest

from roamcast.extensions.deployment.fleet import status
from roamcast.extensions.deployment.fleet.status import DeviceStatus
from tests.extensions.deployment.fleet.scripted import node_status
from tests.support.command import here
from tests.support.inputs.fleet_file import load


@pytest.fixture
def run_status(tmp_path, monkeypatch):
    def query_all(session):
        devices = session.fleet.devices
        session.errors[devices[3]] = "unreachable"
        return [
            DeviceStatus(devices[0], node_status(parent=0), time=60.2, free=3_210_987_654, age=0.0),
            DeviceStatus(devices[1], node_status(neighbors=[], parent=None), time=1800, age=4.2, hops=1),
            DeviceStatus(devices[2], free=0, age=9.0, hops=3),
            DeviceStatus(devices[3], error="unreachable"),
        ]

    load(tmp_path)
    monkeypatch.setattr(status, "query_all", query_all)
    return lambda *options: here("fleet", "status", "fleet.toml", *options, cwd=tmp_path)


def test_each_device_has_a_row_and_one_that_failed_sets_the_exit_code(run_status):
    done = run_status()
    assert [" ".join(line.split()) for line in done.stdout.splitlines()] == [
        "id device state time neighbors parent published delivered position free via age",
        "0 roam-0.local running 60 s 2,3 0 12 31 no 3,211 MB ssh 0 s",
        "1 roam-1.local finished 1800 s none - 12 31 no - 1 hop 4 s",
        "2 roam-2.local stopped - - - - - - 0 MB 3 hops 9 s",
        "3 roam-3.local error - - - - - - - - -",
    ]
    assert done.returncode == 1
    assert "roam-3.local (id 3): unreachable" in done.stderr


def test_a_roaming_clients_row_names_its_broker(run_status, tmp_path):
    with (tmp_path / "walk.toml").open("a") as scenario:
        scenario.write("\n[workload]\nroam = [0, 1]\n")
    _, attached, alone, *_ = (" ".join(line.split()) for line in run_status().stdout.splitlines())
    assert ("60 s - broker 0 12" in attached, "1800 s - no broker 12" in alone) == (True, True)


def test_each_device_has_a_line_of_json(run_status):
    rows = [json.loads(line) for line in run_status("--json").stdout.splitlines()]
    assert [(row["id"], row["hops"]) for row in rows] == [(0, None), (1, 1), (2, 3), (3, None)]
    assert rows[1]["device"] == "roam-1.local"
