"""The lines of `roamcast dissect`. Files, times and signals are read as in `roamcast frames`; scapy names the rest."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from roamcast.analysis.frames.packet import Packet


def lines(path: Path) -> Iterator[str]:
    """One line per frame: the time of day (UTC; `sim` starts at midnight), the addresses, the messages, and the signal
    or retries if the capture has them.

    Raises OSError. Raises ValueError for a file that is not a capture, has no frames, or is cut or damaged, after
    yielding the frames before that point.
    """
    from roamcast.analysis.frames import capture, pcapng

    whole = capture.parts(path, sys.maxsize)[0]
    if whole.form not in ("pcap", "pcapng"):
        raise ValueError(f"{path}: not a capture; give a pcap file, such as captures/0.pcap of a run")
    empty = True
    for packet in capture.packets(whole):
        fault = packet.fault or ""
        if packet.link is not None:
            empty = False
            yield _line(packet, packet.link)
        if fault.startswith(("cut:", "gzip:")):
            raise ValueError(
                f"{path}: ends within a frame; the last one shown may be incomplete, and the rest is missing"
            )
        if fault.startswith(("dropped:", pcapng.FILTERED, pcapng.UNKNOWN, f"block: {pcapng.MISCOUNTED}")):
            yield f"({fault})"
        elif packet.link is None:
            raise ValueError(f"{path}: damaged here, and the rest is missing; `roamcast frames` reads past damage")
    if empty:
        raise ValueError(f"{path}: a capture without frames")


def _line(packet: Packet, link: int) -> str:
    from roamcast.analysis.frames import datagrams, layers
    from roamcast.analysis.frames.table import datagram_of
    from roamcast.emulation.capture import dissect
    from roamcast.topologies.errors import one_line

    when = "(no time)"
    if packet.time is not None:
        when = datetime.fromtimestamp(packet.time / 10**9, UTC).time().isoformat("microseconds")
    found = layers.read(link, packet.length or 0, packet.data, packet.checked)
    # scapy misses datagrams behind some headers of 802.11, and takes one that ICMP quotes for a frame's own
    ours = found.payload and datagrams.PORT in (found.ports or ()) and dissect.datagram_summary(found.payload)
    what = f"{found.source} > {found.destination} {ours}" if ours else dissect.summary(link, packet.data)
    line = f"{when} {what}"
    if found.signal is not None:
        line += f" {found.signal} dBm"
    if found.retries:
        line += f" (sent {found.retries + 1} times)"
    if found.failed:
        line += " (not acknowledged)"
    if packet.fault:
        line += f" ({packet.fault})"
    elif len(packet.data) < (packet.length or 0):
        line += f" (only {len(packet.data)} of {packet.length} bytes were captured)"
    if fault := found.fault or datagram_of(found, packet.fault)[1]:  # scapy believes more than a node does
        line += f" (malformed: {fault})"
    return one_line(line)
