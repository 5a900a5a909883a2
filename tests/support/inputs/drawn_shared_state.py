"""An endless series of scenarios in which every host shares its state with all, as drones and robots do.

The network is one radio cell, or a swarm two or three hops wide, with a load that one broadcast per hop can carry. Half
of the scenarios add a surge that no protocol could carry. The measurement starts 10 s after its end, so it shows
whether the jam has cleared. A change to the order of the random draws changes every scenario. To get one as a file:
python -m tests.support.inputs.drawn_shared_state 625 > drawn.toml
"""

import random
import sys
from typing import Any, NamedTuple

from tests.support.inputs.drawn_scenarios import RANGE, Draw, Keys


class Radio(NamedTuple):
    standard: str
    base_rate: float  # bit/s, of broadcasts
    data_rate: float  # bit/s, of unicasts
    tx_power: float  # dBm
    broadcast_overhead: float  # s per frame

    def broadcast_time(self, payload: int) -> float:
        """Return the airtime (s) of one broadcast with a `payload` of this many bytes."""
        return self.broadcast_overhead + 8 * (payload + HEADER_BYTES) / self.base_rate


RADIOS = {
    "802.11b at 2": Radio("802.11b", 2e6, 2e6, 6.4, 550e-6),
    "802.11b": Radio("802.11b", 1e6, 11e6, 6.4, 550e-6),
    "a Pi's radio": Radio("802.11g", 1e6, 24e6, 6.4, 300e-6),
    "802.11a": Radio("802.11a", 6e6, 24e6, 13, 120e-6),
}
# The area is a row of one square for each hop. A square has this side in meters, so its diagonal is within range.
SIDE = 90
# The headers of a frame take about this many bytes.
HEADER_BYTES = 120
# Without the surge, a run has at most this many deliveries per second, which keeps it cheap.
MAX_DELIVERY_RATE = 3000
# A surge adds this share of the time to the steady load, with events of this many bytes.
SURGE_LOAD, SURGE_PAYLOAD = 1.5, 1000
# Publishing starts, a surge ends, and the measurement starts and ends at these times in seconds.
START, SURGE_END, WINDOW_START, WINDOW_END = 8, 23, 33, 43
# The deadline allows this many seconds for each hop.
DEADLINE_PER_HOP = 0.15


def draw(number: int) -> Draw:
    """Return the scenario with this number, which is also its seed."""
    rng = random.Random(f"shared state {number}")
    hosts = rng.choice([10, 12, 16, 20, 24])
    hops = rng.choice([1, 1, 2, 3])
    speed = rng.choice([0, 1.5, 5, 15])
    radio_name = rng.choice(list(RADIOS))
    links = rng.choice(["disk", "disk", "lossy", "fading"])
    payload = rng.choice([64, 200, 500])
    load = rng.choice([0.25, 0.35, 0.45])  # of the time, with one broadcast per hop
    surge = rng.choice([0, 0, 4, 10])  # s

    radio = RADIOS[radio_name]
    event_time = hops * radio.broadcast_time(payload)
    rate = min(load / event_time, MAX_DELIVERY_RATE / (hosts - 1))  # events per second, of all hosts
    publish = [_publish_table(START, hosts / rate, payload)]
    if surge:
        every = hosts * hops * radio.broadcast_time(SURGE_PAYLOAD) / SURGE_LOAD
        publish.append(_publish_table(SURGE_END - surge, every, SURGE_PAYLOAD) | {"until": SURGE_END})
    keys: Keys = {
        "run.duration": WINDOW_END + 1,
        "run.warm_up": START,
        "run.window": [WINDOW_START, WINDOW_END],
        "run.deadline": round(DEADLINE_PER_HOP * hops, 2),
        "run.seed": number,
        "hosts.count": hosts,
        "mobility": _mobility(speed) | {"area": [hops * SIDE, SIDE]},
        "radio": _radio_table(links, radio),
        "workload.subscribe": [{"filter": "kind = 'state'"}],
        "workload.publish": publish,
    }

    parts = [f"{hosts} hosts", "1 hop" if hops == 1 else f"{hops} hops", f"{speed} m/s", f"{links} {radio_name}"]
    parts += [f"{rate / hosts:.1f} Hz of {payload} B", f"load {rate * event_time:.2f}"]
    parts.append(f"surge of {surge} s" if surge else "calm")
    return Draw(", ".join(parts), keys)


def _publish_table(at: float, every: float, payload: int) -> dict[str, Any]:
    return {"at": at, "every": round(every, 4), "payload": payload, "jitter": 0.1, "event": {"kind": "state"}}


def _mobility(speed: float) -> dict[str, Any]:
    if not speed:
        return {"model": "static_grid"}
    return {"model": "random_waypoint", "speed": [round(speed / 3, 2), speed], "pause": 0}


def _radio_table(links: str, radio: Radio) -> dict[str, Any]:
    table = {"standard": radio.standard, "base_rate": radio.base_rate, "data_rate": radio.data_rate}
    if links == "fading":
        return table | {"model": "log_distance", "tx_power": radio.tx_power}
    if links == "lossy":
        return table | {"range": RANGE, "loss": 0.05}
    return table | {"range": RANGE}


if __name__ == "__main__":
    print(draw(int(sys.argv[1])).as_toml(), end="")
