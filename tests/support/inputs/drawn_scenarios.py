"""An endless series of ordinary MANET scenarios, drawn at random.

The ranges resemble those of common MANET studies. The offered load is a rough share of the load that plain flooding
could carry, so that the workload alone does not fill the channel.
"""

from __future__ import annotations

import math
import random
from typing import Any, NamedTuple

RANGE = 150  # m, for the unit disk; the fading radio loses half of its frames at about this distance
BROADCAST_RATES = {"802.11a": 6e6, "802.11b": 1e6}  # bit/s
TX_POWERS = {"802.11a": 13, "802.11b": 6.4}  # dBm
HEADER_BYTES = 200  # per frame, with the preamble and the backoff


class Draw(NamedTuple):
    summary: str
    keys: dict[str, Any]  # the scenario, by dotted keys


def draw(number: int) -> Draw:
    """Return the scenario with this number, which is also its seed."""
    rng = random.Random(number)
    hosts = rng.choice([20, 30, 50, 75, 100])
    degree = rng.choice([6, 9, 14, 20])
    aspect = rng.choice([1, 1, 4])
    model = rng.choice(["random_waypoint"] * 3 + ["gauss_markov", "random_direction"])
    speed = rng.choice([2, 5, 10, 20, 30])
    radio = rng.choice(["unit_disk", "log_distance"])
    standard = rng.choice(["802.11a", "802.11a", "802.11b"])
    payload = rng.choice([64, 256, 1000])
    kinds = rng.choice([1, 4, 20])
    load = rng.choice([0.03, 0.1, 0.3])
    churn = rng.random() < 0.3

    height = math.sqrt(hosts * math.pi * RANGE**2 / degree / aspect)
    rate = min(20, max(1, load * BROADCAST_RATES[standard] / (8 * (payload + HEADER_BYTES) * degree)))  # events/s
    keys = {
        "run.duration": 35,
        "run.warm_up": 12,
        "run.deadline": 5,
        "run.seed": number,
        "hosts.count": hosts,
        "mobility.model": model,
        "mobility.area": [round(height * aspect), round(height)],
        "mobility.speed": [speed / 2, speed],
        "radio.model": radio,
        "radio.standard": standard,
        "workload.kinds": kinds,
        "workload.subscriptions": 1,
        "workload.publish_interval": round(hosts / rate, 2),
        "workload.payload": payload,
    }
    if model != "gauss_markov":
        keys["mobility.pause"] = [0, 2]
    if radio == "unit_disk":
        keys["radio.range"] = RANGE
    else:
        keys["radio.tx_power"] = TX_POWERS[standard]
    summary = (
        f"{hosts} hosts, degree {degree}, {model} to {speed} m/s, {radio} {standard}, "
        f"{rate:.0f}/s of {payload} B to 1 in {kinds}"
    )
    if churn:
        keys |= {"churn.uptime": 60, "churn.downtime": 10}
        summary += ", churn"
    return Draw(summary, keys)
