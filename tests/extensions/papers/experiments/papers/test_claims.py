"""The claims of all evaluations: their runs, and the checks whose quantity is easy to get wrong."""

import numpy as np
import pytest
from pytest import approx

from roamcast.extensions.papers.commands.reproduce import PAPERS
from roamcast.extensions.papers.experiments import overlay, papers, verdicts
from roamcast.extensions.papers.experiments.papers import (
    dynamic_topology,
    planned,
    self_optimizing,
    self_stabilizing,
)
from roamcast.extensions.papers.experiments.points import mean
from roamcast.extensions.papers.experiments.runs import Runs
from roamcast.extensions.papers.experiments.thesis import exchanges, hierarchy, jobs, layered, optimizing


def check_optimizing(**fields):
    assert set(fields) <= {*jobs.Scenario._fields, *optimizing.Settings._fields}


PARAMETERS = {
    "seed": lambda **fields: overlay.Parameters.of(fields),
    "exchanges.seed": exchanges.Parameters,
    "hierarchy.seed": hierarchy.Parameters,
    "layered.seed": layered.Parameters,
    "optimizing.seed": check_optimizing,
}


@pytest.mark.parametrize("name", PAPERS)
def test_every_run_has_valid_parameters_and_the_help_names_every_figure(name):
    evaluation = papers.load(name)
    for params in evaluation.required_runs(1):
        PARAMETERS[evaluation.seed_key](**{key.rpartition(".")[2]: value for key, value in params.items()})
    assert ", ".join(evaluation.figures) == PAPERS[name][1]


@pytest.mark.parametrize("name", PAPERS)
def test_without_runs_nothing_is_judged(name):
    evaluation = papers.load(name)
    runs = Runs(lambda params: None, evaluation.seed_key)
    assert {verdicts.judge(claim.check(runs)) for claim in evaluation.claims} == {"unmeasured"}


def test_claims_share_their_runs():
    runs = dynamic_topology.EVALUATION.required_runs(1)
    assert len({overlay.Parameters.of(params).model_dump_json() for params in runs}) == len(runs)


def test_gossip_is_judged_without_counters():
    evaluation = papers.load("epidemic")
    for figure in {claim.figure for claim in evaluation.claims}:
        assert not any(
            overlay.Parameters.of(run).gossip_counters for run in evaluation.select([figure]).required_runs(1)
        )


def means(conditions):
    return [mean(condition.sample).mean for condition in conditions]


@pytest.mark.parametrize("without_timer, expected", [(55, "agrees"), (25, "differs")])
def test_too_small_a_subscription_timer_is_the_smallest(without_timer, expected):
    def read(params):
        costs = {"timed": 50, "informed": without_timer if params.get("subscription_timer") == 0 else 25}
        sent = {"SUB": {"messages": 1, "patterns": costs.get(params.get("protocol"), 100)}}
        return {"sent": sent, "reconfigurations": 1, "misrouted": [], "bin": 0.1, "parameters": {"first": 3.0}}

    assert verdicts.judge(dynamic_topology.needs_subscription_timer(Runs(read, "seed"))) == expected


def test_losses_count_from_the_last_replacement_on():
    result = {"parameters": {"last": 0.2, "repair": 0.1}, "bin": 0.1, "due": [9] * 5, "made": [0, 0, 0, 8, 7]}
    assert dynamic_topology.lost_after_settling(result) == 3


def test_the_optimizers_claims_charge_each_cost_to_its_own_sentence():
    costs = {"static forwarding": 200, "forwarding": 90, "broadcasts": 5, "requests": 4, "reconfigurations": 1}
    runs = Runs(lambda params: {"sums": {name: [999, 999, cost] for name, cost in costs.items()}}, "seed")
    assert means(self_optimizing.reconfigurations_are_cheap(runs)) == approx([1, 1])
    assert means(self_optimizing.ci_saves_over_half(runs)) == approx([55])
    assert means(self_optimizing.ci_saves_nearly_half(runs)) == approx([50])


@pytest.mark.parametrize("factor, expected", [(1, "agrees"), (3, "differs")])
def test_the_break_even_point_and_the_analysis_follow_the_control_traffic(factor, expected):
    def read(params):
        size = params["subscriptions"]
        control = self_stabilizing.CONTROL._replace(setting=params).formula(size)
        hops = hierarchy.TREE.links - self_stabilizing.SAVED.formula(size) / self_stabilizing.RATE
        return {"leasing": factor * control, "toggling": 0, "hops": hops}

    runs = Runs(read, "seed")
    assert [verdicts.judge(claim.check(runs)) for claim in self_stabilizing.EVALUATION.claims] == [expected] * 2


def test_only_losses_and_duplicates_are_scaled_and_delay_is_per_queued_event():
    rows = [(5, 1, 10, 1, 0.1), (5, 3, 20, 3, 0.9), (6, 0, 30, 0, 0), (25, 9, 9, 9, 9)]
    names = ("length", "lost", "control", "queued", "waited")
    result = {"parameters": {"events": "sample"}, "exchanges": [dict(zip(names, row)) for row in rows]}
    assert planned.by_length("lost", result) == [(5, 100), (6, 0)]
    assert planned.by_length("control", result) == [(5, 15), (6, 30)]
    assert planned.by_length("delay", result) == [(5, approx(250))]
    assert planned.slope("control", result) == approx(15)
    assert np.isnan(planned.slope("delay", result))
