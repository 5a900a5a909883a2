"""The table `frames`: its columns, and the rows of a part of a capture."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import islice
from typing import Any, NamedTuple

import pyarrow as pa

from roamcast.analysis.captures import datagrams, headers, modulation
from roamcast.analysis.captures.packet import Packet, Part
from roamcast.analysis.captures.pcap import packets
from roamcast.analysis.captures.reassembly import Reassembler

BATCH = 5000  # rows
_OURS = tuple(datagrams.HEADER.magic + bytes([version]) for version in datagrams.VERSIONS)  # how a datagram begins
_UDP = re.compile(
    re.escape(datagrams.PORT.to_bytes(2, "big")) + b".{4}(?:%b)" % b"|".join(map(re.escape, _OURS)), re.DOTALL
)
CHANNEL = pa.struct([("node", pa.int64()), ("nonce", pa.int64()), ("sequence", pa.int64())])
MESSAGE = pa.struct(
    [
        ("type", pa.string()),
        ("envelope", pa.string()),
        ("bytes", pa.int64()),
        ("to", pa.list_(CHANNEL)),
        ("event", pa.string()),
        ("fields", pa.string()),
    ]
)


class Column(NamedTuple):
    name: str
    type: pa.DataType
    unit: str
    meaning: str


COLUMNS = (
    Column(
        "capture",
        pa.string(),
        "",
        "the file name up to its first dot (after a number, up to its endings); in a run, the id of the capturing host",
    ),
    Column("offset", pa.int64(), "B", "position of this row's data in the uncompressed file"),
    Column(
        "size",
        pa.int64(),
        "B",
        "size of this row's data in the file, including format headers; the rows cover everything except the file "
        "header and pcapng blocks without a packet",
    ),
    Column("time", pa.int64(), "ns", "time since 1970 by the capture's clock; null if not recorded"),
    Column("length", pa.int64(), "B", "frame length according to the capture"),
    Column("captured", pa.int64(), "B", "how much of the frame was captured"),
    Column(
        "interface",
        pa.int64(),
        "",
        "number of the capturing interface in a pcapng file, over all sections; 0 in pcap; "
        "the kernel's index in cooked v2",
    ),
    Column(
        "link",
        pa.string(),
        "",
        "`ethernet`, `radiotap`, `802.11`, `cooked`, `cooked outgoing`, or the number of another type",
    ),
    Column(
        "kind",
        pa.string(),
        "",
        "`data`; for 802.11 also `encrypted data`, `relayed data` (by an access point or a mesh point), "
        "`802.11 beacon`, `802.11 ack`, `rts`, `cts`, `probe` and others; `ip fragment`; in cooked frames also "
        "`loopback` and `monitor`",
    ),
    Column(
        "signal",
        pa.int64(),
        "dBm",
        "signal strength; null if not recorded, as for frames that the capturing radio sent",
    ),
    Column("rate", pa.float64(), "bit/s", "data rate; null if not recorded"),
    Column("frequency", pa.int64(), "MHz", "channel frequency; null if not recorded"),
    Column("air", pa.int64(), "B", "size of the 802.11 frame, including its check sequence; null for Ethernet"),
    Column(
        "trailer",
        pa.int64(),
        "B",
        "what follows the packet in an Ethernet frame, such as a check sequence; "
        "plus the extra length of a cooked header",
    ),
    Column("airtime", pa.float64(), "s", "how long the frame took on the air; null if its rate is not recorded"),
    Column("retry", pa.bool_(), "", "the frame is a retransmission; null for Ethernet"),
    Column("retries", pa.int64(), "", "how often the capturing radio repeated this frame of its own; otherwise null"),
    Column("failed", pa.bool_(), "", "this frame of the capturing radio was never acknowledged; null for other frames"),
    Column("station", pa.string(), "", "the transmitter's Ethernet address; null if the frame has none"),
    Column("target", pa.string(), "", "the recipient's Ethernet address; in cooked frames `host`, `group` or `other`"),
    Column("cell", pa.string(), "", "the BSSID of an ad hoc data frame; null for other frames"),
    Column("source", pa.string(), "", "IP address"),
    Column("destination", pa.string(), "", "IP address"),
    Column("sender", pa.int64(), "", "for a Roamcast datagram, the node that transmitted it"),
    Column("epoch", pa.int64(), "", "the sender's boot epoch"),
    Column(
        "counter",
        pa.int64(),
        "",
        "datagram counter; increases by one per datagram within a node's life; a copy has that of its unicast",
    ),
    Column("authenticated", pa.bool_(), "", "the datagram has an authentication tag; the tag is not verified"),
    Column("bytes", pa.int64(), "B", "size of the datagram (UDP payload)"),
    Column(
        "messages",
        pa.list_(MESSAGE),
        "",
        "the datagram's [messages](../how-to/captures.md#query-frames)",
    ),
    Column("malformed", pa.string(), "", "the defect, as a keyword, a colon and details; null if there is none"),
)
SCHEMA = pa.schema([(column.name, column.type) for column in COLUMNS])


def batches(part: Part, capture: str) -> Iterator[pa.RecordBatch]:
    """The rows of a part, some thousands at a time. Raises OSError."""
    found = _rows(part, capture)
    while rows := list(islice(found, BATCH)):
        columns = zip(*rows, strict=True)
        yield pa.record_batch(
            [pa.array(values, column.type) for values, column in zip(columns, COLUMNS, strict=True)], schema=SCHEMA
        )


def _rows(part: Part, capture: str) -> Iterator[tuple[Any, ...]]:
    before, reassembler = headers.Layers(), Reassembler()
    for packet in packets(part):
        head = (capture, packet.offset, packet.size, packet.time, packet.length, len(packet.data))
        if packet.link is None:
            yield (*head, *[None] * (len(COLUMNS) - len(head) - 1), packet.fault)
            continue
        found = headers.read(packet.link, packet.length or 0, packet.data, packet.checked, reassembler)
        link = headers.COOKED_OUT if found.outgoing else headers.LINKS.get(packet.link, str(packet.link))
        yield (*head, found.interface or packet.interface, link, *_contents(packet, found, before))
        before = found


def _airtime(found: headers.Layers, before: headers.Layers) -> float | None:
    """s. Of the frames in an aggregate, only the first has a preamble."""
    if found.sent is None or found.air is None:
        return None
    if found.aggregate is None:  # some drivers show an aggregate only by giving all its frames one stamp
        follows = 0 != found.stamp == before.stamp
    else:
        follows = found.aggregate == before.aggregate and not before.last
    follows &= found.station == before.station
    if not found.sent.aggregates or found.aggregate is None and not follows:
        return found.sent.seconds(found.air)
    size = modulation.DELIMITER + found.air + -found.air % 4
    return 8 * size / found.sent.rate if follows else found.sent.seconds(size)


def _contents(packet: Packet, found: headers.Layers, before: headers.Layers) -> tuple[Any, ...]:
    """The columns from `kind` on. `before`: the capture's previous frame."""
    datagram, unread = datagram_of(found, packet.fault)
    fault = packet.fault or found.fault or unread
    ours: tuple[Any, ...] = (None,) * 6
    if datagram is not None:
        ours = (
            datagram.sender,
            datagram.epoch,
            datagram.counter,
            datagram.authenticated,
            len(found.payload or b""),
            [message._asdict() for message in datagram.messages],
        )
    return (
        found.kind,
        found.signal,
        found.rate,
        found.frequency,
        found.air,
        found.trailer,
        _airtime(found, before),
        found.retry,
        found.retries,
        found.failed,
        found.station,
        found.target,
        found.cell,
        found.source,
        found.destination,
        *ours,
        fault,
    )


def datagram_of(found: headers.Layers, fault: str | None) -> tuple[datagrams.Datagram | None, str | None]:
    """The datagram of ours in a frame, or why it is not read; neither if there is none, or the frame has a fault."""
    if fault or found.fault:
        return None, None
    if (why := _unread(found)) or found.payload is None or datagrams.PORT not in (found.ports or ()):
        return None, why
    try:
        return datagrams.read(found.payload), None
    except datagrams.Malformed as error:
        return None, str(error)


def _unread(found: headers.Layers) -> str | None:
    """Why a datagram of ours in this frame is not read, so that it does not pass for other people's traffic."""
    foreign = found.payload if found.ports and datagrams.PORT not in found.ports else None
    if _UDP.search(found.unread or foreign or b""):
        return "unread: a datagram in an aggregate or a tunnel, or behind an extension or damaged header"
    if found.ports and foreign and foreign.startswith(_OURS):
        return f"unread: a datagram on UDP port {found.ports[1]}; only port {datagrams.PORT} is read"
    return None
