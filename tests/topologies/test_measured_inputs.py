"""Measured inputs whose values are easy to read, but whose meaning depends on their source's rules."""

import re

import pytest

from roamcast import topologies
from roamcast.emulation import overview, runner
from roamcast.experiments.studies.backends import measure_scenario
from roamcast.topologies.scenario.errors import ScenarioError
from roamcast.topologies.scenario.summary import unmeasured_flow_events
from tests.support.command import here
from tests.support.inputs.scenarios import SCENARIOS, codes


def load(name, overrides=()):
    return topologies.load(SCENARIOS / f"{name}.toml", dict(overrides))


def deliveries(scenario):
    numbers = measure_scenario(scenario)["numbers"]
    return numbers["delivered"], numbers["expected"]


def test_a_survey_is_connected_before_its_last_sender_has_had_a_turn():
    assert deliveries(load("survey")) == (40, 40)


def test_a_link_on_one_of_four_channels_delivers_a_quarter():
    assert deliveries(load("channels")) == (pytest.approx(100, abs=25), 400)


def test_a_host_that_is_no_longer_heard_has_left():
    with pytest.raises(ScenarioError, match="max_gap"):
        load("beacon-log")
    scenario = load(
        "beacon-log", {"radio.links": [], "mobility": {"trace": str(SCENARIOS / "beacon-log.csv"), "max_gap": 3}}
    )
    assert deliveries(scenario) == (21, 40)


def test_links_that_the_radio_model_adds_to_a_survey_are_counted():
    [warning] = runner.warnings(load("room-survey"))
    assert warning.message.startswith("the radio model links 3 pairs that have no row")
    assert not codes(load("room-survey", {"radio.range": 20}))


def test_a_table_that_lists_each_pair_once_gets_a_warning(tmp_path):
    (tmp_path / "pairs.csv").write_text("src,dst,pdr\n0,1,1\n1,2,1\n")
    [warning] = runner.warnings(load("survey", {"radio.links": str(tmp_path / "pairs.csv")}))
    assert warning.message == "all links are one-way"


def test_all_events_arrive_among_the_routers_that_are_online():
    scenario = load("village")
    delivered, expected = deliveries(scenario)
    assert (len(scenario.names), delivered) == (3, expected)


def test_a_map_of_tunnels_has_no_radio_links():
    scenario = load("tunnels")
    assert codes(scenario) == ["wired-links", "isolated-hosts"]
    assert overview.describe(scenario) == "13 hosts, availability 100.0 %, 13 connected parts"


def test_a_list_of_outages_is_refused_until_its_columns_are_named():
    with pytest.raises(ScenarioError, match='"node,down,up,cause" for downtime'):
        load("outages")
    scenario = load("outages", {"churn.columns": "node,down,up,-"})
    assert overview.describe(scenario) == "3 hosts, mean speed 0 m/s, availability 95.2 %, 1 connected part"


def test_each_boot_after_a_power_cut_is_a_departure():
    departures = [(fault.at, fault.action) for fault in load("boot-log").all_faults() if fault.action != "start"]
    assert departures == [(69, "crash"), (139, "crash"), (100, "stop")]


@pytest.mark.parametrize(
    "command, line",
    [(["check"], "slow-last-leg.toml: network:"), (["run", "--measure", "--set", "node.strategy=flood"], "Network:")],
)
def test_check_and_run_describe_the_replayed_part_of_a_trace(command, line):
    shown = here(*command, "slow-last-leg.toml", cwd=SCENARIOS)
    assert f"{line} 4 hosts, mean speed 9.54 m/s, availability 100.0 %, 1 to 3 connected parts\n" in shown.stdout
    assert shown.stdout.count("mean speed") == 1


def test_the_mean_speed_of_a_generated_trace_leaves_out_the_last_legs():
    assert re.search(r" 100 s, .*mean speed 9.54 m/s", load("slow-last-leg").trace().summary())


@pytest.mark.extended
def test_equal_flows_have_equal_goodput_whenever_they_start():
    flows = measure_scenario(load("aodv-chain", {"workload.flows": str(SCENARIOS / "late-flow.cbr")}))["flows"]
    assert [flow["goodput"] for flow in flows] == pytest.approx([16384, 16384])


def test_the_first_packets_of_a_flow_count_or_their_number_is_given():
    early = {"workload.flows": str(SCENARIOS / "early-flow.cbr"), "run.warm_up": 0}
    [line] = unmeasured_flow_events(load("aodv-chain", early))
    assert line == "workload.flows: the first 16 events, before 5 s, are not measured because of run.grace"
    scenario = load("aodv-chain", early | {"run.grace": 0})
    assert (list(unmeasured_flow_events(scenario)), deliveries(scenario)) == ([], (24, 24))
