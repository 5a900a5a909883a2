"""802.11 frames: hwsim's netlink messages, transmission reports and captures."""

import struct
import sys

import pytest
from hypothesis import given
from hypothesis import strategies as st
from scapy.layers.dot11 import RadioTap

from roamcast.cli.commands.capture import dissect
from roamcast.emulation import addresses
from roamcast.emulation.capture import pcap, radiotap
from roamcast.emulation.capture.pcap import RADIOTAP, Captures
from roamcast.emulation.linux import genetlink
from roamcast.emulation.radio.frame import Frame
from roamcast.emulation.radio.medium import Medium
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.worlds.hwsim import frames, radio
from roamcast.emulation.worlds.hwsim.radio_frame import RadioFrame
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio, UnitDiskRadio
from tests.support.medium.air import line, standing, with_losses

FAMILY = 30


def attribute(kind: int, value: bytes) -> bytes:
    """struct nlattr, include/uapi/linux/netlink.h."""
    return struct.pack("=HH", 4 + len(value), kind) + value + bytes(-len(value) % 4)


def from_kernel(data: bytes, flags: int = 3, cookie: int = 7, command: int = 2, extra: bytes = b"") -> bytes:
    """What mac80211_hwsim_tx_frame_nl sends, in its order."""
    body = (
        attribute(2, bytes.fromhex("42000000 0100"))
        + attribute(3, data)
        + attribute(4, struct.pack("=I", flags))
        + attribute(19, struct.pack("=I", 5180))
        + attribute(7, bytes([0, 1, 255, 0, 255, 0, 255, 0]))
        + attribute(21, bytes(12))
        + attribute(8, struct.pack("=Q", cookie))
        + extra
    )
    return struct.pack("=IHHIIBBH", 20 + len(body), FAMILY, 0, 0, 0, command, 1, 0) + body


def fields(message: bytes) -> tuple[int, int, dict[int, bytes]]:
    """Parse one of our messages into (command, sequence, attributes), independently of the product code."""
    length, kind, _, sequence, _, command, _, _ = struct.unpack_from("=IHHIIBBH", message)
    assert length == len(message)
    assert kind == FAMILY
    found = {}
    at = 20
    while at < length:
        size, name = struct.unpack_from("=HH", message, at)
        found[name] = message[at + 4 : at + size]
        at += size + -size % 4
    assert at == length
    return command, sequence, found


def data_frame(sender: int, to: int | None, size: int = 100) -> bytes:
    """An 802.11 data frame of an IBSS."""
    address = b"\xff" * 6 if to is None else addresses.mac(to)
    return struct.pack("<HH", 0x0008, 0) + address + addresses.mac(sender) + frames.BSSID + bytes(2) + bytes(size)


@given(st.binary(min_size=10, max_size=2000), st.integers(0, 7), st.integers(0, 2**64 - 1))
def test_a_frame_that_the_kernel_sends_is_read(data, flags, cookie):
    sent = frames.read(from_kernel(data, flags, cookie))
    assert sent[:5] == (data, flags, struct.pack("=Q", cookie), bytes.fromhex("420000000100"), 5180)
    assert [attempt.bitrate for attempt in frames.attempts(sent.tries, sent.rate_flags, sent.frequency)] == [6e6]
    assert sent.to == data[4:10]


@given(st.binary(max_size=300))
def test_malformed_messages_raise_only_value_error(data):
    for candidate in (data, from_kernel(bytes(30))[: len(data)] + data, from_kernel(bytes(30), extra=data)):
        try:
            frames.read(candidate)
        except ValueError:
            pass


def test_notifications_are_skipped_and_errors_identify_the_request():
    assert frames.read(from_kernel(bytes(30), command=5)) is None

    def answer(code: int, sequence: int) -> bytes:
        return struct.pack("=IHHIIi", 36, 2, 0x100, sequence, 0, code) + struct.pack(
            "=IHHII", 80, FAMILY, 1, sequence, 0
        )

    assert frames.read(answer(0, 0)) is None
    assert frames.read(answer(-22, frames.ARRIVAL)) == frames.Refused(frames.ARRIVAL)
    assert frames.read(answer(-22, frames.REPORT)) == frames.Refused(frames.REPORT)


@given(st.binary(min_size=24, max_size=1600), st.integers(-120, 0), st.integers(0, 7))
def test_a_received_frame_has_the_attributes_that_hwsim_requires(data, signal, rate):
    receiver = bytes.fromhex("060012345678")
    command, sequence, found = fields(frames.arrival(FAMILY, receiver, signal, frames.content(data, rate, 2437)))
    assert command == 2
    assert sequence == frames.ARRIVAL
    assert found.pop(19) == struct.pack("=I", 2437)
    assert found == {1: receiver, 3: data, 5: struct.pack("=I", rate), 6: struct.pack("=i", signal)}


