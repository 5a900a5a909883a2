"""A script's network on our medium. Socket pairs stand for the kernel's radios and for Mininet-WiFi's process."""

import socket
import struct
from contextlib import ExitStack, nullcontext
from types import SimpleNamespace

import pytest

from roamcast import mobility
from roamcast.emulation.linux import genetlink
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.medium.stations import Stations
from roamcast.emulation.realtime.plan import CarrierContext, Interface, Network
from roamcast.emulation.worlds.hwsim import devices, frames
from roamcast.emulation.worlds.mininet import medium_socket, scripted
from roamcast.node.host.network.netlink import attribute
from tests.support.plans import chain_plan, overdue_scheduler
from tests.support.surveys import port, radio, survey

ROW = [radio(0, 0), radio(50, 1), radio(100, 2)]  # only neighbors are in range


class NoCaptures:
    hosts, files, dropped = {}, [], 0

    def __init__(self, plan, descriptors):
        self.begin = self.end = lambda *_: None


class Bench:
    def __init__(self, stack, folder, first, overrides, has_medium):
        self.kernel, self.socket = map(
            stack.enter_context, socket.socketpair(type=socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        )
        plan = chain_plan(folder, {"run.world": "mininet", "mininet.attached": "mine.py"} | overrides)
        channel, self.driver = Channel.pair()
        for resource in (plan.poll, channel, self.driver):
            stack.callback(resource.close)
        plan.network = Network(channel, -1, [], first, has_medium)
        plan.interfaces = {host: Interface(f"sta{host}-wlan0", f"02000000000{host}", "") for host in range(3)}
        self.plan = plan
        self.records = []
        self.scheduler = overdue_scheduler()

    def begin(self):
        context = CarrierContext(self.plan, [], [], Stations(3, {}), self.scheduler, self.record, self.records.append)
        self.network = scripted.ScriptedNetwork(context)
        return self

    def record(self, kind, **fields):
        self.records.append({"kind": kind, **fields})

    def survey(self, t, later):
        self.scheduler.advance(t)
        self.driver.send({"survey": later})
        self.network.read(self.plan.network.channel.fileno())

    def queue(self, sender, to=None, frequency=2412, tries=(4, 3), size=100, kind=8):
        """Have a radio send a frame with these rate indices and counts."""
        receiver = b"\xff" * 6 if to is None else bytes([2, 0, 0, 0, 0, to])
        fields = {
            frames.TRANSMITTER: bytes([0x42, 0, 0, 0, 0, sender]),
            frames.DATA: bytes([kind, 0, 0, 0]) + receiver + bytes([2, 0, 0, 0, 0, sender]) + bytes(size),
            frames.FLAGS: bytes(4),
            frames.COOKIE: bytes(8),
            frames.CHANNEL: struct.pack("=I", frequency),
            frames.TX_INFO: bytes(tries),
            frames.TX_INFO_FLAGS: bytes(12),
        }
        self.kernel.send(genetlink.message(30, frames.FRAME, b"".join(attribute(*one) for one in fields.items())))
        self.network.read(self.socket.fileno())

    def outcome(self):
        """Return the radios that got a frame, and the reported rates and counts, once the air is quiet."""
        self.scheduler.advance(self.scheduler.now() + 0.2)
        receivers, reports = [], []
        for _ in range(10):
            try:
                fields = genetlink.attributes(self.kernel.recv(4096))
            except BlockingIOError:
                break
            if frames.RECEIVER in fields:
                receivers.append(fields[frames.RECEIVER][-1])
            else:
                reports.append(list(fields[frames.TX_INFO].partition(b"\xff")[0]))
        return sorted(receivers), reports

    def heard(self, *arguments, **options):
        self.queue(*arguments, **options)
        return self.outcome()[0]


@pytest.fixture
def bench(tmp_path, monkeypatch):
    def make(first, overrides=None, has_medium=False):
        made = Bench(stack, tmp_path, first, overrides or {}, has_medium)
        monkeypatch.setattr(medium_socket, "open_in", lambda namespace: made.socket)
        return made.begin()

    monkeypatch.setattr(devices, "genetlink", SimpleNamespace(open_socket=nullcontext, family=lambda *_: 30))
    monkeypatch.setattr(scripted, "InterfaceCaptures", NoCaptures)
    with ExitStack() as stack:
        yield make


def test_the_frames_and_the_recorded_links_follow_each_survey(bench):
    network = bench(survey(ROW))
    for t in (1, 3):
        assert (network.heard(1), network.network.neighborhood.of[1]) == ([0, 2], (0, 2))
        network.survey(t, survey([*ROW[:2], radio(500, 2)]))
        assert (network.heard(1), network.network.neighborhood.of[1]) == ([0], (0,))
        network.survey(t + 1, survey(ROW))


def test_a_unicast_takes_the_kernels_rates_in_turn_until_one_is_slow_enough(bench):
    network = bench(survey([radio(0, 0), radio(70, 1), radio(500, 2)]))
    network.queue(0, to=1, tries=(11, 2, 4, 3))  # 54 and 6 Mbit/s
    assert network.outcome() == ([1], [[11, 2, 4, 1]])
    network.queue(0, to=2, tries=(11, 2, 4, 3))
    assert network.outcome() == ([], [[11, 2, 4, 3]])


def test_an_error_probability_loses_its_share_of_the_frames(bench):
    network = bench(survey(ROW, mode="error_prob", links=[[0, 2, 0.25]]))
    assert sum(network.heard(0) == [2] for _ in range(200)) == pytest.approx(150, abs=20)


@pytest.mark.parametrize(("frequency", "receivers"), [(2412, []), (2422, []), (2437, [1])])
def test_a_hidden_sender_destroys_a_frame_unless_its_channel_is_far_enough(bench, frequency, receivers):
    network = bench(survey(ROW))
    network.queue(0, size=1000)
    network.queue(2, frequency=frequency, size=1000)
    assert network.outcome()[0] == receivers


def test_the_simultaneous_beacons_of_hidden_radios_mostly_arrive(bench):
    network = bench(survey(ROW))
    heard = []
    for _ in range(20):
        for sender in (0, 2):
            network.queue(sender, kind=0x80, tries=(0, 1))
        heard += network.outcome()[0]
    assert heard.count(1) > 30


def test_a_radio_hears_only_the_channel_on_which_it_last_sent(bench):
    network = bench(survey(ROW))
    for frequency in (2417, 2462):
        assert network.heard(2, frequency=frequency) == []
        assert network.heard(1) == [0]
        assert network.heard(2) == [1]
        assert network.heard(1) == [0, 2]


@pytest.mark.parametrize("departure", ["host_leaves", "host_down"])
def test_all_radios_of_a_host_go_off_with_it_and_an_unused_one_comes_on_when_it_sends(bench, departure):
    network = bench(survey([*ROW, radio(100, 2), radio(100, 2)], ports=survey(ROW)["ports"], unused=[4]))
    for _ in range(2):
        assert network.heard(1) == [0, 2, 3]
        getattr(network.network, departure)(2)
        assert (network.heard(1), network.network.neighborhood.of) == ([0], [(1,), (0,), ()])
        network.network.host_up(2)
    assert network.heard(4) == [1, 2, 3]


def test_the_records_name_hosts_and_never_an_access_point(bench):
    ports = [*(port("client", host, host) for host in range(3)), port("access_point", radio=3, bridge="ap")]
    network = bench(survey([*ROW, radio(50)], ports=ports), {"radio.queue": 1})
    for sender in (3, 3, 3, 1, 1, 1):
        network.queue(sender, size=1400, tries=(0, 1))
    network.scheduler.advance(1.0)
    network.network.record_traffic()
    links = [(record["from"], record["to"]) for record in network.records if record["kind"] == "radio_up"]
    assert sorted(links) == [(a, b) for a in range(3) for b in range(3) if a != b]
    assert [record["host"] for record in network.records if record["kind"] == "radio_overflow"] == [1]
    assert [record["broadcasts"] for record in network.records if record["kind"] == "radio_traffic"] == [4]


def test_under_a_scripts_own_medium_there_are_links_but_no_traffic_and_unknown_links_stay_so(bench):
    network = bench(survey(ROW), has_medium=True)
    network.network.record_traffic()
    assert {record["kind"] for record in network.records} == {"radio_up"}
    assert network.network.manifest_entries()["links"] == {"known": True, "reason": None}
    network.survey(1, survey(ROW, fading=2))
    network.survey(2, survey(ROW))
    assert "without fading" in network.network.manifest_entries()["links"]["reason"]


def test_the_trace_of_an_attached_run_is_what_the_surveys_saw(bench, tmp_path):
    (tmp_path / "trace.params").touch()
    network = bench(survey(ROW))
    assert not list(tmp_path.glob("trace.*"))
    for t, x in ((1, 200), (4, 200), (6, 220), (6, 999), (8, 260)):
        network.survey(t, survey([*ROW[:2], radio(x, 2)]))
    network.network.end()
    trajectory = mobility.read(tmp_path / scripted.MOVEMENTS).trajectories[2]
    assert [trajectory.position(t)[0] for t in (0, 4, 5, 7, 50)] == [200, 200, 210, 240, 260]
    assert network.network.manifest_entries()["notes"] == []


def test_a_station_without_a_position_leaves_no_trace(bench):
    network = bench(survey(ROW))
    network.survey(2, survey([*ROW[:2], radio(None, 2)]))
    network.network.end()
    notes = network.network.manifest_entries()["notes"]
    assert notes == ["the run has no trace and no map: some stations have no position"]
