"""The defaults that follow from other keys, and the names of hosts at every key."""

import pytest

from roamcast import topologies
from tests.support.inputs.scenario_files import load_with_files
from tests.support.inputs.scenarios import chain

NAMES = {"hosts.names": ["ann", "ben", "cy"]}


def test_tables_without_a_payload_inherit_that_of_the_workload():
    tables = {"flows": [{}, {"payload": 7}], "publish": [{"event": {"a": 1}, "payload": 9}, {"event": {"a": 1}}]}
    workload = chain({"workload": tables | {"payload": 64}}).workload
    assert {key: table.payload for key, table in workload.sources.items()} == {
        "workload.publish[0]": 9,
        "workload.publish[1]": 64,
        "workload.flows[0]": 64,
        "workload.flows[1]": 7,
    }


@pytest.mark.parametrize("workload", [{"flows": {}}, {"flows": {"count": 1}}, {"publish": [{"event": {"a": 1}}]}])
def test_any_explicit_source_switches_the_generator_off(workload):
    assert chain({"workload": workload}).workload.kinds == 0


def test_flooding_sends_beacons_only_for_clients_that_need_them():
    flood = {"node.strategy": "flood"}
    assert [chain(flood | {"workload.catch_up": is_on}).node.force_beacons for is_on in (False, True)] == [False, True]


def test_hosts_are_named_in_flows_groups_churn_and_the_generator():
    flows = [{"hosts": ["ben"], "to": ["cy", "ann"]}, {"pairs": [["cy", "ben"]]}]
    tables = {"groups.g.hosts": ["cy"], "churn": {"uptime": 9, "downtime": 1, "hosts": ["ben"]}}
    scenario = chain(NAMES | tables | {"workload": {"kinds": 2, "hosts": ["cy", "ben"], "flows": flows}})
    drawn, paired = scenario.workload.flows
    assert (drawn.hosts, drawn.to, paired.pairs, scenario.workload.hosts) == ((1,), (2, 0), ((2, 1),), (2, 1))
    assert (scenario.groups["g"].hosts, scenario.churn.hosts) == ((2,), (1,))


def test_the_seeds_of_a_fixed_tree_are_the_first_three_hosts_or_the_given_ones():
    def seeds(keys):
        return chain({"node.tree": "fixed"} | keys).node.seeds.replace(",", " ").split()

    assert seeds({"mobility.positions": [[0, 0]] * 5}) == ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
    assert seeds({"mobility.positions": [[0, 0]] * 2}) == ["10.0.0.1", "10.0.0.2"]
    assert seeds(NAMES | {"node.seeds": ["cy", 0, "10.0.0.2"]}) == ["10.0.0.3", "10.0.0.1", "10.0.0.2"]
    with pytest.raises(topologies.ScenarioError, match=r"node.seeds\[1\]: found 3, which is not a host"):
        seeds({"node.seeds": [2, 3]})


def test_a_count_that_agrees_with_the_names_is_accepted_and_a_field_run_is_replayed():
    scenario = chain(NAMES | {"hosts.count": 3, "run.world": "field"})
    assert (scenario.names, scenario.run.world) == (["ann", "ben", "cy"], "sim")


def test_the_columns_choose_the_format_and_any_name_is_kept(tmp_path):
    text = 'mobility = { trace = "x.txt", columns = "node,time,x,y", start = 7 }'
    scenario = load_with_files(tmp_path, text, x_txt="a b,0,1,2\nc,0,3,4\nc,50,5,6\n")
    assert (scenario.mobility.format, scenario.names, scenario.run.duration) == ("csv", ["a b", "c"], 43)


def test_a_trace_with_path_loss_selects_a_radio_with_a_power(tmp_path):
    text = 'run.duration = 60\nmobility.trace = "x.csv"'
    assert load_with_files(tmp_path, text, x_csv="src,dst,path_loss\na,b,80\n").radio.model == "log_distance"


def test_the_options_of_a_link_file_apply_to_its_hosts_and_its_times(tmp_path):
    options = 'radio.links_options = { columns = "dst,src,time,pdr", time_unit = "ms" }'
    text = f'run.duration = 60\nradio.links = "x.csv"\n{options}'
    scenario = load_with_files(tmp_path, text, x_csv="b,a,0,0.5\nb,a,4000,0.25\n")
    assert scenario.names == ["a", "b"]
    assert scenario.link_table().rows[["time", "sender", "ratio"]].tolist() == [(0, 0, 0.5), (4, 0, 0.25)]
