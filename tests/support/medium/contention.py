"""Saturated unicast senders in one cell, on our medium and in a slot-level model of IEEE 802.11.

The slot-level model shares no code with the medium. It follows clause 10.3.4.3 of 802.11-2020, with the times of clause
17. Like the medium, it lets a collision take as long as a success; the standard's EIFS is about as long.
"""

import random
from typing import NamedTuple

from roamcast.emulation.radio.frame import Frame
from tests.support.medium.air import Air, standing

PAYLOAD = bytes(1000)
EXCHANGE = 376 + 16 + 44 + 34  # us: 1,064 bytes at 24 Mbit/s, SIFS, the acknowledgement at 6 Mbit/s, DIFS
TRIES = 8


class Throughput(NamedTuple):
    frames: float  # acknowledged per second
    collided: float  # share of the attempts


def on_the_medium(senders: int, seconds: float, seed: int, start: float = 0.0) -> Throughput:
    outcomes: list[bool] = []

    def refill(frame: Frame) -> None:
        air.medium.transmit(frame.sender, senders, PAYLOAD)

    air = Air(
        standing(*[(0.0, 0.0)] * (senders + 1), duration=start + seconds),
        seed,
        tried=lambda transmission, arrived: outcomes.append(bool(arrived)),
        done=refill,
    )
    for sender in [*range(senders)] * 2:
        air.at(start, sender, senders, PAYLOAD)
    air.run(start + seconds)
    return Throughput(sum(outcomes) / seconds, 1 - sum(outcomes) / len(outcomes))


def in_the_standard(senders: int, seconds: float, seed: int) -> Throughput:
    draw = random.Random(seed).randrange
    slots = [draw(16) for _ in range(senders)]
    failures = [0] * senders
    time = attempts = successes = 0
    while time < seconds * 1e6:
        idle = min(slots)
        slots = [left - idle for left in slots]
        sending = [sender for sender, left in enumerate(slots) if left == 0]
        time += 9 * idle + EXCHANGE
        attempts += len(sending)
        successes += len(sending) == 1
        for sender in sending:
            failures[sender] = 0 if len(sending) == 1 else (failures[sender] + 1) % TRIES
            slots[sender] = draw(min(16 << failures[sender], 1024))
    return Throughput(successes / seconds, 1 - successes / attempts)
