"""The line that describes a scenario's network, and the warning about links that a survey does not list."""

import pytest

from roamcast.emulation import overview
from tests.support.inputs.scenarios import chain


@pytest.fixture
def file(tmp_path):
    def write(text, name="input.csv"):
        (tmp_path / name).write_text(text)
        return str(tmp_path / name)

    return write


def outage(host, start, end=None):
    crash = {"at": start, "action": "crash", "host": host}
    return [crash] if end is None else [crash, {"at": end, "action": "start", "host": host}]


def test_only_inputs_from_files_are_measured(file):
    assert not overview.has_measured_input(chain({}))
    assert not overview.has_measured_input(chain({"churn": {"uptime": 30, "downtime": 10}}))
    assert overview.has_measured_input(chain({"churn.trace": file("node,down,up\n1,10,20", "outages.csv")}))
    assert overview.has_measured_input(chain({"radio.links": file("src,dst,pdr\n0,1,1", "links.csv")}))


def test_a_single_host_is_described_in_the_singular():
    scenario = chain({"mobility.positions": [[0, 0]]})
    assert overview.describe(scenario) == "1 host, mean speed 0 m/s, availability 100.0 %, 1 connected part"
    scripted = chain({"run.world": "mininet", "mininet.attached": "mine.py"})
    assert overview.describe(scripted) == "3 hosts, mean speed 0 m/s, availability 100.0 %"


@pytest.mark.parametrize(
    "faults, ending",
    [
        (outage(0, 15, 33), "availability 90.0 %, 1 connected part"),  # a host that is down is no part
        (outage(0, 24) + outage(2, 42), "availability 70.0 %, 1 connected part"),
        (outage(1, 15, 33), "availability 90.0 %, 1 to 2 connected parts"),
        (outage(0, 24) + outage(1, 24) + outage(2, 24), "availability 40.0 %, 0 to 1 connected parts"),
    ],
)
def test_outages_lower_the_availability_and_can_split_the_chain(faults, ending):
    assert overview.describe(chain({"faults": faults})) == f"3 hosts, mean speed 0 m/s, {ending}"


@pytest.mark.parametrize("middle", [3, 27, 57])
def test_the_parts_are_counted_in_the_middle_of_each_tenth_of_the_run(middle):
    assert overview.describe(chain({"faults": outage(1, middle - 0.1, middle + 0.1)})).endswith(
        "1 to 2 connected parts"
    )


def test_a_large_network_is_looked_at_only_in_the_middle_of_the_run():
    positions = [[100 * host, 0] for host in range(overview.MAX_SNAPSHOT_HOSTS + 1)]
    scenario = chain({"mobility.positions": positions, "faults": outage(500, 29, 31)})
    assert overview.describe(scenario).endswith(" %, 2 connected parts")


def test_a_one_way_link_connects_nothing(file):
    assert overview.describe(chain({"radio.links": file("src,dst,pdr\n0,1,0")})).endswith(" %, 2 connected parts")


def unlisted(overrides):
    return [warning.message for warning in overview.warnings(chain(overrides))]


def test_a_survey_gets_a_warning_with_a_pair_that_only_the_radio_model_links(file):
    survey = {"radio.links": file("src,dst,pdr\n1,0,1\n1,2,1")}
    assert unlisted(survey) == []
    [message] = unlisted(survey | {"radio.range": 200})
    assert message.endswith("no row in the table, such as host 0 and host 2")


def test_a_table_that_leaves_out_a_host_is_no_survey(file):
    assert unlisted({"radio.links": file("src,dst,pdr\n0,1,1")}) == []


def test_links_that_the_scenario_itself_lists_are_no_survey():
    links = [{"from": 0, "to": 2, "loss": 0.1}, {"from": 0, "to": 1, "loss": 0.1}]
    assert unlisted({"radio.links": links}) == []


def test_a_survey_is_compared_with_the_positions_at_the_start(file):
    trace = file("0 0 0 60 0 0\n0 100 0\n0 140 0 0.5 240 0\n", "walk.movements")  # host 2 leaves host 0 at once
    survey = {"mobility": {"trace": trace}, "radio.links": file("src,dst,pdr\n0,1,1\n1,2,1")}
    assert len(unlisted(survey)) == 1
