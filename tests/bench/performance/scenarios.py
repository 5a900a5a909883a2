"""The benchmarks' scenarios, in a form that old commits can read too."""

import math

EVENTS_PER_SECOND = 20  # of all hosts together
SUBSCRIBERS_PER_EVENT = 10
SUBSCRIPTIONS = 2  # per host


def park(hosts: int, duration: float) -> str:
    """Return a scenario in TOML with the density and movement of park-30. `duration` is in s."""
    side = round(600 * math.sqrt(hosts / 30))
    return f"""
[run]
duration = {duration}
warm_up = {duration // 3}

[hosts]
count = {hosts}

[mobility]
model = "random_waypoint"
area = [{side}, {side}]
speed = [0.5, 2]
pause = [0, 30]

[radio]
range = 150

[workload]
payload = 0
kinds = {max(SUBSCRIPTIONS, hosts * SUBSCRIPTIONS // SUBSCRIBERS_PER_EVENT)}
subscriptions = {SUBSCRIPTIONS}
publish_interval = {hosts / EVENTS_PER_SECOND}
"""
