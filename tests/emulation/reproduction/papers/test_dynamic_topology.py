"""The dynamic-topology evaluation: its cost model, runs and claims."""

from __future__ import annotations

import math

import pytest

from roamcast.emulation.reproduction import verdicts
from roamcast.emulation.reproduction.evaluation import required_runs, run_params
from roamcast.emulation.reproduction.papers.dynamic_topology import DYNAMIC_TOPOLOGY, claims, cost
from roamcast.emulation.reproduction.points import Point, Tables
from roamcast.node import schema


def result(**sent) -> dict:
    bins = [0] * 80
    return {
        "parameters": {
            "first": 3.0,
            "last": 7.0,
            "settled": 2.0,
            "repair": 0.1,
            "dispatchers": 10,
            "rate": 3.0,
            "protocol": "timed",
        },
        "bin": 0.1,
        "reconfigurations": 4,
        "sent": sent,
        "misrouted": [1] * 80,
        "events": [10] * 80,
        "messages": [20] * 80,
        "involved": [2, 4, 2, 4],
        "due": bins,
        "made": bins,
        "published": bins,
        "receivers": bins,
    }


def test_weights_match_table_two_and_name_existing_messages():
    weights = cost.WEIGHTS
    assert set(weights) <= set(schema.messages())
    assert [weights[name] for name in ("EVENT", "FLUSH", "REC_ACK")] == [(1, 0), (0.1, 0), (0.1, 0)]
    assert weights["SUB"] == weights["UNSUB"] == (0, 1)  # the paper sends one message per pattern
    assert weights["REC"] == weights["INFORMED_ACTIVATE"] == (0, 1)
    reconciling = {
        name
        for name, table in schema.messages().items()
        if (table.family == "reconcile" and table.scope == "link") or name == "INFORMED_ACTIVATE"
    }
    assert reconciling <= set(weights), "a message of a reconciler without a weight would be free"


def test_normalized_cost_matches_a_hand_calculation():
    one = result(
        SUB={"messages": 7, "patterns": 7},
        FLUSH={"messages": 30, "patterns": 0},
        REC={"messages": 3, "patterns": 40},
        REC_ACK={"messages": 2, "patterns": 0},
    )
    assert cost.normalized(one) == pytest.approx(7 + 3 + 40 + 0.2 + 50)  # 50 bins from 3 s on, a misrouted event each
    assert cost.involved(one) == pytest.approx(0.3)
    assert cost.good(one) == 80 * 10 - 80
    assert cost.traffic(one) == 40 * 20


def test_figures_are_12_to_29_and_their_parameters_exist():
    from roamcast.emulation.reproduction.overlay import Parameters

    assert DYNAMIC_TOPOLOGY.figures == tuple(range(12, 30))
    sent = DYNAMIC_TOPOLOGY.options | {"memory": "sent"}
    for panel, options in (
        (panel, given) for panel in DYNAMIC_TOPOLOGY.panels for given in (DYNAMIC_TOPOLOGY.options, sent)
    ):
        for x in panel.sweep[1]:
            for series in panel.series:
                Parameters.of(DYNAMIC_TOPOLOGY.normalize(run_params(panel, series, x, 1, options)))
    assert len({panel.name for panel in DYNAMIC_TOPOLOGY.panels}) == len(DYNAMIC_TOPOLOGY.panels)


def test_runs_are_shared_between_figures():
    def runs(*numbers, seeds=1):
        return required_runs(DYNAMIC_TOPOLOGY, DYNAMIC_TOPOLOGY.panels_of(numbers), seeds, {})

    assert len(runs(16, seeds=2)) == len(runs(28, seeds=2)) == len(runs(16, 28, seeds=2))
    assert len(runs(14, seeds=2)) == len(runs(14, 27, seeds=2))
    # strawman has no timers, so one run per seed serves a whole timer sweep
    timers = [run for run in runs(19) if run["protocol"] == "strawman"]
    assert len(timers) == 1


def test_an_interpretation_changes_only_the_runs_that_it_affects():
    def runs(memory):
        return required_runs(DYNAMIC_TOPOLOGY, DYNAMIC_TOPOLOGY.panels_of((16, 21, 26)), 1, {"memory": memory})

    literal = runs("none")
    as_nodes = runs("sent")
    assert as_nodes == required_runs(DYNAMIC_TOPOLOGY, DYNAMIC_TOPOLOGY.panels_of((16, 21, 26)), 1, {})
    assert len(literal) == len(as_nodes)
    read = [one for one in literal if one not in as_nodes]
    assert {one["protocol"] for one in read} == {"timed", "notified", "informed"}
    assert all(one["memory"] == "none" for one in read)
    assert not {one.get("protocol") for one in literal if one in as_nodes} & {"timed", "notified", "informed"}
    baseline = DYNAMIC_TOPOLOGY.baseline({"protocol": "informed", "memory": "none", "rate": 30})
    assert baseline == {"protocol": "strawman", "rate": 30}


