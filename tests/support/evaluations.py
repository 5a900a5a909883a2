"""A small evaluation on the overlay, for the tests of `roamcast reproduce`."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from roamcast.emulation.experiments.reproduction.evaluation import Chart, Claim, Curve, Table
from roamcast.emulation.experiments.reproduction.papers import dynamic_topology
from roamcast.emulation.experiments.reproduction.points import mean
from roamcast.emulation.experiments.reproduction.verdicts import Condition, above, below
from roamcast.emulation.experiments.studies import engine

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
        charts=(Chart("14", "Tiny", "rate", "cost", curves),),
        tables=(Table("14", "Costs", lambda runs: {"slow": cost(runs)}),),
    )


PROTOCOLS = ("strawman", "informed")


def run_in_process(monkeypatch):
    """Execute runs without Spark, whose start takes longer than they do."""
    monkeypatch.setattr(engine, "run_all", lambda run, runs, save: [save(params, run(params)) for params in runs])
