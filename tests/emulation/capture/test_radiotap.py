"""The outcome of a sent frame, as a monitor reports it."""

import struct

import pytest

from roamcast.emulation.capture import radiotap

DATA, BEACON = b"\x08" + bytes(23), b"\x80" + bytes(23)


@pytest.mark.parametrize(
    ("options", "megabits"), [(0, 65), (1, 135), (4, 72.2), (5, 150), (2, 65)], ids=["20", "40", "short", "both", "20L"]
)
def test_the_rate_of_an_ht_frame_follows_its_width_and_guard_interval(options, megabits):
    header = struct.pack("<2xHIHB3B", 14, 0xA8000, 0, 3, 7, options, 7)
    assert radiotap.transmit_status(header + DATA) == (pytest.approx(megabits * 1e6, rel=1e-3), 3, False, DATA)


def test_only_a_sent_beacon_with_one_retry_is_the_copy():
    frames = [
        radiotap.sent_header(6_000_000, 2412, retries, False) + frame
        for retries, frame in ((1, BEACON), (0, BEACON), (1, DATA))
    ]
    frames.append(radiotap.header(6_000_000, 2412, 1) + BEACON)
    assert list(map(radiotap.is_beacon_copy, frames)) == [True, False, False, False]
