"""Reading the kernel's ring of frames. A file stands for the packet socket, which needs root."""

import os
import struct
from types import SimpleNamespace

import pytest

from roamcast.emulation.capture import pcap, sniffer

BLOCK = 4096


class PacketSocket:
    """`name` is empty once the interface is gone, and `kind` is its hardware type."""

    def __init__(self, path):
        self._file = path.open("w+b")
        self._file.truncate(BLOCK * sniffer.BLOCKS)
        self.fileno, self.close = self._file.fileno, self._file.close
        self.name, self.kind = "wlan0", 1
        self.drops = self.error = self._blocks = 0

    def release(self, *frames):
        """Fill the next block (struct tpacket_block_desc and tpacket3_hdr). A frame's second is its first byte."""
        block = struct.pack("=5I", 0, 0, 1, len(frames), 48).ljust(48, b"\0")
        for frame in frames:
            header = struct.pack("=6IH", 80, frame[0], 5, len(frame), 999, 0, 32)
            block += (header.ljust(32, b"\0") + frame).ljust(80, b"\0")
        os.pwrite(self.fileno(), block, self._blocks % sniffer.BLOCKS * BLOCK)
        self._blocks += 1

    def getsockname(self):
        return self.name, 3, 0, self.kind, b""

    def getsockopt(self, level, option, size=None):
        if size is None:
            error, self.error = self.error, 0
            return error
        drops, self.drops = self.drops, 0
        return struct.pack("=3I", 1000, drops, 77)


@pytest.fixture
def sockets(tmp_path, monkeypatch):
    """The sockets that have been opened."""

    def open_ring(interface):
        sockets.append(PacketSocket(tmp_path / f"ring{len(sockets)}"))
        return sockets[-1], pcap.ETHERNET

    sockets = []
    monkeypatch.setattr(sniffer, "BLOCK", BLOCK)
    monkeypatch.setattr(sniffer, "open_ring", open_ring)
    monkeypatch.setattr(sniffer, "time", SimpleNamespace(sleep=float))
    return sockets


def test_each_frame_and_each_drop_counts_once_however_often_the_ring_goes_round(sockets, tmp_path):
    capture = sniffer.Sniffer("wlan0", tmp_path / "all.pcap")
    frames = [bytes([number]) * (1 + number % 7) for number in range(80)]
    for first in range(0, 80, 2):
        capture.take()
        sockets[0].release(*frames[first : first + 2])
        sockets[0].drops = 3
    capture.close()
    assert list(pcap.read(tmp_path / "all.pcap")) == [(frame[0] * 10**9 + 5, frame) for frame in frames]
    assert (capture.frames, capture.dropped) == (80, 120)


def test_a_capture_outlasts_its_interface_but_not_a_change_to_monitor_mode(sockets, tmp_path):
    def steps():
        sockets[0].release(b"a")
        sockets[0].error = 100
        yield True
        sockets[0].name = ""
        yield True
        yield True
        sockets[1].release(b"b")
        yield True
        sockets[1].kind = 803
        yield True
        yield False

    capture = sniffer.Sniffer("wlan0", tmp_path / "all.pcap")
    with pytest.raises(sniffer.SnifferError, match="ends after 2 frames"):
        capture.run(steps().__next__)
    assert ([frame for _, frame in pcap.read(tmp_path / "all.pcap")], capture.interruptions) == ([b"a", b"b"], 1)


def test_frames_drops_and_interruptions_add_up_over_several_outages(sockets, tmp_path):
    def steps():
        for drops in (400, 20, 1):
            sockets[-1].release(b"a", b"b")
            sockets[-1].drops = drops
            sockets[-1].error = 100
            sockets[-1].name = ""
            yield True  # the ring is closed
            yield True  # and another one is opened
        yield False

    capture = sniffer.Sniffer("wlan0", tmp_path / "all.pcap")
    capture.run(steps().__next__)
    assert (capture.frames, capture.dropped, capture.interruptions) == (6, 421, 3)