def test_the_kernels_rates_are_tried_in_turn_and_reported_as_far_as_they_were():
    stages = [(9, 2, frames.HT | frames.WIDE), (0x18, 1, frames.VHT), (2, 3, 1), (-1, 0, 0)]
    tries = b"".join(struct.pack("=bB", index, count) for index, count, _ in stages)
    flags = b"".join(struct.pack("=bH", index, flags) for index, _, flags in stages)
    planned = frames.attempts(tries, flags, 2412)
    assert [attempt.bitrate / 1e6 for attempt in planned] == pytest.approx([54, 54, 130, 5.5, 5.5, 5.5])
    assert [attempt.received for attempt in planned[2:4]] == [11, 2]  # 54 and 5.5 Mbit/s
    sent = frames.Sent(bytes(30), 0, bytes(8))
    for made, expected in ((0, []), (1, [9, 1]), (4, [9, 2, 0x18, 1, 2, 1])):
        _, _, found = fields(frames.report(FAMILY, sent, planned[:made], True, -60))
        assert found[7] == (bytes(expected) + bytes([255, 0]) * 4)[:8]


@given(st.integers(0, 3), st.integers(0, 7), st.integers(1, 400), st.booleans(), st.integers(-120, 0))
def test_a_transmit_status_has_the_attributes_that_hwsim_requires(flags, rate, tries, acknowledged, signal):
    sender = bytes.fromhex("060012345678")
    sent = frames.Sent(bytes(30), flags, struct.pack("=Q", 99), sender)
    made = [frames.attempt_at(frames.RATES[rate], frames.FREQUENCY)] * tries
    command, sequence, found = fields(frames.report(FAMILY, sent, made, acknowledged, signal))
    assert command == 3
    assert sequence == frames.REPORT
    assert found[2] == sender
    assert found[8] == struct.pack("=Q", 99)
    assert found[6] == struct.pack("=i", signal)
    assert found[4] == struct.pack("=I", flags | 4 * acknowledged)
    assert found[7] == bytes([rate, min(tries, 255)]) + bytes([255, 0]) * 3  # index -1: not tried


@given(st.binary(min_size=12, max_size=12), st.integers(0x600, 0xFFFF), st.binary(max_size=1500))
def test_frames_convert_to_and_from_ethernet(both, kind, payload):
    ethernet = both + kind.to_bytes(2, "big") + payload
    data = frames.from_ethernet(ethernet)
    seen = RadioTap(radiotap.header(6_000_000, 5180) + data)
    assert bytes.fromhex(seen.addr1.replace(":", "")) + bytes.fromhex(seen.addr2.replace(":", "")) == both
    assert seen.addr3 == frames.BSSID.hex(":")
    assert seen.type == 2
    assert seen.subtype == 0
    assert frames.to_ethernet(data) == ethernet
    with_service = bytes([0x88]) + data[1:24] + b"\x05\0" + data[24:]
    assert frames.to_ethernet(with_service) == ethernet


@given(st.binary(max_size=200))
def test_only_complete_data_frames_are_converted(data):
    assert frames.from_ethernet(data[:13]) is None
    if (ethernet := frames.to_ethernet(data)) is not None:
        assert data[0] & 0x4C == 8
        assert ethernet[:12] == data[4:16]
    beacon = b"\x80" + bytes(60)
    nothing = b"\x48" + bytes(60)
    assert frames.to_ethernet(beacon) is None
    assert frames.to_ethernet(nothing) is None


def test_rates_round_down_to_a_supported_rate():
    assert [frames.RATES[frames.rate_index(rate)] for rate in (1e3, 6e6, 11e6, 24e6, 53e6, 54e6, 1e9)] == [
        6e6,
        6e6,
        9e6,
        24e6,
        48e6,
        54e6,
        54e6,
    ]


def test_the_join_request_has_ssid_bssid_channel_and_rates():
    found = {}
    at = 0
    whole = radio.join_attributes(5, UnitDiskRadio(base_rate=12e6, data_rate=36e6))
    while at < len(whole):
        size, name = struct.unpack_from("=HH", whole, at)
        found[name] = whole[at + 4 : at + size]
        at += size + -size % 4
    assert found[52] == b"roamcast"
    assert len(found[6]) == 6
    assert found[6][0] & 3 == 2
    assert found[60] == b""
    assert struct.unpack("=I", found[3]) == (5,)
    assert struct.unpack("=I", found[38]) == (5180,)
    assert found[36] == bytes([24, 72])
    assert struct.unpack("=I", found[107]) == (120,)  # in 500 and in 100 kbit/s


def test_generic_netlink_of_this_kernel_answers():
    with genetlink.open_socket() as control:
        assert genetlink.family(control, "nlctrl") == genetlink.CONTROLLER
        with pytest.raises(FileNotFoundError):
            genetlink.family(control, "no such family")


