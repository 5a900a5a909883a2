"""The medium: who receives a frame, when and how often, and how that is recorded."""

import itertools
import math

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast import mobility
from roamcast.emulation.radio import keyed_random
from roamcast.emulation.radio.neighborhood import contact_changes
from roamcast.mobility import Movement, Trajectory, random_waypoint
from roamcast.node.schema import ieee80211
from roamcast.node.schema.ieee80211 import Phy
from roamcast.topologies.scenario.schema.radio import LINK_EXISTS
from tests.support.examples import examples
from tests.support.medium.air import Air, line, standing


def test_a_broadcast_reaches_all_in_range_and_nobody_else():
    air = Air(line(4))
    air.at(1.0, 1, None, b"hello")
    assert [(receiver, sender, payload) for _, receiver, sender, payload in air.run().got] == [
        (0, 1, b"hello"),
        (2, 1, b"hello"),
    ]
    assert air.medium.counts["broadcasts"] == 1
    assert air.medium.counts["receptions"] == 2


def test_a_unicast_reaches_only_its_addressee():
    air = Air(line(4))
    air.at(1.0, 1, 2)
    assert [got[1] for got in air.run().got] == [2]


@pytest.mark.parametrize("size, to, rate", [(100, None, 6e6), (1200, None, 6e6), (100, 1, 24e6), (0, 1, 24e6)])
def test_airtime_follows_the_standard(size, to, rate):
    """IEEE 802.11-2020, 17.4.3: TXTIME = preamble and signal 20 us + 4 us a symbol, bits rounded up."""
    air = Air(line(2))
    air.at(1.0, 0, to, b"x" * size)
    bits = 16 + 6 + 8 * (size + 28 + 8 + 20 + 8)
    expected = 20e-6 + 4e-6 * math.ceil(bits / (rate * 4e-6))
    [(time, *_)] = air.run().got
    assert time - 1.0 == pytest.approx(expected, abs=1e-9)


def test_a_sender_waits_until_the_channel_is_idle():
    air = Air(line(2))
    air.at(1.0, 0, None, b"a" * 1000)
    air.at(1.0005, 1, None, b"b" * 1000)  # in the middle of the other frame
    first, second = (got[0] for got in air.run().got)
    frame = Phy().frame_time(1000 + ieee80211.OVERHEAD_BYTES, 6e6)
    wait = second - first - frame
    assert ieee80211.DIFS - 1e-9 <= wait <= ieee80211.DIFS + ieee80211.CW_MIN * ieee80211.SLOT + 1e-9
    assert air.medium.counts["collided"] == 0


def test_without_carrier_sense_every_host_has_the_channel_to_itself():
    air = Air(line(3), carrier_sense=False)
    air.at(1.0, 0, None)
    air.at(1.0, 2, None)
    assert len(air.run().got) == 2
    assert air.medium.counts["collided"] == 0


def test_hidden_terminals_collide_at_the_host_between_them():
    air = Air(line(3))
    air.at(1.0, 0, None, b"a" * 1000)
    air.at(1.0005, 2, None, b"b" * 1000)
    assert air.run().got == []
    assert air.medium.counts["collided"] == 2


def test_a_host_cannot_hear_while_it_sends():
    air = Air(line(2))
    air.at(1.0, 0, None)
    air.at(1.0 + ieee80211.SLOT / 3, 1, None)  # too soon to sense the other
    assert air.run().got == []
    assert air.medium.counts["collided"] == 2


def test_retries_deliver_a_unicast_despite_a_collision():
    air = Air(line(3))
    air.at(1.0, 0, 1, b"a" * 1000)
    air.at(1.0001, 2, 1, b"b" * 1000)
    assert sorted(got[2] for got in air.run().got) == [0, 2]
    assert air.medium.counts["retries"] > 0
    assert air.medium.counts["gave_up"] == 0


def test_an_unacknowledged_unicast_is_dropped_after_its_retries():
    air = Air(line(4), retries=5)
    air.at(1.0, 0, 3)
    assert air.run().got == []
    assert air.medium.counts["unicasts"] == 1
    assert air.medium.counts["retries"] == 5
    assert air.medium.counts["gave_up"] == 1


def test_a_lost_acknowledgement_does_not_deliver_twice():
    air = Air(line(2), links=[(1, 0, 1.0)], retries=4)
    for second in range(50):
        air.at(float(second), 0, 1)
    assert len(air.run(60.0).got) == 50
    assert air.medium.counts["retries"] == 200
    assert air.medium.counts["gave_up"] == 50


def test_links_are_lossy_in_one_direction():
    air = Air(line(2), links=[(0, 1, 1.0)])
    air.at(1.0, 0, None)
    air.at(2.0, 1, None)
    assert [got[1:3] for got in air.run().got] == [(0, 1)]
    assert air.links() == {(1, 0)}


