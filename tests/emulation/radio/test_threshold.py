"""Deferral, EIFS, collisions and capture with a carrier-sense range, by the rules of ns-2."""

import pytest

from tests.support.medium.air import Air, line, standing

NS2 = {"model": "two_ray_ground", "standard": "802.11b", "reference_loss": 31.7, "data_rate": 1e6}
NS2 |= {"range": 250, "carrier_sense_range": 550}
# These are 802.11b's times in µs, and that of a frame with 1,000 bytes of payload at 1 Mbit/s.
SLOT, DIFS, EIFS, LONG_FRAME = 20, 50, 364, 8704


def network(*positions, **radio):
    """Return hosts at these positions, with host 0 at the origin, and the list of their finished transmissions."""
    sent = []
    air = Air(standing((0, 0), *positions), tried=lambda transmission, _: sent.append(transmission), **NS2 | radio)
    return air, sent


def heard_at_origin(*frames, **radio) -> list[int]:
    """Hosts 1, 2, ... each broadcast once, given as (position, delay in s). Return the senders that host 0 hears."""
    air, _ = network(*(position for position, _ in frames), **radio)
    for host, (_, delay) in enumerate(frames, 1):
        air.at(1 + delay, host, None, bytes(1000))
    return [sender for _, receiver, sender, _ in air.run().got if receiver == 0]


def waits_after_a_frame(distance, **radio) -> list[int]:
    """Return the µs from the end of each of another host's frames to the start of one that host 0 queued meanwhile."""
    air, sent = network((distance, 0), **radio)
    for second in range(1, 200):
        air.at(second, 1, None, bytes(1000))
        air.at(second + 0.001, 0, None)
    air.run(201)
    return [round(1e6 * (own.start % 1)) - LONG_FRAME for own in sent if own.frame.sender == 0]


@pytest.mark.parametrize(("distance", "heard"), [(250, [1]), (251, [])])
def test_reception_ends_at_the_range(distance, heard):
    assert heard_at_origin(((distance, 0), 0)) == heard


@pytest.mark.parametrize(("distance", "gap"), [(250, DIFS), (251, EIFS + DIFS), (550, EIFS + DIFS)])
def test_a_host_defers_and_waits_longer_after_a_frame_that_it_cannot_decode(distance, gap):
    assert set(waits_after_a_frame(distance)) == {gap + slots * SLOT for slots in range(32)}


@pytest.mark.parametrize(
    ("distance", "radio", "defers"),
    [
        (551, {}, False),
        (300, {"carrier_sense": False}, False),
        (1000, {"carrier_sense_range": 1000}, True),
        (600, {"overrides": {1: 6.0}}, True),
    ],
)
def test_deferral_follows_the_threshold_and_the_senders_power(distance, radio, defers):
    assert {wait > 0 for wait in waits_after_a_frame(distance, **radio)} == {defers}


@pytest.mark.parametrize(("interferer", "heard"), [(357, [1]), (354, [])])
def test_the_first_frame_survives_if_it_is_ten_decibels_stronger(interferer, heard):
    assert heard_at_origin(((-200, 0), 0), ((interferer, 0), 0.001)) == heard


@pytest.mark.parametrize(("interferer", "heard"), [(549, []), (551, [1])])
def test_a_frame_that_is_only_sensed_keeps_the_receiver_from_a_much_stronger_one(interferer, heard):
    assert heard_at_origin(((-50, 0), 0.001), ((interferer, 0), 0)) == heard


def test_interference_does_not_add_up():
    assert heard_at_origin(((-200, 0), 0), ((200, 300), 0.001), ((200, -300), 0.002)) == [1]


def test_a_collision_occupies_the_receiver_until_the_later_frame_ends():
    first, second = ((500, 0), 0), ((-250, 433), 0.005)
    assert heard_at_origin(first, second, ((-100, -173), 0.010)) == []
    assert heard_at_origin(first, second, ((-100, -173), 0.014)) == [3]


def test_a_transmitting_host_receives_nothing():
    air = Air(line(2, 10), **NS2)
    for second in (1, 2):
        air.at(second, 0, None)
        air.at(second, 1, None)
    assert air.run().got == []
    assert air.medium.counts["collided"] == 4


def test_a_collided_unicast_names_its_interferer_and_is_sent_again():
    air, sent = network((-200, 0), (354, 0))
    air.at(1, 1, 0, bytes(1000))
    air.at(1.001, 2, None)
    assert len(air.run().got) == 1
    assert [own.collided for own in sent if own.frame.sender == 1] == [{0: 2}, None]


def test_the_wait_after_a_sensed_frame_is_no_busy_time():
    air, _ = network((400, 0))
    air.at(1, 1, None, bytes(1000))
    _, receiving, _ = air.run().medium.radio_time(0)
    assert receiving == pytest.approx(LONG_FRAME / 1e6)
