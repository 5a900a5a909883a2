"""What frames make of all that beacons and acknowledgements say: numbers, intervals, partial lists, receipts."""

from __future__ import annotations

import struct

import pytest

from roamcast.analysis.captures import pcap, show
from roamcast.analysis.spark.local import Local
from tests.analysis.support import captures as made


def hello(sender: int, number: int, heard=(), hearing: int | None = None, counter: int | None = None) -> bytes:
    listed = {"heard": [[node, 1] for node in heard], "heard_count": hearing or len(heard)}
    beacon = made.message("HELLO", sequence=number, interval=1000, **listed)
    return made.radiotap(sender, made.datagram(sender, counter or number, beacon))


def beat(sender: int, number: int, counter: int | None = None) -> bytes:
    return made.radiotap(sender, made.datagram(sender, counter or number, made.message("BEAT", sequence=number % 16)))


def timed(frames) -> bytes:
    """A capture of (s, frame)."""
    return made.pcap([], 127) + b"".join(made.pcap([one], 127, start=t)[pcap.HEAD :] for t, one in frames)


def told(tmp_path, data: bytes) -> tuple[dict[str, list[dict]], str]:
    (tmp_path / "a.pcap").write_bytes(data)
    tables, _, notes = show.of_captures(Local(), [tmp_path / "a.pcap"], (6e6, 24e6), None)
    return {name: table.to_pylist() for name, table in tables.items()}, "\n".join(notes)


@pytest.mark.parametrize(
    ("frames", "missed"),
    [
        ([(k, hello(1, k)) for k in (1, 65, 129)], 126),
        ([(1, hello(1, 1)), *((k, beat(1, k)) for k in (20, 45, 63))], 59),
        ([(1, hello(1, 1)), (2, beat(1, 2)), (90, hello(1, 3, counter=200))], 0),  # busy, but late with its beacons
        ([(k, beat(1, k)) for k in (1, 3, 40, 90, 130)], 125),
        ([(k, beat(1, k, 40 * k)) for k in (1, 2, 3, 40, 90, 130)], 124),
    ],
    ids=["whole numbers", "stated interval", "numbers before times", "one sure gap", "a busy sender"],
)
def test_a_sender_that_is_seldom_heard_has_all_its_losses(tmp_path, frames, missed):
    tables, notes = told(tmp_path, timed(frames))
    assert tables["hearing"][0]["beacons_missed"] == missed and "multiples of 16" not in notes


@pytest.mark.parametrize(
    "data",
    [timed((k, beat(1, k)) for k in (1, 20, 45)), made.pcapng([beat(1, k) for k in (1, 2, 3, 36)], 127, kind=3)],
    ids=["no interval", "no times"],
)
def test_gaps_whose_length_nothing_tells_get_a_note(tmp_path, data):
    assert "`beacons_missed` may be too low by multiples of 16" in told(tmp_path, data)[1]


@pytest.mark.parametrize(("step", "note"), [(0, ""), (-3600, "back by 3,599 s"), (86_400, "ahead by 86,401 s")])
def test_a_clock_that_was_set_during_a_capture_is_named(tmp_path, step, note):
    notes = told(tmp_path, timed((k + step * (k > 9), hello(1, k)) for k in range(1, 20)))[1]
    assert note in notes and bool(notes) == bool(step)


def test_a_node_that_slept_does_not_make_the_clock_suspect(tmp_path):
    frames = [(k, hello(1, k)) for k in range(1, 200)] + [(1, hello(2, 1)), (190, hello(2, 2))]
    assert not told(tmp_path, timed(sorted(frames)))[1]


@pytest.mark.parametrize("rest", [None, 2, 99], ids=["half a round", "heard", "not heard"])
def test_a_list_that_goes_by_turns_hides_nobody_until_all_of_it_has_come(tmp_path, rest):
    frames = [hello(1, 1, range(10, 74), 65), hello(2, 1)] + [hello(1, 2, [rest], 65)] * bool(rest)
    tables, notes = told(tmp_path, made.pcap(frames, 127))
    assert [(row["a"], row["b"]) for row in tables["hidden"]] == [(1, 2)] * (rest == 99)
    assert ("some nodes (1)" in notes) == (rest is None)


def test_an_event_behind_a_gap_counts_as_acknowledged(tmp_path):
    def data(k: int) -> list:
        event = made.message("EVENT", source=1, sequence=k, attributes={}, payload=b"")
        return made.message("DATA", recipients=[[2, 9, k]], message=event)

    frames = [made.radiotap(1, made.datagram(1, k, data(k)), 2) for k in (1, 2, 3, 4, 66)]
    ack = made.message("ACK", recipient=1, link_token=9, cumulative_ack=2, sack=1 << 63 | 2)
    events = told(tmp_path, made.pcap([*frames, made.radiotap(2, made.datagram(2, 1, ack), 1)], 127))[0]["events"]
    assert [row["event"] for row in events if row["acknowledged"]] == ["1.1.1", "1.1.4", "1.1.66"]


@pytest.mark.parametrize("interfaces", [(1, 1), (0, 1)])
def test_a_capture_of_several_interfaces_is_named(tmp_path, interfaces):
    data = made.pcapng([], 127)
    for sender, interface in enumerate(interfaces):
        frame = hello(sender, 1)
        data += made.block(6, struct.pack("<IIIII", interface, 1, 0, len(frame), len(frame)) + frame)
    assert ("a has datagrams from 2 interfaces" in told(tmp_path, data)[1]) == (0 in interfaces)


def captured(frame: bytes, interface: int = 0) -> bytes:
    return made.block(6, struct.pack("<IIIII", interface, 1, 0, len(frame), len(frame)) + frame)


@pytest.mark.parametrize("interface", [0, 1])
def test_an_interface_with_only_foreign_frames_is_named(tmp_path, interface):
    data = made.pcapng([], 1) + captured(made.ethernet(1, made.hello(1, 1)), 1) + captured(b"\x02" * 60, interface)
    data += made.block(99, b"")  # a row that is no frame, and of no interface
    assert ("a has 1 frames from interfaces without a datagram" in told(tmp_path, data)[1]) == (interface == 0)


@pytest.mark.parametrize("names", [(b"mon0", b"mon0"), (b"mon0", b"mon1")])
def test_sections_of_different_interfaces_are_named(tmp_path, names):
    data = b""
    for sender, name in enumerate(names):
        data += made.block(0x0A0D0D0A, struct.pack("<IHHq", 0x1A2B3C4D, 1, 0, -1))
        data += made.block(1, struct.pack("<HHIHH", 127, 0, 0, 2, 4) + name) + captured(hello(sender, 1))
    assert ("a has datagrams from 2 interfaces" in told(tmp_path, data)[1]) == (b"mon1" in names)


@pytest.mark.parametrize("again", [hello(1, 2), hello(1, 2, [7])], ids=["the same", "another"])
def test_two_datagrams_under_one_number_are_named(tmp_path, again):
    notes = told(tmp_path, made.pcap([*(hello(1, k) for k in (1, 2, 3)), again], 127))[1]
    assert ("some nodes (1) used one counter for different datagrams (1 times)" in notes) == (again != hello(1, 2))
