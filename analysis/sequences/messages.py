"""Reads messages of some types from a run's captures, with the hosts that received them.

Every emulated world writes captures/N.pcap in one format (emulation/capture/pcap.py). Reading each packet of these
would slow down every report, so this module searches the files for the headers of datagrams, and decodes only those
that the capturing host has sent.
"""

import mmap
import re
import struct
from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Any, NamedTuple

import cbor2

from roamcast.analysis.captures import datagrams
from roamcast.analysis.io.filesystem import AnyPath, local_copy
from roamcast.analysis.io.wire import wire_of
from roamcast.analysis.sequences.layout import Layout, layout_of

if TYPE_CHECKING:
    from roamcast.analysis.io.run import Run

_HEADER_BYTES = datagrams.HEADER_BYTES
_RECORD_HEADER = struct.Struct("<IIII")  # seconds, nanoseconds, and twice the frame's size
_ETHERNET_BYTES = 14
_UDP_BYTES = 8
# The EtherType, the size of the header, the offset of its two addresses, and the size of each, for IPv4 and IPv6.
_IP_VERSIONS = ((b"\x08\x00", 20, 12, 4), (b"\x86\xdd", 40, 8, 16))
_FRAGMENTS = ("CHANNEL_FRAGMENT", "CHANNEL_EVENT_FRAGMENT", "ROUTED_FRAGMENT")


class Message(NamedTuple):
    """One transmission of a message by a node, without its envelopes. The radio's own retries do not count."""

    t: float  # s; for a fragmented message, the time of its last fragment
    sender: int
    recipients: tuple[int, ...] | None  # None: all hosts in range
    received: tuple[int, ...]  # the recipients whose captures hold the datagram
    type: str
    fields: dict[str, Any]  # as in node/schema/messages.toml
    first_sent: float  # s; earlier than `t` if this is a retransmission
    size: int = 0  # bytes, with envelopes and fragments; as in `traffic` records, the first message has the header
    event: str | None = None  # the id of the event that the message carries


class _Number(NamedTuple):
    """The number that an envelope gives a message for one recipient. A retransmission repeats it."""

    recipient: int | None
    counters: tuple[int, ...]


class _Datagram(NamedTuple):
    t: float  # s
    sender: int
    destination: bytes  # an IP address
    messages: list[Any]  # as CBOR arrays
    size: int  # bytes of UDP payload


def read_messages(run: Run, types: Collection[str], spans: Sequence[tuple[float, float]]) -> list[Message] | None:
    """Return the messages of these types that were sent within any of the spans (s), in order of time.

    Returns None if the run has no captures, or if some have reached their size limit. Raises OSError.
    """
    # A sweep that keeps no captures has the control messages in the same format (emulation/capture/control.py).
    folder = run.path / ("control" if (run.path / "control").is_dir() else "captures")
    paths = {host: folder / f"{host}.pcap" for host in run.hosts}
    paths = {host: path for host, path in paths.items() if path.is_file()}
    if not paths or run.world == "field" or run.manifest.get("captures_cut"):
        return None
    is_in_span = _span_test(spans)
    epoch = round((run.epoch or 0.0) * 1e9)
    layout = layout_of(wire_of(run))
    codes = layout.codes((*types, *_FRAGMENTS))
    addresses: dict[int, bytes] = {}  # by host
    sent: dict[bytes, _Datagram] = {}  # by header, because a node may both broadcast and unicast one datagram
    for host, path in paths.items():
        with _mapped(path) as capture:
            for t, source, destination, payload in _sent_packets(layout, capture, host, epoch):
                is_own = addresses.setdefault(host, source) == source  # Another host may forge or repeat the header.
                if not is_own or not is_in_span(t):
                    continue
                values = layout.decode(payload)
                if any(layout.innermost(value)[0] in codes for value in values):
                    header = payload[:_HEADER_BYTES]
                    sent.setdefault(header, _Datagram(t, host, destination, values, len(payload)))

    receivers = _receivers(layout, paths, set(sent))
    hosts = {address: host for host, address in addresses.items()}
    unwrappers = {host: _Unwrapper(layout, types) for host in paths}
    messages: list[Message] = []
    for header, datagram in sent.items():
        recipient = hosts.get(datagram.destination)  # None for a broadcast
        messages += unwrappers[datagram.sender].unwrap(datagram, recipient, receivers[header])
    return sorted(messages, key=lambda message: message.t)


def _span_test(spans: Sequence[tuple[float, float]]) -> Callable[[float], bool]:
    bounds: list[float] = []  # the start and end of each span, with overlapping ones merged
    for start, end in sorted(spans):
        if bounds and start <= bounds[-1]:
            bounds[-1] = max(bounds[-1], end)
        else:
            bounds += start, end
    return lambda t: bisect_right(bounds, t) % 2 == 1


@contextmanager
def _mapped(path: AnyPath) -> Iterator[mmap.mmap | bytes]:
    with local_copy(path) as local, local.open("rb") as file:
        if not local.stat().st_size:  # after a full disk
            yield b""
            return
        with mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
            yield content


