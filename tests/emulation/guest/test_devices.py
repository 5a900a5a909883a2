"""The two ends of the messages to real devices. Whole runs are in tests/extensions/deployment/hardware_in_the_loop."""

import threading
import time
from types import SimpleNamespace

import pytest

from roamcast.emulation.guest import devices
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.plan import RealDevices

OFFSET = 5000.0  # s by which the guest's clock is behind


def test_requests_and_the_start_arrive_on_the_outer_clock_and_replies_at_their_host(tmp_path, monkeypatch):
    def monotonic():
        return time.monotonic() - (0.0 if threading.current_thread() is outer_thread else OFFSET)

    def serve():
        while not done.wait(0.001):
            outside.exchange()

    monkeypatch.setattr(devices, "time", SimpleNamespace(monotonic=monotonic))
    relays = {}
    channels = {}
    for host in (3, 7):
        relays[host], channels[host] = Channel.pair()
    starts = []
    done = threading.Event()
    real = RealDevices(channels=channels, announce=starts.append)
    outside = devices.Outside(tmp_path, real)
    inside = devices.Inside(tmp_path, [3, 7])
    outer_thread = threading.Thread(target=serve)
    outer_thread.start()
    try:
        inside.compare_clocks()
        inside.announce(10.0)
        for host in (7, 3, 7):
            inside.channels[host].send({"start": host, "sent": 12.0})
            request = relays[host].receive(60)
            assert request == {"start": host, "sent": pytest.approx(OFFSET + 12, abs=real.clock_error + 1e-6)}
            relays[host].send({"host": host, "code": 0})
            assert inside.channels[host].receive(60) == {"host": host, "code": 0}
    finally:
        done.set()
        outer_thread.join()
        inside.channels[3].close()
    assert starts == [pytest.approx(OFFSET + 10, abs=real.clock_error + 1e-6)]
    assert 0 < real.clock_error < 1
