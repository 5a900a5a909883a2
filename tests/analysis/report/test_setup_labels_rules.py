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


@pytest.mark.parametrize(
    ("keys", "labels"),
    [
        ({"workload.kinds": 2, "workload.publish_interval": 5.0}, ["512 B payload"]),
        ({"workload.kinds": 0, "workload.publish_interval": 5.0}, []),
        ({"workload.kinds": 2, "workload.publish_interval": 0, "workload.publish[0].payload": 8}, ["8 B payload"]),
        ({"workload.log": "a.csv", "churn.trace": "none"}, ["payloads as logged", "no churn"]),
        (
            {"node.strategy": "flood", "node.recovery": "push", "node.optimize": "x"},
            ["strategy flood, recovery push, optimize x"],
        ),
    ],
)
def test_the_general_payload_is_named_only_if_events_have_it(keys, labels):
    assert setup_labels({"workload.payload": 512} | keys) == labels


@pytest.mark.parametrize(
    ("keys", "label"),
    [
        ({"node.handoff_protocol": "my_jedi"}, "strategy adaptive, handoff_protocol my_jedi"),
        ({"node.parent_selection": "nearest"}, "strategy adaptive, parent_selection nearest"),
        ({"node.parent_selection": "nearest", "node.preset": "published"}, "strategy adaptive, preset published"),
    ],
)
def test_a_part_is_named_unless_the_preset_has_chosen_it(keys, label):
    assert setup_labels({"node.strategy": "adaptive"} | keys) == [label]
