"""Trees that optimize themselves: jaeger-self-managing-thesis, section 5.6, and associativity on the same work.

thesis/optimizing.py does the runs. Each also charges its events to the static tree and to the lower bound.
"""

from functools import partial

import numpy as np

from roamcast.experiments.studies.engine import Params, Result
from roamcast.extensions.papers.experiments.evaluation import ChartSpec, Claim, Curve, Evaluation
from roamcast.extensions.papers.experiments.points import Sample, ratio, reduction
from roamcast.extensions.papers.experiments.runs import Runs
from roamcast.extensions.papers.experiments.thesis.meter import BIN
from roamcast.extensions.papers.experiments.verdicts import Condition, about, above, below, each

HEURISTICS = {"CI": "ci", "lMST": "mst", "lMIT": "mit"}
CONTROL = ("broadcasts", "requests", "reconfigurations")
TOTAL = ("forwarding", *CONTROL)
STATIC = ("static forwarding",)

# Each setting lists its differences from tables 5.1 and 5.2.
NON_UNIFORM: Params = {"seeds": 10}
UNIFORM: Params = {"least_load": 1, "seeds": 8}
BY_TTL: Params = {"reassigned": False, "cache": 8192, "seeds": 3}


def settled(names: tuple[str, ...], result: Result) -> float:
    """Return the sum of these quantities per bin, as a mean over the last third of the run."""
    sums = np.sum([result["sums"][name] for name in names], axis=0)
    return float(sums[-(len(sums) // 3) :].mean())


def measure(runs: Runs, names: tuple[str, ...], heuristic: str, setting: Params = NON_UNIFORM) -> Sample:
    return runs.sample(partial(settled, names), setting | {"heuristic": HEURISTICS.get(heuristic, heuristic)})


def saving(runs: Runs, heuristic: str, setting: Params, costs: tuple[str, ...] = TOTAL) -> Sample:
    """Return the reduction (%) of these costs from what the same events cost on the static tree."""
    return reduction(measure(runs, costs, heuristic, setting), measure(runs, STATIC, heuristic, setting))


def reconfigurations_are_cheap(runs: Runs) -> list[Condition]:
    """A reconfiguration is the planned exchange. The requests that decide on it are the heuristic's own cost."""
    shares = {
        f"TTL {ttl}:": 100
        * ratio(*(measure(runs, names, "CI", BY_TTL | {"ttl": ttl}) for names in (("reconfigurations",), TOTAL)))
        for ttl in (3, 6)
    }
    return each(shares, below(2, "%"))


def all_save(runs: Runs) -> list[Condition]:
    return each({name: saving(runs, name, NON_UNIFORM) for name in HEURISTICS}, above(10, "%"))


def ci_is_best(setting: Params, runs: Runs) -> list[Condition]:
    ci = saving(runs, "CI", setting)
    return each({f"over {name}": ci - saving(runs, name, setting) for name in ("lMST", "lMIT")}, above(0, "points"))


def ci_saves_nearly_half(runs: Runs) -> list[Condition]:
    return [Condition("", saving(runs, "CI", UNIFORM), about(50, "%"))]


def ci_saves_over_half(runs: Runs) -> list[Condition]:
    """The sentence is about the costs of forwarding, without the heuristic's own."""
    return [Condition("", saving(runs, "CI", NON_UNIFORM, ("forwarding",)), above(50, "%"))]


def only_mst_settles(runs: Runs) -> list[Condition]:
    allowed = {"lMST": below(1), "CI": about(83), "lMIT": about(83 / 2)}
    return [Condition(name, measure(runs, ("exchanges",), name), allowed[name]) for name in allowed]


def associativity_shortens_paths(runs: Runs) -> list[Condition]:
    """Check the aim of virgillito-event-routing-reconfiguration, which has no evaluation."""
    setting = {"subscriptions": True, "ticks": 20_000, "seeds": 4}
    links = (measure(runs, (name,), "associativity", setting) for name in ("messages", "static messages"))
    return [Condition("", reduction(*links), above(0, "%"))]


def over_time(names: tuple[str, ...], result: Result) -> list[tuple[float, float]]:
    """Return the sum of these costs at the end of each bin, in percent of the static tree's cost."""
    shares = 100 * np.sum([result["sums"][name] for name in names], axis=0) / result["sums"][STATIC[0]]
    return [((number + 1) * BIN, share) for number, share in enumerate(shares.tolist())]


def cost_curves(runs: Runs) -> list[Curve]:
    def curve(label: str, names: tuple[str, ...], heuristic: str, color: str) -> Curve:
        return Curve(label, runs.curve(partial(over_time, names), NON_UNIFORM | {"heuristic": heuristic}), color)

    colors = ("#2563eb", "#d97706", "#059669")
    return [
        *(curve(name, TOTAL, key, color) for (name, key), color in zip(HEURISTICS.items(), colors)),
        curve("lower bound", ("bound",), "ci", "#9ca3af"),
    ]


CLAIMS = (
    Claim("5.6", "5.6.2", "Reconfigurations are a negligible part of the cost", reconfigurations_are_cheap),
    Claim("5.9", "5.6.3", "All heuristics save significantly against the static tree", all_save),
    Claim("5.9", "5.6.3", "With hotspots of clients, CI saves the most", partial(ci_is_best, NON_UNIFORM)),
    Claim("5.9", "5.6.3", "With hotspots, CI saves over half of the forwarding cost", ci_saves_over_half),
    Claim("5.8", "5.6.3", "With uniformly placed clients, CI also saves the most", partial(ci_is_best, UNIFORM)),
    Claim("5.8", "5.6.3", "With uniform clients, CI saves nearly half of the total cost", ci_saves_nearly_half),
    Claim(
        "5.13",
        "5.6.4",
        "Only lMST stops exchanging links; counts are per 1,000 ticks",
        only_mst_settles,
        "lMIT exchanges more links than in the thesis, probably because of noise in its counts of events. With exact "
        "rates, a simplified model made less than half as many exchanges.",
    ),
    Claim("associativity", "Virgillito, 4.1", "Associativity saves event messages", associativity_shortens_paths),
)
EVALUATION = Evaluation(
    name="self-optimizing",
    title="Trees that optimize themselves",
    source="Jaeger",
    page="exchange.md",
    seed_key="optimizing.seed",
    run_time=20.0,
    claims=CLAIMS,
    charts=(
        ChartSpec(
            "5.9",
            "Figure 5.9: total cost, with hotspots of clients",
            "time (ticks)",
            "% of the static tree's cost",
            cost_curves,
        ),
    ),
)
