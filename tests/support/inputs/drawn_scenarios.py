"""An endless series of scenarios in which everything varies.

The network, the radio, the application, its load, the node's options and a disturbance are drawn independently. The
load is one that unicasts along shortest paths can carry. A change to the order of the random draws changes every
scenario. To get one as a file: python -m tests.support.inputs.drawn_scenarios 729 > drawn.toml
"""

import itertools
import math
import random
import sys
from typing import Any, NamedTuple

import tomli_w

from roamcast.experiments.studies.backends import tables_of

type Keys = dict[str, Any]  # a scenario or a part of it, by dotted keys


class Radio(NamedTuple):
    standard: str
    base_rate: float  # bit/s, of broadcasts
    data_rate: float  # bit/s, of unicasts
    tx_power: float  # dBm
    unicast_overhead: float  # s per frame


class Application(NamedTuple):
    subscribers: float  # per event, on average
    subscribe: dict[str, Any]  # a table of workload.subscribe
    event: dict[str, Any]  # the attributes of the events


class Draw(NamedTuple):
    summary: str
    keys: Keys

    def as_toml(self) -> str:
        """Return the text of a scenario file."""
        return f"# {self.summary}\n{tomli_w.dumps(tables_of(self.keys))}"


RADIOS = {
    "802.11b at 2": Radio("802.11b", 1e6, 2e6, 6.4, 870e-6),
    "802.11b": Radio("802.11b", 1e6, 11e6, 6.4, 870e-6),
    "a Pi's radio": Radio("802.11g", 1e6, 24e6, 6.4, 400e-6),
    "802.11a": Radio("802.11a", 6e6, 24e6, 13, 180e-6),
}
APPLICATIONS = ("flows", "flows", "positions", "sink", "pictures", "kinds", "5 topics", "60 topics", "25 ranges")
# A unit disk has this radius in meters, and the fading radios lose half of their frames at about this distance.
RANGE = 150
# The headers of a frame take about this many bytes.
HEADER_BYTES = 130
# A frame carries about this many bytes of payload.
FRAGMENT_BYTES = 1200
# All events together need at most this many frames per second, which keeps a run cheap.
MAX_FRAME_RATE = 120
# A reboot or a split begins and ends at these times in seconds, before the measurement starts.
DISTURBANCE_START, DISTURBANCE_END = 30, 40


