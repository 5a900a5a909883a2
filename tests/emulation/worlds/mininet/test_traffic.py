"""The airtime that a run records agrees with the analysis of the same frames."""

import struct

import pytest

from roamcast.analysis.captures.headers import RADIOTAP, decode_headers
from roamcast.emulation.capture import radiotap
from roamcast.emulation.worlds.mininet.traffic import Traffic

UNICAST = b"\x08\0\0\0\x02" + bytes(1495)
HEADERS = {  # as Linux writes them for a frame that failed after two retries
    "DSSS": struct.pack("<2xHIBxHB", 13, 0x28004, 22, 1, 2),
    "OFDM": struct.pack("<2xHIBxHB", 13, 0x28004, 48, 1, 2),
    "HT": struct.pack("<2xHIHB3B", 14, 0xA8000, 1, 2, 7, 5, 8),
}


@pytest.mark.parametrize("name", HEADERS)
def test_every_attempt_of_a_sent_frame_takes_airtime(name):
    data = HEADERS[name] + UNICAST
    decoded = decode_headers(RADIOTAP, len(data), data)
    traffic = Traffic()
    traffic.add(radiotap.transmit_status(data))
    traffic.add(radiotap.transmit_status(radiotap.header(6_000_000, 2412, -60) + UNICAST))
    records = []
    for _ in range(2):
        traffic.record(lambda kind, **fields: records.append(fields))
    busy, idle = records
    once = decoded.modulation.duration(decoded.air_bytes)
    tolerance = 0.05 if name == "HT" else 0.001  # HT has a longer preamble
    assert [busy["airtime"], busy["retry_airtime"]] == pytest.approx([3 * once, 2 * once], rel=tolerance)
    assert [busy[key] for key in ("unicasts", "retries", "gave_up", "receptions")] == [1, 2, 1, 1]
    assert not any(idle.values())


@pytest.mark.parametrize(("failed", "seconds"), [(0, 44e-6), (1, 0)])
def test_only_a_unicast_that_arrived_costs_an_ack_frame(failed, seconds):
    traffic = Traffic()
    traffic.add(radiotap.transmit_status(struct.pack("<2xHIBxHB", 13, 0x28004, 48, failed, 2) + UNICAST))
    recorded = {}
    traffic.record(lambda kind, **fields: recorded.update(fields))
    assert recorded["ack_airtime"] == seconds


def test_a_broadcast_takes_its_airtime_once_and_each_failed_attempt_of_a_unicast_is_a_loss():
    traffic = Traffic()
    traffic.add(radiotap.TransmitStatus(6e6, 0, True, b"\x08\0\0\0\xff" + bytes(155)))
    recorded = {}
    traffic.record(lambda kind, **fields: recorded.update(fields))
    assert {name: value for name, value in recorded.items() if value} == {"broadcasts": 1, "airtime": 244e-6}

    for retries, failed in ((2, False), (4, True)):
        traffic.add(radiotap.TransmitStatus(6e6, retries, failed, UNICAST))
    traffic.record(lambda kind, **fields: recorded.update(fields))
    assert [recorded[name] for name in ("unicasts", "retries", "gave_up", "lost")] == [2, 6, 1, 7]