def test_every_claim_gets_a_verdict_or_names_the_missing_data():
    found = verdicts.judge(claims.CLAIMS, Tables())
    assert {one.verdict for one in found} == {"unmeasured"}
    about = " ".join(f"{one.figure} {one.says}" for one in found)
    for said in (
        "0.0988",
        "exactly 100 %",
        "3.44",
        "90.9",
        "75 %",
        "20 points",
        "10 points",
        "40 %",
        "notified becomes worse",
        "T_u = t_rep",
        "T_s + t_rep",
        "misrouted",
        "1:2",
        "1:10",
        "about twice",
        "less inside",
        "90 % fewer",
        "up to 50 %",
        "up to 80 %",
    ):
        assert said in about, said


def filled(panel: str, **curves: dict) -> Tables:
    found = Tables()
    for name, values in curves.items():
        for x, value in values.items():
            found.add(panel, name, x, value if isinstance(value, list) else [value] * 3)
    return found


@pytest.mark.parametrize("informed, path, expected", [(68, 73, "agrees"), (63, 80, "close"), (55, 85, "differs")])
def test_gaps_on_both_sides_of_twenty_points_do_not_cancel(informed, path, expected):
    (check,) = (check for _, says, check in claims.CLAIMS if "20 points behind" in says)
    found = filled("14b", timed={50: 50}, notified={50: 50}, informed={50: informed}, path={50: path})
    assert check(found)[1] == expected


@pytest.mark.parametrize(
    "costs, expected",
    [
        ([15, 30, 60], "agrees"),
        ([30, 15, 60], "unsure"),
        ([10, 20, 40], "differs"),
        ([15, math.nan, math.nan], "unsure"),
    ],
)
def test_a_step_is_judged_by_the_interval_of_paired_runs(costs, expected):
    found = filled("19a", timed={0.09: costs, 0.11: [10, 20, 40]})
    assert claims.cost_steps("19a", ("timed",), 0.11, 0.09)(found)[1] == expected


def test_the_ratio_of_good_traffic_to_overhead_has_an_interval():
    totals = filled("24a", events={1.0: 1000.0}, strawman={1.0: 500.0}, informed={1.0: 300.0})
    assert claims.good_per_overhead("strawman", 2)(totals) == ("1:2.0 ± 0.0", "agrees")
    assert claims.good_per_overhead("informed", 10)(totals)[1] == "differs"


def test_the_rec_claim_counts_only_messages_with_patterns():
    found = filled(
        "13",
        **{
            "path REC messages": {3: 8.0},
            "path REC_ACK messages": {3: 3.5},
            "path REC normalized": {3: 90.0},
        },
    )
    assert claims.rec_cost_matches(found) == (
        "3.50 ± 0.00 REC, 90.0 ± 0.0 normalized: 25.7 patterns each",
        "agrees",
    )


def test_totals_count_all_events_and_the_overhead_after_the_first_break():
    one = result(SUB={"messages": 7, "patterns": 7})
    scalar = DYNAMIC_TOPOLOGY.quantities.scalar
    assert scalar("good", one) == 80 * 10 - 80
    assert scalar("overhead", one) == 7 + 50


def test_verdicts_on_rankings_follow_the_data():
    found = Tables()
    for name, value in zip(("strawman", "path", "informed", "notified", "timed"), (1, 2, 3, 4, 5)):
        found.points["22", name, 50.0] = Point(value, value, value, 3)
    says = [claim for claim in claims.CLAIMS if claim[0] == "22" and "from least to most" in claim[1]][0]
    assert says[2](found)[1] == "agrees"
    found.points["22", "path", 50.0] = Point(9, 9, 9, 3)
    assert says[2](found)[1] == "differs"
    found.points["22", "path", 50.0] = Point(9, 1, 17, 3)
    assert says[2](found)[1] == "unsure"
    found.points["22", "path", 50.0] = Point(9, math.nan, math.nan, 1)
    assert says[2](found)[1] == "unsure"
