"""Which frames of a station's monitor belong to the run. A list stands for the kernel's ring, which needs root."""

import socket
import struct
from contextlib import ExitStack

import pytest

from roamcast.emulation.capture import pcap, radiotap
from roamcast.emulation.worlds.mininet import monitors
from tests.extensions.deployment.fleet.laptop_time import LaptopTime
from tests.support.plans import chain_plan

RECEIVED = radiotap.header(6_000_000, 2412, -60) + b"\x08" + bytes(23)
BEACON_COPY = radiotap.sent_header(6_000_000, 2412, 1, False) + b"\x80" + bytes(23)


class Ring:
    def __init__(self, sock, blocks):
        self.socket = sock
        self.dropped = 5
        self.pending = []
        RINGS.append(self)

    def records(self):
        while self.pending:
            at, data = self.pending.pop(0)
            yield struct.pack("<4I", int(at), round(at % 1 * 1e9), len(data), len(data)), data


RINGS = []


@pytest.fixture
def opened(tmp_path, monkeypatch):
    """The monitors of three hosts, of which the last starts late."""
    RINGS.clear()
    with ExitStack() as stack:
        monkeypatch.setattr(monitors, "time", LaptopTime())
        monkeypatch.setattr(monitors, "Ring", Ring)
        monkeypatch.setattr(monitors, "open_ring", lambda *_: (stack.enter_context(socket.socket(socket.AF_UNIX)), 0))
        monkeypatch.setattr(monitors.os, "setns", lambda *_: None)
        plan = chain_plan(tmp_path, {"faults": [{"at": 6, "action": "start", "host": 2}]})
        stack.enter_context(plan.poll)
        yield monitors.Monitors(plan, [-1] * 3)


def test_a_capture_has_only_the_frames_of_the_run_while_its_host_was_on_the_air(opened, tmp_path):
    clock = monitors.time
    epoch = clock.time() + 1
    opened.discard()
    opened.begin(epoch)
    for delay, host, is_on in ((3, 1, False), (1, 1, False), (1, 1, True), (1, 1, True), (1, 2, True)):
        clock.sleep(delay)
        opened.switch(host, is_on)
    clock.sleep(1)
    opened.end()
    captured = []
    for host, ring in enumerate(RINGS):
        ring.pending = [(epoch + second - 0.5, RECEIVED + bytes([second])) for second in range(9)]
        ring.pending.append((epoch + 6.5, BEACON_COPY))
        ring.dropped += host
        opened.read(ring.socket.fileno())
        opened.files[host].flush()
        captured.append([data[-1] for _, data in pcap.read(tmp_path / f"captures/{host}.air.pcap")])
    assert captured == [[1, 2, 3, 4, 5, 6, 7], [1, 2, 5, 6, 7], [7]]
    assert opened.dropped == 3
