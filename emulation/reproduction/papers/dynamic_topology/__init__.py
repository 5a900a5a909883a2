"""The evaluation of cugola-frey-murphy-picco-dynamic-topology, section V: figures 12 to 29."""

from __future__ import annotations

import math

from roamcast.emulation.reproduction.evaluation import Evaluation, Style
from roamcast.emulation.reproduction.overlay import Parameters
from roamcast.emulation.reproduction.papers.dynamic_topology.claims import CLAIMS
from roamcast.emulation.reproduction.papers.dynamic_topology.figures import PANELS
from roamcast.emulation.reproduction.papers.dynamic_topology.quantities import QUANTITIES
from roamcast.emulation.studies.engine import Params

_DEFAULTS = {name: value for name, value in Parameters().as_dict().items() if name not in ("protocol", "seed")}


def strawman(given: Params) -> Params:
    """The baseline for this run. Strawman has no timers or FLUSH and sends the same messages with or without memory, so
    one run serves a whole sweep over those parameters."""
    baseline = given | {"protocol": "strawman"}
    return {
        name: value
        for name, value in baseline.items()
        if name not in ("unsubscription_timer", "subscription_timer", "memory", "flush")
    }


def normalize(given: Params) -> Params:
    """Drop the defaults, and the parameters that do not apply to the run's protocol."""
    given = {name: value for name, value in given.items() if value != _DEFAULTS.get(name)}
    protocol = given.get("protocol")
    if protocol == "strawman":
        return strawman(given)
    if protocol in ("timed", "notified"):
        given.pop("subscription_timer", None)
    elif protocol != "informed":
        given.pop("memory", None)
    return given


def run_time(given: Params) -> float:
    """The estimated run time in seconds, used to balance batches."""
    count: float = given.get("dispatchers", 100) / 100
    events: float = given.get("publish", 0) * count * (0.6 if given.get("strategy") == "event" else 0.08)
    density: float = max(given.get("subscribers", 0.2) / 0.2, 1) ** 0.7
    rate: float = given.get("rate", 3)
    return 0.05 + 0.05 * count**2 + events * math.sqrt(count) * density + rate * count * 0.003


STYLES = {
    "strawman": Style.of_protocol("strawman", "Strawman"),
    "timed": Style.of_protocol("timed", "Timed deferred unsubscription"),
    "notified": Style.of_protocol("notified", "Notified deferred unsubscription"),
    "informed": Style.of_protocol("informed", "Informed link activation"),
    "path": Style.of_protocol("path", "Reconfiguration path"),
    "event": Style("#7c3aed", "v", "Event forwarding"),
    "events": Style("#111827"),
    "misrouted events": Style("#b91c1c"),
    "subscriptions": Style("#1d4ed8"),
}

DYNAMIC_TOPOLOGY = Evaluation(
    name="dynamic-topology",
    title="Content-based routing on a dynamic topology, section V, reproduced",
    section="section V",
    panels=PANELS,
    quantities=QUANTITIES,
    claims=CLAIMS,
    styles=STYLES,
    run_time=run_time,
    baseline=strawman,
    normalize=normalize,
    shared={"2": frozenset((24,))},
    options={"memory": "none"},
)