@pytest.mark.parametrize("loss", [0.1, 0.5, 0.9])
def test_the_loss_rate_matches_the_setting(loss):
    air = Air(line(2), loss=loss)
    for frame in range(2000):
        air.at(frame / 100, 0, None)
    share = len(air.run(30.0).got) / 2000
    assert share == pytest.approx(1 - loss, abs=4 * math.sqrt(loss * (1 - loss) / 2000))


def test_the_transmit_queue_is_bounded_and_its_overflow_recorded():
    air = Air(line(2), queue=8)
    for _ in range(20):
        air.at(1.0, 0, None)
    air.run()
    air.medium.record_traffic()
    assert len(air.got) == 9  # one in the air, eight waiting
    kinds = {kind: fields for _, kind, fields in air.records}
    assert kinds["radio_traffic"]["overflowed"] == 11
    assert kinds["radio_overflow"] == {"host": 0, "frames": 11}


def test_an_idle_report_is_not_recorded_twice_at_the_same_time():
    air = Air(line(2))
    for at in (1.0, 2.0, 2.0):  # in real time, the last second and the run end together
        air.clock.call_at(at, air.medium.record_traffic)
    air.at(2.0, 0, None)
    air.clock.call_at(3.0, air.medium.record_traffic)
    reports = [(t, fields["broadcasts"]) for t, kind, fields in air.run().records if kind == "radio_traffic"]
    assert reports == [(1.0, 0), (2.0, 0), (3.0, 1)]


def test_delay_is_added_to_every_frame():
    fast, slow = Air(line(2)), Air(line(2), delay=0.25)
    for air in (fast, slow):
        air.at(1.0, 0, None)
    assert slow.run().got[0][0] - fast.run().got[0][0] == pytest.approx(0.25)


def test_a_cut_link_and_a_host_that_is_down_hear_nothing():
    air = Air(line(3))
    air.clock.call_at(0.5, lambda: air.medium.neighborhood.cut(1, 0))
    air.at(1.0, 1, None)
    air.clock.call_at(1.5, lambda: air.medium.neighborhood.restore(0, 1))
    air.clock.call_at(1.5, lambda: air.medium.host_down(2))
    air.at(2.0, 1, None)
    air.at(2.5, 2, None)
    assert [(round(time), receiver) for time, receiver, *_ in air.run().got] == [(1, 2), (2, 0)]
    assert air.links() == {(0, 1), (1, 0)}
    air.medium.host_up(2)
    assert air.links() == {(0, 1), (1, 0), (1, 2), (2, 1)}


def test_a_host_that_goes_down_in_mid_frame_is_not_heard():
    air = Air(line(2))
    air.at(1.0, 0, None, b"x" * 1000)
    air.at(1.0, 0, None, b"y" * 1000)
    air.clock.call_at(1.0005, lambda: air.medium.host_down(0))
    air.clock.call_at(1.5, lambda: air.medium.host_up(0))
    assert air.run().got == []
    air.at(11.0, 0, None, b"z")
    assert [got[3] for got in air.run(12.0).got] == [b"z"]


def test_a_host_that_leaves_sends_what_it_has_queued_and_no_more():
    air = Air(line(2))
    air.at(1.0, 0, None, b"first")
    air.at(1.0, 0, None, b"last")
    air.clock.call_at(1.00001, lambda: air.medium.host_leaves(0))
    air.at(1.00002, 0, None, b"too late")
    assert [got[3] for got in air.run().got] == [b"first", b"last"]
    assert air.links() == set()
    air.medium.host_up(0)
    assert air.links() == {(0, 1), (1, 0)}


@pytest.mark.expensive
@settings(max_examples=examples(20), deadline=None)
@given(st.integers(0, 2**32), st.integers(2, 12), st.floats(30.0, 200.0))
def test_unit_disk_link_records_equal_the_contacts(seed, hosts, reach):
    """Checked against positions, apart from the instants at which a contact begins or ends."""
    movement = random_waypoint(hosts, (300.0, 300.0), (1.0, 9.0), (0.0, 5.0), 60.0, seed=seed)
    air = Air(movement, range=reach)
    for time in (0.0, 13.7, 31.1, 59.3):
        air.run(time + 1e-9)
        points = movement.positions(time)
        near = {
            (a, b) for a in range(hosts) for b in range(hosts) if a != b and math.dist(points[a], points[b]) <= reach
        }
        edge = {
            (a, b) for a in range(hosts) for b in range(hosts) if abs(math.dist(points[a], points[b]) - reach) < 1e-6
        }
        assert air.links() - edge == near - edge
        assert {(a, b) for a in range(hosts) for b in air.medium.neighborhood.of[a]} - edge == near - edge