class Radios:
    """`tx_status`: (time, sender, cookie, tries, acknowledged); `got`: (receiver, frame, signal)."""

    def __init__(self, movement, kind=UnitDiskRadio, **table) -> None:
        self.clock = Clock()
        self.tx_status = []
        self.got = []
        movement = with_losses(movement, table.pop("links", ()))
        self.medium = Medium(
            self.clock,
            movement,
            kind(**table),
            1,
            self._deliver,
            lambda *_, **__: None,
            overhead=frames.CHECK_BYTES,
            done=self.report,
        )

    def report(self, frame: RadioFrame) -> None:
        cookie = int.from_bytes(frame.sent.cookie, sys.byteorder)
        self.tx_status.append((self.clock.now(), frame.sender, cookie, frame.tries, frame.acknowledged))

    def send(self, at: float, sender: int, to: int | None, cookie: int = 1) -> None:
        data = data_frame(sender, to)
        frame = RadioFrame(sender, to, data, frames.FREQUENCY, frames.Sent(data, 0, struct.pack("=Q", cookie)))
        self.clock.call_at(at, lambda: self.medium.queue(frame) or self.report(frame))

    def _deliver(self, receiver: int, frame: RadioFrame) -> None:
        self.got.append((receiver, frame.payload, frame.signal(receiver, self.medium.power)))


def test_every_frame_is_reported_once_with_its_tries():
    air = Radios(line(3), retries=3, links=[(0, 1, 1.0)])
    air.send(1.0, 1, 2, 11)  # acknowledged at once
    air.send(2.0, 0, 1, 12)  # a dead direction
    air.send(3.0, 1, None, 13)
    air.send(4.0, 0, 2, 14)  # out of reach
    air.clock.run(5.0)
    assert [tx_status[1:] for tx_status in air.tx_status] == [
        (1, 11, 1, True),
        (0, 12, 4, False),
        (1, 13, 1, False),
        (0, 14, 4, False),
    ]
    assert sorted(receiver for receiver, _, _ in air.got) == [0, 2, 2]
    airtime = air.tx_status[2][0] - 3.0
    assert airtime == pytest.approx(20e-6 + 4e-6 * -(-(22 + 8 * (len(data_frame(1, None)) + 4)) // 24))


def test_pending_frames_are_reported_as_lost_when_a_radio_goes_off():
    air = Radios(line(2), queue=2)
    for cookie in range(5):  # one in transmission, two queued, two dropped
        air.send(1.0, 0, None, cookie)
    air.clock.call_at(1.0 + 1e-6, lambda: air.medium.host_down(0))
    air.send(2.0, 0, None, 9)  # its radio is off
    air.clock.run(3.0)
    assert [(tx_status[2], tx_status[4]) for tx_status in air.tx_status] == [
        (3, False),
        (4, False),
        (0, False),
        (1, False),
        (2, False),
        (9, False),
    ]
    assert not air.got


def test_signal_strengths_follow_the_model():
    stderr = Radios(standing((0, 0), (10, 0), (40, 0)), LogDistanceRadio, shadowing=0.0)
    stderr.send(1.0, 0, None)
    stderr.clock.run(2.0)
    assert {receiver: signal for receiver, _, signal in stderr.got} == {
        1: round(16 - 46.7 - 25),
        2: round(16 - 46.7 - 40.05),
    }
    plain = Radios(line(2))
    plain.send(1.0, 0, None)
    plain.clock.run(2.0)
    assert [signal for _, _, signal in plain.got] == [-50]


@given(st.sampled_from(frames.RATES), st.sampled_from((2412, 5180)), st.none() | st.integers(-200, 200))
def test_the_radiotap_header_is_read_by_scapy(rate, frequency, signal):
    seen = RadioTap(radiotap.header(rate, frequency, signal) + data_frame(0, 1))
    assert seen.Rate == rate / 1e6
    assert seen.ChannelFrequency == frequency
    assert ("5GHz" in seen.ChannelFlags) == (frequency > 5000)
    assert seen.dBm_AntSignal == (None if signal is None else max(-128, min(signal, 127)))
    assert seen.addr2 == "02:00:00:00:00:00"
    assert seen.len == 14 + (signal is not None)


def test_a_capture_of_radios_is_dissected_with_its_signals(tmp_path):
    captures = Captures(tmp_path, 1, 1.0, pcap.datagrams(4710), RADIOTAP)
    ethernet = pcap.ethernet_frame(1, None, 4710, b"something")
    body = data_frame(1, None, 0) + bytes.fromhex("aaaa03000000") + ethernet[12:]
    captures.note(0, 0.5, radiotap.header(6_000_000, 5180, -61) + body)
    captures.note(0, 0.75, radiotap.header(6_000_000, 5180) + body)
    captures.flush()
    assert [data for _, data in pcap.read(tmp_path / "0.air.pcap")][1].endswith(body)
    heard, sent = dissect.lines(tmp_path / "0.air.pcap")
    assert heard.startswith("00:00:01.500000 ")
    assert "10.0.0.2" in heard
    assert heard.endswith(" -61 dBm")
    assert sent.startswith("00:00:01.750000 ")
    assert not sent.endswith("dBm")


def test_captures_of_other_worlds_stay_ethernet(tmp_path):
    captures = Captures(tmp_path, 1, 0.0, pcap.datagrams(4710))
    captures.sent(Frame(0, None, b"x"), 0.0)
    captures.flush()
    assert (tmp_path / "0.pcap").read_bytes()[20:24] == struct.pack("<I", 1)
