"""How well the epidemic algorithms of costa-epidemic-reliability recover lost events, and at what cost."""

from __future__ import annotations

import math

from roamcast.emulation.reproduction.evaluation import Evaluation, Style
from roamcast.emulation.reproduction.papers.epidemic.claims import CLAIMS
from roamcast.emulation.reproduction.papers.epidemic.figures import PANELS
from roamcast.emulation.reproduction.papers.epidemic.quantities import QUANTITIES
from roamcast.emulation.studies.engine import Params

TUNED = ("gossip_interval", "gossip_adaptive", "cache_bytes", "cache_eviction", "gossip_forward", "gossip_subscribers")


def normalize(given: Params) -> Params:
    """Runs without recovery ignore its parameters, so one run serves a whole sweep."""
    if given.get("recovery") != "none":
        return given
    return {name: value for name, value in given.items() if name not in TUNED}


def run_time(given: Params) -> float:
    if "run.seed" in given:
        return 5.0 if given["node.recovery"] == "none" else 9.0
    if given["recovery"] == "none":
        return 0.3
    interval: float = given["gossip_interval"]
    subscribers: float = given["subscribers"]
    rate: float = given["rate"]
    size: float = given["dispatchers"] / 100
    return size * (1.0 + 2.0 * math.pow(0.05 / interval, 0.7) * subscribers + 0.01 * rate)


STYLES = {
    "none": Style("#6b7280", "x", "No recovery"),
    "push": Style("#1d4ed8", "o", "Push"),
    "push, adaptive": Style("#60a5fa", "v", "Push, adaptive interval"),
    "subscriber_pull": Style("#d97706", "s", "Subscriber pull"),
    "publisher_pull": Style("#b91c1c", "D", "Publisher pull"),
    "combined": Style("#047857", "^", "Combined pull"),
    "bound": Style("#111827", "", "Physical bound"),
}

EPIDEMIC = Evaluation(
    name="epidemic",
    title="Epidemic algorithms for reliable content-based publish-subscribe, evaluated",
    section="the evaluation of recovery",
    panels=PANELS,
    quantities=QUANTITIES,
    claims=CLAIMS,
    styles=STYLES,
    run_time=run_time,
    normalize=normalize,
)
