"""What the carrier makes of the stations' frames and the driver's answers. Lists stand for the kernel's rings."""

import socket
import struct
from contextlib import ExitStack
from types import SimpleNamespace
from unittest.mock import MagicMock, call

import pytest

from roamcast.emulation import addresses
from roamcast.emulation.capture import pcap
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.medium.stations import Stations
from roamcast.emulation.realtime.plan import CarrierContext, Interface
from roamcast.emulation.worlds.mininet import carrier, snr
from tests.support.plans import chain_plan, overdue_scheduler

EPOCH = 1_800_000_000


class Bench:
    def __init__(self, plan, monkeypatch, stack):
        def ring(sock, blocks):
            self.rings.append(SimpleNamespace(socket=stack.enter_context(sock), records=list, dropped=5))
            return self.rings[-1]

        self.rings, self.records = [], []
        self.monitors = MagicMock(hosts={}, files={}, dropped=100, missing=[2])
        self.qos_maps = MagicMock()
        monkeypatch.setattr(carrier, "Ring", ring)
        monkeypatch.setattr(carrier, "Monitors", lambda *_: self.monitors)
        monkeypatch.setattr(carrier, "QosMaps", self.qos_maps)
        monkeypatch.setattr(
            carrier, "time", SimpleNamespace(time=float, sleep=float, time_ns=lambda: (EPOCH + 5) * 10**9)
        )
        plan.network, self.driver = Channel.pair()
        for resource in (plan.poll, plan.network, self.driver):
            stack.callback(resource.close)
        self.plan = plan
        self.scheduler = overdue_scheduler()
        self.endpoints = [socket.socket(socket.AF_UNIX).detach() for _ in range(3)]
        context = CarrierContext(
            plan, self.endpoints, [10, 11, 12], Stations(3, {}), self.scheduler, self._record, print
        )
        self.carrier = carrier.WmediumdCarrier(context)

    def _record(self, kind, **fields):
        self.records.append((kind, *fields.values()))


@pytest.fixture
def bench(tmp_path, monkeypatch):
    def bench(overrides=None, **attributes):
        plan = chain_plan(tmp_path, {"run.world": "mininet", "run.capture": True} | (overrides or {}))
        for name, value in attributes.items():
            setattr(plan, name, value)
        return Bench(plan, monkeypatch, stack)

    with ExitStack() as stack:
        yield bench


def test_a_station_captures_the_frames_of_the_run_and_counts_those_of_others_as_receptions(bench, tmp_path):
    bench = bench()
    own, other = (b"\xff" * 6 + addresses.mac(host) + b"\x08\x00" for host in (1, 0))
    seen = [(-1, other), (1, own), (2, other), (3, other), (6, other)]
    bench.carrier.begin(EPOCH)
    bench.carrier.discard()
    bench.rings[1].dropped += 7
    bench.rings[1].records = lambda: [(struct.pack("<4I", EPOCH + t, 250_000_000, 14, 14), data) for t, data in seen]

    bench.carrier.end()

    for file in bench.carrier.files():
        file.flush()
    captured = [[data for _, data in pcap.read(tmp_path / f"captures/{host}.pcap")] for host in range(3)]
    assert (captured, bench.carrier.air.receptions) == ([[], [own, other, other], []], 2)
    assert bench.monitors.queueing_delay.queued.call_args_list == [call(1, EPOCH + 1.25, own)]
    assert bench.monitors.method_calls[:3] == [call.begin(EPOCH), call.discard(), call.end()]
    assert bench.carrier.manifest_entries().items() >= {"capture_drops": 107, "without_monitor": 1}.items()


def test_an_interface_that_goes_down_is_recorded_and_reaches_wmediumd_before_the_next_step(bench):
    bench = bench()
    bench.carrier.begin(EPOCH)
    bench.scheduler.advance(0.01)
    assert bench.driver.receive(0) == {"snrs": []}
    bench.driver.send({"survey": None})
    bench.carrier.read(bench.plan.network.fileno())
    bench.records.clear()

    bench.carrier.switch_interface(2, False)
    bench.scheduler.advance(0.02)

    assert bench.driver.receive(0) == {"snrs": [[1, 2, snr.NO_LINK]]}
    assert sorted(bench.records) == [("radio_down", 1, 2), ("radio_down", 2, 1)]
    assert bench.monitors.switch.call_args_list == [call(2, False)]


def test_every_radio_gets_its_qos_map_each_second_and_only_radios_count_drops(bench, monkeypatch):
    interfaces = {0: Interface("bat0", "aa", "", radios=["a", "bb"]), 1: Interface("eth0", "bb", "", wired=True)}
    bench = bench(interfaces=interfaces, access_points=[(20, "ap1")])
    bench.carrier.begin(EPOCH)
    bench.scheduler.advance(2.5)
    assert bench.qos_maps.call_args == call([(20, "ap1"), (10, "a"), (10, "bb"), (12, "wlan0")])
    assert bench.qos_maps().apply.call_count == 3

    monkeypatch.setattr(carrier, "device_drops", len)
    monkeypatch.setattr(carrier.radio, "dropped", lambda name: 100)
    assert (bench.carrier.dropped(0, "bat0"), bench.carrier.dropped(2, "wlan0")) == (203, 105)


def test_the_links_of_a_users_network_come_from_the_drivers_survey(bench):
    bench = bench({"mininet.cli": True})
    places = [[0, 0, 0], [100, 0, 0], [200, 0, 0]]
    bench.driver.send({"survey": {"cells": ["a"] * 3, "errors": [[0, 2, 0.0]], "places": places}})
    bench.carrier.read(bench.plan.network.fileno())
    assert bench.records == [("radio_up", 0, 2), ("radio_up", 2, 0)]
    assert bench.carrier.manifest_entries()["links"] == {"known": True, "reason": None}
