"""Small evaluations and handmade results, for the tests of `roamcast reproduce`."""

from dataclasses import replace
from functools import partial
from operator import itemgetter

from roamcast.experiments.studies import engine
from roamcast.extensions.papers.experiments import simulators
from roamcast.extensions.papers.experiments.evaluation import ChartSpec, Claim, Curve, Evaluation, Table
from roamcast.extensions.papers.experiments.papers import dynamic_topology
from roamcast.extensions.papers.experiments.points import mean
from roamcast.extensions.papers.experiments.runs import Runs
from roamcast.extensions.papers.experiments.verdicts import Condition, about, above, below

SMALL = {"dispatchers": 12, "available": 12, "patterns": 2, "subscribers": 0.5, "seeds": 2}


def tiny(**values):
    """Return an evaluation with four runs per seed, whose first claim agrees and whose others differ."""

    def cost(runs, rate=3):
        return {name: dynamic_topology.overhead(runs, name, **SMALL | values, rate=rate) for name in PROTOCOLS}

    def check(allowed, runs):
        return [Condition("strawman", cost(runs)["strawman"], allowed)]

    def curves(runs):
        return [Curve(name, {rate: mean(cost(runs, rate)[name]) for rate in (3, 6)}, "red") for name in PROTOCOLS]

    return replace(
        dynamic_topology.EVALUATION,
        claims=(
            Claim("14", "V", "It is cheap", partial(check, below(1e6)), "Not needed."),
            Claim("14", "V", "It is dear", partial(check, above(1e6)), "The network is tiny."),
            Claim("15", "V", "It is dearer", partial(check, above(2e6))),
        ),
        charts=(ChartSpec("14", "Tiny", "rate", "cost", curves),),
        tables=(Table("14", "Costs", lambda runs: {"slow": cost(runs)}),),
    )


PROTOCOLS = ("strawman", "informed")


def run_in_process(monkeypatch):
    """Execute runs without Spark, whose start takes longer than they do."""
    monkeypatch.setattr(engine, "run_all", lambda run, runs, save: [save(params, run(params)) for params in runs])


def claim_means(evaluation, words, simulate):
    """Return the mean of each condition of the claim with these words, if `simulate` gives the result of each run."""
    [claim] = [claim for claim in evaluation.claims if words in claim.statement]
    return [mean(condition.sample).mean for condition in claim.check(Runs(simulate, evaluation.seed_key))]


def chart_means(evaluation, figure, simulate):
    """Return the means of a chart by curve and x, if `simulate` gives the result of each run."""
    [chart] = [chart for chart in evaluation.charts if chart.figure == figure]
    curves = chart.curves(Runs(simulate, evaluation.seed_key, seeds=1))
    return {curve.label: {x: round(point.mean, 6) for x, point in curve.points.items()} for curve in curves}


def _cost(runs, base):
    return runs.sample(itemgetter("cost"), {"base": base, "seeds": 3})


def _costs(base, allowed, runs):
    return [Condition("cost", _cost(runs, base), allowed)]


# With `run_arithmetic`, its six runs give the means 12 and 52, each with a 95 % interval of ± t(2) / √3 = ± 2.484.
ARITHMETIC = Evaluation(
    name="arithmetic",
    title="Sums",
    source="Gauss",
    page="sums.md",
    seed_key="seed",
    run_time=0.0,
    claims=(
        Claim("1", "2.1", "Small is cheap", partial(_costs, 10, below(20, "ms")), "Not needed."),
        Claim("1", "2.2", "Small costs ten", partial(_costs, 10, about(10, "ms")), "Too few seeds."),
        Claim("2", "2.3", "Large is cheap", partial(_costs, 50, below(20, "ms")), "Our links are slower."),
        Claim("2", "2.4", "Large is dear", partial(_costs, 50, above(90, "ms"))),
    ),
    tables=(Table("2", "Costs", lambda runs: {"sum": {"small": _cost(runs, 10), "large": _cost(runs, 50)}}),),
)


def run_arithmetic(monkeypatch, failing_seeds=()):
    """Replace the overlay simulator with one whose `cost` is its `base` plus its seed, and that claims to take 10 s."""

    def run(params):
        if params["seed"] in failing_seeds:
            raise ValueError("unlucky")
        return {"cost": params["base"] + params["seed"], "cpu": 10.0}

    monkeypatch.setitem(simulators.BACKENDS, "seed", simulators.OVERLAY._replace(run=run))
    run_in_process(monkeypatch)
