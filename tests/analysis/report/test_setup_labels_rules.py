"""The phrases for a scenario's protocol, payload and churn."""

import math

import pytest

from roamcast.analysis.report.setup_labels import setup_labels


@pytest.mark.parametrize(
    ("keys", "label"),
    [
        ({"middleware.system": "mqtt", "node.strategy": "flood"}, "middleware mqtt"),
        ({"workload.flows[0].payload": 1500, "workload.flows[1].payload": 64}, "64 to 1,500 B payload"),
        ({"workload.flows[0].payload": 64, "workload.flows[1].payload.mean": 64}, "payloads of random size"),
        ({"churn.uptime": math.inf, "churn.downtime": 5.0}, "no churn"),
        ({"churn.trace": "sessions.csv", "churn.uptime": 60.0, "churn.downtime": 5.0}, "churn from a trace"),
        ({"churn.uptime": 60.0, "churn.downtime": 5.0}, "churn 60 s up, 5 s down"),
    ],
)
def test_the_more_specific_key_decides(keys, label):
    assert setup_labels(keys) == [label]