def test_link_records_have_the_exact_contact_times():
    movement = random_waypoint(10, (300.0, 300.0), (1.0, 9.0), (0.0, 5.0), 60.0, seed=3)
    air = Air(movement, range=80.0).run(60.0)
    reported = {(time, kind, fields["from"], fields["to"]) for time, kind, fields in air.records}
    expected = set()
    for time, begins, a, b in contact_changes(movement.contacts(80.0)):
        if time < 60.0:
            kind = "radio_up" if begins else "radio_down"
            expected |= {(time, kind, a, b), (time, kind, b, a)}
    assert reported == expected
    assert len(reported) > 50


def test_log_distance_falls_smoothly_with_distance():
    points = [(float(10 * i), 0.0) for i in range(1, 60)]
    air = Air(standing((0.0, 0.0), *points), model="log_distance", shadowing=0.0)
    model = air.medium._propagation
    chances = [model.probability(0, host, 0.0) for host in range(1, 60)]
    assert all(near >= far for near, far in itertools.pairwise(chances))
    assert chances[0] > 0.999
    assert chances[-1] < 0.01
    assert max(near - far for near, far in itertools.pairwise(chances)) < 0.25


def test_shadowing_is_log_normal_symmetric_and_drifts():
    air = Air(line(60, step=5.0), model="log_distance", shadowing=6.0)
    model = air.medium._propagation
    values = [model.shadowing(a, b, 100.0) for a in range(60) for b in range(a)]
    mean = sum(values) / len(values)
    deviation = math.sqrt(sum((v - mean) ** 2 for v in values) / len(values))
    assert abs(mean) < 0.6
    assert deviation == pytest.approx(6.0, rel=0.1)
    assert model.shadowing(3, 7, 100.0) == model.shadowing(7, 3, 100.0)
    steps = [model.shadowing(3, 7, t / 10) - model.shadowing(3, 7, (t + 1) / 10) for t in range(1000)]
    assert 0 < max(map(abs, steps)) < 1.5


def test_log_distance_link_records_follow_the_reception_probability():
    movement = random_waypoint(15, (600.0, 600.0), (1.0, 5.0), (0.0, 5.0), 30.0, seed=2)
    air = Air(movement, model="log_distance").run(29.6)
    reported = air.links()
    model = air.medium._propagation
    for a in range(15):
        for b in range(15):
            if a != b and abs(model.probability(a, b, 29.6) - LINK_EXISTS) > 0.05:
                assert ((a, b) in reported) == (model.probability(a, b, 29.6) >= LINK_EXISTS)
    assert len(reported) > 10


def test_a_link_is_recorded_as_weak_while_it_loses_most_frames():
    passing = Trajectory([0.0, 100.0], [(-500.0, 1.0), (500.0, 1.0)])
    movement = Movement(["a", "b"], [Trajectory([0.0], [(0.0, 0.0)]), passing], 100.0)
    air = Air(movement, model="log_distance", shadowing=0).run(100.0)
    changes = [(t, kind) for t, kind, link in air.records if link["from"] == 0]
    assert [kind for _, kind in changes] == ["radio_up", "radio_weak", "radio_strong", "radio_weak", "radio_down"]
    probabilities = [air.medium._propagation.probability(0, 1, t) for t, _ in changes]
    assert probabilities == pytest.approx([0.1, 0.1, 0.5, 0.5, 0.1], abs=0.1)


def test_the_channel_depends_on_time_and_not_on_earlier_traffic():
    def heard(extra: bool) -> set[tuple[float, int]]:
        air = Air(line(6, step=20.0), loss=0.5)
        for frame in range(200):
            air.at(1.0 + frame / 10, 0, None)
            if extra:
                air.at(1.05 + frame / 10, 3, None)
        return {(round(time, 3), receiver) for time, receiver, sender, _ in air.run(30.0).got if sender == 0}

    assert heard(extra=False) == heard(extra=True)


def test_keyed_draws_are_uniform_and_independent_of_neighboring_keys():
    draws = [keyed_random.uniform(keyed_random.key(1, "t", a), moment) for a in range(50) for moment in range(200)]
    for bucket in range(10):
        assert sum(bucket / 10 <= d < (bucket + 1) / 10 for d in draws) == pytest.approx(1000, abs=150)
    pairs = [(draws[i] - 0.5) * (draws[i + 200] - 0.5) for i in range(9800)]
    assert abs(sum(pairs) / len(pairs)) < 0.004
    assert keyed_random.key(1, "a" * 20, 0) != keyed_random.key(1, "a" * 21, 0) != keyed_random.key(2, "a" * 21, 0)


def test_a_longer_range_makes_a_one_way_link_without_acknowledgements():
    finished = []
    air = Air(line(2, 200), overrides={0: 250}, done=finished.append)
    air.at(1, 0, 1)
    air.at(2, 1, None)
    assert [row[1:3] for row in air.run().got] == [(1, 0)]
    assert air.links() == {(0, 1)}
    assert (finished[0].acknowledged, finished[0].tries) == (False, 8)
    air.medium.host_down(1)
    assert air.links() == set()
    air.medium.host_up(1)
    assert air.links() == {(0, 1)}


