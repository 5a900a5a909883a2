"""The medium of the world netns, with socket pairs in place of the hosts' TAP devices."""

import json
import socket
import struct
from contextlib import ExitStack, suppress
from pathlib import Path
from types import SimpleNamespace

import pytest

from roamcast.emulation import addresses
from roamcast.emulation.realtime import fidelity
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.medium import carrier, process
from roamcast.emulation.realtime.medium.process import MediumProcess
from roamcast.node import wire
from tests.support.plans import chain_plan, overdue_scheduler

EPOCH = 1_800_000_000.25  # Unix time of the run's start


def frame(sender, to=None, port=wire.PORT, fragment=0, size=60):
    destination = b"\xff" * 6 if to is None else addresses.mac(to)
    ip = struct.pack("!B5xHxB10x", 0x45, fragment, socket.IPPROTO_UDP)
    return (destination + addresses.mac(sender) + b"\x08\x00" + ip + struct.pack("!HH", 9, port)).ljust(size, b"\0")


class Bench:
    def __init__(self, path, stack, overrides):
        self.plan = chain_plan(path, overrides)
        stack.enter_context(self.plan.poll)
        pairs = [socket.socketpair(type=socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) for _ in range(3)]
        self.hosts = [stack.enter_context(host) for host, _ in pairs]
        self.taps = [stack.enter_context(tap).fileno() for _, tap in pairs]
        self.supervisor, channel = Channel.pair()
        stack.callback(self.supervisor.close)
        stack.callback(channel.close)
        self.process = MediumProcess(self.plan, self.taps, [-1] * 3, channel)
        self.carrier = self.process.carrier

    def begin(self):
        self.process.scheduler.began = overdue_scheduler().began
        self.carrier.begin(EPOCH)
        self.process.scheduler.advance(0.5)
        return self

    def carry(self, sender, data):
        """Send a frame, let 0.1 s pass, and return the hosts that have received it."""
        self.hosts[sender].send(data)
        self.carrier.read(self.taps[sender])
        self.process.scheduler.advance(self.process.scheduler.now() + 0.1)
        receivers = []
        for number, host in enumerate(self.hosts):
            with suppress(BlockingIOError):
                assert host.recv(4096) == data
                receivers.append(number)
        return receivers

    def request(self, *actions, **fields):
        """Have the supervisor's requests about host 2 carried out."""
        for action in actions:
            self.supervisor.send({"host": 2, "do": action, "fields": fields})
        self.supervisor.send({"end": True})
        self.process.self_check()

    def counts(self, counter):
        return [stats.counters[counter] for stats in self.plan.nodes]


@pytest.fixture
def bench(tmp_path):
    with ExitStack() as stack:
        yield lambda overrides=None: Bench(tmp_path, stack, overrides)


def test_a_frame_reaches_those_in_range_to_whom_it_is_addressed(bench):
    medium = bench().begin()
    assert [medium.carry(1, frame(1, to)) for to in (None, 2, 1, 77)] == [[0, 2], [2], [], []]
    assert [medium.carry(0, frame(0, to)) for to in (None, 2)] == [[1], []]


def test_a_frame_above_the_mtu_is_refused(bench):
    medium = bench().begin()
    assert [medium.carry(0, frame(0, size=size)) for size in (1514, 1600)] == [[1], []]
    assert medium.carrier.refused == 1


@pytest.mark.parametrize(
    ("data", "read", "received"),
    [
        (frame(1), [0, 1, 0], [1, 0, 1]),
        (frame(1, to=2), [0, 0, 0], [0, 0, 1]),
        (frame(1, port=53), [0, 0, 0], [0, 0, 0]),
        (frame(1, fragment=0x2000), [0, 1, 0], [0, 0, 0]),
        (frame(1, fragment=0x00B9), [0, 0, 0], [0, 0, 0]),
    ],
    ids=["broadcast", "unicast", "another program", "first fragment", "later fragment"],
)
def test_the_nodes_datagrams_are_counted_to_find_losses_inside_a_host(bench, data, read, received):
    medium = bench().begin()
    medium.carry(1, data)
    assert (medium.counts(fidelity.BROADCASTS_READ), medium.counts(fidelity.INTERFACE_RECEIVED)) == (read, received)


def test_a_capture_has_unix_time_and_the_frame_log_the_runs_time(bench, tmp_path):
    medium = bench({"run.capture": True}).begin()
    medium.carry(0, frame(0))
    medium.carry(1, frame(1, to=2))
    for file in medium.carrier.files():
        file.flush()
    lines = map(json.loads, (tmp_path / "captures/medium.jsonl").read_text().splitlines())
    assert [(round(line["t"], 2), line["from"], line["delivered"]) for line in lines] == [(0.5, 0, [1]), (0.6, 1, [2])]
    seconds, nanoseconds = struct.unpack_from("<II", (tmp_path / "captures/2.pcap").read_bytes(), 24)
    assert seconds + nanoseconds / 1e9 - EPOCH == pytest.approx(0.6, abs=0.005)


def test_a_stall_of_the_medium_counts_for_its_full_length(bench):
    lateness = fidelity.lateness([bench().begin().plan.medium])
    assert lateness["samples"] >= 99
    assert lateness["worst"] >= 999


