"""Each rule of channel access (IEEE 802.11-2020, clause 10.3) against a schedule worked out on paper.

All times are in µs. In 802.11a a slot takes 9, SIFS 16 and DIFS 34. A datagram of 100 bytes takes 244 as a broadcast
and 76 as a unicast, and an acknowledgement 44. So after a broadcast at 0, the slots begin at 278, 287, 296 and so on.
"""

import pytest

from tests.support.medium.air import line, standing
from tests.support.medium.schedule import CELL, CHAIN, CHANNELS, HIGHEST, NOBODY_ANSWERS, Schedule, slots


@pytest.fixture(params=CHANNELS)
def schedule(request, monkeypatch):
    return Schedule(monkeypatch, request.param)


def test_a_frame_leaves_at_once_on_an_idle_channel_and_arrives_with_its_last_bit(schedule):
    schedule.among(line(2, 10))
    schedule.queue(0, 0)
    schedule.queue(1000, 1, to=0)
    assert schedule.play({}) == [(0, 0), (1000, 1)]
    assert schedule.arrivals == [(244, 0, 1), (1076, 1, 0)]


def test_sensing_a_frame_takes_one_slot(schedule):
    schedule.among(CELL)
    for queued, draws, start in [(8, [], 8), (9, [slots(0)], 278)]:
        schedule.queue(0, 0)
        schedule.queue(queued, 1)
        assert schedule.play({1: draws}) == [(0, 0), (start, 1)]


def test_a_host_that_finds_the_channel_busy_waits_for_difs_and_0_to_15_slots(schedule):
    schedule.among(CELL)
    for draw, start in [(0.0, 278), (slots(1), 287), (slots(7), 341), (HIGHEST, 413)]:
        schedule.queue(0, 0)
        schedule.queue(100, 1)
        assert schedule.play({1: [draw]}) == [(0, 0), (start, 1)]


@pytest.mark.parametrize("sender", [0, 1])
def test_the_channel_counts_as_idle_only_after_difs(schedule, sender):
    """Unlike in the standard, a sender with an empty queue does not back off after its own frame."""
    schedule.among(CELL)
    for queued, draws, start in [(245, [slots(3)], 305), (277, [slots(3)], 305), (278, [], 278)]:
        schedule.queue(0, 0)
        schedule.queue(queued, sender)
        assert schedule.play({sender: draws}) == [(0, 0), (start, sender)]


def test_each_frame_from_the_queue_backs_off_anew(schedule):
    schedule.among(CELL)
    for _ in range(3):
        schedule.queue(0, 0)
    assert schedule.play({0: [slots(4), slots(1)]}) == [(0, 0), (278 + 36, 0), (314 + 278 + 9, 0)]


def test_the_lowest_counter_wins_and_the_others_keep_their_remaining_slots(schedule):
    """Of 5, 2 and 9 slots, 3 and 7 are left after the first round, and 4 after the second."""
    schedule.among(CELL)
    for _ in range(2):
        schedule.queue(0, 0)
        for host in (1, 2, 3):
            schedule.queue(100, host)
        sent = schedule.play({1: [slots(5)], 2: [slots(2)], 3: [slots(9)]})
        assert sent == [(0, 0), (278 + 18, 2), (296 + 278 + 27, 1), (601 + 278 + 36, 3)]


def test_equal_counters_collide_and_a_difference_of_one_slot_does_not(schedule):
    schedule.among(standing((0, 0), (10, 0), (-10, 0)))
    for second, start, heard in [(3, 305, []), (4, 305 + 278 + 9, [1, 2])]:
        schedule.queue(0, 0)
        schedule.queue(100, 1)
        schedule.queue(100, 2)
        assert schedule.play({1: [slots(3)], 2: [slots(second)]}) == [(0, 0), (305, 1), (start, 2)]
        assert [sender for _, sender, host in schedule.arrivals if host == 0] == heard


@pytest.mark.parametrize(
    ("other", "left"),
    [(245, 5), (277, 5), (278, 5), (279, 4), (286, 4), (287, 4), (288, 3), (314, 1)],
)
def test_a_counter_stops_at_the_first_slot_that_begins_on_a_busy_channel(schedule, other, left):
    """Host 1 has drawn 5 slots. Host 2 begins during DIFS, in the middle of a slot, or at its edge."""
    schedule.among(CHAIN)
    schedule.queue(0, 0)
    schedule.queue(100, 1)
    schedule.queue(other, 2)
    assert schedule.play({1: [slots(5)]}) == [(0, 0), (other, 2), (other + 278 + 9 * left, 1)]


