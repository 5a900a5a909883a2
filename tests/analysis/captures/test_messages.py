"""Reading messages from hand-written captures."""

import struct
from collections.abc import Iterable
from itertools import count

import cbor2
import pytest

from roamcast.analysis.captures.messages import Message, read_messages
from roamcast.analysis.captures.pcap import FILE_HEADER
from tests.analysis.support import captures as build
from tests.analysis.support.captures import message

HOSTS = range(4)
ALWAYS = [(0.0, 60.0)]
SUB = message("SUB", filters=[], since=7)
EVENT = message("EVENT", source=3, epoch=2, sequence=9)
LATE = message("LATE", age=5, event=EVENT)


def ipv6_frame(sender: int, payload: bytes, to: int | None) -> bytes:
    def address(host: int | None) -> bytes:
        return b"\xff\x02" + bytes(13) + b"\1" if host is None else b"\xfe\x80" + bytes(13) + bytes([host + 1])

    udp = build.udp(sender, payload)[20:]
    ip = struct.pack("!IHBB", 6 << 28, len(udp), 17, 1) + address(sender) + address(to)
    return build.mac(to) + build.mac(sender) + b"\x86\xdd" + ip + udp


class Network:
    """The captures of four hosts, each of which starts with a beacon."""

    def __init__(self, folder, encode=build.ethernet) -> None:
        self.files = dict.fromkeys(HOSTS, build.pcap([]))
        self._folder = folder
        self._encode = encode
        self._counter = count(1)
        for host in HOSTS:
            self.send(0, host, None, message("HELLO"))

    def send(self, t: float, sender: int, to: int | None, *messages: list, heard_by: Iterable[int] = ()) -> bytes:
        """Add a datagram to the captures of its sender and of the hosts that hear it, and return it."""
        datagram = build.datagram(sender, next(self._counter), *messages)
        self.capture(t, self._encode(sender, datagram, to), sender, *heard_by)
        return datagram

    def capture(self, t: float, frame: bytes, *hosts: int) -> None:
        for host in hosts:
            self.files[host] += build.pcap([frame], start=t)[FILE_HEADER:]

    def read(self, *types: str, spans=ALWAYS, world="sim", with_sizes=False, **manifest) -> list[Message] | None:
        files = {f"{host}.pcap": content for host, content in self.files.items()}
        found = read_messages(build.field_run(self._folder, files, world, **manifest), types, spans)
        return found if with_sizes or found is None else [one._replace(size=0) for one in found]


@pytest.fixture
def network(tmp_path):
    return Network(tmp_path)


def recipients(number: int, *hosts: int) -> list[list[int]]:
    """Return the field that addresses these hosts' channels, with the same sequence number in each."""
    return [[host, 77, number] for host in hosts]


def data(inner: list, number: int, *hosts: int) -> list:
    return message("DATA", recipients=recipients(number, *hosts), message=inner)


def thirds(whole: list) -> list[bytes]:
    encoded = cbor2.dumps(whole)
    return [encoded[:2], encoded[2:4], encoded[4:]]


def fragment(part: bytes, number: int, last: bool = False) -> list:
    return message("CHANNEL_FRAGMENT", recipients=recipients(number, 1), last=last, data=part)


@pytest.mark.parametrize("encode", [build.ethernet, ipv6_frame], ids=["IPv4", "IPv6"])
def test_a_message_has_its_time_its_fields_and_the_recipients_that_got_it(tmp_path, encode):
    network = Network(tmp_path, encode)
    probe = message("PROBE", link_token=9)
    network.send(1.5, 2, 0, probe, heard_by=[0, 1])
    network.send(2, 0, 3, probe, heard_by=[1])
    network.send(3, 1, None, probe, heard_by=[0, 2])
    fields = {"link_token": 9}
    assert network.read("PROBE") == [
        Message(1.5, 2, (0,), (0,), "PROBE", fields, 1.5),
        Message(2, 0, (3,), (), "PROBE", fields, 2),
        Message(3, 1, None, (0, 2), "PROBE", fields, 3),
    ]


@pytest.mark.parametrize(
    ("messages", "addressed", "received"),
    [
        ([data(SUB, 5, 1, 3)], (1, 3), (1,)),
        ([data(message("FOR_TABLE", message=message("OWNED", message=SUB)), 5, 2)], (2,), (2,)),
        ([message("ACK"), data(SUB, 5, 1), message("BEAT")], (1,), (1,)),
        ([message("RELAY", message=SUB), message("ACK"), message("ADDRESSED", recipient=2)], (2,), (2,)),
    ],
    ids=["several channels", "nested envelopes", "between routine messages", "in place of a unicast"],
)
def test_the_recipients_of_a_broadcast_are_those_of_its_envelope(network, messages, addressed, received):
    network.send(1, 0, None, *messages, heard_by=[1, 2])
    assert network.read("SUB") == [Message(1, 0, addressed, received, "SUB", {"filters": [], "since": 7}, 1)]


def test_a_message_names_the_event_that_it_carries(network):
    network.send(1, 0, 1, data(LATE, 1, 1), data(SUB, 2, 1))
    assert [one.event for one in network.read("LATE", "SUB")] == ["3.2.9", None]


def test_only_messages_within_a_span_are_read(network):
    for t in range(1, 13):
        network.send(t, 0, 1, data(SUB, t, 1))
    spans = [(9.5, 10.5), (1.5, 5.5), (2.5, 3.5), (4.5, 6.5), (10.5, 11.5)]
    assert [one.t for one in network.read("SUB", spans=spans)] == [2, 3, 4, 5, 6, 10, 11]