def test_links_follow_the_range_of_each_sender():
    movement = mobility.random_waypoint(10, (500, 500), (5, 20), (0, 0), 60, seed=1)
    ranges = np.array([60, 300, 150, 60, 220, 150, 150, 300, 150, 90])
    air = Air(movement, overrides=enumerate(ranges.tolist()))
    for time in np.arange(0.25, 60, 0.5):
        points = movement.positions(time)
        in_range = np.linalg.norm(points[:, None] - points, axis=2) <= ranges[:, None]
        assert air.run(time).links() == {(a, b) for a, b in np.argwhere(in_range).tolist() if a != b}


def test_more_power_strengthens_only_the_senders_own_frames():
    air = Air(line(2, 300), model="log_distance", shadowing=0, fading=0, overrides={1: 26})
    assert air.medium.power(1, 0) - air.medium.power(0, 1) == pytest.approx(10)
    assert air.links() == {(1, 0)}


@pytest.mark.extended
@pytest.mark.parametrize(
    ("standard", "microseconds"),  # DIFS, mean back-off, 1,064 bytes, SIFS, acknowledgement
    [
        ("802.11a", 34 + 67.5 + 376 + 16 + 44),
        ("802.11b", 50 + 310 + 966 + 10 + 304),
        ("802.11g", 50 + 150 + 382 + 10 + 50),
        ("802.11p", 58 + 97.5 + 1464 + 32 + 64),
    ],
)
def test_a_saturated_link_has_the_timing_of_its_standard(standard, microseconds):
    air = Air(line(2), standard=standard, queue=8000)
    for _ in range(8000):
        air.at(0, 0, 1, bytes(1000))
    assert air.run(20).got[-1][0] / 8000 == pytest.approx(microseconds * 1e-6, rel=0.007)


@pytest.mark.parametrize("radio", [{}, {"model": "log_distance", "shadowing": 0, "fading": 0}])
def test_load_and_queueing_are_recorded_per_interval(radio):
    air = Air(line(4, 120), **radio)
    for time in [0.5] * 50 + [1.5]:
        air.at(time, 0, None, bytes(1000))  # 1.444 ms each, and about 0.1 ms between them
    for time in (1, 2, 3):
        air.run(time).medium.record_traffic()
    busy, quiet = (fields for _, kind, fields in air.records if kind == "radio_load")
    assert (busy["load_max"], busy["load_mean"], busy["queued_max"], busy["congested"]) == (0.0722, 0.0361, 49, [0])
    assert (busy["wait_max"], busy["wait_mean"]) == pytest.approx((0.0757, 0.0379), rel=0.02)
    assert (quiet["load_max"], quiet["wait_max"], quiet["queued_max"], quiet["congested"]) == (0.0014, 0, 0, [])


def test_each_traffic_record_and_each_radios_time_add_up_the_frames_and_acknowledgements():
    broadcast, unicast, ack = 244e-6, 76e-6, 44e-6  # 164 bytes at 6 and at 24 Mbit/s, and 14 bytes at 6 Mbit/s
    air = Air(line(3), retries=2)
    for second in (0, 1):
        air.at(second + 0.1, 1, None)
        air.at(second + 0.2, 0, 1)
        air.at(second + 0.3, 0, 2)  # out of range
        air.run(second + 1).medium.record_traffic()

    counts = {"broadcasts": 1, "unicasts": 2, "retries": 2, "receptions": 3, "gave_up": 1, "lost": 0, "collided": 0}
    times = {"airtime": broadcast + 4 * unicast, "retry_airtime": 2 * unicast, "ack_airtime": ack, "on_time": 3}
    first, second = (fields for _, kind, fields in air.records if kind == "radio_traffic")
    for record in (first, second):
        assert {name: record[name] for name in counts | times} == pytest.approx(counts | times)
    assert [air.medium.radio_time(host)[0] for host in (0, 1)] == pytest.approx([8 * unicast, 2 * (broadcast + ack)])
    assert air.medium.radio_time(2) == pytest.approx((0, 2 * broadcast, 2 - 2 * broadcast))


def test_the_signal_of_a_frame_is_the_senders_mean_power_with_the_fading_of_its_moment():
    air = Air(line(2, 10), model="log_distance", shadowing=0, fading=4, overrides={1: 26})
    signals = [air.run(1 + step / 100).medium.signal(1, 0) for step in range(300)]
    assert (np.mean(signals), np.std(signals)) == pytest.approx((26 - 46.7 - 25, 4), abs=1)
    assert Air(line(2)).medium.signal(1, 0) is None
