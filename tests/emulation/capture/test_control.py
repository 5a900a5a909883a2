"""Which datagrams a capture of the control messages keeps."""

from types import SimpleNamespace

from roamcast.emulation.capture import pcap
from roamcast.emulation.capture.control import ControlCaptures
from roamcast.emulation.radio.frame import Frame
from tests.analysis.support.captures import data_message, datagram, hello, message


def kept(*frames):
    numbers = []
    captures = ControlCaptures(SimpleNamespace(sent=lambda frame, time: numbers.append(time)))
    for number, frame in enumerate(frames):
        captures.sent(frame, number)
    return numbers


def test_a_hosts_first_broadcast_is_kept_because_it_tells_the_hosts_address():
    beacons = [Frame(host, None, hello(host, 1)) for host in (1, 2, 1, 2)]
    assert kept(Frame(1, 2, datagram(1, 1, data_message(1, to=2))), *beacons) == [1, 2]


def test_one_control_message_in_an_envelope_keeps_its_datagram():
    event = data_message(1, to=2)
    control = message("DATA", recipients=[[2, 9, 2]], message=message("UNSUB"))
    assert kept(*(Frame(1, 2, datagram(1, 1, event, other)) for other in (event, control))) == [1]


def test_a_receiver_captures_a_frame_only_if_its_sender_has(tmp_path):
    files = pcap.Captures(tmp_path, 3, 0.0, pcap.datagrams(4710))
    captures = ControlCaptures(files)
    event = datagram(1, 1, data_message(1, to=2))
    encrypted = event[:3] + bytes([0x04]) + bytes(len(event))
    control = datagram(1, 1, message("DATA", recipients=[[2, 9, 2]], message=message("UNSUB")))
    for second, payload in enumerate((event, control, encrypted)):
        frame = Frame(1, 2, payload)
        captures.sent(frame, second)
        captures.received(frame, [2], second + 0.5)
    files.flush()
    times = [[ns / 1e9 for ns, _ in pcap.read(tmp_path / f"{host}.pcap")] for host in range(3)]
    assert times == [[], [1, 2], [1.5, 2.5]]
