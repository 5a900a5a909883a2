"""Hop limits from the scenario to the metrics."""

from collections import Counter

import pytest

from roamcast import topologies
from roamcast.emulation.workload import validation
from tests.support.observed import run

LINE = [[100 * host, 0] for host in range(5)]  # each host hears only the next
CELL = [[10 * host, 0] for host in range(8)]


def scenario(positions=LINE, settings=None, **publish):
    """Return a scenario in which host 0 publishes five events, and all hosts subscribe."""
    table = {"hosts": [0], "at": 10, "until": 14.5, "every": 1, "event": {"kind": "near"}} | publish
    tables = {
        "run": {"duration": 17, "warm_up": 9, "deadline": 1},
        "mobility": {"model": "static", "positions": positions},
        "hosts": {"count": len(positions)},
        "workload": {"subscribe": [{"filter": "kind = 'near'"}], "publish": [table]},
    }
    for key, value in (settings or {}).items():
        section, name = key.split(".")
        tables.setdefault(section, {})[name] = value
    return topologies.build(tables)


def receivers(records):
    return Counter(node for _, node, _ in records["delivered"])


@pytest.mark.expensive_after(4)
@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    "settings",
    [
        {},
        {"workload.catch_up": True},
        {"node.carry": "epidemic"},
        {"node.signatures": True, "node.secret": "emulated"},
        {"node.strategy": "subscription"},
        {"node.strategy": "event"},
        {"node.strategy": "shortest_path"},
        {"node.strategy": "mpl"},
        {"node.strategy": "flood"},
        {"node.strategy": "mpr_flood"},
    ],
    ids=str,
)
def test_exactly_the_hosts_within_the_limit_are_expected_and_served(settings):
    metrics, records = run(scenario(settings=settings, max_hops=2))
    assert receivers(records) == {0: 5, 1: 5, 2: 5}
    assert (metrics["expected"], metrics["ratio"], metrics["twice"]) == (10, 1, 0)
    assert not records["gap"]


@pytest.mark.extended
@pytest.mark.parametrize("payload", [10, 4000])
def test_on_the_tree_one_hop_reaches_all_radio_neighbors(payload):
    metrics, records = run(scenario([*CELL, [200, 0]], max_hops=1, payload=payload))
    assert receivers(records) == dict.fromkeys(range(len(CELL)), 5)
    assert (metrics["expected"], metrics["ratio"], metrics["broadcast_share"]) == (35, 1, 0)


def test_a_roaming_client_counts_as_being_at_its_broker():
    positions = [*LINE[:4], [-100, 0], [100, 140], [400, 0]]  # the clients of brokers 0, 1 and 3
    metrics, records = run(scenario(positions, {"workload.roam": [4, 5, 6]}, hosts=[4], max_hops=1))
    assert receivers(records) == {4: 5, 0: 5, 1: 5, 5: 5}
    assert (metrics["expected"], metrics["ratio"]) == (15, 1)


def test_repeats_make_up_for_lost_broadcasts():
    metrics, records = run(scenario(CELL, {"radio.loss": 0.2}, max_hops=1, every=0.25))
    assert {node for _, node, _ in records["event_sent"]} == {0}
    assert len(records["event_sent"]) == 3 * len(records["published"])
    assert metrics["ratio"] > 0.95


@pytest.mark.parametrize(
    ("settings", "table", "cause"),
    [
        ({"node.strategy": "odmrp"}, {}, 'node.strategy = "odmrp"'),
        ({"node.strategy": "olsr"}, {}, 'node.strategy = "olsr"'),
        ({"node.strategy": "aodv"}, {}, 'node.strategy = "aodv"'),
        ({"node.recovery": "push"}, {}, 'node.recovery = "push"'),
        ({}, {"retain": True}, "a retained value"),
        ({}, {"payload": 4096}, "4113 bytes"),
    ],
)
def test_a_limit_that_cannot_be_kept_is_refused(settings, table, cause):
    with pytest.raises(validation.WorkloadError, match=rf"workload.publish\[0\].max_hops: found it .*{cause}"):
        validation.check(scenario(settings=settings, max_hops=1, **table))