@pytest.mark.parametrize(("drawn", "other", "start"), [(0, 269, 547), (0, 270, 278), (5, 315, 323)])
def test_a_counter_that_runs_out_before_a_frame_is_sensed_does_not_stop(schedule, drawn, other, start):
    schedule.among(CHAIN)
    schedule.queue(0, 0)
    schedule.queue(100, 1)
    schedule.queue(other, 2)
    assert schedule.play({1: [slots(drawn)]}) == [(0, 0), (other, 2), (start, 1)]


def test_a_frame_that_begins_during_difs_leaves_no_moment_to_send_at_once(schedule):
    """At 280, the first frame has been over for DIFS, and the second is too young to be sensed."""
    schedule.among(CHAIN)
    schedule.queue(0, 0)
    schedule.queue(275, 2)
    schedule.queue(280, 1)
    assert schedule.play({1: [slots(2)]}) == [(0, 0), (275, 2), (275 + 278 + 18, 1)]


@pytest.mark.parametrize("queued", [100, 250])  # before the second frame begins, or after
@pytest.mark.parametrize(("size", "busy_until"), [(0, 1444), (1000, 200 + 1444)])
def test_of_two_overlapping_frames_the_later_end_counts(schedule, queued, size, busy_until):
    """1,000 bytes take 1,444, and none 112. With a carrier-sense range, a collision also costs an EIFS of 94."""
    schedule.among(CHAIN)
    schedule.queue(0, 0, size=1000)
    schedule.queue(200, 2, size=size)
    schedule.queue(queued, 1)
    eifs = 94 if schedule.channel == "threshold" else 0
    assert schedule.play({1: [slots(3)]}) == [(0, 0), (200, 2), (busy_until + eifs + 34 + 27, 1)]


def test_a_short_frame_does_not_release_a_counter_that_a_long_one_has_stopped(schedule):
    schedule.among(CHAIN)
    schedule.queue(0, 0)
    schedule.queue(100, 1)
    schedule.queue(260, 2, size=1000)
    schedule.queue(300, 0, size=0)
    eifs = 94 if schedule.channel == "threshold" else 0
    assert schedule.play({1: [slots(15)]}) == [(0, 0), (260, 2), (300, 0), (260 + 1444 + eifs + 34 + 135, 1)]


def test_hidden_frames_collide_if_they_overlap_by_a_microsecond(schedule):
    schedule.among(CHAIN)
    for other, arrivals in [(243, []), (245, [(244, 0, 1), (489, 2, 1)])]:
        schedule.queue(0, 0)
        schedule.queue(other, 2)
        assert schedule.play({}) == [(0, 0), (other, 2)]
        assert schedule.arrivals == arrivals


def test_a_frame_out_of_range_does_not_stop_a_counter(schedule):
    schedule.among(CHAIN)
    schedule.queue(0, 0)
    schedule.queue(0, 0)
    schedule.queue(290, 2)
    assert schedule.play({0: [slots(5)]}) == [(0, 0), (290, 2), (323, 0)]


@pytest.mark.parametrize("channel", ["disk", "sinr"])
def test_without_carrier_sense_a_host_waits_only_for_its_own_frames(monkeypatch, channel):
    schedule = Schedule(monkeypatch, channel).among(CELL, carrier_sense=False)
    schedule.queue(0, 0)
    schedule.queue(0, 0)
    schedule.queue(100, 1)
    assert schedule.play({0: [slots(5)]}) == [(0, 0), (100, 1), (323, 0)]


@pytest.mark.parametrize("host", [0, 1, 2])  # the sender, the receiver and a bystander
@pytest.mark.parametrize("queued", [50, 80, 130])  # during the frame, SIFS and the acknowledgement
def test_a_unicast_reserves_the_channel_for_its_acknowledgement(schedule, host, queued):
    schedule.among(CELL)
    schedule.queue(0, 0, to=1)
    schedule.queue(queued, host)
    assert schedule.play({host: [slots(2)]}) == [(0, 0), (76 + 16 + 44 + 34 + 18, host)]


def test_a_running_counter_waits_for_an_acknowledgement_that_it_cannot_hear(schedule):
    """Host 1 sends to host 2, which host 0 does not hear. 100 bytes take 244 at this rate."""
    schedule.among(CHAIN, data_rate=6e6)
    schedule.queue(0, 0)
    schedule.queue(0, 0)
    schedule.queue(100, 1, to=2)
    sent = schedule.play({0: [slots(5)], 1: [slots(2)]})
    assert sent == [(0, 0), (296, 1), (296 + 244 + 60 + 34 + 27, 0)]


