"""Where a scenario puts the central broker, and when its flows bypass it."""

import pytest

from roamcast import topologies
from roamcast.emulation.central_broker import derived_settings, describe, node_settings
from roamcast.experiments.studies.backends import measure_scenario
from tests.support import runs

ROW = """
run = { duration = 12, warm_up = 4, deadline = 3, grace = 1 }
hosts.names = ["a", "b", "c", "d", "e"]
mobility.positions = [[0, 0], [100, 0], [200, 0], [290, 0], [400, 0]]
node.strategy = "dsr"
"""
FLOW = {"workload.flows": {"pairs": [[0, 4]], "every": 1}}


def load(folder, overrides):
    return topologies.load(runs.scenario_file(folder, ROW), overrides)


def derived(folder, overrides):
    scenario = load(folder, overrides)
    return derived_settings(scenario, scenario.movement())


def crash(host, duration):
    return {"at": 1, "action": "crash", "host": host, "duration": duration}


@pytest.mark.parametrize(
    ("overrides", "place"),
    [
        ({}, 2),
        ({"node.central_broker": "e"}, 4),
        ({"node.central_broker": 0}, 0),
        ({"workload.roam": ["c"]}, 3),
        ({"faults": [crash("c", 1), crash("d", 1)]}, 1),
        ({"faults": [crash(host, 1 if host == "e" else 2) for host in "abcde"]}, 4),
    ],
)
def test_the_default_place_is_the_most_central_of_the_brokers_that_are_down_least(tmp_path, overrides, place):
    assert derived(tmp_path, overrides)["central_broker"] == place


def test_without_positions_it_is_the_host_with_the_most_contact(tmp_path):
    (tmp_path / "contacts.csv").write_text("a,b,start,end\n0,1,0,2\n1,2,0,9\n2,3,0,5\n0,1,3,4\n")
    text = 'run.duration = 9\nrun.deadline = 1\nmobility.trace = "contacts.csv"\nnode.strategy = "aodv"\n'
    scenario = topologies.load(runs.scenario_file(tmp_path, text))
    assert derived_settings(scenario, scenario.movement())["central_broker"] == 2


@pytest.mark.parametrize(
    ("overrides", "error"),
    [
        ({"node.central_broker": "f"}, "not a host"),
        ({"node.central_broker": 5}, "from 0 to 4"),
        ({"node.central_broker": "c", "workload.roam": ["c"]}, "roaming"),
    ],
)
def test_an_impossible_place_is_refused(tmp_path, overrides, error):
    with pytest.raises(topologies.ScenarioError, match=f"node.central_broker: .*{error}"):
        load(tmp_path, overrides)


@pytest.mark.parametrize(
    ("overrides", "lines"),
    [
        ({}, ['Central broker: host 2 ("c")']),
        (FLOW, []),
        (FLOW | {"workload.roam": ["e"]}, ['Central broker: host 2 ("c"), also for flows']),
    ],
)
def test_a_run_names_the_central_broker_if_it_has_work(tmp_path, overrides, lines):
    assert describe(load(tmp_path, overrides)) == lines


def test_the_settings_of_real_nodes_name_one_broker_even_if_all_are_in_one_place(tmp_path):
    text = 'run.duration = 9\nrun.deadline = 1\nhosts.count = 3\nworkload.roam = [0]\nnode.strategy = "aodv"\n'
    scenario = topologies.load(runs.scenario_file(tmp_path, f"{text}mobility.positions = [[0, 0], [0, 0], [0, 0]]"))
    assert [values["central_broker"] for values in node_settings(scenario, [1, 2]).values()] == [1, 1]


def test_other_strategies_have_no_such_settings(tmp_path):
    assert derived(tmp_path, {"node.strategy": "odmrp"}) == {}


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    ("overrides", "is_direct"),
    [
        (FLOW, True),
        (FLOW | {"node.direct_flows": False}, False),
        (FLOW | {"workload.kinds": 2}, True),
        (FLOW | {"workload.roam": ["a"]}, True),
        (FLOW | {"workload.roam": ["e"]}, False),
        (FLOW | {"workload.subscribe": [{"hosts": ["d"], "filter": "to > 0"}]}, False),
        (
            {
                "workload.subscribe": [{"hosts": ["d"], "filter": "to = 3"}],
                "workload.publish": [{"hosts": ["a"], "every": 1, "event": {"to": 3.0}}],
            },
            False,
        ),
    ],
)
def test_flows_are_direct_only_if_that_serves_every_subscriber(tmp_path, overrides, is_direct):
    assert derived(tmp_path, overrides)["direct_flows"] == is_direct
    assert measure_scenario(load(tmp_path, overrides))["numbers"]["ratio"] == 1
