"""How hosts share a crowded channel: the medium against the rules of IEEE 802.11, clause 10.3.4.3."""

import random

import pytest

from roamcast.node.schema.ieee80211 import DIFS, OVERHEAD_BYTES, SLOT, Phy
from tests.support.medium.air import Air, line
from tests.support.medium.contention import in_the_standard, on_the_medium

NANOSECOND = 1e-9


@pytest.mark.extended_after(4)
@pytest.mark.expensive_after(6)
@pytest.mark.parametrize("start", [0.0, 1e6])  # late in a run, times are rounded more coarsely
@pytest.mark.parametrize("senders", [1, 2, 5, 20])
def test_saturation_throughput_matches_the_standard(senders, start):
    ours = on_the_medium(senders, 2.0, 1, start)
    standard = in_the_standard(senders, 5.0, 1)
    assert ours.frames == pytest.approx(standard.frames, rel=0.025)
    assert ours.collided == pytest.approx(standard.collided, abs=0.025)


@pytest.mark.parametrize("seed", range(4))
def test_nobody_sends_while_it_senses_a_frame_or_within_difs_after_it(seed):
    """In a line, hidden terminals make frames overlap at any offset."""
    frames = []
    draw = random.Random(seed)
    air = Air(line(6, 60.0), seed, tried=lambda transmission, arrived: frames.append(transmission))
    for _ in range(1500):
        sender = draw.randrange(6)
        air.at(draw.uniform(1.0, 1.5), sender, draw.choice([None, sender ^ 1]), bytes(draw.randrange(300)))
    air.run()
    frames.sort(key=lambda transmission: transmission.start)
    assert len(frames) >= 1500
    for index, sent in enumerate(frames):
        for other in frames[max(0, index - 30) : index]:
            if sent.frame.sender in other.receivers:
                assert not other.start + SLOT - NANOSECOND <= sent.start < other.end + DIFS - NANOSECOND


def test_a_new_frame_does_not_hide_an_older_one():
    frames = []
    air = Air(line(3), tried=lambda transmission, arrived: frames.append(transmission))
    air.at(1.0, 0, None, bytes(1000))
    air.at(1.0005, 2, None, bytes(1000))
    air.at(1.0005 + SLOT / 2, 1, None)
    air.run()
    assert [sent.frame.sender for sent in frames] == [0, 2, 1]
    assert frames[2].start >= frames[1].end + DIFS - NANOSECOND


def slots_waited(seed: int, interrupted: bool) -> float:
    """The idle slots for which host 1 waits after a frame of host 0. Host 2 may send in the second of them."""
    frames = []
    air = Air(line(3), seed, tried=lambda transmission, arrived: frames.append(transmission))
    air.at(1.0, 0, None)
    air.at(1.0001, 1, None)
    if interrupted:
        air.at(1.0 + Phy().frame_time(100 + OVERHEAD_BYTES, 6e6) + DIFS + 2 * SLOT, 2, None, b"")
    air.run()
    [sent] = [sent for sent in frames if sent.frame.sender == 1]
    busy = sum(other.end - other.start + DIFS for other in frames if other.start < sent.start - NANOSECOND)
    return (sent.start - 1.0 - busy) / SLOT


def test_backoff_resumes_with_the_remaining_slots_after_a_frame():
    drawn = {seed: round(slots_waited(seed, False)) for seed in range(60)}
    assert set(drawn.values()) >= {0, 2, 3, 15}
    for seed, slots in drawn.items():
        if slots >= 2:  # at 2 the two collide; below, host 2 is the one that waits
            assert slots_waited(seed, True) == pytest.approx(slots, abs=1e-3), seed
