"""The cost model of the dynamic-topology evaluation."""

import pytest

from roamcast.extensions.papers.experiments.papers import reconfiguration_cost as cost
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
    assert cost.per_reconfiguration(one) == cost.normalized(one) / 4
    assert cost.involved(one) == pytest.approx(0.3)
    assert cost.good(one) == 80 * 10 - 80
    assert cost.traffic(one) == 40 * 20