def draw(number: int) -> Draw:
    """Return the scenario with this number, which is also its seed."""
    rng = random.Random(f"mixed {number}")
    brokers = rng.choice([8, 12, 16, 24])
    clients = rng.choice([0, 0, 0, brokers // 2])
    degree = rng.choice([7, 10, 14])
    movement = rng.choice(["grid", "waypoint", "waypoint", "teams", "streets"])
    speed = 0 if movement == "grid" else rng.choice([1.5, 1.5, 5, 15])
    radio_name = rng.choice(list(RADIOS))
    links = rng.choice(["disk", "disk", "lossy", "fading", "fading"])
    name = rng.choice(APPLICATIONS)
    payload = 20000 if name == "pictures" else rng.choice([64, 256, 512, 1000])
    load = rng.choice([0.03, 0.08, 0.15])
    is_durable = rng.random() < 0.5
    has_key = rng.random() < 0.3
    disturbance = rng.choice(["calm", "calm", "reboot", "split", "churn"])

    hosts = brokers + clients
    side = round(math.sqrt(brokers * math.pi * RANGE**2 / degree))
    radio = RADIOS[radio_name]
    keys: Keys = {
        "run.duration": 190,
        "run.warm_up": 15,
        "run.window": [60, 180],
        "run.deadline": 10,
        "run.seed": number,
        "hosts.count": hosts,
        "mobility": _mobility(movement, speed) | {"area": [side, side]},
        "radio": _radio_table(links, radio),
        "workload.payload": payload,
        "workload.catch_up": is_durable,
    }
    keys |= _disturbance(disturbance, hosts)
    if clients:
        keys["workload.roam"] = list(range(brokers, hosts))
    if has_key:
        keys["node.secret"] = "emulated"

    if name == "flows":
        rate = _event_rate(load, radio, payload, _hops(1, hosts, side))
        flows = min(10, hosts // 2)
        keys["workload.flows"] = {"count": flows, "every": round(flows / rate, 3), "jitter": 0.1}
    else:
        application = _application(name, hosts, rng)
        rate = _event_rate(load, radio, payload, _hops(application.subscribers, hosts, side))
        timing = rng.choice([{"jitter": 0.1}, {"process": "poisson"}])
        keys["workload.subscribe"] = [application.subscribe]
        keys["workload.publish"] = [{"every": round(hosts / rate, 3), **timing, "event": application.event}]

    parts = [f"{brokers} brokers", f"{clients} clients", f"degree {degree}", f"{movement} at {speed} m/s"]
    parts += [f"{links} {radio_name}", name, f"{rate:.1f}/s of {payload} B"]
    if is_durable:
        parts.append("durable")
    if has_key:
        parts.append("key")
    parts.append(disturbance)
    return Draw(", ".join(parts), keys)


def _hops(subscribers: float, hosts: int, side: float) -> float:
    """Estimate the hops that take one event to all its subscribers, on a square with this `side` (m)."""
    path_length = 0.5 + 0.65 * side / RANGE
    return min(subscribers * path_length, hosts - 1)


def _event_rate(load: float, radio: Radio, payload: int, hops: float) -> float:
    """Return the events per second, of all hosts, whose unicasts take the share `load` of the time without retries."""
    frame_bytes = min(payload, FRAGMENT_BYTES) + HEADER_BYTES
    frame_time = radio.unicast_overhead + 8 * frame_bytes / radio.data_rate
    frame_rate = min(load / frame_time, MAX_FRAME_RATE)
    frames_per_event = hops * math.ceil(payload / FRAGMENT_BYTES)
    return frame_rate / frames_per_event


def _application(name: str, hosts: int, rng: random.Random) -> Application:
    if name == "positions":
        return Application(hosts - 1, {"filter": "kind = 'position'"}, {"kind": "position"})
    if name == "sink":
        return Application(1, {"hosts": [0], "filter": "kind = 'reading'"}, {"kind": "reading"})
    if name == "pictures":
        return Application(2, {"hosts": [0, hosts - 1], "filter": "kind = 'picture'"}, {"kind": "picture"})
    if name == "kinds":
        kinds = [f"k{index}" for index in range(10)]
        filters = [f"kind = '{kind}'" for kind in kinds]
        return Application(hosts / 5, {"pick": 2, "filters": filters}, {"kind": {"choice": kinds}})
    return _many_filters(name, hosts, rng)


def _many_filters(name: str, hosts: int, rng: random.Random) -> Application:
    """Return an application such as "60 topics" or "25 ranges", in which an event has about two subscribers."""
    count, filter_type = name.split()
    per_host = int(count)
    total = per_host * hosts // 2
    if filter_type == "ranges":
        filters = [f"sensor >= {10 * index} and sensor < {10 * index + 10} and value > 0" for index in range(total)]
        event = {"sensor": {"uniform": [0, 10 * total - 1]}, "value": 1}
    else:
        topics = [f"site/building-{index // 40}/room-{index % 40}/temperature" for index in range(total)]
        filters = [f"topic = '{topic}'" for topic in topics]
        event = {"topic": {"choice": topics}}
    subscribe = {"pick": per_host, "filters": filters}
    filters_change = rng.random() < 0.3
    if filters_change:
        subscribe |= {"on": {"uniform": [20, 60]}, "off": 1}
    return Application(2, subscribe, event)


def _mobility(movement: str, speed: float) -> dict[str, Any]:
    if movement == "waypoint":
        return {"model": "random_waypoint", "speed": [round(speed / 3, 2), speed], "pause": [0, 10]}
    if movement == "teams":
        return {"model": "rpgm", "speed": [speed / 2, speed], "pause": [0, 10], "groupsize_S": 1, "maxdist": 40}
    if movement == "streets":
        return {"model": "manhattan_grid", "meanSpeed": speed, "xblocks": 4, "yblocks": 4}
    return {"model": "static_grid"}


def _radio_table(links: str, radio: Radio) -> dict[str, Any]:
    table = {"standard": radio.standard, "base_rate": radio.base_rate, "data_rate": radio.data_rate}
    if links == "fading":
        return table | {"model": "log_distance", "tx_power": radio.tx_power}
    if links == "lossy":
        return table | {"range": RANGE, "loss": 0.1}
    return table | {"range": RANGE}


def _disturbance(name: str, hosts: int) -> Keys:
    if name == "churn":
        return {"churn.uptime": 120, "churn.downtime": 10}
    even = range(0, hosts, 2)
    odd = range(1, hosts, 2)
    faults = []
    if name == "reboot":
        faults += [{"at": DISTURBANCE_START, "host": host, "action": "crash"} for host in odd]
        faults += [{"at": DISTURBANCE_END, "host": host, "action": "start"} for host in odd]
    if name == "split":
        links = list(itertools.product(even, odd))
        faults += [{"at": DISTURBANCE_START, "link": list(link), "action": "cut"} for link in links]
        faults += [{"at": DISTURBANCE_END, "link": list(link), "action": "restore"} for link in links]
    return {"faults": faults}


if __name__ == "__main__":
    print(draw(int(sys.argv[1])).as_toml(), end="")
