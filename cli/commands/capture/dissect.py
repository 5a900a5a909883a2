"""`roamcast capture dissect`: print a capture with one line per frame, or write the Wireshark dissector."""

import argparse
import json
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli.console import info
from roamcast.cli.keys import add_keys_argument, load_secrets

if TYPE_CHECKING:
    from roamcast.analysis.captures.headers import Headers
    from roamcast.analysis.captures.packet import Packet
    from roamcast.emulation.capture.dissect import Declared
    from roamcast.node.schema.description import Wire

HELP = "print a capture, or write the dissector for Wireshark"
DECLARATION_BYTES = 1 << 16  # A node declares its parts' messages within this many bytes of its first records.


class Arguments(argparse.Namespace):
    capture: Path | None
    out: Path | None
    keys: Path | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    group = parser.add_mutually_exclusive_group(required=True)
    group.add_argument("capture", type=Path, nargs="?", help="capture to print, such as captures/N.pcap of a run")
    group.add_argument(
        "--out",
        type=Path,
        metavar="FILE",
        help="write the dissector (Lua) to FILE, for example in Wireshark's plug-in folder",
    )
    add_keys_argument(parser)


def run(args: Arguments) -> int:
    from roamcast.cli.console import print_lines
    from roamcast.cli.errors import UserError
    from roamcast.cli.hosts import describe_owner
    from roamcast.emulation.capture import dissect
    from roamcast.util.atomic_write import write_atomic

    try:
        if args.out is not None:
            write_atomic(args.out, dissect.wireshark_lua())
            print(f"{args.out}: written; for example: tshark -X lua_script:{args.out} -r captures/0.pcap")
        elif args.capture is not None:  # one of the two is required
            if owner := describe_owner(args.capture):
                info(owner)
            print_lines(lines(args.capture, load_secrets(args.keys)))
    except OSError as error:
        hint = (
            "choose another with --out" if args.out is not None else "give captures/N.pcap of a run, or another capture"
        )
        raise UserError(f"{error.filename}: {error.strerror}; {hint}") from None
    except ValueError as error:
        raise UserError(str(error)) from None
    return 0


def lines(path: Path, secrets: tuple[bytes, ...] = ()) -> Iterator[str]:
    """Yield one line per frame: UTC time of day, addresses, messages, and the signal or retries if recorded.

    Raises OSError. Raises ValueError for an empty, truncated or damaged capture, after yielding the readable frames,
    and likewise NewerFormatError if all its datagrams are of a later version.
    """
    from roamcast.analysis.captures import datagrams, pcap
    from roamcast.analysis.captures.headers import decode_headers
    from roamcast.analysis.captures.reassembly import Reassembler
    from roamcast.analysis.io.wire import wire_beside
    from roamcast.migrations.formats import Format

    wire = wire_beside(path)
    if pcap.format_error(path):
        raise ValueError(f"{path}: not a capture; give a pcap file, such as captures/0.pcap of a run")
    declared = _declared_fields(path.resolve().parent.parent) if wire else {}
    empty = True
    versions: set[int] = set()
    reassembler = Reassembler()
    for packet in pcap.read_packets(pcap.FileSplit(path)):
        error = packet.error or ""
        if packet.link_type is not None:
            empty = False
            frame = decode_headers(packet.link_type, packet.length or 0, packet.data, packet.has_fcs, reassembler)
            if version := datagrams.claimed_version(frame.payload or b""):
                versions.add(version)
            yield _format_frame(packet, packet.link_type, frame, secrets, wire, declared)
        if error.startswith(("cut:", "gzip:")):
            raise ValueError(
                f"{path}: ends within a frame; the last one shown may be incomplete, and the rest is missing"
            )
        if error.startswith(("dropped:", "filtered:")):
            yield f"({error})"
        elif packet.link_type is None:
            raise ValueError(
                f"{path}: damaged here, and the rest is missing; `roamcast capture frames` reads past damage"
            )
    if empty:
        raise ValueError(f"{path}: a capture without frames")
    if versions and wire is None:
        Format("datagrams", datagrams.HEADER.version).refuse_newer(min(versions), path)


def _declared_fields(run: Path) -> Declared:
    """Return the fields of the parts' own messages. All nodes count, because clients and brokers run other parts."""
    declared: dict[str, list[str]] = {}
    for path in run.glob("nodes/*.jsonl"):
        with path.open("rb") as file:
            lines = [line for line in file.readlines(DECLARATION_BYTES) if b'"part_declared"' in line]
        with suppress(ValueError, KeyError):  # a damaged line
            declared |= {one["name"]: one["fields"] for one in map(json.loads, lines) if one["what"] == "message"}
    return declared


def _format_frame(
    packet: Packet, link: int, frame: Headers, secrets: tuple[bytes, ...], wire: Wire | None, declared: Declared
) -> str:
    from roamcast.analysis.captures import datagrams
    from roamcast.analysis.captures.decode import extract_datagram
    from roamcast.emulation.capture import dissect
    from roamcast.topologies.scenario.errors import one_line

    timestamp = "(no time)"
    if packet.time is not None:
        timestamp = datetime.fromtimestamp(packet.time / 10**9, UTC).time().isoformat("microseconds")
    payload = frame.payload
    note = ""
    if payload and datagrams.is_encrypted(payload, wire):
        if plain := datagrams.decrypt(payload, secrets):
            payload = plain
            note = " (decrypted)"
        else:
            note = " (the keys do not fit)" if secrets else " (needs --keys)"
    # scapy misses datagrams behind some headers of 802.11, and takes one that ICMP quotes for a frame's own
    datagram = payload and datagrams.PORT in (frame.ports or ()) and dissect.datagram_summary(payload, wire, declared)
    summary = f"{frame.source} > {frame.destination} {datagram}" if datagram else dissect.summary(link, packet.data)
    if frame.fragment and not datagram:
        summary = f"{frame.source} > {frame.destination} UDP fragment at offset {frame.fragment.offset}"
    line = f"{timestamp} {summary}{note}"
    if frame.signal is not None:
        line += f" {frame.signal} dBm"
    if frame.retries:
        line += f" (sent {frame.retries + 1} times)"
    if frame.failed:
        line += " (not acknowledged)"
    if packet.error:
        line += f" ({packet.error})"
    elif len(packet.data) < (packet.length or 0):
        line += f" (only {len(packet.data)} of {packet.length} bytes were captured)"
    if (
        error := frame.error if packet.error else extract_datagram(frame, secrets=secrets, wire=wire)[1]
    ):  # scapy validates less than a node
        line += f" (malformed: {error})"
    return one_line(line)
