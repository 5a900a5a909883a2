"""The table `frames`: its columns, and the conversion of packets to rows.

The conversion has two steps. `read_headers` needs the frames in their file's order. `decode_payloads` takes them in any
order, and decodes equal datagrams once, so Spark brings the copies from all captures together between the steps.
"""

import re
from collections.abc import Collection, Iterable, Iterator
from itertools import islice
from typing import Any, NamedTuple

import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.captures import datagrams
from roamcast.analysis.captures.airtime import AMPDU_DELIMITER, DefaultRates, estimate_airtime
from roamcast.analysis.captures.headers import COOKED_OUT, LINK_NAMES, LOOPBACK, MONITOR, Headers, decode_headers
from roamcast.analysis.captures.packet import Packet
from roamcast.analysis.captures.reassembly import Reassembler
from roamcast.analysis.io.comments import format_comment
from roamcast.node.schema.description import Wire
from roamcast.node.schema.ieee80211 import EXTRA_HEADER_BYTES

BATCH_ROWS = 5000
_PREFIXES = tuple(datagrams.HEADER.magic + bytes([version]) for version in range(1, datagrams.HEADER.version + 1))
_UDP_HEADER = re.compile(  # from the destination port to the start of a datagram
    re.escape(datagrams.PORT.to_bytes(2, "big")) + b".{4}(?=%b)" % re.escape(datagrams.HEADER.magic), re.DOTALL
)
_STR = pa.string()
_INT = pa.int64()
_FLOAT = pa.float64()
_BOOL = pa.bool_()
_RECIPIENTS = pa.list_(pa.struct(dict.fromkeys(datagrams.Recipient._fields, _INT)))
MESSAGE = pa.struct({"type": _STR, "envelope": _STR, "bytes": _INT, "to": _RECIPIENTS, "event": _STR, "fields": _STR})


class Column(NamedTuple):
    """A documented column."""

    name: str
    type: pa.DataType
    unit: str
    meaning: str


COLUMNS = (
    Column(
        "capture",
        _STR,
        "",
        "the file's name without extensions and rotation number; in a run, the id of the capturing host",
    ),
    Column("file", _STR, "", "the file's name; a rotated capture has several"),
    Column("offset", _INT, "B", "position of this row's data in the uncompressed file"),
    Column("size", _INT, "B", "size of this row's data in the file, including the record's header"),
    Column("time", _INT, "ns", "time since 1970 by the capture's clock; null if not recorded"),
    Column("length", _INT, "B", "frame length according to the capture"),
    Column("captured", _INT, "B", "how much of the frame was captured"),
    Column("interface", _INT, "", "the interface's number in pcapng; 0 in pcap; the kernel's index in cooked v2"),
    Column("link", _STR, "", "`ethernet`, `radiotap`, `802.11`, `cooked`, `cooked outgoing`, or a link type number"),
    Column(
        "kind",
        _STR,
        "",
        "`data` or `ip fragment`; for 802.11 also `encrypted data`, `relayed data` (by an access point or a mesh "
        "point), `802.11 beacon`, `802.11 ack`, `rts`, `cts` and others; for cooked also `loopback` and `monitor`",
    ),
    Column("signal", _INT, "dBm", "signal strength; null if not recorded, as for the capturing radio's own frames"),
    Column("rate", _FLOAT, "bit/s", "data rate; null if not recorded"),
    Column("frequency", _INT, "MHz", "channel frequency; null if not recorded"),
    Column("air", _INT, "B", "size of the 802.11 frame, including its check sequence; null for Ethernet"),
    Column("trailer", _INT, "B", "Ethernet padding and check sequence, plus the extra length of a cooked header"),
    Column("airtime", _FLOAT, "s", "how long the frame took on the air; null if its rate is not recorded"),
    Column("estimated_airtime", _FLOAT, "s", "`airtime`, or else the time at the scenario's or the default rates"),
    Column("retry", _BOOL, "", "the frame is a retransmission; null for Ethernet"),
    Column("retries", _INT, "", "how often the capturing radio repeated this frame of its own; otherwise null"),
    Column("failed", _BOOL, "", "this frame of the capturing radio was never acknowledged; null for other frames"),
    Column("station", _STR, "", "the transmitter's MAC address; null if the frame has none"),
    Column("target", _STR, "", "the recipient's MAC address; in cooked frames `host`, `group` or `other`"),
    Column("broadcast", _BOOL, "", "the frame is a broadcast or a multicast"),
    Column("cell", _STR, "", "the BSSID of an ad hoc data frame; null for other frames"),
    Column("network", _STR, "", "`ipv4`, `ipv6`, `arp`, or another EtherType in hex; null if the frame shows none"),
    Column("source", _STR, "", "the source's IP address"),
    Column("destination", _STR, "", "the destination's IP address"),
    Column("ip_protocol", _INT, "", "the IP protocol's number, such as 6 for TCP, 17 for UDP or 58 for ICMPv6"),
    Column("source_port", _INT, "", "the source's port; an IP fragment has that of the first, if that came earlier"),
    Column("destination_port", _INT, "", "the destination's port; null if the protocol has no ports"),
    Column("sender", _INT, "", "for a valid Roamcast datagram, the node that transmitted it"),
    Column("epoch", _INT, "", "the sender's boot epoch"),
    Column("counter", _INT, "", "datagram counter; increases by one per datagram within an epoch"),
    Column("authenticated", _BOOL, "", "the datagram has an authentication tag; the tag is not verified"),
    Column("bytes", _INT, "B", "size of a Roamcast datagram (UDP payload)"),
    Column("messages", pa.list_(MESSAGE), "", "the datagram's [messages](../how-to/analyse/captures.md#query-frames)"),
    Column("malformed", _STR, "", "the defect, as a keyword, a colon and details; null if there is none"),
)
SCHEMA = pa.schema([(column.name, column.type) for column in COLUMNS])
COMMENTS = {column.name: format_comment(column.meaning, column.unit) for column in COLUMNS}
# The result of `read_headers`. `payload` and its original size `bytes` are null except on Roamcast's port.
UNDECODED = pa.schema(
    [
        *(field for field in SCHEMA if field.name not in (*datagrams.Datagram._fields, "malformed")),
        ("payload", pa.binary()),
        SCHEMA.field("bytes"),
        SCHEMA.field("malformed"),
    ]
)
_NO_DATAGRAM = (None,) * len(datagrams.Datagram._fields)


