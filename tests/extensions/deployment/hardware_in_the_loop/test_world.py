"""A run with real devices from start to end. The devices answer from a table, and no host is emulated."""

import base64
import zlib
from types import SimpleNamespace

import pytest

from roamcast.emulation.realtime.plan import RealDevices
from roamcast.emulation.worlds.base import Refusal, WorldError
from roamcast.extensions.deployment.fleet import FleetError, Unreachable, start_plan
from roamcast.extensions.deployment.hardware_in_the_loop import link, monitor, world
from tests.extensions.deployment.fleet.laptop_time import UNIX_OFFSET, LaptopTime
from tests.extensions.deployment.fleet.scripted import ScriptedConnection, device_state
from tests.support.inputs.field_logs import delivery, line_of, node_records, record, with_checksums, with_records
from tests.support.inputs.field_logs import written as written_records
from tests.support.inputs.scenarios import chain

BEGAN = 5002.0  # on this machine's monotonic clock
OFFSET = 7000.0  # s that a device's monotonic clock is ahead, for each unit of its id
DEVICES = {f"hosts.{host}": {"interface": f"eth{host}", "ssh": f"pi{host}"} for host in (1, 2)}


class EmulatedRun:
    """Stands for a `RealTimeRun`, whose host 0 receives an event of device 1."""

    def __init__(self):
        self.stopping = self.begun = False
        self.ports = {}
        self.devices = RealDevices(clock_error=0.25)
        self.during = lambda: None

    def now(self):
        return 60.0

    def run(self, directory):
        self.devices.announce(BEGAN)
        self.begun = True
        (directory.path / "nodes").mkdir()
        (directory.path / "nodes/0.jsonl").write_bytes(line_of(delivery(2.5, "1.100.1", 1.0)))
        self.during()

    def manifest_entries(self):
        return {"fidelity": {"valid": True, "ports": self.ports}, "workload": {"published": 10, "delivered": 20}}


class Pi(ScriptedConnection):
    """Its node starts 1 s into the run, publishes two events, and receives two."""

    def __init__(self, host):
        start = record(0, host, "machine_clock", machine="a", monotonic_start=BEGAN + host * OFFSET + 1)
        log = b"".join(with_checksums(with_records(node_records(host, 0, until=2), start)))
        read = base64.b64encode(zlib.compress(log))
        state = device_state()
        super().__init__(None, state=state, doctor=[], list_files={f"{host}.jsonl": len(log)}, read=read)
        self.offset = host * OFFSET

    def log_in(self, ask_password):
        pass

    def close(self):
        pass

    def clock_offset(self, own_clock):
        return self.offset, 0.001


class Bench:
    def __init__(self, path, monkeypatch, overrides):
        self.path = path
        self.time = LaptopTime()
        self.emulated = EmulatedRun()
        self.pis = {host: Pi(host) for host in (1, 2)}
        self.checked_links = []
        monkeypatch.setattr("roamcast.extensions.deployment.fleet.session.Connection", self._connect)
        monkeypatch.setattr(world, "time", self.time)
        monkeypatch.setattr(monitor, "time", self.time)
        monkeypatch.setattr(link, "connect", lambda _, local, *__: link.DeviceInterface("end0", local.encode()))
        monkeypatch.setattr(link, "require_own_link", lambda _, __, others: self.checked_links.append(list(others)))
        scenario = chain({"run.world": "netns"} | DEVICES | overrides)
        self.whole = world.RunWithDevices(self.emulated, scenario, scenario.movement(), print)

    def _connect(self, device, *settings):
        self.pis[device.id].device = device
        return self.pis[device.id]

    def run(self):
        self.whole.run(SimpleNamespace(path=self.path))
        return self.whole.manifest_entries()

    def steps(self, host):
        return [call[0] for call in self.pis[host].calls]


@pytest.fixture
def bench(tmp_path, monkeypatch):
    return lambda overrides=None: Bench(tmp_path, monkeypatch, overrides or {})


def raising(error):
    def fail(*arguments):
        raise error

    return fail