@pytest.mark.parametrize(
    ("actions", "is_on"),
    [
        (["down"], False),
        (["down", "up"], True),
        (["unplug"], False),
        (["unplug", "plug"], True),
        (["unplug", "down", "up"], False),
        (["unplug", "down", "plug"], False),
        (["unplug", "down", "up", "plug"], True),
        (["unplug", "down", "plug", "up"], True),
    ],
)
def test_a_radio_is_on_while_both_its_host_and_its_interface_are_up(bench, actions, is_on):
    medium = bench()
    medium.request(*actions)
    assert medium.begin().carry(1, frame(1)) == [0] + [2] * is_on


def test_a_host_gets_the_frames_for_the_address_that_it_gave_itself(bench):
    medium = bench()
    medium.request("station", address="02:aa:bb:cc:dd:ee")
    medium.begin()
    assert medium.carry(1, bytes.fromhex("02aabbccddee") + frame(1)[6:]) == [2]
    assert medium.carry(1, frame(1, to=2)) == []


def test_the_worlds_records_have_their_scheduled_times_however_late_the_medium_is(bench, tmp_path):
    faults = [{"at": 0.5, "action": "cut", "link": [0, 1]}, {"at": 1.25, "action": "restore", "link": [0, 1]}]
    faults.append({"at": 1.0, "action": "start", "host": 2})
    medium = bench({"faults": faults, "run.duration": 2, "run.warm_up": 0, "run.deadline": 0.5})
    medium.hosts[0].send(frame(0))  # before the run
    medium.process.run(overdue_scheduler().began, EPOCH)
    records = [json.loads(line) for line in (tmp_path / "world.jsonl").read_text().splitlines()]
    changes = [(record["t"], record["kind"]) for record in records if record.get("from") == 0]
    assert changes == [(0, "radio_up"), (0.5, "radio_down"), (1.25, "radio_up")]
    assert [record["host"] for record in records if record["kind"] == "host_up"] == [0, 1]
    assert medium.counts(fidelity.NEIGHBORS) == [1, 1, 0]
    assert (medium.process.report()["ended"], medium.process.report()["receptions"]) == (2, 0)
    assert medium.plan.positions.worst >= 999


@pytest.mark.parametrize(
    ("overrides", "receivers"),
    [
        ({"radio.delay": 0.2}, []),
        ({"radio.range": 250}, [1, 2]),
        ({"hosts.0.range": 250}, [1, 2]),
        ({"radio.links": [{"from": 0, "to": 1, "loss": 1.0}]}, []),
        ({"faults": [{"at": 5, "action": "start", "host": 1}]}, []),
    ],
    ids=str,
)
def test_the_scenarios_radio_applies_as_in_the_simulator(bench, overrides, receivers):
    assert bench(overrides).begin().carry(0, frame(0)) == receivers


def test_the_supervisor_learns_of_an_empty_battery_once(bench):
    powers = {f"radio.{state}_consumption": 1.0 for state in ("tx", "rx", "idle")}
    medium = bench(powers | {"hosts.1.battery": 0.55}).begin()
    assert medium.supervisor.receive(0) == {}
    medium.process.scheduler.advance(0.6)
    assert [medium.supervisor.receive(0) for _ in range(2)] == [{"battery_empty": 1}, {}]


def test_the_report_has_the_drops_since_the_start_without_those_that_are_no_overload(bench, tmp_path, monkeypatch):
    def enter(host, kind):
        drops = scale * (host + 1)
        (tmp_path / "snmp").write_text(f"Udp: InErrors RcvbufErrors\nUdp: 999 {drops}\nUdpLite: InErrors\n")
        columns = f"9 9 9 {10 * drops} 9 9 9 9 9 9 9 {100 * drops} 9 9 9 9"
        (tmp_path / "dev").write_text(f"    lo: {'7 ' * 16}\n wlan0: {columns}\n")

    medium = bench()
    medium.process._namespaces = [0, 1, 2]
    monkeypatch.setattr(process.os, "setns", enter)
    monkeypatch.setattr(process, "gc", SimpleNamespace(collect=list, freeze=list))
    for module in (process, carrier):
        monkeypatch.setattr(module, "Path", lambda name: tmp_path / Path(name).name)
    scale = 1
    medium.process.prepare()
    medium.request("unplug")
    medium.begin().carry(0, frame(0)[:12] + b"\x88\xb5" + bytes(46))  # The kernel drops an unknown protocol.
    scale = 3

    report = medium.process.report()

    assert (report["socket_drops_of"], report["socket_drops"]) == ([2, 4, 6], 12)
    assert (report["device_drops"], report["receptions"]) == (220 + 440 - 1, 1)


def test_the_self_check_carries_frames_between_the_hosts_that_are_up_and_captures_none(bench, tmp_path):
    faults = [{"at": 5, "action": "start", "host": 1}]
    medium = bench({"hosts.0.range": 250, "faults": faults, "run.capture": True})
    medium.process.scheduler = overdue_scheduler()
    medium.carrier.self_check(medium.process.scheduler)
    assert medium.carry(0, frame(0)) == [2]
    for file in medium.carrier.files():
        file.flush()
    assert ((tmp_path / "captures/2.pcap").stat().st_size, medium.counts(fidelity.INTERFACE_RECEIVED)) == (24, [0] * 3)
