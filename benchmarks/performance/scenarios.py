"""The benchmarks' scenarios, in a form that old commits can read too."""

import math

from benchmarks.measured import ROOT

EVENTS_PER_SECOND = 20  # of all hosts together
SUBSCRIBERS_PER_EVENT = 10
SUBSCRIPTIONS = 2  # per host
PAYLOAD = 512  # bytes

TOPICS = "workload = { kinds = 8, subscriptions = 2, publish_interval = 3, payload = 256 }"
FLOWS = "workload.flows = { count = 8, every = 0.5, payload = 256 }"
ROAMING = """
workload = { kinds = 8, subscriptions = 2, publish_interval = 3, roam = [0, 1], positions = true }
node = { strategy = "subscription" }
"""
GROUP = 'groups.walkers.mobility = { trace = "SAMPLE.jsonl" }'

FADING = """
run = { duration = 35, warm_up = 12, deadline = 5, seed = 23 }
hosts = { count = 50 }
mobility = { model = "random_direction", area = [767, 767], speed = [5, 10], pause = [0, 2] }
radio = { model = "log_distance", standard = "802.11a", tx_power = 13 }
workload = { kinds = 4, subscriptions = 1, publish_interval = 16, payload = 1000 }
"""
BROCH = """
run = { duration = 25, warm_up = 10, deadline = 5 }
hosts = { count = 50 }
mobility = { model = "random_waypoint", area = [1500, 300], speed = [1, 20], pause = 0 }
radio = { range = 250, base_rate = 2e6, data_rate = 2e6, queue = 50 }
workload.flows = { count = 20, every = 0.25, jitter = 0.1, payload = 64 }
"""
TYPICAL = {  # in TOML, by description
    "`park-30`": (ROOT / "topologies/park-30.toml").read_text(),
    "fading links, events of 1,000 bytes": FADING,
    "a run of the study `pause-time`": (ROOT / "topologies/studies/scenarios/cbr-flows.toml").read_text(),
    "20 flows, after Broch et al.": BROCH,
}


def side(hosts: int) -> int:
    """Return the side (m) of a square in which the hosts have the density of park-30."""
    return round(600 * math.sqrt(hosts / 30))


def crowd(hosts: int, duration: int, seed: int, workload: str = TOPICS) -> str:
    """Return a scenario in TOML whose hosts move fast enough to break links in a short run. `duration` is in s."""
    return f"""
run = {{ duration = {duration}, warm_up = 15, seed = {seed} }}
hosts = {{ count = {hosts} }}
mobility = {{ model = "random_waypoint", area = [{side(hosts)}, {side(hosts)}], speed = [2, 6], pause = [0, 10] }}
radio = {{ range = 150 }}
{workload}
"""


def park(hosts: int, duration: float) -> str:
    """Return a scenario in TOML with the density and movement of park-30. `duration` is in s."""
    return f"""
[run]
duration = {duration}
warm_up = {duration // 3}

[hosts]
count = {hosts}

[mobility]
model = "random_waypoint"
area = [{side(hosts)}, {side(hosts)}]
speed = [0.5, 2]
pause = [0, 30]

[radio]
range = 150

[workload]
payload = {PAYLOAD}
kinds = {max(SUBSCRIPTIONS, hosts * SUBSCRIPTIONS // SUBSCRIBERS_PER_EVENT)}
subscriptions = {SUBSCRIPTIONS}
publish_interval = {hosts / EVENTS_PER_SECOND}
"""