def test_each_device_is_prepared_started_on_its_own_clock_collected_and_released(bench, tmp_path):
    bench = bench()
    manifest = bench.run()
    for host, pi in bench.pis.items():
        assert [step for step in bench.steps(host) if step not in ("state", "platform", "list_files")] == [
            *("lease", "configure", "stop_manager", "add_address", "start_node", "doctor", "ask_host_service"),
            *("set_start_time", "failed_service", "stop", "read", "end_lease"),
        ]
        assert pi.arguments_of("add_address") == [("end0", f"10.0.0.{host + 1}/29", "10.255.255.255")]
        assert pi.arguments_of("ask_host_service") == [({"signal": 9},)]
        times = {"id": "emulated", "begins": UNIX_OFFSET + BEGAN, "duration": 60, "monotonic": BEGAN + host * OFFSET}
        assert pi.arguments_of("set_start_time") == [(times, None)]
    assert bench.checked_links == [[], ["eth1"]]
    emulated = bench.emulated
    assert (emulated.devices.macs, list(emulated.devices.channels)) == ({1: b"eth1", 2: b"eth2"}, [1, 2])
    assert emulated.devices.start_delay == start_plan.LEAD
    logs = written_records(tmp_path)
    assert logs[0][0]["published"] == pytest.approx(2)
    assert [one["t"] for one in logs[2] if one["kind"] == "published"] == pytest.approx([2, 3])
    assert (manifest["fidelity"]["valid"], manifest["workload"]) == (True, {"published": 14, "delivered": 24})
    clocks = [(clock["node"], clock.get("epoch"), clock["method"] == "ssh") for clock in manifest["clocks"]]
    assert clocks == [(0, None, False), (1, 100, True), (2, 100, True)]
    assert all(clock["error"] > 0.25 for clock in manifest["clocks"][1:])  # as if a guest had added that


@pytest.mark.parametrize(
    ("answers", "reason"),
    [
        ({"failed_service": "it is down"}, "its node ended at 18.0 s, and it is down"),
        ({"list_files": {}}, "its node left no records"),
        ({"stop": raising(FleetError("it is full"))}, "its records are missing, because it is full"),
        ({"stop": raising(Unreachable("gone"))}, "its records are missing, because it stopped answering after 0 s"),
    ],
)
def test_a_fault_of_one_device_makes_the_run_invalid_and_spares_the_other(bench, tmp_path, answers, reason):
    bench = bench()
    bench.pis[2].answers |= answers
    fidelity = bench.run()["fidelity"]
    [because] = fidelity["invalid_because"]
    assert (fidelity["valid"], because.startswith(f"host 2's device pi2: {reason}")) == (False, True), because
    assert 1 in written_records(tmp_path)


@pytest.mark.parametrize(("delay", "frames", "reason"), [(0.5, 0, None), (0.75, 0, "0.75 s late"), (0, 9, "none of")])
def test_a_late_or_deaf_device_makes_the_run_invalid(bench, delay, frames, reason):
    bench = bench({"run.fidelity.stall": 0.5})
    bench.emulated.ports["1"] = {"interface": "eth1", "down_at": None, "last_heard": 60, "frames_to_device": frames}
    bench.emulated.during = lambda: setattr(next(iter(bench.whole._relays.values())), "longest_delay", delay)
    fidelity = bench.run()["fidelity"]
    assert (fidelity["valid"], fidelity["ports"]["1"]["longest_fault_delay"]) == (reason is None, delay)
    assert reason is None or reason in fidelity["invalid_because"][0]


@pytest.mark.parametrize(
    ("answers", "message"),
    [
        ({"doctor": [{"name": "firewall", "level": "problem", "found": "a", "fix": "b"}]}, "firewall: a; on the dev"),
        ({"state": device_state(release=None, version=None), "platform": ["x", "3"]}, "it has no Roamcast.*--arch x"),
    ],
)
def test_a_device_that_is_not_ready_refuses_the_run_and_all_are_released(bench, answers, message):
    bench = bench()
    bench.pis[1].answers["doctor"] = [{"name": "firewall", "level": "note"}, {"name": "clock", "level": "problem"}]
    bench.pis[2].answers |= answers
    with pytest.raises(Refusal, match=f"^host 2's device pi2: {message}"):
        bench.run()
    assert (bench.emulated.begun, bench.steps(1)[-1], bench.steps(2)[-1]) == (False, "end_lease", "end_lease")


def test_the_records_are_collected_even_if_the_emulation_fails(bench, tmp_path):
    bench = bench()
    bench.emulated.during = raising(WorldError("the medium died"))
    with pytest.raises(WorldError):
        bench.run()
    assert written_records(tmp_path).keys() == {0, 1, 2}


@pytest.mark.parametrize(
    ("loss", "down_at", "key"), [(0.0, None, "invalid_because"), (0.1, None, "notes"), (0.0, 30.0, None)]
)
def test_lost_unicasts_are_the_devices_fault_only_in_a_lossless_medium(bench, monkeypatch, loss, down_at, key):
    monkeypatch.setattr(world.checks, "fallback_start", lambda traffic: 12.0)
    bench = bench({"radio.loss": loss})
    bench.emulated.ports["2"] = {"interface": "eth2", "down_at": down_at, "last_heard": 60, "frames_to_device": 0}
    fidelity = bench.run()["fidelity"]
    found = {name: lines[0].partition(" to the end")[0] for name, lines in fidelity.items() if type(lines) is list}
    assert found == ({key: "host 2's device pi2: its node fell back to broadcasts from 12 s"} if key else {})