def test_a_host_that_hears_only_the_acknowledgement_waits_for_it_except_on_the_unit_disk(schedule):
    schedule.among(CHAIN, data_rate=6e6)
    schedule.queue(0, 0, to=1)
    schedule.queue(280, 2)
    if schedule.channel == "disk":
        assert schedule.play({}) == [(0, 0), (280, 2)]
    else:
        assert schedule.play({2: [slots(2)]}) == [(0, 0), (244 + 60 + 34 + 18, 2)]


def test_the_window_doubles_with_each_retry_up_to_1023_and_is_reset_when_the_frame_is_given_up(schedule):
    """Each attempt takes 76, the wait for its acknowledgement 60, and DIFS 34. Then come 31, 63, ... slots."""
    schedule.among(NOBODY_ANSWERS)
    retries = [449, 1186, 2499, 4964, 9733, 19110, 28487]
    for _ in range(2):
        schedule.queue(0, 0, to=2)
        schedule.queue(0, 0, to=1)
        sent = schedule.play({0: [HIGHEST] * 8})
        assert [start for start, _ in sent] == [0, *retries, 28487 + 170 + 135]
        assert schedule.arrivals == [(28792 + 76, 0, 1)]


def test_a_retry_can_draw_no_slots_and_keeps_its_remaining_ones_like_any_frame(schedule):
    """Host 1 counts 0 of its 4 slots before the first retry, and host 0 then 4 of its 40 before host 1 sends."""
    schedule.among(NOBODY_ANSWERS, retries=2)
    schedule.queue(0, 0, to=2)
    schedule.queue(50, 1)
    sent = schedule.play({0: [0.0, slots(40, window=63)], 1: [slots(4)]})
    assert sent == [(0, 0), (170, 0), (340 + 36, 1), (376 + 278 + 324, 0)]


def test_the_window_is_reset_after_a_success(schedule):
    """Host 2 spoils the first attempt at host 1. An attempt takes 244 + 60 at this rate."""
    schedule.among(CHAIN, data_rate=6e6)
    schedule.queue(0, 0, to=1)
    schedule.queue(0, 0, to=1)
    schedule.queue(50, 2)
    sent = schedule.play({0: [HIGHEST, HIGHEST]})
    assert sent == [(0, 0), (50, 2), (338 + 279, 0), (617 + 338 + 135, 0)]
    assert schedule.arrivals == [(617 + 244, 0, 1), (1090 + 244, 0, 1)]


def test_a_collided_broadcast_is_not_repeated_and_does_not_widen_the_window(schedule):
    schedule.among(CHAIN)
    schedule.queue(0, 0)
    schedule.queue(0, 0)
    schedule.queue(50, 2)
    assert schedule.play({0: [HIGHEST]}) == [(0, 0), (50, 2), (413, 0)]
    assert schedule.arrivals == [(413 + 244, 0, 1)]


def test_a_radio_that_was_switched_off_forgets_its_counter(schedule):
    schedule.among(CELL)
    schedule.queue(0, 0)
    schedule.queue(100, 1)
    schedule.at(120, schedule.air.medium.host_down, 1)
    schedule.at(140, schedule.air.medium.host_up, 1)
    schedule.queue(160, 1)
    assert schedule.play({1: [slots(2), slots(7)]}) == [(0, 0), (341, 1)]


@pytest.mark.parametrize(
    ("standard", "unicast", "acknowledgement", "difs", "slot", "window"),
    [
        ("802.11a", 20 + 14 * 4, 16 + 20 + 6 * 4, 34, 9, 15),
        ("802.11b", 192 + 1312 / 11, 10 + 192 + 112, 50, 20, 31),
        ("802.11g", 26 + 14 * 4, 10 + 26 + 6 * 4, 50, 20, 15),
        ("802.11p", 40 + 28 * 8, 32 + 40 + 3 * 8, 58, 13, 15),
    ],
)
def test_each_standard_has_its_own_times(schedule, standard, unicast, acknowledgement, difs, slot, window):
    """Host 2 draws the whole window, and host 3 interrupts it after two slots."""
    schedule.among(CELL, standard=standard)
    schedule.queue(0, 0, to=1)
    schedule.queue(50, 2, to=1)
    schedule.queue(50, 3, to=1)
    exchange = unicast + acknowledgement + difs
    starts, senders = zip(*schedule.play({2: [HIGHEST], 3: [slots(2, window)]}))
    assert senders == (0, 3, 2)
    assert starts == pytest.approx((0, exchange + 2 * slot, 2 * exchange + window * slot), abs=0.01)
