"""The caller's side of a real-time run. The supervisor's messages are written by hand."""

import os
import socket
from dataclasses import replace
from types import SimpleNamespace

import pytest

from roamcast.emulation.realtime import launcher, virtual
from roamcast.emulation.realtime.capacity import Forecast
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.plan import PathLoss
from roamcast.emulation.records import DiskFull
from roamcast.emulation.worlds.base import Progress, Refusal, WorldError
from roamcast.emulation.worlds.netns.world import BACKEND
from tests.support.inputs.scenarios import chain

BEGINNING = [{"made": 0.5}, {"began": 5000.0, "epoch": 1.8e9, "up": 0.75}]
END = {"ended": 60.0, "workload": {"published": 1}, "fidelity": {"valid": True}, "disk_full": None}


class Launched(launcher.RealTimeRun):
    def __init__(self, monkeypatch, messages, overrides=None):
        def start(plan, channel):
            self.plan = plan
            self.supervisor = Channel(socket.socket(fileno=os.dup(channel.fileno())))
            for message in messages:
                self.supervisor.send(message)

        monkeypatch.setattr(launcher, "_start", start)
        for name in ("_await_exit", "_kill"):
            monkeypatch.setattr(launcher, name, lambda pid: None)
        scenario = chain({"run.world": "netns"} | (overrides or {}))
        backend = replace(BACKEND, path_loss=lambda scenario: PathLoss(-40, 1, 3))
        self.reports = []
        super().__init__(backend, scenario, scenario.movement(), Forecast(0.123, 2, 0.1), self.reports.append)


@pytest.mark.parametrize("neighbors", ["frames", "permanent"])
def test_the_caller_follows_the_run_and_removes_only_what_is_empty(tmp_path, monkeypatch, neighbors):
    tick = {"now": 1.0, "published": 2, "delivered": 3, "hosts": None}
    run = Launched(monkeypatch, [*BEGINNING, tick, END], {"netns.neighbors": neighbors})
    run.devices.announce = run.reports.append
    run.devices.start_delay, run.devices.macs, run.stopping = 2.0, {1: b"device"}, True
    (tmp_path / "hosts.log").write_text("a traceback" if neighbors == "frames" else "")
    (tmp_path / "live.json").touch()
    run.run_in(tmp_path)
    assert (run.reports, run.now(), run.begun) == ([5000.0, Progress(1.0, 60, 2, 3)], 60, True)
    assert [run.supervisor.receive() for _ in range(2)] == [{"stop": True}, None]
    assert (run.plan.devices.start_delay, run.plan.devices.macs) == (2.0, {1: b"device"})
    assert bool(run.plan.neighbors) == (neighbors == "permanent")
    assert [path.name for path in tmp_path.iterdir()] == ["hosts.log"] * (neighbors == "frames")
    entries = run.manifest_entries()
    assert (entries["epoch"], entries["workload"], entries["path_loss"]["exponent"]) == (1.8e9, {"published": 1}, 3)
    measured = {"valid": True, "hosts_made_seconds": 0.5, "up_seconds": 0.75}
    assert entries["fidelity"] == measured | {"expected_processors": 0.12}
    monkeypatch.setenv(virtual.VARIABLE, "1")
    in_guest = {"real_time": False, "virtual_time": "uml", "notes": [virtual.NOTE]}
    assert run.manifest_entries()["fidelity"] == measured | in_guest


@pytest.mark.parametrize(
    ("last", "error", "is_valid"),
    [
        ({"failed": "why"}, WorldError, False),
        ({"failed": "why", "refused": True}, Refusal, False),
        (END | {"disk_full": "why"}, DiskFull, True),
    ],
)
def test_each_failure_has_its_exception(tmp_path, monkeypatch, last, error, is_valid):
    run = Launched(monkeypatch, [*BEGINNING, last])
    with pytest.raises(Exception, match="why") as caught:
        run.run_in(tmp_path)
    assert (caught.type, run.manifest_entries()["fidelity"]["valid"]) == (error, is_valid)
    assert not list(tmp_path.iterdir())


def test_a_missing_program_is_named_once_and_too_few_files_with_the_hosts_that_fit(monkeypatch):
    commands = {f"hosts.{host}": {"command": [name]} for host, name in enumerate(["sh", "no-such", "no-such"])}
    scenario = chain({"run.world": "netns"} | commands)
    monkeypatch.setattr(launcher.kernel, "allow_files", lambda wanted: 75)
    program, files = launcher.scenario_problems(scenario)
    assert program.startswith("host 1's command no-such:")
    assert files.startswith("3 hosts need 76 open files and this session may have 75, enough for 2 hosts")


@pytest.mark.parametrize(("neighbors", "limit", "warns"), [("frames", 23, 1), ("frames", 24, 0), ("permanent", 23, 0)])
def test_a_run_warns_if_its_hosts_may_fill_the_kernels_table_of_neighbors(monkeypatch, neighbors, limit, warns):
    scenario = chain({"run.world": "netns", "netns.neighbors": neighbors})
    monkeypatch.setattr(launcher, "forecast", lambda *_: "the load")
    monkeypatch.setattr(launcher, "Path", lambda name: SimpleNamespace(read_text=lambda: f"{limit}\n"))
    notes = []
    launcher.RealTimeWorld(BACKEND).prepare(scenario, scenario.movement(), None, notes.append)
    assert [note.split()[-1] for note in notes] == ["load", *["net.ipv4.neigh.default.gc_thresh3=24"] * warns]


def test_a_guest_keeps_only_what_is_written_to_its_shares(tmp_path, monkeypatch):
    (tmp_path / "link").symlink_to(tmp_path / "run")
    assert not virtual.discards(tmp_path / "run2")
    monkeypatch.setenv(virtual.SHARES, f'["{tmp_path}/run", "/other"]')
    assert [virtual.discards(tmp_path / name) for name in ("run/a", "link/a", "run2")] == [False, False, True]
