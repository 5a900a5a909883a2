"""captures/N.pcap in a script's network, taken at each node's interface.

The medium cannot write these: it never sees the frames on a cable, and others only encrypted or wrapped for a mesh.
"""

import math
import select
import socket
import struct
import time
from collections.abc import Iterator, Sequence

from roamcast.emulation.capture.pcap import ETHERNET, file_header
from roamcast.emulation.capture.sniffer import BLOCK_TIMEOUT, Ring, open_ring
from roamcast.emulation.realtime.plan import Plan
from roamcast.emulation.records import AppendOnlyFile, room_for_records

BLOCKS = 8  # of 256 KiB each, in a ring


def open_interface(interface: str) -> int:
    """Return the descriptor of a capture ring for an interface of this namespace. Raises SnifferError."""
    sock, _ = open_ring(interface, BLOCKS)
    sock.setblocking(False)
    return sock.detach()


class InterfaceCaptures:
    """Reads the rings, and writes the files unless the scenario disables captures."""

    def __init__(self, plan: Plan, descriptors: Sequence[int]) -> None:
        """`descriptors` has each host's result of `open_interface`. They are registered with `plan.poll`."""
        self.hosts = {descriptor: host for host, descriptor in enumerate(descriptors)}
        self.files: list[AppendOnlyFile] = []
        self._rings = [Ring(socket.socket(fileno=descriptor), BLOCKS) for descriptor in descriptors]
        self._start = math.inf  # Unix seconds; frames outside this span are left out
        self._end = math.inf
        for host, descriptor in enumerate(descriptors):
            plan.poll.register(descriptor, select.EPOLLIN)
            if plan.scenario.run.capture:
                path = plan.path / "captures" / f"{host}.pcap"
                limit = plan.scenario.run.capture_limit
                self.files.append(AppendOnlyFile(path, file_header(ETHERNET), limit, room_for_records(plan.hosts)))

    @property
    def dropped(self) -> int:
        """The frames that were not read in time."""
        return sum(ring.dropped for ring in self._rings)

    def begin(self, epoch: float) -> None:
        """Capture from `epoch` (Unix seconds) on, and forget the earlier drops."""
        for ring in self._rings:
            list(ring.records())
            ring.dropped = 0
        self._start = epoch

    def read(self, host: int) -> list[bytes]:
        """Capture and return the frames that a host has sent or received since the last call. Raises DiskFull."""
        frames = []
        for header, frame in self._records(host):
            frames.append(frame)
            if self.files:
                self.files[host].append(header + frame)
        return frames

    def end(self) -> None:
        """Capture the last frames. The kernel takes up to two timeouts to release a ring's current block."""
        self._end = time.time()
        time.sleep(2.5e-3 * BLOCK_TIMEOUT)
        for host in self.hosts.values():
            self.read(host)

    def _records(self, host: int) -> Iterator[tuple[bytes, bytes]]:
        ring = self._rings[host]
        ring.socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)  # or an interface that is down stays readable
        for header, frame in ring.records():
            seconds, nanoseconds = struct.unpack_from("<II", header)
            if self._start <= seconds + nanoseconds * 1e-9 <= self._end:
                yield header, frame