def _sent_packets(
    layout: Layout, capture: mmap.mmap | bytes, host: int, epoch: int
) -> Iterator[tuple[float, bytes, bytes, bytes]]:
    """Yield the time, both IP addresses and the payload of a host's own datagrams, except for routine ones.

    `epoch` is the start of the run, in ns since 1970.
    """
    header = layout.prefix + b"." + re.escape(host.to_bytes(4)) + b".{8}"  # with any flags, epoch and counter
    for match in re.finditer(header + b"(?!%b)" % layout.routine_body, capture, re.DOTALL):
        start = match.start()
        for ether_type, ip_bytes, address_offset, address_bytes in _IP_VERSIONS:
            ip = start - _UDP_BYTES - ip_bytes
            frame = ip - _ETHERNET_BYTES
            if frame < _RECORD_HEADER.size or capture[ip - 2 : ip] != ether_type:
                continue
            seconds, nanoseconds, size, length = _RECORD_HEADER.unpack_from(capture, frame - _RECORD_HEADER.size)
            if size != length or not start < frame + size <= len(capture):
                continue  # The datagram is quoted in an ICMP error, or the file ends within it.
            source = ip + address_offset
            destination = source + address_bytes
            t = (seconds * 10**9 + nanoseconds - epoch) / 1e9
            addresses = capture[source:destination], capture[destination : destination + address_bytes]
            yield t, *addresses, capture[start : frame + size]


def _receivers(layout: Layout, paths: dict[int, AnyPath], headers: set[bytes]) -> dict[bytes, list[int]]:
    """Return the hosts whose captures hold each of the datagrams."""
    receivers: dict[bytes, list[int]] = defaultdict(list)
    if not headers:
        return receivers
    for host, path in paths.items():
        with _mapped(path) as capture:
            for header in headers.intersection(layout.any_header.findall(capture)):
                receivers[header].append(host)
    return receivers


class _Unwrapper:
    """Takes one sender's messages out of their envelopes, reassembles fragments, and recognizes retransmissions."""

    def __init__(self, layout: Layout, types: Collection[str]) -> None:
        self._layout = layout
        self._types = types
        self._first_sent: dict[_Number, float] = {}
        self._fragments: defaultdict[tuple[Any, ...], list[bytes]] = defaultdict(list)
        self._reassembled: dict[_Number, list[Any]] = {}  # by the numbers of the last fragment
        self._fragment_bytes: Counter[tuple[Any, ...]] = Counter()  # by stream, since its last complete message

    def unwrap(self, datagram: _Datagram, destination: int | None, receivers: list[int]) -> Iterator[Message]:
        """Yield the wanted messages of a datagram, given the hosts whose captures hold it."""
        layout = self._layout
        last_type, last = layout.named(datagram.messages[-1])
        if last_type == "ADDRESSED":  # a broadcast that stands for a unicast
            destination = last["recipient"]
        sizes = [len(cbor2.dumps(value)) for value in datagram.messages[1:]]
        sizes.insert(0, datagram.size - sum(sizes))
        for value, size in zip(datagram.messages, sizes, strict=True):
            recipients, numbers = self._addressing(value, destination)
            is_repeated = any(number in self._first_sent for number in numbers)
            first_sent = datagram.t
            for number in numbers:
                first_sent = min(first_sent, self._first_sent.setdefault(number, datagram.t))

            name, fields = layout.named(layout.innermost(value))
            if name in _FRAGMENTS and numbers:
                stream = numbers[0].recipient, fields.get("number")
                self._fragment_bytes[stream] += size
                if not is_repeated:
                    self._add_fragment(fields, numbers)
                if whole := self._reassembled.get(numbers[0]):
                    name, fields = layout.named(layout.innermost(whole))
                    size = self._fragment_bytes.pop(stream)
            if name in self._types:
                received = _received(receivers, datagram.sender, recipients)
                event = layout.event(fields)
                yield Message(datagram.t, datagram.sender, recipients, received, name, fields, first_sent, size, event)

    def _addressing(self, value: list[Any], destination: int | None) -> tuple[tuple[int, ...] | None, list[_Number]]:
        """Return a message's recipients, or None for all in range, and its numbers if it can be retransmitted."""
        envelope, fields = self._layout.named(value)
        if "recipients" in fields:
            numbers = [_Number(host, tuple(counters)) for host, *counters in fields["recipients"]]
            recipients = tuple(host for host, *_ in fields["recipients"])
            return recipients, [] if envelope == "ONCE" else numbers
        numbers = [_Number(destination, (fields["number"],))] if envelope == "RELAY" else []
        if destination is None:
            return None, numbers
        return (destination,), numbers

    def _add_fragment(self, fields: dict[str, Any], numbers: list[_Number]) -> None:
        """Append a fragment to each recipient's stream, and reassemble the message after the last one."""
        is_last = fields["last"] if "last" in fields else fields["index"] + 1 == fields["count"]
        for number in numbers:
            stream = number.recipient, fields.get("number")
            self._fragments[stream].append(fields["data"])
            if not is_last:
                continue
            with suppress(cbor2.CBORDecodeError):  # The first fragments may precede the span.
                message = cbor2.loads(b"".join(self._fragments.pop(stream)))
                if self._layout.is_message(message):
                    self._reassembled[number] = message


def _received(receivers: list[int], sender: int, recipients: tuple[int, ...] | None) -> tuple[int, ...]:
    """Return those of the hosts that captured a message for which it was meant."""
    others = [host for host in receivers if host != sender]
    if recipients is None:
        return tuple(others)
    return tuple(host for host in others if host in recipients)
