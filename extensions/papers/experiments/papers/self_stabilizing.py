"""When leased routing is cheaper than flooding: jaeger-self-managing-thesis, sections 3.3.3 and 3.5.

thesis/hierarchy.py does the runs, and markov/ has the analysis.
"""

from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from roamcast.experiments.studies.engine import Params, Result
from roamcast.extensions.papers.experiments.evaluation import ChartSpec, Claim, Curve, Evaluation
from roamcast.extensions.papers.experiments.markov import CompleteTree
from roamcast.extensions.papers.experiments.points import Point, Sample, mean
from roamcast.extensions.papers.experiments.runs import Quantity, Runs
from roamcast.extensions.papers.experiments.thesis.hierarchy import TREE
from roamcast.extensions.papers.experiments.verdicts import Condition, about, each, within

SIZES = (50_000, 100_000, 200_000, 300_000, 400_000)  # subscriptions
RATE = 1000  # publications per second
# Fewer filter classes suffice where many subscriptions come and go per period. The hops of an event depend only on the
# number of subscriptions, so events are published where the tables change most, and sample many states.
LASTING: Params = {"lifetime": 600, "refresh": 60, "classes": 20, "events": 0, "seeds": 8}
FLEETING: Params = {"lifetime": 60, "refresh": 600, "classes": 4, "events": 1000, "seeds": 8}


class Traffic(NamedTuple):
    """A rate of messages per second, as the thesis simulates and as it computes it."""

    label: str
    setting: Params
    simulated: Quantity
    computed: Callable[[CompleteTree], float]
    color: str

    def samples(self, runs: Runs) -> list[Sample]:
        return [runs.sample(self.simulated, self.setting | {"subscriptions": size}) for size in SIZES]

    def formula(self, size: float) -> float:
        return self.computed(CompleteTree(size, RATE, self.setting["lifetime"], self.setting["refresh"]))


def _control(result: Result) -> float:
    return float(result["leasing"] + result["toggling"])


def _saved(result: Result) -> float:
    return float(RATE * (TREE.links - result["hops"]))


# Section 3.3.3 calls b_s what the analysis calls b_s - b_p, because its publishers are at the leaves.
SAVED = Traffic("events saved", FLEETING, _saved, lambda tree: tree.filtered - tree.upward, "#047857")
CONTROL = Traffic("control at ρ = 60 s", LASTING, _control, lambda tree: tree.control, "#1d4ed8")
TRAFFIC = (SAVED, CONTROL, CONTROL._replace(label="control at ρ = 600 s", setting=FLEETING, color="#b91c1c"))


def breaks_even(runs: Runs) -> list[Condition]:
    """Interpolate, for each seed, the number of subscriptions at which control traffic equals the events saved."""
    excess = (np.array(CONTROL.samples(runs)) - np.array(SAVED.samples(runs))).T  # by seed and size
    sizes = [np.nan if np.isnan(row).any() else np.interp(0, row, SIZES) for row in excess]
    return [Condition("", np.array(sizes), about(300_000))]


def analysis_matches(runs: Runs) -> list[Condition]:
    errors = {
        traffic.label: 100
        * np.mean([sample / traffic.formula(size) - 1 for size, sample in zip(SIZES, traffic.samples(runs))], axis=0)
        for traffic in TRAFFIC
    }
    return each(errors, within(10, "%"))


def traffic_curves(runs: Runs) -> list[Curve]:
    curves = []
    for traffic in TRAFFIC:
        computed = {size: Point(traffic.formula(size)) for size in np.linspace(SIZES[0], SIZES[-1], 36).tolist()}
        simulated = {float(size): mean(sample) for size, sample in zip(SIZES, traffic.samples(runs))}
        curves.append(Curve(f"{traffic.label}, analysis", computed, traffic.color))
        curves.append(Curve(f"{traffic.label}, simulation", simulated, traffic.color, "o", ""))
    return curves


EVALUATION = Evaluation(
    name="self-stabilizing",
    title="Leases against flooding",
    source="Jaeger",
    page="self-stabilizing.md",
    seed_key="hierarchy.seed",
    run_time=2.0,
    claims=(
        Claim("3.3", "3.3.3", "Leased routing beats flooding up to a number of subscriptions", breaks_even),
        Claim("3.3", "3.5.3", "The simulation matches the analysis", analysis_matches),
    ),
    charts=(
        ChartSpec(
            "3.3",
            "Figure 3.3: event traffic saved and control traffic spent",
            "subscriptions",
            "messages per second",
            traffic_curves,
            ylog=True,
        ),
    ),
)
