"""The protocols, systems, conditions and metrics of the comparison."""

from typing import Any, NamedTuple

LABELS = {
    "adaptive": "default",
    "tree": "tree",
    "shortest_path": "shortest path",
    "mpl": "MPL",
    "flooding": "flooding",
    "structureless": "structure-less",
    "semi_probabilistic": "semi-probabilistic",
    "epidemic": "epidemic",
    "roamcast": "Roamcast",
    "mqtt": "MQTT",
    "zenoh": "Zenoh",
}
METRICS = {
    "ratio": "delivery",
    "latency_median": "median latency",
    "latency_p95": "p95 latency",
    "airtime_share": "airtime",
}

# In both tables, the first entry is the default node.
PROTOCOLS = {
    "adaptive": {},
    "tree": {"node.strategy": "subscription"},
    "shortest_path": {"node.strategy": "shortest_path"},
    "mpl": {"node.strategy": "mpl"},
    "flooding": {"node.strategy": "counter_flood"},
    "structureless": {"node.strategy": "structureless"},
    "semi_probabilistic": {"node.strategy": "semi_probabilistic"},
    "epidemic": {"node.strategy": "subscription", "node.carry": "epidemic"},
}
SYSTEMS = {"roamcast": [], "mqtt": ["--set=middleware.system=mqtt"], "zenoh": ["--set=middleware.system=zenoh"]}
SCENARIOS = ("walking", "driving", "churn")  # files in this folder
SIMULATED_SEEDS = 3
REAL_TIME_SEEDS = 3
BASE = "base scenario"


class Axis(NamedTuple):
    title: str
    unit: str
    points: dict[str, dict[str, Any]]  # by value on the axis: the changes to simulated.toml

    def condition(self, value: str) -> str:
        """Return the name of a point. All axes share the point without changes."""
        return f"{value} {self.unit}" if self.points[value] else BASE


AXES = (
    Axis("Speed", "m/s", {"1": {"mobility.speed": [0.5, 1.5]}, "5": {}, "20": {"mobility.speed": [10, 30]}}),
    Axis(
        "Density", "hosts/km²", {"25": {"mobility.area": [800, 800]}, "100": {}, "220": {"mobility.area": [270, 270]}}
    ),
    Axis("Load", "events/s", {"1": {"workload.publish_interval": 16}, "4": {}, "16": {"workload.publish_interval": 1}}),
    Axis(
        "Churn",
        "crashes/min per host",
        {"0": {}, **{f"{rate:g}": {"churn.uptime": 60 / rate, "churn.downtime": 10} for rate in (0.5, 2)}},
    ),
)
CONDITIONS = {BASE: {}} | {axis.condition(value): changes for axis in AXES for value, changes in axis.points.items()}