def read_headers(
    packets: Iterable[Packet], capture: str, rates: DefaultRates | None, file: str = "", schema: pa.Schema = UNDECODED
) -> Iterator[pa.RecordBatch]:
    """Yield a row per packet of one file. `schema` may leave out columns of UNDECODED."""
    rows = _rows(packets, capture, file, rates)
    while batch := list(islice(rows, BATCH_ROWS)):
        columns = dict(zip(UNDECODED.names, zip(*batch, strict=True), strict=True))
        yield pa.RecordBatch.from_pydict(columns, schema)


def decode_payloads(
    frames: pa.RecordBatch,
    schema: pa.Schema = SCHEMA,
    secrets: datagrams.Secrets = (),
    with_fields: datagrams.Fields = True,
    wire: Wire | None = None,
) -> pa.RecordBatch:
    """Decode each distinct datagram in a result of `read_headers`, and return the frames.

    `schema` may leave out columns of SCHEMA and trailing fields of MESSAGE, and may keep other columns of `frames`.
    `wire` is the format of the frames' run, if they have one.
    """
    message_fields = len(schema.field("messages").type.value_type) if "messages" in schema.names else 0
    with_fields = message_fields == len(MESSAGE) and with_fields
    distinct: dict[tuple[bytes | None, int | None], int] = {}
    payloads = zip(frames["payload"].to_pylist(), frames["bytes"].to_pylist(), strict=True)
    indices = pa.array([distinct.setdefault(payload, len(distinct)) for payload in payloads], _INT)
    results = [_decode(payload, size, with_fields, secrets, wire) for payload, size in distinct]
    rows = [(*(datagram or _NO_DATAGRAM), error) for datagram, error in results]
    values: dict[str, Any] = dict(zip((*datagrams.Datagram._fields, "malformed"), zip(*rows, strict=True), strict=True))
    if 0 < message_fields < len(MESSAGE):
        values["messages"] = [row and [item[:message_fields] for item in row] for row in values["messages"]]
    columns = {}
    for field in schema:
        if field.name in values:
            columns[field.name] = pa.array(values[field.name], field.type).take(indices)
        else:
            columns[field.name] = frames[field.name]
    if "malformed" in columns:
        columns["malformed"] = pc.coalesce(frames["malformed"], columns["malformed"])
    return pa.RecordBatch.from_pydict(columns, schema)


def complete_payloads(frames: pa.RecordBatch) -> pa.RecordBatch:
    """Give each datagram that a snap length has cut the payload of a whole copy, if `frames` has one."""
    if not pc.any(pc.less(pc.binary_length(frames["payload"]), frames["bytes"])).as_py():
        return frames
    rows = list(zip(frames["payload"].to_pylist(), frames["bytes"].to_pylist(), strict=True))
    whole = {(data[: datagrams.HEADER_BYTES], size): data for data, size in rows if data and len(data) == size}
    payloads = []
    for data, size in rows:
        if data and len(data) < size:
            data = whole.get((data[: datagrams.HEADER_BYTES], size), data)
        payloads.append(data)
    return frames.set_column(frames.schema.get_field_index("payload"), "payload", pa.array(payloads, pa.binary()))


