"""The radiotap headers that the medium writes, as the analysis and scapy read them."""

import pytest
from scapy.layers.dot11 import RadioTap

from roamcast.emulation.capture import pcap, radiotap
from tests.analysis.support.captures import decode_file

DATA = b"\x08" + bytes(23)


@pytest.mark.parametrize(
    ("rate", "megabits"),
    [
        (1_000_000, 1),
        (54_000_000, 54),
        (radiotap.Mcs(7, wide=False, short_guard=False), 65),
        (radiotap.Mcs(7, wide=True, short_guard=False), 135),
        (radiotap.Mcs(15, wide=False, short_guard=True), 144.4),
    ],
)
def test_a_header_has_the_rate_and_either_the_signal_or_the_outcome(tmp_path, rate, megabits):
    captures = pcap.Captures(tmp_path, [4], 1e9, bytes, pcap.RADIOTAP)
    captures.note(0, 1.0, radiotap.header(rate, 2437, -71) + DATA)
    captures.note(0, 2.0, radiotap.sent_header(rate, 2437, 3, failed=True) + DATA)
    captures.flush()
    received, sent = decode_file(tmp_path / "4.air.pcap").to_pylist()
    assert [received["rate"], sent["rate"]] == pytest.approx([megabits * 1e6] * 2, rel=1e-3)
    assert (received["signal"], sent["retries"], sent["failed"]) == (-71, 3, True)
    seen = RadioTap(radiotap.header(rate, 2437) + DATA)
    assert (seen.ChannelFrequency, bool(seen.ChannelFlags.CCK)) == (2437, megabits == 1)
