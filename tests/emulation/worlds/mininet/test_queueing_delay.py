"""The waiting of broadcasts between a station's interface and the air, and the warning about it."""

import pytest

from roamcast.analysis.quality.run_files import check_fidelity
from roamcast.emulation.capture.radiotap import TransmitStatus
from roamcast.emulation.worlds.mininet.queueing_delay import LLC_IPV4, MAX_AGE, QueueingDelay
from roamcast.emulation.worlds.mininet.traffic import frame_airtime

EVERYONE = b"\xff" * 6
STATION = b"\x02" + bytes(5)
ACCESS_POINT = b"\x02" + bytes(4) + b"\x01"


def ethernet(packet: bytes, destination: bytes = EVERYONE) -> bytes:
    return destination + STATION + b"\x08\x00" + packet


def ad_hoc(packet: bytes, destination: bytes = EVERYONE) -> TransmitStatus:
    header = b"\x08\x00\0\0" + destination + STATION + ACCESS_POINT + bytes(2)
    return TransmitStatus(6e6, 0, False, header + LLC_IPV4 + packet)


def through_access_point(packet: bytes) -> TransmitStatus:
    header = b"\x08\x01\0\0" + ACCESS_POINT + STATION + EVERYONE + bytes(2)
    return TransmitStatus(6e6, 0, False, header + LLC_IPV4 + packet)


@pytest.mark.parametrize("frame", [ad_hoc, through_access_point])
def test_the_delay_excludes_the_airtime_whichever_sighting_is_read_first(frame):
    first, second = bytes(1000), b"\x01" * 1000
    airtime = frame_airtime(frame(first))
    delay = QueueingDelay()
    delay.queued(0, 1.0, ethernet(first))
    delay.sent(0, 1.1 + airtime, frame(first))
    delay.sent(0, 2.3 + airtime, frame(second))
    delay.expire(3.0)
    delay.queued(0, 2.0, ethernet(second))
    assert delay.summary() == {"samples": 2, "median": 0.2, "p90": 0.28, "worst": 0.3}


def test_unicasts_other_senders_and_old_packets_give_no_sample():
    delay = QueueingDelay()
    delay.queued(0, 1.0, ethernet(b"unicast", ACCESS_POINT))
    delay.sent(0, 1.1, ad_hoc(b"unicast", ACCESS_POINT))
    delay.queued(0, 1.0, ethernet(b"broadcast"))
    delay.sent(1, 1.1, ad_hoc(b"broadcast"))
    delay.expire(2.0 + MAX_AGE)
    delay.sent(0, 2.0 + MAX_AGE, ad_hoc(b"broadcast"))
    assert delay.summary() is None


@pytest.mark.parametrize(("slow_broadcasts", "codes"), [(5, []), (20, ["shared-queue"])])
def test_a_run_warns_if_more_than_a_tenth_of_its_broadcasts_wait_long(slow_broadcasts, codes):
    delay = QueueingDelay()
    for second in range(100):
        wait = 0.3 if second < slow_broadcasts else 0.001
        delay.queued(0, second, ethernet(b"beacon"))
        delay.sent(0, second + wait, ad_hoc(b"beacon"))
    assert [warning.code for warning in check_fidelity({"queueing_delay": delay.summary()})] == codes
