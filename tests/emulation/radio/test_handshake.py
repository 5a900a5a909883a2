"""What must hold with RTS and CTS on any network."""

import random
from collections import Counter

import pytest

from tests.support.medium.air import Air, standing

RADIOS = [
    {"range": 150, "loss": 0.1},
    {"model": "log_distance", "range": 150},
    {"model": "two_ray_ground", "range": 150, "carrier_sense_range": 300},
]


class Monitor:
    """Keeps the handshakes' frames as (end, frame, hosts that decoded it)."""

    def __init__(self):
        self.frames = []

    def sent(self, frame, time): ...
    def received(self, frame, hosts, time): ...

    def handshake(self, frame, hosts, time):
        self.frames.append((time, frame, hosts))


@pytest.mark.parametrize("radio", RADIOS, ids=["disk", "sinr", "threshold"])
@pytest.mark.seeds(2, extended=10)
def test_nobody_sends_within_a_reservation_and_all_frames_and_airtime_are_accounted_for(radio, seed):
    rng = random.Random(seed)
    hosts = standing(*[(rng.uniform(0, 400), rng.uniform(0, 100)) for _ in range(8)])
    monitor = Monitor()
    attempts = []
    done = []
    air = Air(
        hosts,
        seed,
        capture=monitor,
        tried=lambda attempt, _: attempts.append(attempt),
        done=done.append,
        overrides={0: 200 if "loss" in radio else 20},  # some links are one-way
        rts_threshold=300,
        **radio,
    )
    for number in range(200):
        sender, receiver = rng.sample(range(8), 2)
        air.at(rng.uniform(0, 0.2), sender, rng.choice([receiver] * 4 + [None]), number.to_bytes(rng.choice([50, 900])))
    air.run(3).medium.record_traffic()

    starts = [(attempt.start, attempt.frame.sender) for attempt in attempts]
    answers = [(end, frame, hearers) for end, frame, hearers in monitor.frames if frame.sender != frame.unicast.sender]
    assert answers
    for end, cts, hearers in answers:
        silenced = set(hearers) - {cts.unicast.sender}
        assert not [host for start, host in starts if host in silenced and end < start < end + cts.duration]
        assert not [other for at, other, _ in answers if other.sender in silenced and end < at < end + cts.duration]
    assert len(done) == 200
    assert max(Counter((host, payload) for _, host, _, payload in air.got).values()) == 1
    [traffic] = [fields for _, kind, fields in air.records if kind == "radio_traffic"]
    transmitting = sum(air.medium.radio_time(host)[0] for host in range(8))
    assert transmitting == pytest.approx(traffic["airtime"] + traffic["ack_airtime"], abs=2e-6)
    assert traffic["broadcasts"] + traffic["unicasts"] + traffic["retries"] == len(attempts)
