"""The kernel's broadcasts for several radios do not coincide, and the nodes' own are never held back."""

import pytest

from roamcast.emulation.worlds.hwsim import frames
from roamcast.emulation.worlds.hwsim.shared_timers import INSTANT, SPREAD, SharedTimers

BEACON = b"\x80" + bytes(60)
ARP, IPV4 = (frames.from_ethernet(bytes(12) + kind + bytes(40)) for kind in (b"\x08\x06", b"\x08\x00"))
MESH_ARP = b"\x88" + bytes(31) + ARP[24:]
ENCRYPTED = b"\x08\x40" + bytes(range(90))


@pytest.mark.parametrize("frame", [BEACON, ARP, MESH_ARP])
def test_all_but_the_first_radio_of_an_instant_wait_for_a_new_random_time(frame):
    timers = SharedTimers(seed=1)
    waits = []
    for now, radios in ((5000.0, (0, 1, 2)), (5000.0 + 2 * INSTANT, (2, 0, 1))):
        assert timers.delay(radios[0], frame, now) == timers.delay(radios[0], frame, now) == 0
        waits += [timers.delay(radio, frame, now + INSTANT / 2) for radio in radios[1:]]
    assert len(set(waits)) == 4
    assert all(INSTANT <= wait <= SPREAD for wait in waits)


@pytest.mark.parametrize("frame", [IPV4, ENCRYPTED])
def test_what_a_node_may_have_sent_neither_waits_nor_makes_others_wait(frame):
    timers = SharedTimers(seed=1)
    assert [timers.delay(radio, one, 1.0) for radio, one in enumerate([frame, BEACON, frame])] == [0, 0, 0]
