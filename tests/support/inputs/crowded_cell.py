"""A cell in `sim` whose hosts all hear each other, start together, and then lose their leader."""

from typing import Any, NamedTuple

from roamcast import topologies
from roamcast.emulation.observe import observe

CRASH = 12  # s
END = 32  # s


def cell(hosts: int, seed: int, **node: Any) -> topologies.Scenario:
    """Return the scenario, with these settings of the node."""
    return topologies.build(
        {
            "run": {"duration": END, "warm_up": 5, "seed": seed},
            "hosts": {"count": hosts},
            "mobility": {"model": "random_waypoint", "area": [80, 80], "speed": [0.5, 2], "pause": [0, 30]},
            "radio": {"range": 150},
            "node": node,
            "workload": {"kinds": 20, "subscriptions": 2, "publish_interval": 5},
            "faults": [{"at": CRASH, "host": 0, "action": "crash"}],
        }
    )


class Settling(NamedTuple):
    """Seconds until all hosts first agree on a running leader, or None if they never do."""

    start: float | None
    crash: float | None


def settling(hosts: int, seed: int) -> Settling:
    """Measure the tree alone. The default node may broadcast instead of replacing the leader."""
    leaders: dict[int, int | None] = dict.fromkeys(range(hosts))
    found: dict[bool, float] = {}  # whether after the crash -> s

    def listen(t: float, node: int, kind: str, fields: dict[str, Any]) -> None:
        if kind == "tree_state":
            leaders[node] = None if fields["repairing"] else fields["leader"]
            crashed = t >= CRASH
            living = range(crashed, hosts)
            if leaders[node] in living and all(leaders[host] == leaders[node] for host in living):
                found.setdefault(crashed, t - crashed * CRASH)

    observe(cell(hosts, seed, strategy="subscription"), listen)
    return Settling(found.get(False), found.get(True))
