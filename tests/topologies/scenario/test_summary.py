"""The lines of `roamcast check` on what a run approximates or leaves out."""

import pytest

from roamcast.topologies.scenario.summary import derived_values, unmeasured_flow_events
from tests.support.inputs.scenarios import chain


@pytest.mark.parametrize(
    "warm_up, grace, start, keys",
    [(10, 0, 10, "run.warm_up"), (0, 4, 4, "run.grace"), (10, 4, 10, "run.warm_up and run.grace")],
)
def test_the_events_of_a_flow_count_from_the_later_of_warm_up_and_grace(warm_up, grace, start, keys):
    flow = {"pairs": [[0, 2]], "at": 0, "every": 0.5}
    [line] = unmeasured_flow_events(chain({"run.warm_up": warm_up, "run.grace": grace, "workload.flows": flow}))
    assert line == f"workload.flows: the first {2 * start} events, before {start} s, are not measured because of {keys}"


def test_the_summary_of_a_radio_gives_its_power_its_budget_and_its_carrier_sense(tmp_path):
    (tmp_path / "links.csv").write_text("src,dst,path_loss,note\n0,1,70,x\n")
    radio = {"range": 100, "exponent": 3, "reference_loss": 40, "carrier_sense_range": 1000, "data_sensitivity": -58}
    scenario = chain({"radio": radio | {"model": "log_distance", "links": str(tmp_path / "links.csv")}})
    assert list(derived_values(scenario)) == [
        'radio.links: 1 directed link with path loss 70 dB; unused columns "note"',
        "a link follows the movement and the radio model until its first row in the link table",
        "half of the broadcasts cross a path loss of 100 dB",
        "a range of 100 m needs radio.tx_power = 12.00 dBm",
        "in the open, half of the broadcasts reach 100 m and half of the unicasts 10 m",
        "carrier sense reaches 1000 m in the open (-118.0 dBm), and frames collide by ns-2's rules",
    ]


def test_the_summary_has_a_line_on_each_input_and_on_each_outage(tmp_path):
    (tmp_path / "log.csv").write_text("time,host,a\n30,0,1\n12,1,2\n")
    (tmp_path / "up.csv").write_text("host,up,down\n0,0,20\n")
    files = {"workload.log": str(tmp_path / "log.csv"), "churn.trace": str(tmp_path / "up.csv")}
    outage = {"groups.g.hosts": [2, 1], "faults": [{"at": 9, "action": "stop", "group": "g"}]}
    flows, log, churn, fault = derived_values(chain(files | outage | {"workload.flows.pairs": [[0, 1]]}))
    assert flows.startswith("workload.flows: the first 5 events")
    assert log == 'workload.log: 2 events from 12 to 30 s; attributes "a" (number)'
    assert churn.startswith("churn.trace: 1 session of 1 of the 3 hosts")
    assert fault == "faults[0]: 2 of 3 hosts stop at 9 s (hosts 1, 2)"


def test_the_time_to_heal_states_its_hop_delays_its_root_and_its_source():
    node = {"strategy": "colored", "diameter": 2, "root": 1, "hop_delay_min": 0.01, "hop_delay_max": 0.2}
    *_, assumptions, root, rebuild = derived_values(chain({"node": node}))
    assert assumptions.startswith("this assumes a diameter of at most 2 (node.diameter) and 0.01 to 0.2 s per hop")
    assert root.startswith("only brokers that can reach the root, host 1,")
    assert "(equation 4.2)" in rebuild
