"""Transmissions from the packet captures of an emulation.

The worlds netns and hwsim also log the medium's decision on each attempt. Without that log, a frame counts as received
by the hosts whose captures hold it. Fragments do not name their event, so they are not found.
"""

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

import cbor2

from roamcast.analysis.captures.decode import decode_frames, extract_datagram
from roamcast.analysis.captures.files import list_captures
from roamcast.analysis.captures.headers import decode_headers
from roamcast.analysis.captures.pcap import FileSplit, read_packets
from roamcast.analysis.io.filesystem import AnyPath
from roamcast.analysis.io.run import Run
from roamcast.analysis.io.wire import wire_of
from roamcast.analysis.network.transmission import Transmission, radio_transmission

MEDIUM_LOG = "medium.jsonl"
TIME_TOLERANCE = 1e-5  # s between a frame's timestamps in its sender's capture and in the medium's log


class _Frame(NamedTuple):
    """A frame with the event, as one host has captured it."""

    t: float  # s
    host: int
    sender: int
    datagram: tuple[int, int]  # the sender's epoch and counter
    target: str | None  # the MAC address, or None for a broadcast
    recipients: list[int] | None  # as far as the message names them
    message: str


def captured_transmissions(run: Run, event: str) -> list[Transmission]:
    """Return the transmissions of an event that the hosts' captures hold. Raises OSError."""
    folder = run.path / "captures"
    has_log = (folder / MEDIUM_LOG).is_file()
    paths = dict.fromkeys(  # only the files N.pcap share the log's timestamps
        (host, folder / f"{host}.pcap" if has_log else capture.path)
        for capture in list_captures(folder)[0]
        if (host := capture.host) is not None
    )
    frames = sorted((frame for host, path in paths for frame in _frames(run, host, path, event)), key=_time)
    sent = [frame for frame in frames if frame.host == frame.sender]
    if has_log:
        return list(_logged_attempts(run, sent))
    hosts = {_own_address(run, host, path): host for host, path in paths}
    return list(_matched_frames(sent, frames, hosts))


def _time(frame: _Frame) -> float:
    return frame.t


def _frames(run: Run, host: int, path: AnyPath, event: str) -> Iterator[_Frame]:
    is_encrypted = run.scenario.get("node", {}).get("encryption")
    encoded_id = b"" if is_encrypted else b"".join(cbor2.dumps(int(number)) for number in event.split("."))
    candidates = (packet for packet in read_packets(FileSplit(path)) if packet.time and encoded_id in packet.data)
    epoch = round((run.epoch or 0.0) * 1e9)
    for batch in decode_frames(candidates, str(host), wire=wire_of(run)):
        for row in batch.to_pylist():
            for message in row["messages"] or ():
                if message["event"] == event:
                    yield _Frame(
                        t=(row["time"] - epoch) / 1e9,
                        host=host,
                        sender=row["sender"],
                        datagram=(row["epoch"], row["counter"]),
                        target=None if row["broadcast"] else row["target"],
                        recipients=[recipient["node"] for recipient in message["to"]] or None,
                        message=message["type"],
                    )


def _logged_attempts(run: Run, sent: Iterable[_Frame]) -> Iterator[Transmission]:
    """Yield the attempts of the frames. A capture holds only the first, and a radio finishes one frame at a time."""
    by_sender = defaultdict(list)
    for frame in sent:
        by_sender[frame.sender].append(frame)
    current: dict[int, _Frame | None] = {}  # by sender
    with (run.path / "captures" / MEDIUM_LOG).open("rb") as file:
        for row in (json.loads(line) for line in file if line.endswith(b"\n")):
            t = row["t"]
            sender = row["from"]
            if row["try"] == 1:
                current[sender] = next((one for one in by_sender[sender] if abs(one.t - t) < TIME_TOLERANCE), None)
            if found := current.get(sender):
                recipients, attempt = (found.recipients, None) if row["to"] is None else ([row["to"]], row["try"])
                outcomes = _logged_outcomes(run.upgrade.attempt(row))
                yield radio_transmission(found.message, t, t, sender, recipients, attempt, *outcomes)


def _logged_outcomes(row: dict[str, Any]) -> tuple[list[int], list[int], list[int], list[int]]:
    """Return the hosts that received the frame, those where it collided, their interferers if known, and the rest."""
    noisy = [host for host, other in zip(row["collided"], row["interferers"], strict=False) if other < 0]
    collided = [host for host in row["collided"] if host not in noisy]
    interferers = [other for other in row["interferers"] if other >= 0]
    return row["delivered"], collided, interferers, row["lost"] + noisy


def _matched_frames(
    sent: Iterable[_Frame], frames: Iterable[_Frame], hosts: dict[str | None, int]
) -> Iterator[Transmission]:
    """Yield a transmission for each datagram, with the hosts that captured it. `hosts` is by MAC address."""
    captured_by = defaultdict(set)
    for frame in frames:
        if frame.host != frame.sender:
            captured_by[frame.sender, frame.datagram].add(frame.host)
    first: dict[tuple[int, tuple[int, int]], _Frame] = {}
    for frame in sent:
        first.setdefault((frame.sender, frame.datagram), frame)
    for key, frame in first.items():
        recipients = [hosts[frame.target]] if frame.target and frame.target in hosts else frame.recipients
        receivers = {
            "received": sorted(captured_by[key]),
            "unconfirmed": [host for host in recipients or () if host not in captured_by[key]],
        }
        receivers = {outcome: found for outcome, found in receivers.items() if found}
        yield Transmission(frame.t, frame.t, frame.sender, recipients, None, frame.message, receivers, {})


def _own_address(run: Run, host: int, path: AnyPath) -> str | None:
    """Return the MAC address from which a host has sent its first datagram."""
    wire = wire_of(run)
    for packet in read_packets(FileSplit(path)):
        if packet.link_type is not None and packet.length is not None:
            headers = decode_headers(packet.link_type, packet.length, packet.data, packet.has_fcs)
            datagram, _ = extract_datagram(headers, with_fields=False, wire=wire)
            if datagram is not None and datagram.sender == host:
                return headers.station
    return None