def drop_senders(packets: Iterable[Packet], senders: Collection[int]) -> Iterator[Packet]:
    """Skip the packets that hold a datagram of `senders`, at a fraction of the cost of decoding them."""
    for packet in packets:
        match = _UDP_HEADER.search(packet.data)
        if not match or datagrams.claimed_sender(packet.data[match.end() :]) not in senders:
            yield packet


def extract_datagram(
    headers: Headers, with_fields: bool = True, secrets: datagrams.Secrets = (), wire: Wire | None = None
) -> tuple[datagrams.Datagram | None, str | None]:
    """Return a frame's Roamcast datagram and its defect. Both are None for valid foreign traffic."""
    payload, size, error = _find_payload(headers)
    return (None, error) if error else _decode(payload, size, with_fields, secrets, wire)


def _find_payload(headers: Headers) -> tuple[bytes | None, int | None, str | None]:
    """Return the UDP payload on Roamcast's port, its original size, and the frame's defect."""
    if headers.error:
        return None, None, headers.error
    if headers.payload is not None and headers.ports and datagrams.PORT in headers.ports:
        return headers.payload, headers.payload_bytes, None
    if _UDP_HEADER.search(headers.undecoded or headers.payload or b""):
        return None, None, "unread: a datagram in an aggregate or a tunnel, or behind an extension or damaged header"
    if headers.ports and headers.payload and headers.payload.startswith(_PREFIXES):
        return None, None, f"unread: a datagram on UDP port {headers.ports[1]}; only port {datagrams.PORT} is read"
    return None, None, None


def _decode(
    payload: bytes | None,
    size: int | None,
    with_fields: datagrams.Fields,
    secrets: datagrams.Secrets,
    wire: Wire | None,
) -> tuple[datagrams.Datagram | None, str | None]:
    try:
        return datagrams.decode_datagram(payload or b"", with_fields, secrets, size, wire), None
    except datagrams.Malformed as error:
        return None, str(error)


def _rows(packets: Iterable[Packet], capture: str, file: str, rates: DefaultRates | None) -> Iterator[tuple[Any, ...]]:
    previous = Headers()
    reassembler = Reassembler()
    for packet in packets:
        record = (capture, file, packet.offset, packet.size, packet.time, packet.length, len(packet.data))
        if packet.link_type is None or packet.length is None:
            yield (*record, *[None] * (len(UNDECODED) - len(record) - 1), packet.error)
            continue
        headers = decode_headers(packet.link_type, packet.length, packet.data, packet.has_fcs, reassembler)
        airtime = _recorded_airtime(headers, previous)
        is_broadcast = headers.is_broadcast
        if rates is None or headers.kind in (LOOPBACK, MONITOR):
            estimate = 0.0
        elif airtime is not None:
            estimate = airtime
        else:
            size = packet.length - (headers.trailer or 0) + EXTRA_HEADER_BYTES
            estimate = estimate_airtime(size if headers.air_bytes is None else headers.air_bytes, is_broadcast, rates)
        link = COOKED_OUT if headers.outgoing else LINK_NAMES.get(packet.link_type) or str(packet.link_type)
        yield (
            *record,
            *(headers.interface or packet.interface, link, headers.kind),
            *(headers.signal, headers.rate, headers.frequency, headers.air_bytes, headers.trailer, airtime, estimate),
            *(headers.retry, headers.retries, headers.failed),
            *(headers.station, headers.target, is_broadcast, headers.cell),
            *(headers.network, headers.source, headers.destination, headers.ip_protocol),
            *(headers.ports or (None, None)),
            *((None, None, packet.error) if packet.error else _find_payload(headers)),
        )
        previous = headers


def _recorded_airtime(frame: Headers, previous: Headers) -> float | None:
    """Return the duration (s) at the recorded rate. Only the first subframe of an A-MPDU has a preamble."""
    if frame.modulation is None or frame.air_bytes is None:
        return None
    if frame.aggregate is None:  # some drivers mark an A-MPDU only by giving its subframes one timestamp
        continues = 0 != frame.tsft == previous.tsft
    else:
        continues = frame.aggregate == previous.aggregate and not previous.is_last_subframe
    continues &= frame.station == previous.station
    if not frame.modulation.aggregates or (frame.aggregate is None and not continues):
        return frame.modulation.duration(frame.air_bytes)
    size = AMPDU_DELIMITER + frame.air_bytes + -frame.air_bytes % 4
    return 8 * size / frame.modulation.rate if continues else frame.modulation.duration(size)
