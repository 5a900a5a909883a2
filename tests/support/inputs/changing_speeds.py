"""Scenarios in which a tree works only for part of the time, or in part of the area."""

import math
import random
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

from roamcast import topologies
from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.emulation.observe import observe
from roamcast.experiments.studies.backends import tables_of

WALKING = (0.5, 2.0)  # m/s
DRIVING = (10.0, 30.0)
DRIVE_START = 20  # s
DRIVE_END = 50
SIDE = 600  # m, of the square in which hosts move
MOVING_HOSTS = 30
STILL_COLUMNS = 10  # of two hosts each, 110 m apart

type Waypoints = list[tuple[float, float, float]]  # s, m, m


def random_waypoint(rng: random.Random, duration: int, speeds: Callable[[int], tuple[float, float]]) -> Waypoints:
    """Return a position for each second. `speeds` returns the range of speeds at a time."""
    position = target = rng.uniform(0, SIDE), rng.uniform(0, SIDE)
    waypoints: Waypoints = []
    pace = 0.0
    for t in range(duration + 1):
        waypoints.append((t, *position))
        if math.dist(position, target) < 1e-6:
            target = rng.uniform(0, SIDE), rng.uniform(0, SIDE)
            pace = rng.random()
        low, high = speeds(t)
        step = min((low + pace * (high - low)) / math.dist(position, target), 1.0)
        position = position[0] + step * (target[0] - position[0]), position[1] + step * (target[1] - position[1])
    return waypoints


def scenario(trace: Path, hosts: list[Waypoints], duration: int, seed: int) -> dict[str, Any]:
    """Write the trace in BonnMotion's format, and return the scenario's dotted keys."""
    trace.write_text("".join(" ".join(f"{x:.2f}" for point in host for x in point) + "\n" for host in hosts))
    return {
        "run.duration": duration,
        "run.warm_up": 10,
        "run.deadline": 5,
        "run.seed": seed,
        "mobility.trace": str(trace),
        "radio.range": 150,
        "workload.kinds": 10,
        "workload.publish_interval": 8,
    }


def walk_drive_walk(folder: Path, seed: int) -> dict[str, Any]:
    """Return a scenario whose hosts drive from DRIVE_START to DRIVE_END, and otherwise walk."""

    def speeds(t: int) -> tuple[float, float]:
        return DRIVING if DRIVE_START <= t < DRIVE_END else WALKING

    rng = random.Random(seed)
    duration = DRIVE_END + 40
    hosts = [random_waypoint(rng, duration, speeds) for _ in range(MOVING_HOSTS)]
    return scenario(folder / f"walk-drive-walk-{seed}.movements", hosts, duration, seed)


def still_beside_fast(folder: Path, seed: int) -> dict[str, Any]:
    """Return a scenario with a row of still hosts that leads out of the drivers' square. The last ids are farthest."""
    rng = random.Random(seed)
    duration = 45
    hosts = [random_waypoint(rng, duration, lambda t: DRIVING) for _ in range(MOVING_HOSTS)]
    places = [(SIDE + 110 * (column - 1), y) for column in range(STILL_COLUMNS) for y in (260, 340)]
    hosts += [[(0, *place), (duration, *place)] for place in places]
    return scenario(folder / f"still-beside-fast-{seed}.movements", hosts, duration, seed)


class ModeChange(NamedTuple):
    t: float
    node: int
    cause: str
    neighbor: int | None


def simulate(keys: dict[str, Any]) -> tuple[dict[str, float], list[ModeChange]]:
    """Return a scenario's metrics and its changes of mode."""
    built = topologies.build(tables_of(keys))
    collector = MetricsCollector(built)
    changes = []

    def record(t: float, node: int, kind: str, fields: dict[str, Any]) -> None:
        collector.record(t, node, kind, fields)
        if kind == "mode_changed":
            changes.append(ModeChange(t, node, fields["cause"], fields["neighbor"]))

    observe(built, record)
    return collector.metrics(), changes