def test_a_retransmission_has_the_time_of_the_first_transmission(network):
    network.send(1, 0, 1, data(SUB, 5, 1))
    network.send(2, 0, None, data(SUB, 5, 1, 2))
    network.send(3, 0, 2, data(SUB, 6, 2))
    network.send(4, 3, 1, data(SUB, 5, 1))
    for t, to, number in ((5, 1, 8), (6, 1, 8), (7, 2, 8), (8, 1, 9)):
        network.send(t, 0, to, message("RELAY", number=number, message=SUB))
    for t in (9, 10):
        network.send(t, 0, 1, message("ONCE", recipients=[[1, 77]], message=SUB))
    assert [one.first_sent for one in network.read("SUB")] == [1, 1, 3, 4, 5, 5, 7, 8, 9, 10]


def test_a_datagram_that_is_unicast_and_then_broadcast_counts_once(network):
    datagram = network.send(1, 0, 1, data(SUB, 5, 1))
    network.capture(2, build.ethernet(0, datagram), 0, 1)
    assert [(one.t, one.received) for one in network.read("SUB")] == [(1, (1,))]


def test_fragments_are_one_message_at_the_time_of_the_last(network):
    first, second, last = thirds(SUB)
    network.send(1, 0, 1, fragment(first, 1))
    network.send(2, 0, 1, fragment(second, 2))
    network.send(3, 0, 1, fragment(first, 1))
    network.send(4, 0, 1, fragment(last, 3, last=True))
    network.send(5, 0, 1, fragment(last, 3, last=True), heard_by=[1])
    messages = network.read("SUB")
    assert [(one.t, one.first_sent, one.received) for one in messages] == [(4, 4, ()), (5, 4, (1,))]
    assert messages[0].fields == {"filters": [], "since": 7}


def test_interleaved_fragments_of_events_are_told_apart_by_their_message_number(network):
    sequence = count(1)
    parts = {age: thirds(message("LATE", age=age, event=EVENT)) for age in (1, 2)}
    for index in range(3):
        for age in parts:
            t = next(sequence)
            fields = {"recipients": recipients(t, 1, 2), "number": age, "last": index == 2, "data": parts[age][index]}
            network.send(t, 0, None, message("CHANNEL_EVENT_FRAGMENT", **fields))
    assert [(one.t, one.fields["age"]) for one in network.read("LATE")] == [(5, 1), (6, 2)]


def test_routed_fragments_are_one_message_on_each_link(network):
    for index, part in enumerate(thirds(message("HANDED", device=3))):
        routed = message("ROUTED", message=message("ROUTED_FRAGMENT", number=1, index=index, count=3, data=part))
        for to in (1, 2):
            network.send(2 * index + to, 0, to, message("RELAY", number=index, message=routed))
    messages = network.read("HANDED")
    assert [(one.t, one.recipients, one.fields["device"]) for one in messages] == [(5, (1,), 3), (6, (2,), 3)]


@pytest.mark.parametrize(
    "rest",
    [b"\x83", *map(cbor2.dumps, (7, [], [[20]], [9999], SUB[:-1]))],
    ids=["no CBOR", "number", "empty", "no code", "unknown code", "too few fields"],
)
def test_the_end_of_a_message_whose_first_fragments_are_missing_is_skipped(network, rest):
    network.send(1, 0, 1, fragment(rest, 3, last=True))
    assert network.read("SUB") == []


def test_a_forged_header_is_not_taken_for_the_hosts_own(network):
    network.capture(1, build.ethernet(2, build.datagram(0, 99, data(SUB, 5, 1))), 0, 1, 2)
    assert network.read("SUB") == []


def test_a_datagram_that_an_icmp_error_quotes_is_no_transmission(network):
    quoted = build.udp(0, build.datagram(0, 99, data(SUB, 5, 1)), 1)
    ip = struct.pack("!BBHIBBH8x", 0x45, 0, 28 + len(quoted), 0, 64, 1, 0)
    icmp = b"\3\4\0\0\0\0\x08\0"  # "fragmentation needed", with an MTU that looks like the EtherType of IPv4
    network.capture(1, build.mac(0) + build.mac(1) + b"\x08\0" + ip + icmp + quoted, 0)
    assert network.read("SUB") == []


def test_damaged_captures_are_read_as_far_as_possible(network):
    network.capture(1, build.ethernet(0, build.datagram(0, 99, data(SUB, 1, 1))[:-1]), 0)
    network.send(2, 0, None, data(SUB, 2, 1, 2), heard_by=[1, 2])
    network.send(3, 0, 1, data(SUB, 3, 1))
    network.files[0] = network.files[0][:-1]
    network.files[2] = b""
    del network.files[3]
    assert [(one.t, one.received) for one in network.read("SUB")] == [(2, (1,))]


@pytest.mark.parametrize("run", [{"world": "field"}, {"captures_cut": 1}])
def test_captures_that_may_lack_frames_are_not_read(network, run):
    assert network.read("HELLO", **run) is None


def test_a_run_without_captures_has_no_messages(network):
    network.files.clear()
    assert network.read("HELLO") is None


def test_the_sizes_of_the_messages_add_up_to_their_datagrams(network):
    second = data(SUB, 2, 1)
    shared = network.send(1, 0, 1, data(SUB, 1, 1), second)
    parts = [network.send(2, 0, 1, fragment(part, 3 + k, last=k == 2)) for k, part in enumerate(thirds(SUB))]
    own_size = len(cbor2.dumps(second))
    sizes = [one.size for one in network.read("SUB", with_sizes=True)]
    assert sizes == [len(shared) - own_size, own_size, sum(map(len, parts))]
