"""The five reconciliation protocols on a tree repaired over radio, compared with flooding (docs/results/mobile.md).

This goes beyond cugola-frey-murphy-picco-dynamic-topology, which replaces links on a schedule. Here hosts follow the
random-waypoint model, `maodv` maintains the tree over simulated radios, and every message goes on the wire. Each run is
a scenario, executed by `roamcast run --measure`.
"""

from __future__ import annotations

import math

from roamcast.emulation.reproduction.evaluation import Evaluation, Style
from roamcast.emulation.reproduction.papers import dynamic_topology
from roamcast.emulation.reproduction.papers.mobile.claims import CLAIMS
from roamcast.emulation.reproduction.papers.mobile.figures import FLOOD, PANELS
from roamcast.emulation.reproduction.papers.mobile.quantities import QUANTITIES
from roamcast.emulation.studies.engine import Params

SIDE, HOSTS = 600.0, 30  # m: park-30's density, five neighbors a host
STANDARD: Params = {"hosts": 50, "speed": 2, "filters": 20, "publications": 6, "wanted": 10, "protocol": "strawman"}


def _as_published(reconciler: str) -> Params:
    return {"node.preset": "published", "node.reconcile": reconciler}


def normalize(given: Params) -> Params:
    """A run's scenario, as dotted keys. Movement and workload depend on the seed, not on the protocol."""
    given = STANDARD | given
    hosts = given["hosts"]
    speed = given["speed"]
    protocol = given["protocol"]
    side = round(SIDE * (hosts / HOSTS) ** 0.5, 1)
    node = {"node.tree": "none", "node.strategy": "flood"} if protocol == FLOOD else _as_published(protocol)
    return {
        "run.duration": 35.0,
        "run.warm_up": 8.0,
        "run.deadline": 4.0,
        "run.capture": False,
        "run.seed": given["run.seed"],
        "hosts.count": hosts,
        "mobility.area": [side, side],
        "mobility.speed": [0.5 * speed, 1.5 * speed],
        "mobility.pause": [0.0, 0.0],
        "workload.kinds": given["filters"],
        "workload.subscriptions": round(given["wanted"] * given["filters"] / 100),
        "workload.publish_interval": 60.0 / given["publications"],
        "workload.payload": 0,
        **node,
    }


def baseline(given: Params) -> Params:
    """Strawman's run of the same seed."""
    return {key: value for key, value in given.items() if not key.startswith("node.")} | _as_published("strawman")


def run_time(given: Params) -> float:
    """The estimated run time in seconds; equal for all protocols with one seed, so that they stay together."""
    hosts: int = given["hosts.count"]
    interval: float = given["workload.publish_interval"]
    return 0.6 * math.pow(hosts / 25, 1.4) * (0.7 + 3 / interval)


STYLES = {
    **dynamic_topology.STYLES,
    FLOOD: Style.of_protocol("flood", "Flooding, no tree"),
    "bound": Style("#111827", ".", "Physical bound"),
}

MOBILE = Evaluation(
    name="mobile",
    title="Reconciliation on a tree repaired over radio",
    section="the study",
    panels=PANELS,
    quantities=QUANTITIES,
    claims=CLAIMS,
    styles=STYLES,
    run_time=run_time,
    baseline=baseline,
    normalize=normalize,
)
