"""The planned exchange of links compared with the strawman: jaeger-self-managing-thesis, section 4.4.3.

thesis/exchanges.py does the runs. The length of the cycle is not swept: it results from each random exchange. The text
gives no numbers, so the claims are orders and trends.
"""

import math
from collections import defaultdict
from functools import partial

import numpy as np

from roamcast.experiments.studies.engine import Params, Result
from roamcast.extensions.papers.experiments.evaluation import ChartSpec, Claim, Curve, Evaluation
from roamcast.extensions.papers.experiments.points import Point, Sample, ratio, reduction, total
from roamcast.extensions.papers.experiments.runs import Runs
from roamcast.extensions.papers.experiments.thesis.exchanges import SHARES
from roamcast.extensions.papers.experiments.verdicts import NEVER, Condition, above, each

SHORT, LONG = range(9), range(16, 25)  # brokers on a cycle; longer cycles are too rare for a point
ORDERS = ("fifo", "causal")


def setting(algorithm: str) -> Params:
    return {"algorithm": algorithm, "events": "sample", "seeds": 10}


def by_length(name: str, result: Result) -> list[tuple[float, float]]:
    """Return (brokers on the cycle, mean per exchange) of a count of `Experiment`, or of `delay`: ms per queued event.

    Lost and duplicate deliveries are scaled to the thesis's rate of events.
    """
    sums: dict[int, float] = defaultdict(float)
    counts: dict[int, float] = defaultdict(float)
    share = SHARES[result["parameters"]["events"]] if name in ("lost", "duplicates") else 1
    for one in result["exchanges"]:
        sums[one["length"]] += 1000 * one["waited"] if name == "delay" else one[name] / share
        counts[one["length"]] += one["queued"] if name == "delay" else 1
    return [(length, sums[length] / count) for length, count in sorted(counts.items()) if count and length <= LONG[-1]]


def slope(name: str, result: Result) -> float:
    """Return the least-squares growth of `by_length` per broker on the cycle."""
    points = np.array(by_length(name, result))
    return float(np.polyfit(points[:, 0], points[:, 1], 1)[0]) if len(points) > 1 else math.nan


def summed(runs: Runs, name: str, given: Params, lengths: range | None = None) -> Sample:
    """Return the sum of a count over a run's exchanges, or over those whose cycles have one of these lengths."""

    def add_up(result: Result) -> float:
        return float(sum(one[name] for one in result["exchanges"] if lengths is None or one["length"] in lengths))

    return runs.sample(add_up, given)


def sends_fewer(runs: Runs) -> list[Condition]:
    savings = {
        label: reduction(*(summed(runs, "control", setting(name), lengths) for name in ("fifo", "strawman")))
        for label, lengths in (("short", SHORT), ("long", LONG))
    }
    return each(savings, above(0, "%"))


def strawman_loses(runs: Runs) -> list[Condition]:
    slopes = {name: runs.sample(partial(slope, name), setting("strawman")) for name in ("lost", "duplicates")}
    return each(slopes, above(0, "per broker"))


def keeps_guarantees(runs: Runs) -> list[Condition]:
    """Check the sampled events of all exchanges, and all events of each seed's first two exchanges."""
    settings = [setting(order) | events for order in ORDERS for events in ({}, {"events": "all", "exchanges": 2})]
    counts = {
        name: total(np.sum([summed(runs, name, given) for given in settings], axis=0))
        for name in ("lost", "duplicates", "misordered")
    }
    return each(counts, NEVER)


def ordering_delays(runs: Runs) -> list[Condition]:
    slopes = {order: runs.sample(partial(slope, "delay"), setting(order)) for order in ORDERS}
    fifo, causal = (ratio(*(summed(runs, name, setting(order)) for name in ("waited", "queued"))) for order in ORDERS)
    return [
        *each(slopes, above(0, "ms per broker")),
        Condition("causal less fifo", 1000 * (causal - fifo), above(0, "ms")),
    ]


def message_curves(runs: Runs) -> list[Curve]:
    def points(name: str, algorithm: str) -> dict[float, Point]:
        return runs.curve(partial(by_length, name), setting(algorithm))

    return [
        Curve("strawman", points("control", "strawman"), "#b91c1c", "."),
        Curve("planned, out of band as one hop", points("control", "fifo"), "#1d4ed8", "."),
        Curve("our variant: every hop along the cycle", points("hops", "fifo"), "#1d4ed8", ".", "--"),
    ]


EVALUATION = Evaluation(
    name="planned",
    title="The planned exchange of links",
    source="Jaeger",
    page="exchange.md",
    seed_key="exchanges.seed",
    run_time=5.0,
    claims=(
        Claim(
            "4.14",
            "4.4.3",
            "The planned exchange saves control messages against strawman, on short and long cycles",
            sends_fewer,
        ),
        Claim("4.15", "4.4.3", "Strawman loses and duplicates more events, the longer the cycle", strawman_loses),
        Claim("4.15", "4.4.3", "The planned exchange loses, duplicates and reorders nothing", keeps_guarantees),
        Claim(
            "4.16",
            "4.4.3",
            "The exchange's delay grows with the cycle, and is higher for causal order",
            ordering_delays,
        ),
    ),
    charts=(
        ChartSpec(
            "4.14",
            "Figure 4.14: control messages, one per filter",
            "brokers on the reconfiguration cycle",
            "messages per exchange",
            message_curves,
        ),
    ),
)
