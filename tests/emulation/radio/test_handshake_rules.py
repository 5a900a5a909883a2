"""Each rule of RTS and CTS against a schedule worked out on paper.

All times are in µs. A slot takes 9, SIFS 16 and DIFS 34. With an RTS from 0 to 52, the CTS lasts from 68 to 112, a
unicast of 100 bytes from 128 to 204, and its acknowledgement until 264. The slots then begin at 298.
"""

import pytest

from tests.support.medium.air import standing
from tests.support.medium.schedule import CELL, CHAIN, CHANNELS, HIGHEST, NOBODY_ANSWERS, Schedule, slots

RTS = {"rts_threshold": 0, "data_sensitivity": -88}


@pytest.fixture(params=CHANNELS)
def schedule(request, monkeypatch):
    return Schedule(monkeypatch, request.param)


def among(schedule, hosts, **radio):
    keys = RTS if schedule.channel != "disk" else {"rts_threshold": 0}
    return schedule.among(hosts, **keys | radio)


def traffic(schedule):
    schedule.air.medium.record_traffic()
    return [fields for _, kind, fields in schedule.air.records if kind == "radio_traffic"][-1]


def test_only_a_unicast_above_the_threshold_has_a_handshake(schedule):
    among(schedule, CELL, rts_threshold=163)  # a frame has 64 bytes of headers
    for size, to, arrival in 2 * [(99, 1, 76), (100, 1, 204), (100, None, 244)]:
        schedule.queue(0, 0, to, size)
        assert schedule.play({}) == [(0, 0)]
        assert schedule.arrivals[0] == (arrival, 0, 1)


def test_without_carrier_sense_there_is_nothing_to_reserve(schedule):
    among(schedule, CELL, carrier_sense=False)
    schedule.queue(0, 0, to=1)
    schedule.play({})
    assert schedule.arrivals == [(76, 0, 1)]


def test_a_hidden_host_that_has_heard_the_cts_waits_until_the_acknowledgement_has_ended(schedule):
    among(schedule, CHAIN)
    for queued in (100, 170, 297):
        schedule.queue(0, 0, to=1)
        schedule.queue(queued, 2)
        assert schedule.play({2: [slots(2)]}) == [(0, 0), (316, 2)]
        assert schedule.arrivals == [(204, 0, 1), (560, 2, 1)]


def test_an_unanswered_rts_uses_up_a_try_and_doubles_the_window(schedule):
    among(schedule, NOBODY_ANSWERS, retries=2)
    for _ in range(2):
        schedule.queue(0, 0, to=2)
        second = 112 + 34 + 31 * 9
        assert schedule.play({0: [HIGHEST, HIGHEST]}) == [(0, 0), (second, 0), (second + 112 + 34 + 63 * 9, 0)]
        counts = traffic(schedule)
        assert (counts["unicasts"], counts["retries"], counts["gave_up"]) == (1, 2, 1)
        assert (counts["airtime"], counts["retry_airtime"], counts["ack_airtime"]) == (0, 0, 156e-6)


def test_the_reservation_of_an_unanswered_rts_ends_early_except_by_the_rules_of_ns2(schedule):
    among(schedule, NOBODY_ANSWERS, retries=0)
    schedule.queue(0, 0, to=2)
    schedule.queue(30, 1)
    reserved_until = 264 if schedule.channel == "threshold" else 128 + 24 + 2 * 9
    assert schedule.play({1: [slots(0)]}) == [(0, 0), (reserved_until + 34, 1)]


@pytest.mark.parametrize(("sender", "receiver"), [(0, 1), (1, 0)], ids=["by-cts", "by-rts"])
def test_a_host_that_must_stay_silent_does_not_answer(schedule, sender, receiver):
    among(schedule, standing((-40, 0), (0, 0), (130, 0), (190, 0)), retries=0)
    schedule.queue(0, sender, to=receiver, size=1000)
    schedule.queue(113 if sender == 0 else 53, 3, to=2)
    schedule.play({})
    assert schedule.arrivals == [(504, sender, receiver)]
    assert schedule.collisions == [{2: 1}]


def test_two_requests_that_collide_cost_no_unicast(schedule):
    among(schedule, CHAIN)
    schedule.queue(0, 0, to=1)
    schedule.queue(5, 2, to=1)
    sent = schedule.play({0: [slots(0, 31)], 2: [slots(20, 31)]})
    assert sent[:3] == [(0, 0), (5, 2), (146, 0)]
    assert [host for _, host, _ in schedule.arrivals] == [0, 2]
    counts = traffic(schedule)
    assert (counts["collided"], counts["retries"], counts["airtime"], counts["retry_airtime"]) == (2, 2, 152e-6, 0)


def test_by_the_rules_of_ns2_a_host_that_senses_another_frame_does_not_answer(monkeypatch):
    schedule = Schedule(monkeypatch, "threshold")
    among(schedule, standing((0, 0), (40, 0), (180, 0)), retries=0)
    schedule.queue(0, 0, to=1)
    schedule.queue(20, 2)  # too weak to spoil the RTS
    schedule.play({})
    assert (0, 1) not in [(sender, host) for _, sender, host in schedule.arrivals]
    assert {1: 2} in schedule.collisions


def test_a_lost_cts_keeps_the_unicast_off_the_air(schedule):
    among(schedule, CELL, retries=0, links=[(1, 0, 1 - 1e-12)])
    schedule.queue(0, 0, to=1)
    schedule.play({})
    counts = traffic(schedule)
    assert (counts["lost"], counts["airtime"], counts["ack_airtime"]) == (1, 0, 96e-6)


@pytest.mark.parametrize("host", [0, 1])
@pytest.mark.parametrize("time", [30, 60, 90, 120])
def test_either_end_can_go_down_during_the_handshake_and_come_back(schedule, host, time):
    among(schedule, CELL, retries=0)
    schedule.queue(0, 0, to=1)
    schedule.at(time, schedule.air.medium.host_down, host)
    schedule.at(1000, schedule.air.medium.host_up, host)
    schedule.queue(2000, 0, to=1)
    schedule.play({})
    assert schedule.arrivals == [(2204, 0, 1)]


def test_both_ends_spend_energy_on_the_handshake_and_a_host_that_only_waits_is_idle(schedule):
    among(schedule, CHAIN)
    schedule.queue(0, 0, to=1)
    schedule.play({})
    times = [[round(1e6 * seconds) for seconds in schedule.air.medium.radio_time(host)[:2]] for host in range(3)]
    assert [sent for sent, _ in times] == [52 + 76, 44 + 44, 0]
    assert times[2][1] == (44 if schedule.channel == "disk" else 44 + 60)  # there, it also senses the acknowledgement
    assert traffic(schedule)["ack_airtime"] == 140e-6


def test_an_unanswered_rts_does_not_lower_the_rate(monkeypatch):
    schedule = Schedule(monkeypatch, "sinr").among(CELL, rts_threshold=0, adaptive_rate=True)
    schedule.air.medium.host_down(1)
    schedule.queue(0, 0, to=1)
    schedule.at(3 * 146 - 10, schedule.air.medium.host_up, 1)
    schedule.play({0: [0.0] * 3})
    assert schedule.arrivals == [(3 * 146 + 204, 0, 1)]
