"""Publishers and subscribers that are counted, and drawn from the seed."""

import copy
import tomllib
from collections import Counter

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast import topologies
from roamcast.emulation.workload import members, plan
from roamcast.topologies.scenario.errors import ScenarioError
from tests.support import observed
from tests.support.examples import examples
from tests.support.inputs.scenarios import codes

HOSTS = 12


def scenario_of(publish, subscribe, **keys):
    return topologies.build(
        {
            "run": {"duration": 20, "warm_up": 6, "deadline": 2, "seed": 3},
            "hosts": {"count": HOSTS},
            "mobility": {"model": "static_grid", "area": [60, 60]},
            "workload": {
                "publish": [{"every": 4, "event": {"kind": "a"}, **table} for table in publish],
                "subscribe": [{"filter": "kind = 'a'", **table} for table in subscribe],
            },
            **copy.deepcopy(keys),
        }
    )


def roles(publish, subscribe, seed):
    drawn = members.draw(scenario_of([publish], [subscribe]).workload, HOSTS, seed)
    return set(drawn.publish[0].hosts), set(drawn.subscribe[0].hosts)


@settings(max_examples=examples(30))
@given(st.integers(1, HOSTS), st.integers(1, HOSTS - 1), st.integers(0, 2**40))
def test_the_counts_hold_with_the_least_overlap_and_a_larger_group_keeps_a_smaller_one(senders, receivers, seed):
    publishers, subscribers = roles({"count": senders}, {"count": receivers}, seed)
    assert (len(publishers), len(subscribers)) == (senders, receivers)
    assert len(publishers & subscribers) == max(senders + receivers - HOSTS, 0)
    same_publishers, more_subscribers = roles({"count": senders}, {"count": receivers + 1}, seed)
    assert same_publishers == publishers
    assert more_subscribers > subscribers


def test_each_host_is_drawn_about_equally_often():
    workload = scenario_of([{"count": 2}], [{"count": 3}]).workload
    drawn = Counter(host for seed in range(400) for host in members.draw(workload, HOSTS, seed).subscribe[0].hosts)
    assert len(drawn) == HOSTS
    assert 70 < min(drawn.values()) <= max(drawn.values()) < 130


def test_a_draw_stays_among_the_listed_hosts_and_passes_over_a_listed_subscriber():
    for seed in range(10):
        assert roles({"count": 2, "hosts": [7, 1, 4]}, {"hosts": [4]}, seed) == ({1, 7}, {4})


def test_each_table_has_a_draw_of_its_own():
    first, second = members.draw(scenario_of([], [{"count": 4}] * 2).workload, HOSTS, 1).subscribe
    assert first.hosts != second.hosts


@pytest.mark.extended
def test_a_run_and_its_plan_use_the_drawn_hosts():
    scenario = scenario_of([{"count": 2}], [{"count": 3}])
    drawn = members.draw(scenario.workload, HOSTS, scenario.run.seed)
    assert Counter(host for _, host, _ in plan.all_events(scenario)) == dict.fromkeys(drawn.publish[0].hosts, 5)
    assert scenario.expected_events == 10
    assert codes(scenario) == []
    assert topologies.build(tomllib.loads(scenario.to_toml())) == scenario
    _, records = observed.run(scenario)
    assert {node for _, node, _ in records["published"]} == set(drawn.publish[0].hosts)
    assert {node for _, node, _ in records["delivered"]} == set(drawn.subscribe[0].hosts)


@pytest.mark.parametrize(
    ("table", "keys", "message"),
    [
        ({"count": 13}, {}, "count: found 13 of 12 hosts; expected at most 12"),
        ({"count": 3, "hosts": [1, 2]}, {}, "count: found 3 of 2 hosts; expected at most 2"),
        ({"count": 3}, {"hosts": {"count": HOSTS, "0": {"node": False}}}, "some run no node; give `hosts`"),
    ],
)
def test_a_count_needs_enough_hosts_with_a_node(table, keys, message):
    for publish, subscribe in ([table], []), ([], [table]):
        with pytest.raises(ScenarioError, match=message):
            scenario_of(publish, subscribe, **keys)
