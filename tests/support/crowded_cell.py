"""A cell in `sim` whose hosts all hear each other, start together, and then lose their leader."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Any, NamedTuple

from roamcast import topologies
from roamcast.emulation.observe import observe

CRASH = 12  # s
END = 32  # s
SCENARIO = """
run = {{ duration = {end}, warm_up = 5, seed = {seed} }}
hosts = {{ count = {hosts} }}
mobility = {{ model = "random_waypoint", area = [80, 80], speed = [0.5, 2], pause = [0, 30] }}
radio = {{ range = 150 }}
node = {{ strategy = "subscription" }}
workload = {{ kinds = 20, subscriptions = 2, publish_interval = 5 }}
faults = [{{ at = {crash}, host = 0, action = "crash" }}]
"""


class Settling(NamedTuple):
    """Seconds until all hosts first agree on a running leader, or None if they never do."""

    start: float | None
    crash: float | None


def settling(hosts: int, seed: int) -> Settling:
    leaders: dict[int, int | None] = dict.fromkeys(range(hosts))
    found: dict[bool, float] = {}  # whether after the crash -> s

    def listen(t: float, node: int, kind: str, fields: dict[str, Any]) -> None:
        if kind == "tree_state":
            leaders[node] = None if fields["repairing"] else fields["leader"]
            crashed = t >= CRASH
            living = range(crashed, hosts)
            if leaders[node] in living and all(leaders[host] == leaders[node] for host in living):
                found.setdefault(crashed, t - crashed * CRASH)

    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "cell.toml")
        path.write_text(SCENARIO.format(hosts=hosts, seed=seed, crash=CRASH, end=END))
        observe(topologies.load(path), listen)
    return Settling(found.get(False), found.get(True))
