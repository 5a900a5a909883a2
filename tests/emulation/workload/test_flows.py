"""[workload.flows], and the default payload."""

import tomllib
from collections import Counter

import pytest

from roamcast import topologies
from roamcast.emulation.workload import flows, plan
from roamcast.experiments.studies.backends import measure_scenario
from roamcast.topologies.scenario.errors import ScenarioError
from roamcast.topologies.scenario.schema.workload import Flows
from tests.support.inputs.scenarios import chain, codes, flow


def events_by_pair(scenario):
    return Counter((host, event.attributes["to"]) for _, host, event in plan.all_events(scenario))


def ends(tables, seed):
    return [(flow.source, flow.destinations) for flow in flows.draw(tables, 20, seed)]


def test_pairs_are_given_by_name_or_id():
    table = {"pairs": [["ann", "cy"], [0, 1]], "every": 2}
    scenario = chain({"hosts.names": ["ann", "ben", "cy"], "workload.flows": table})
    assert events_by_pair(scenario) == {(0, 2): 30, (0, 1): 30}
    assert codes(scenario) == []
    assert topologies.build(tomllib.loads(scenario.to_toml())) == scenario


def test_drawn_flows_have_distinct_sources_and_extend_a_smaller_count():
    drawn = ends([Flows(count=20)], seed=1)
    assert {source for source, _ in drawn} == set(range(20))
    assert all(source != destination for source, [destination] in drawn)
    assert ends([Flows(count=5)], seed=1) == drawn[:5]
    assert ends([Flows(count=5)], seed=2) != drawn[:5]


def test_a_second_table_draws_its_own_flows_and_leaves_the_first_unchanged():
    both = ends([Flows(count=5)] * 2, seed=1)
    assert both[:5] == ends([Flows(count=5)], seed=1)
    assert both[5:] != both[:5]


def test_each_table_has_its_own_times_and_size():
    tables = [{"pairs": [["ann", "cy"]], "at": 10.5}, {"pairs": [[2, "ben"]], "at": 30, "every": 0.5, "payload": 64}]
    scenario = chain({"hosts.names": ["ann", "ben", "cy"], "workload.payload": 100, "workload.flows": tables})
    assert Counter(
        (key, host, *event.attributes.values(), len(event.payload)) for key, host, event in plan.all_events(scenario)
    ) == {
        ("workload.flows[0]", 0, 2, 100): 50,
        ("workload.flows[1]", 2, 1, 64): 60,
    }
    assert topologies.build(tomllib.loads(scenario.to_toml())) == scenario


def test_only_flows_between_the_same_hosts_get_a_kind():
    drawn = flows.draw([Flows(pairs=((0, 1), (0, 2))), Flows(pairs=((0, 2),))], 3, seed=1)
    assert [flow.kind for flow in drawn] == [None, "flows[0]", "flows[1]"]


def test_a_single_table_is_saved_as_one():
    assert tomllib.loads(chain({"workload.flows": [{"count": 2}]}).to_toml())["workload"]["flows"]["count"] == 2


def test_each_message_goes_to_one_random_other_host():
    scenario = chain({"workload.flows.every": 1, "run.duration": 25})
    assert events_by_pair(scenario).keys() == {(a, b) for a in range(3) for b in range(3) if a != b}
    numbers = measure_scenario(scenario)["numbers"]
    assert numbers["expected"] == numbers["delivered"] == 3 * 10


def test_a_single_destination_is_a_sink():
    assert events_by_pair(chain({"workload.flows.to": [1]})) == {(0, 1): 60, (2, 1): 60}


@pytest.mark.parametrize(
    "table, message",
    [
        ({"pairs": [[0, 7]]}, r"pairs\[0\]: found host 7; expected an id from 0 to 2"),
        ({"pairs": [[0, "zoe"]]}, '"zoe", which is not a host'),
        ({"to": [7]}, "to: found host 7"),
        ({"pairs": [[1, 1]]}, "host 1 twice"),
        ({"pairs": [[0, 1]], "count": 2}, "count: found it beside `pairs`"),
        ({"hosts": [1], "to": [1]}, "at least two hosts"),
        ([{}, {"pairs": [[0, 7]]}], r"flows\[1\]\.pairs\[0\]: found host 7"),
        ([{}, {"to": ["zoe"]}], r"flows\[1\]\.to\[0\]: found .zoe."),
        ([{"at": 70}, {"at": 65}], r"flows\[1\]\.at: found 65 in a run of 60 s"),
        ({"rate": 4}, 'flows.rate: found an unknown key; use "every", the seconds between'),
    ],
)
def test_an_invalid_table_gives_one_error(table, message):
    with pytest.raises(ScenarioError, match=message) as caught:
        chain({"workload.flows": table})
    assert len(caught.value.problems) == 1


@pytest.mark.parametrize("workload", [{}, flow(), {"workload.flows.count": 1}])
@pytest.mark.parametrize("keys, size", [({}, 512), ({"workload.payload": 64}, 64)])
def test_every_source_takes_the_payload_of_the_workload(workload, keys, size):
    scenario = chain(workload | keys)
    assert {len(event.payload) for _, _, event in plan.all_events(scenario)} == {size}
    assert codes(scenario) == []
