"""Warnings that follow from drawing the workload."""

import pytest

from roamcast.emulation import runner
from tests.support.inputs.scenarios import chain, codes, flow

SUBSCRIBE = "workload.subscribe[0]"
PUBLISH = "workload.publish[0]"
FLOOD = {"node.tree": "none", "node.strategy": "flood", "node.flood_rate": 200}
SMALL_CACHE = {"node.recovery": "push", "node.cache_bytes": 4000}
NAPPING = {"churn": {"hosts": [1], "distribution": "fixed", "uptime": 2, "downtime": 8}}
WARNINGS = [
    ("unmatched-filter", SUBSCRIBE, flow(event={"a": "2"}), flow()),
    ("unmatched-filter", SUBSCRIBE, flow({"filter": "a > 1 and a < 0"}), flow()),
    ("unmeasured-events", PUBLISH, flow() | {"run.window": [11, 14]}, {"run.window": [11, 15]}),
    ("unmeasured-events", PUBLISH, flow(at=9) | {"faults": [{"at": 5, "host": 0, "action": "crash"}]}, {"faults": []}),
    ("unmeasured-events", "workload", {"workload.start": 55}, {"run.duration": 90}),
    ("unmeasured-subscription", SUBSCRIBE, flow({"hosts": [0]}), flow({"hosts": [1]})),
    ("unmeasured-subscription", SUBSCRIBE, flow({"until": 14}), flow({"until": 15})),
    ("unmeasured-subscription", SUBSCRIBE, flow({"on": 5, "off": 5}), flow({"on": 30, "off": 5})),
    ("unmeasured-subscription", SUBSCRIBE, flow({"hosts": [1]}) | NAPPING, {"workload.catch_up": True}),
    ("simultaneous-events", "workload.publish", flow(hosts=None, every=None, at=20), flow(hosts=None, spread=0)),
    ("oversized-event", "node.channel_queue", flow(payload=5000) | {"node.channel_queue": 4096}, flow(payload=3000)),
    ("oversized-event", "node.cache_bytes", flow(payload=5000) | SMALL_CACHE, flow(payload=2000)),
    ("overload", "node.flood_rate", FLOOD | flow(every=0.004, until=12), flow(every=0.005, until=12)),
    # With three publishers, a third of the 250 events per second are a node's own.
    ("overload", "node.flood_rate", FLOOD | flow(every=0.001), flow(hosts=None, every=0.012, until=12)),
]


@pytest.mark.parametrize(("code", "key", "overrides", "fix"), WARNINGS)
def test_a_warning_appears_alone_and_disappears_when_its_cause_is_fixed(code, key, overrides, fix):
    assert [(warning.code, warning.key) for warning in runner.warnings(chain(overrides))] == [(code, key)]
    assert codes(chain(overrides | fix)) == []


@pytest.mark.parametrize(
    ("row", "expected"), [("20,0,2", []), ("55,0,2", ["unmeasured-events"]), ("20,0,0", ["unmatched-filter"])]
)
def test_a_log_is_checked_like_a_table(tmp_path, row, expected):
    (log := tmp_path / "log.csv").write_text(f"time,host,a\n{row}")
    assert codes(chain(flow() | {"workload.publish": [], "workload.log": str(log)})) == expected


def test_an_event_for_a_roaming_client_must_fit_into_its_buffer():
    def oversized(**workload):
        scenario = chain(flow(payload=5000) | {"node.client_buffer": 4096} | workload)
        return [warning.key for warning in runner.warnings(scenario) if warning.code == "oversized-event"]

    assert (oversized(), oversized(**{"workload.roam": [2]})) == ([], ["node.client_buffer"])


def test_a_retained_event_counts_for_a_subscriber_that_comes_within_the_window():
    def found(**publish):
        tables = flow({"at": 30}, every=None, at=20, **publish)
        return codes(chain(tables))

    assert (found(), found(retain=True)) == (["unmeasured-subscription"], [])
